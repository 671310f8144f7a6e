/** Tests the probes and the gossip of a cluster of the previous release, while its nodes are upgraded. */
import test from "ava";
import { VXLAN_PORT } from "../../scripts/fabric/host-fabric.js";
import { releasedBuild } from "../cluster/released-build.js";
import { Rotation } from "../cluster/rotation.js";
import { running, withCluster } from "../cluster/with-cluster.js";

const H1 = "host1";
const H2 = "host2";
const H3 = "host3";
const ALL = [H1, H2, H3];

test("nodes of both releases avoid one that they cannot reach, and the upgrade restarts no task", async (t) => {
  await withCluster(t, "gv", { hosts: ALL, clients: ["client"], build: releasedBuild() }, async (cluster) => {
    cluster.control(["network", "create", "shop"]);
    const rotation = new Rotation(cluster);
    const taskIds = () => running(cluster, "web").map(({ id }) => id);
    const before = taskIds();
    for (const host of [H2, H1]) {
      await cluster.install(host);
      await rotation.until(ALL, ALL);
      const open = cluster.block(H3, { port: VXLAN_PORT });
      await rotation.until([H1, H2], [H1, H2]);
      open();
    }
    await cluster.install(H3);
    await rotation.until(ALL, ALL);
    await cluster.until(
      "all gossip",
      () => cluster.outcome(["net", "members"]).stdout.match(/2\/2 alive/g)?.length === 3,
    );
    t.deepEqual(taskIds(), before);
  });
});
