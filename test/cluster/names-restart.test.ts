/** Tests that the look-ups of tasks succeed while their node's daemon restarts. test/packaging/lifecycle.test.ts does the same under systemd. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { commandLine } from "../../scripts/fabric/host-processes.js";
import { keeperPath } from "../../src/agent/dns/keeper/protocol.js";
import { attempt } from "../../src/async/attempt.js";
import { runFolder } from "../../src/daemon/state/run-folder.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { countLookUps, LOOK_UPS } from "./look-ups.js";
import { releasedBuild } from "./released-build.js";
import { running, withCluster } from "./with-cluster.js";

const needs = ["vxlan", "load-balancer", "packet-filter", "native-speed"] as const;
const HOSTS = ["host1", "host2"];

/** Starts the service `on-HOST` on each host. */
async function deploy(cluster: Cluster): Promise<void> {
  cluster.control(["network", "create", "shop"]);
  for (const { name } of cluster.hosts) {
    const placed = ["--name", `on-${name}`, "--network", "shop", "--constraint", `node.hostname==${name}`];
    cluster.control(["service", "create", ...placed, "--", "sleep", "infinity"]);
    await cluster.until(`the task on ${name} runs`, () => running(cluster, `on-${name}`).length === 1);
  }
}

/** Returns the arguments with which nsenter runs a program as the task on a host would. */
function inTask(cluster: Cluster, host: string): readonly string[] {
  return ["-t", String(taskProcess(running(cluster, `on-${host}`)[0]!.id)), "-n", "-m", "--"];
}

async function untilResolved(cluster: Cluster, inside: readonly string[], name: string): Promise<string> {
  let answer: string | undefined;
  await cluster.until(`${name} resolves`, () => {
    answer = attempt(() => execFileSync("nsenter", [...inside, "getent", "ahostsv4", name], { encoding: "utf8" }));
    return answer !== undefined;
  });
  return answer!.split(" ")[0]!;
}

function keepersOf(nodeId: string): readonly string[] {
  const path = keeperPath(runFolder(nodeId));
  return readdirSync("/proc").filter((pid) => /^\d+$/.test(pid) && commandLine(Number(pid)).includes(path));
}

/** Restarts a host's daemon ten times, while its task looks up the task on the other host. */
async function restartTenTimes(
  t: ExecutionContext,
  cluster: Cluster,
  host: string,
  signal: "SIGTERM" | "SIGKILL",
): Promise<void> {
  const inside = inTask(cluster, host);
  const name = `tasks.on-${HOSTS.find((other) => other !== host)}`;
  const stop = join(cluster.directory, `stop-${host}-${signal}`);
  const script = ["bash", "-c", LOOK_UPS, "bash", name, await untilResolved(cluster, inside, name), stop];
  const client = spawn("nsenter", [...inside, ...script], { stdio: ["ignore", "pipe", "ignore"] });
  const ended = once(client, "close");
  let output = "";
  client.stdout.on("data", (chunk) => (output += chunk));
  try {
    for (let restart = 0; restart < 10; restart++) {
      await cluster.stopDaemon(host, signal);
      await cluster.startDaemon(host);
      const { rounds } = countLookUps(output);
      await cluster.until("every resolver has asked again", () => countLookUps(output).rounds > rounds + 10);
    }
  } finally {
    writeFileSync(stop, "");
    await ended;
  }
  const { total, failed, failedDespiteRetry, longestMs } = countLookUps(output);
  t.log(`${host}, ${signal}: ${failed.length} of ${total} look-ups failed, the longest took ${longestMs} ms`);
  t.deepEqual(signal === "SIGKILL" ? failedDespiteRetry : failed, []);
}

kernelTest.serial("no look-up fails while the only manager's node or a worker restarts", { needs }, (t) =>
  withCluster(t, "nr", { hosts: HOSTS }, async (cluster) => {
    await deploy(cluster);
    await restartTenTimes(t, cluster, "host1", "SIGTERM");
    const inside = inTask(cluster, "host2");
    const worker = cluster.nodeId("host2");
    await restartTenTimes(t, cluster, "host2", "SIGTERM");
    await restartTenTimes(t, cluster, "host2", "SIGKILL");

    await cluster.stopDaemon("host1");
    await cluster.stopDaemon("host2", "SIGKILL");
    const dig = spawn("nsenter", [...inside, "dig", "+short", "+tries=1", "+timeout=15", "tasks.on-host1"]);
    const printed = dig.stdout.toArray();
    await cluster.startDaemon("host2");
    t.regex((await printed).join(""), /^10\.[\d.]+\n$/, "no manager is needed for the answer");

    await cluster.stopDaemon("host2");
    t.is(keepersOf(worker).length, 1);
    cluster.leave("host2");
    t.deepEqual(keepersOf(worker), []);
  }),
);

kernelTest.serial("names resolve after an upgrade, and after the way back", { needs }, (t) => {
  const build = releasedBuild();
  return withCluster(t, "nd", { hosts: ["host1"], build }, async (cluster) => {
    await deploy(cluster);
    const inside = inTask(cluster, "host1");
    const nodeId = cluster.nodeId("host1");
    const address = await untilResolved(cluster, inside, "on-host1");
    await cluster.install("host1");
    t.is(await untilResolved(cluster, inside, "on-host1"), address);
    await cluster.until("a keeper runs", () => keepersOf(nodeId).length === 1);
    await cluster.install("host1", build);
    t.is(await untilResolved(cluster, inside, "on-host1"), address);
    await cluster.until("one keeper is left", () => keepersOf(nodeId).length === 1);
    t.notRegex(cluster.logs(), /EADDRINUSE/);
  });
});
