/** Runs a rehearsal on the network of its production cluster, and counts the packets that arrive from it at production's nodes and at a server outside. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ExecutionContext } from "ava";
import { taskProcess } from "../../../scripts/demo/task-process.js";
import { untilSeen } from "../../../scripts/fabric/poll.js";
import { BUILD, DAEMON } from "../../../scripts/fabric/programs.js";
import { formatUnlockKey, makeKek } from "../../../src/security/at-rest/unlock-key.js";
import { IS_SOAK } from "../../soak.js";
import { running, type TaskRow } from "../with-cluster.js";
import { cluster, eventually, HOSTS, part } from "./shared-cluster.js";

const SOURCE = resolve(import.meta.dirname, "../../../../test/cluster");
const SERVER = [process.execPath, `${SOURCE}/six-server.mjs`];
const PROBE = [process.execPath, `${SOURCE}/six-probe.mjs`];
const CONTROL = join(BUILD, "src/cli/main.js");
const COPIES = IS_SOAK ? ["copy1", "copy2"] : ["copy1"];
const WATCHERS = [...HOSTS, "outside"];
const SIX: Readonly<Record<string, string>> = { copy1: "2001:db8::1", copy2: "2001:db8::2", outside: "2001:db8::ff" };
const REFUSED = "error ECONNREFUSED";

function untilSays(look: () => string, ...patterns: readonly RegExp[]): Promise<string> {
  return untilSeen(patterns.join(", "), look, (text) => patterns.every((one) => one.test(text)), { intervalMs: 500 });
}

class Rehearsal {
  file(name: string): string {
    return join(cluster.directory, name);
  }

  tsctl(...args: readonly string[]): string {
    return cluster.control(args, "copy1");
  }

  tasks(service: string): readonly TaskRow[] {
    return JSON.parse(this.tsctl("service", "ps", service, "--format", "json")) as TaskRow[];
  }

  running(service: string): readonly TaskRow[] {
    return this.tasks(service).filter((task) => task.currentState === "running" && task.desiredState === "running");
  }

  /** Asks as a program of the task does. */
  ask({ id }: TaskRow, ...questions: readonly (readonly (string | number)[])[]): readonly unknown[] {
    const inside = ["-t", String(taskProcess(id)), "-n", "-m", "--", ...PROBE, JSON.stringify(questions)];
    return JSON.parse(execFileSync("nsenter", inside, { encoding: "utf8" })) as unknown[];
  }

  /** Returns how many packets of the rehearsal's hosts have arrived at each of the others. */
  packets(): readonly number[] {
    return WATCHERS.map((host) => {
      const counter = cluster.run(host, ["nft", "list", "counter", "inet", "watch", "copies"]);
      return Number(/packets (\d+)/.exec(counter)![1]);
    });
  }
}

/** The server outside is also the router and the name server of all hosts. */
function setUpHosts(): void {
  const outside = cluster.host("outside").address;
  for (const [host, address] of Object.entries(SIX)) {
    cluster.run(host, ["ip", "address", "add", `${address}/64`, "dev", "eth0", "nodad"]);
  }
  for (const host of COPIES) {
    cluster.run(host, [
      "sh",
      "-c",
      `ip route add default via ${outside}; echo nameserver ${outside} >/etc/resolv.conf`,
    ]);
  }
  const rules = `table inet watch {
    counter copies {}
    chain arrive {
      type filter hook prerouting priority -400
      icmpv6 type nd-neighbor-solicit accept comment "the switch floods those for the server"
      ip saddr { ${COPIES.map((host) => cluster.host(host).address).join()} } counter name copies
      ip6 saddr { ${COPIES.map((host) => SIX[host]).join()} } counter name copies
    }
  }`;
  writeFileSync(join(cluster.directory, "watch.nft"), `${rules}\n`);
  for (const host of WATCHERS) cluster.run(host, ["nft", "-f", join(cluster.directory, "watch.nft")]);
  cluster.spawn("outside", ["env", "TASK_NAME=outside", ...SERVER]);
}

/** Gives production all that reaches outside, and backs it up. */
function setUpProduction(rehearsal: Rehearsal): void {
  const tsctl = (...args: readonly string[]) => cluster.control(args);
  const outside = cluster.host("outside").address;
  const create = (name: string, ...more: readonly string[]) =>
    tsctl("service", "create", "--detach", "--name", name, ...more);
  mkdirSync(rehearsal.file("share"));
  writeFileSync(rehearsal.file("recovery.key"), "0123456789abcdef".repeat(4));
  writeFileSync(rehearsal.file("url"), `http://${outside}/beat`);
  for (const name of ["recovery.key", "url"]) tsctl("secret", "create", name, rehearsal.file(name));
  tsctl(
    "backup-target",
    "create",
    "main",
    "--repository",
    rehearsal.file("share"),
    "--password-secret",
    "recovery.key",
  );
  tsctl("notify", "add", "beat", "--kind", "heartbeat", "--url-secret", "url", "--no-test");
  tsctl("network", "create", "--ipv6", "both");
  const call = `curl -s -m 2 http://${outside}/; true`;
  create(
    ...["web", "--mode", "global", "--network", "both", "--publish", "8080:80", "--env", "TASK_NAME=web"],
    ...["--update-monitor", "100ms", "--pre-start", `sh -c '${call}'`, "--", ...SERVER],
  );
  create("beacon", "--cap-add", "NET_ADMIN", "--", "sh", "-c", `while :; do ${call}; sleep 1; done`);
  create("once", "--mode", "replicated-job", "--", "sh", "-c", call);
  const acme = ["--email", "admin@example.net", "--acme-directory", `https://${outside}/acme`, "--skip-url-test"];
  tsctl("ingress", "enable", "--detach", ...acme);
  const route = ["tswarm.http.host=nas.example.net", `tswarm.http.upstream=http://${outside}`];
  create("nas", "--replicas", "0", ...route.flatMap((label) => ["--label", label]), "--", "true");
  tsctl("cluster", "client-certificate", "laptop", "--output", rehearsal.file("laptop"));
  tsctl("cluster", "update", "--autolock");
  writeFileSync(rehearsal.file("unlock.key"), tsctl("unlock-key", "--quiet"));
}

async function restore(t: ExecutionContext, rehearsal: Rehearsal): Promise<void> {
  const from = ["--repository", rehearsal.file("share"), "--key-file", rehearsal.file("recovery.key")];
  const command = [DAEMON, "restore", "-d", rehearsal.file("copy1"), ...from, "--rehearsal"];
  const run = (...more: readonly string[]) => cluster.run("copy1", [...command, ...more]);
  writeFileSync(rehearsal.file("wrong.key"), formatUnlockKey(makeKek()));
  if (IS_SOAK) {
    t.throws(() => run(), { message: /the backup is locked.*add --unlock-key-file/ });
    t.throws(() => run("--unlock-key-file", rehearsal.file("wrong.key")), {
      message: /not the unlock key that was valid/,
    });
    t.false(existsSync(rehearsal.file("copy1/manager")));
  }
  t.regex(run("--unlock-key-file", rehearsal.file("unlock.key")), /This is a rehearsal.*tsctl unlock/s);

  await cluster.startWaiting("copy1");
  await cluster.until("it is locked", () => /Swarm: +locked/.test(cluster.outcome(["info"], "copy1").stdout));
  const input = readFileSync(rehearsal.file("unlock.key"));
  execFileSync(process.execPath, [CONTROL, "-s", cluster.socketOf("copy1"), "unlock"], { input });
  await cluster.until("it has a leader", () => cluster.outcome(["node", "ls"], "copy1").stdout.includes("Leader"));
  await untilSays(() => rehearsal.tsctl("node", "ls"), /copy1 +Ready/);
  await untilSays(() => rehearsal.tsctl("info"), /Rehearsal Of/);
}

function checkIdentity(t: ExecutionContext, rehearsal: Rehearsal): void {
  const both = (...args: readonly string[]) => [cluster.control(args).trim(), rehearsal.tsctl(...args).trim()] as const;
  const ids = both("info", "--format", "{{.Swarm.Cluster.ID}}");
  t.not(...ids);
  t.not(...both("ca"));
  t.regex(rehearsal.tsctl("info"), new RegExp(`Rehearsal Of: +${ids[0]}`));
  t.notRegex(cluster.control(["info"]), /Rehearsal/);
  t.deepEqual(
    both("cluster", "client-certificate").map((list) => list.includes("laptop")),
    [true, false],
  );
  t.deepEqual(rehearsal.tsctl("node", "ls", "--format", "{{.Hostname}}"), "copy1\n");
  t.false(cluster.control(["node", "ls", "--quiet"]).includes(rehearsal.tsctl("node", "ls", "--quiet").trim()));

  const refusal = (host: string, ...args: readonly string[]) => cluster.outcome(args, host).stderr;
  const allow = (id: string) => ["service", "update", "--label-add", `tswarm.rehearsal.allow=${id}`, "web"];
  t.regex(refusal("host1", ...allow(ids[1])), /this cluster is not a rehearsal/);
  t.regex(refusal("copy1", ...allow("true")), new RegExp(`must be the ID of this rehearsal, ${ids[1]}`));
  t.regex(refusal("copy1", "notify", "test", "beat"), /is a rehearsal, which sends no notifications/);
}

async function joinSecond(t: ExecutionContext, rehearsal: Rehearsal): Promise<void> {
  await cluster.startWaiting("copy2");
  const ask = ["join-token", "--quiet", "worker"];
  const join = (token: string) =>
    cluster.outcome(["join", "--token", token.trim(), cluster.remoteAddress("copy1")], "copy2");
  t.not(join(cluster.control(ask)).status, 0);
  t.is(join(rehearsal.tsctl(...ask)).status, 0);
}

async function checkConfinement(t: ExecutionContext, rehearsal: Rehearsal): Promise<void> {
  const address = (host: string) => cluster.host(host).address;
  await eventually("web runs on all nodes", () => rehearsal.running("web").length === COPIES.length);
  // This runs the pre-start step and a job, which call the outside.
  rehearsal.tsctl("service", "update", "--force", "--env-add", "VERSION=2", "web");
  t.is(rehearsal.tasks("once").length, 1, "a job that had completed does not run again");
  rehearsal.tsctl("service", "update", "--force", "once");
  for (const task of rehearsal.running("web")) {
    const answers = rehearsal.ask(
      task,
      ...["outside", "host1"].map((host) => ["get", address(host), 4]),
      ["get", address("copy1"), 4, 2377],
      ["get", SIX.outside!, 6],
      ["get", SIX.copy1!, 6, 8080],
      ["A", "example.net"],
      ["PTR", "192.0.2.1"],
    );
    t.deepEqual(answers, [...Array(5).fill(REFUSED), "error ENOTFOUND", "error ENOTFOUND"], task.node);
    t.regex(String(rehearsal.ask(task, ["udp", SIX.outside!])), /^error/);
    t.regex(String(rehearsal.ask(task, ["get", "web", 4])), /^web /, "tasks reach each other");
    t.regex(cluster.run("internet", ["curl", "-sS", `http://${address(task.node)}:8080/`]), /^web /);
  }
  await untilSays(
    () => rehearsal.tasks("beacon").find(({ desiredState }) => desiredState === "running")?.error ?? "",
    /a rehearsal does not allow the capability NET_ADMIN, unless the service has the label/,
  );
  // Some problems are reported only when they have lasted.
  await untilSays(
    () => cluster.outcome(["why"], "copy1").stdout.replace(/[\s\\]+/g, " "),
    /this cluster is a rehearsal/,
    /a rehearsal does not allow requests to a machine outside/,
    /a rehearsal orders no certificates/,
    /does not allow the capability NET_ADMIN.*--label-add tswarm.rehearsal.allow=\w+ beacon/,
  );
}

async function checkAllowance(t: ExecutionContext, rehearsal: Rehearsal): Promise<void> {
  const label = `tswarm.rehearsal.allow=${rehearsal.tsctl("info", "--format", "{{.Swarm.Cluster.ID}}").trim()}`;
  const questions = [
    ["get", cluster.host("outside").address, 4],
    ["get", SIX.outside!, 6],
  ];
  rehearsal.tsctl("service", "update", "--label-add", label, "web");
  for (const question of questions) {
    await untilSays(() => String(rehearsal.ask(rehearsal.running("web")[0]!, question)), /^outside /);
  }
  if (!IS_SOAK) return;
  rehearsal.tsctl("service", "update", "--label-rm", "tswarm.rehearsal.allow", "web");
  t.deepEqual(rehearsal.ask(rehearsal.running("web")[0]!, ...questions), [REFUSED, REFUSED]);
  const before = rehearsal.packets().at(-1)!;
  rehearsal.tsctl("service", "update", "--detach", "--label-add", label, "beacon");
  await cluster.until(
    "the beacon runs",
    () => rehearsal.running("beacon").length === 1 && rehearsal.packets().at(-1)! > before,
  );
}

const { test } = part("rehearsal");

test("it reaches neither production nor the outside, until a service is allowed to", async (t) => {
  const rehearsal = new Rehearsal();
  setUpHosts();
  setUpProduction(rehearsal);
  const listed = () => cluster.control(["service", "ls"]);
  await eventually(
    "production runs",
    () => running(cluster, "web").length === HOSTS.length && /once .*1\/1 completed/.test(listed()),
  );
  cluster.control(["backup", "create", "--cluster"]);
  const before = cluster.control(["service", "ps", "--quiet", "web"]);

  await restore(t, rehearsal);
  checkIdentity(t, rehearsal);
  if (IS_SOAK) await joinSecond(t, rehearsal);
  await checkConfinement(t, rehearsal);
  if (IS_SOAK) {
    await cluster.stopDaemon("copy2");
    await cluster.startWaiting("copy2");
    for (const task of rehearsal.running("web"))
      t.deepEqual(rehearsal.ask(task, ["A", "example.net"]), ["error ENOTFOUND"]);
  }
  t.deepEqual(
    rehearsal.packets(),
    WATCHERS.map(() => 0),
    WATCHERS.join(),
  );
  await checkAllowance(t, rehearsal);
  t.deepEqual(
    rehearsal.packets().slice(0, -1),
    HOSTS.map(() => 0),
  );
  t.is(cluster.control(["service", "ps", "--quiet", "web"]), before);
});
