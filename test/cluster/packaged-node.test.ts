/** Shows that the promises test what users run: the packages' Node.js and a current engine. */
import { execFileSync } from "node:child_process";
import test from "ava";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { childRunning } from "../../scripts/fabric/host-processes.js";
import { PACKAGED_NODE_VERSION } from "../../scripts/fabric/packaged-node.js";
import { until } from "../../scripts/fabric/poll.js";
import { MANAGER } from "../../scripts/fabric/programs.js";
import { DaemonHosts } from "../daemon/daemon-host.js";
import { withCluster } from "./with-cluster.js";

/** Asks the program that a process runs. */
function nodeOf(pid: number | undefined): string {
  return execFileSync(`/proc/${pid}/exe`, ["--print", "process.versions.node"], { encoding: "utf8" }).trim();
}

test.serial("agents and managers run on the packages' Node, beside Docker 26 with the containerd store", async (t) => {
  await withCluster(t, "pn", { hosts: ["host1"], clients: ["plain"], engines: {} }, async (cluster) => {
    // A host without an engine starts its daemon in another way.
    await cluster.startWaiting("plain");
    for (const pid of [cluster.pid("host1"), cluster.managerPid("host1"), cluster.pid("plain")]) {
      t.is(nodeOf(pid), PACKAGED_NODE_VERSION);
    }
    const info = await askEngine(cluster.engines.of("host1").socket, "GET", "/info");
    t.regex(info, /"ServerVersion":"26\./);
    t.regex(info, /io\.containerd\.snapshotter/);
  });
});

test.serial("a daemon that a test starts by itself, and its manager, run on the packages' Node", async (t) => {
  const host = new DaemonHosts(t, `pd${process.pid % 10_000}`, 1).hosts[0]!;
  await host.start("--init");
  await until("the manager runs", () => childRunning(host.pid, MANAGER) !== undefined);
  t.is(nodeOf(host.pid), PACKAGED_NODE_VERSION);
  t.is(nodeOf(childRunning(host.pid, MANAGER)), PACKAGED_NODE_VERSION);
});
