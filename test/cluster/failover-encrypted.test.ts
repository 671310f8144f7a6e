/** Tests that the tunnels of encrypted networks are probed by themselves, while plain VXLAN between the same nodes works. */
import { kernelTest } from "../kernel/kernel-test.js";
import { Rotation } from "./rotation.js";
import { withCluster } from "./with-cluster.js";

const H1 = "host1";
const H2 = "host2";
const BOTH = [H1, H2];

for (const [encryption, needs, packets, name] of [
  ["ipsec", ["esp", "xfrm-interface"], "ip protocol esp", "ESP"],
  ["wireguard", ["wireguard"], "udp dport 4788", "UDP 4788"],
] as const) {
  kernelTest.serial(`new connections avoid a node whose ${encryption} is blocked`, { needs, long: true }, async (t) => {
    await withCluster(t, "fe", { hosts: BOTH, timeoutMs: 600_000 }, async (cluster) => {
      // A node whose agent is slow, as on an emulated machine, is not to be declared down.
      cluster.control(["update", "--dispatcher-heartbeat", "60s"]);
      cluster.control(["network", "create", "--opt", `encryption=${encryption}`, "shop"]);
      const rotation = new Rotation(cluster, []);
      await rotation.until(BOTH, BOTH);
      cluster.run(H2, [
        "nft",
        `table inet closed { chain in { type filter hook input priority 0; ${packets} drop; }; }`,
      ]);
      for (const host of BOTH) await rotation.until([host], [host]);
      await cluster.until("the path is named", () => cluster.outcome(["node", "ls"]).stderr.includes(` by ${name}`));
      t.regex(cluster.control(["net", "members", H1]), /vxlan +reachable/);
      cluster.run(H2, ["nft", "delete table inet closed"]);
      await rotation.until(BOTH, BOTH);
    });
  });
}
