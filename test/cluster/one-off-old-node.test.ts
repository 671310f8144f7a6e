/** Tests what `run` says of a manager and a node of 0.3.0. */
import test from "ava";
import { releasedBuild } from "./released-build.js";
import { withCluster } from "./with-cluster.js";

test("a manager or a node of 0.3.0 runs no one-off task, and one line says so", async (t) => {
  await withCluster(t, "on", { hosts: ["host1", "host2"], build: releasedBuild("2b5ef5b7") }, async (cluster) => {
    cluster.control("service create --name db --constraint node.hostname==host2 -- sleep 9999".split(" "));
    const assertRefused = (reason: RegExp) => {
      const { status, stdout, stderr } = cluster.outcome(["run", "db", "--", "echo", "ran"]);
      t.deepEqual([status, stdout], [1, ""]);
      t.regex(stderr, /^tsctl: cannot run a task of db: .*\n$/);
      t.regex(stderr, reason);
    };
    assertRefused(/a manager runs an older tswarm without one-off tasks/);
    await cluster.install("host1");
    await cluster.untilReady();
    assertRefused(/one-off|upgrade/);
  });
});
