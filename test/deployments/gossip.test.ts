/** Tests gossip and the probes of tunnels in clusters that differ from the usual one. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { listenTcp, openNamespace } from "../../netns/index.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { VXLAN_PORT } from "../../scripts/fabric/host-fabric.js";
import { GOSSIP_PORT } from "../../src/agent/gossip/group.js";
import { Rotation } from "../cluster/rotation.js";
import { withCluster } from "../cluster/with-cluster.js";

const H1 = "host1";
const H2 = "host2";
const H3 = "host3";
const ALL = [H1, H2, H3];
const SETTING = { hosts: ALL, clients: ["client"] };

async function deploy(cluster: Cluster, flags?: readonly string[]): Promise<Rotation> {
  cluster.control(["network", "create", "shop"]);
  const rotation = new Rotation(cluster, flags);
  await rotation.until(ALL, ALL);
  return rotation;
}

test.serial("without a manager an unhealthy task leaves, after rotations of the keys and a restart", async (t) => {
  await withCluster(t, "gu", SETTING, async (cluster) => {
    for (const host of ALL) writeFileSync(join(cluster.directory, `${host}.healthy`), "");
    const health = ["--health-cmd", `test -e ${cluster.directory}/$NODE_NAME.healthy`, "--health-interval", "200ms"];
    const rotation = await deploy(cluster, ["--publish", "8080:80", ...health]);
    for (let count = 0; count < 4; count++) cluster.control(["cluster", "rotate-network-keys"]);
    // The nodes get the keys before the tasks of a later service.
    cluster.control(["service", "create", "--name", "later", "--mode", "global", "--", "sleep", "infinity"]);
    cluster.pauseManager(H1);
    await cluster.install(H3);
    rmSync(join(cluster.directory, `${H2}.healthy`));
    await t.notThrowsAsync(rotation.until([H1, H3], [H1, H3]));
  });
});

test.serial("a node that was cut off learns afterwards of a task that died meanwhile", async (t) => {
  await withCluster(t, "gc", SETTING, async (cluster) => {
    const rotation = await deploy(cluster);
    cluster.pauseManager(H1);
    const mend = cluster.drop(H2, H3);
    rotation.kill(H2);
    await rotation.until([H1], [H1, H3]);
    mend();
    await t.notThrowsAsync(rotation.until([H3], [H1, H3]));
  });
});

test.serial(
  "with the gossip port closed or taken, no node leaves the rotation, and tunnels are still watched",
  async (t) => {
    await withCluster(t, "gp", SETTING, async (cluster) => {
      cluster.block(H2, { port: GOSSIP_PORT });
      await cluster.stopDaemon(H3);
      using namespace = openNamespace(cluster.host(H3).namespace);
      const other = await listenTcp(namespace, { address: "0.0.0.0", port: GOSSIP_PORT }, (socket) => socket.destroy());
      t.teardown(() => void other.close());
      await cluster.startDaemon(H3);
      await cluster.until("host3 warns", () => /^host3: .*TCP port 7946 is in use/m.test(cluster.logs()));
      const rotation = await deploy(cluster);
      await cluster.until("gossip takes neither for alive", () =>
        /^host1 +0\/\d alive +2\/2 reachable/m.test(cluster.outcome(["net", "members"]).stdout),
      );
      await rotation.until(ALL, ALL);
      cluster.block(H3, { port: VXLAN_PORT });
      await t.notThrowsAsync(rotation.until([H1, H2], [H1, H2]));
    });
  },
);

test.serial(
  "without an ingress network the tasks are probed, and a one-way partition concerns only its two ends",
  async (t) => {
    await withCluster(t, "gi", SETTING, async (cluster) => {
      cluster.control(["network", "rm", "ingress"]);
      const rotation = await deploy(cluster, []);
      const mend = cluster.drop(H2, H3);
      await rotation.until([H2], [H1, H2]);
      await rotation.until([H3], [H1, H3]);
      await rotation.until([H1], ALL);
      mend();
      await t.notThrowsAsync(rotation.until(ALL, ALL));
    });
  },
);
