/** Tests which checks of a host's doctor become setup's advice about its firewall. */
import test from "ava";
import { carrying, pathFinding } from "../../../src/cli/doctor/firewall.js";
import { type FindingJson, findingJson, type Traffic } from "../../../src/cli/doctor/json.js";
import { blockedPaths } from "../../../src/cli/setup/blocked-paths.js";
import { wordsOf } from "../../../src/model/findings/finding.js";

/** The names that 0.6.0 sends, and what each path is for. */
const PATHS: readonly (readonly [name: string, traffic: Traffic])[] = [
  ["to tasks", "tasks"],
  ["IPv6 from tasks", "tasks"],
  ["tunnels", "nodes"],
  ["IPsec", "nodes"],
  ["WireGuard", "nodes"],
  ["manager", "nodes"],
  ["gossip 7946/udp", "nodes"],
  ["HTTP 80/tcp", "proxy"],
  ["HTTPS 443/tcp", "proxy"],
  ["published port 8080/tcp", "port"],
];

const blocked = (name: string, remedy: string, isRestricted?: true) =>
  pathFinding({ name, describe: "", obstacles: [{ found: "a rule", remedy, isRestricted }] });

const adviceFor = (checks: readonly FindingJson[], hasOtherNodes: boolean) =>
  blockedPaths("h1", checks, hasOtherNodes).map((finding) => [finding.code, ...wordsOf(finding).advice.split("\n")]);

const HOSTS: Readonly<Record<string, readonly FindingJson[]>> = {
  "an older host": PATHS.map(([name], at) => findingJson(blocked(name, `open ${at}`))),
  "a host with other names for its checks": PATHS.map(([, traffic], at) =>
    findingJson(carrying(traffic, blocked("renamed", `open ${at}`))),
  ),
};

for (const [host, checks] of Object.entries(HOSTS)) {
  test(`${host} gets commands for the paths that its cluster needs`, (t) => {
    const open = (...paths: readonly number[]) => paths.map((at) => `open ${at}`);
    t.deepEqual(adviceFor(checks, false), [["blocked", ...open(0, 1, 7, 8)]]);
    t.deepEqual(adviceFor(checks, true), [
      ["blocked", ...open(0, 1, 2, 3, 4, 5, 6, 7, 8)],
      ["closed-port", ...open(9)],
    ]);
  });
}

test("open paths and other warnings get no command, and neither does a path that the operator restricts", (t) => {
  const checks = [
    carrying("nodes", pathFinding({ name: "tunnels", describe: "", obstacles: [] })),
    blocked("forwarding", "stop forwarding"),
    blocked("published ports", "list the clients"),
    carrying("tasks", blocked("to tasks", "allow the ports first", true)),
  ];
  t.deepEqual(adviceFor(checks.map(findingJson), true), [["restricted", "allow the ports first"]]);
});
