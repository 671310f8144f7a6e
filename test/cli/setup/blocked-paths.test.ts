/** Tests which checks of a host's doctor become setup's advice about its firewall. */
import test from "ava";
import { carrying, pathFinding } from "../../../src/cli/doctor/firewall.js";
import { type FindingJson, findingJson, type Traffic } from "../../../src/cli/doctor/json.js";
import { blockedPaths } from "../../../src/cli/setup/blocked-paths.js";
import { wordsOf } from "../../../src/model/findings/finding.js";

const PATHS: readonly Traffic[] = ["tasks", "tasks", "nodes", "nodes", "proxy", "port"];

const blocked = (name: string, remedy: string, isRestricted?: true) =>
  pathFinding({ name, describe: "", obstacles: [{ found: "a rule", remedy, isRestricted }] });

const adviceFor = (checks: readonly FindingJson[], hasOtherNodes: boolean) =>
  blockedPaths("h1", checks, hasOtherNodes).map((finding) => [finding.code, ...wordsOf(finding).advice.split("\n")]);

test("a host gets commands for the paths that its cluster needs, whatever the names of its checks", (t) => {
  const checks = PATHS.map((traffic, at) => findingJson(carrying(traffic, blocked("renamed", `open ${at}`))));
  const open = (...paths: readonly number[]) => paths.map((at) => `open ${at}`);
  t.deepEqual(adviceFor(checks, false), [["blocked", ...open(0, 1, 4)]]);
  t.deepEqual(adviceFor(checks, true), [
    ["blocked", ...open(0, 1, 2, 3, 4)],
    ["closed-port", ...open(5)],
  ]);
});

test("open paths and other warnings get no command, and neither does a path that the operator restricts", (t) => {
  const checks = [
    carrying("nodes", pathFinding({ name: "tunnels", describe: "", obstacles: [] })),
    blocked("forwarding", "stop forwarding"),
    blocked("published ports", "list the clients"),
    carrying("tasks", blocked("to tasks", "allow the ports first", true)),
  ];
  t.deepEqual(adviceFor(checks.map(findingJson), true), [["restricted", "allow the ports first"]]);
});
