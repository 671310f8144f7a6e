/** Shows that the promises test what users run: their daemons have the Node.js of the packages, whichever the machine has. */
import { execFileSync } from "node:child_process";
import test from "ava";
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

for (const [hosts, setting] of Object.entries({ "without an engine": {}, "with an engine": { engines: {} } })) {
  test.serial(`a cluster's agent and manager run on the packages' Node, on a host ${hosts}`, async (t) => {
    await withCluster(t, "pn", { hosts: ["host1"], ...setting }, async (cluster) => {
      t.is(nodeOf(cluster.pid("host1")), PACKAGED_NODE_VERSION);
      t.is(nodeOf(cluster.managerPid("host1")), PACKAGED_NODE_VERSION);
    });
  });
}

test.serial("a daemon that a test starts by itself, and its manager, run on the packages' Node", async (t) => {
  const host = new DaemonHosts(t, `pd${process.pid % 10_000}`, 1).hosts[0]!;
  await host.start("--init");
  await until("the manager runs", () => childRunning(host.pid, MANAGER) !== undefined);
  t.is(nodeOf(host.pid), PACKAGED_NODE_VERSION);
  t.is(nodeOf(childRunning(host.pid, MANAGER)), PACKAGED_NODE_VERSION);
});
