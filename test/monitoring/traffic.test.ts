/** Tests what a real cluster reports of its traffic, its drift and its tunnels. */
import test from "ava";
import { sandboxNamespace } from "../../overlay/names.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { VXLAN_PORT } from "../../scripts/fabric/host-fabric.js";
import type { TrafficResponse } from "../../src/api/generated/tswarm/v1/link.js";
import { openConnection } from "../../src/client/open-connection.js";
import { readTraffic } from "../../src/operations/nodes/traffic.js";
import { answersAt, answersTo, running, webServer, withCluster } from "../cluster/with-cluster.js";

const H1 = "host1";
const H2 = "host2";

async function traffic(cluster: Cluster): Promise<TrafficResponse> {
  const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: 30_000 });
  return readTraffic(connection, { history: true, flows: true }).finally(() => connection.close());
}

const inside = (cluster: Cluster, host: string, sandboxId: string) =>
  ["nsenter", `--net=/run/netns/${sandboxNamespace(cluster.nodeId(host), sandboxId)}`] as const;

test("nodes count connections although tasks are replaced, and report drift but no ordinary change", async (t) => {
  await withCluster(t, "tr", { hosts: [H1, H2], clients: ["client"] }, async (cluster) => {
    /** Waits for the connections by published port and by virtual IP, the higher number first. */
    const untilCounted = async (...expected: readonly number[]) => {
      let counts: readonly number[] = [];
      await cluster.until(`${expected} connections are counted`, async () => {
        counts = (await traffic(cluster)).services.map(({ total }) => total!.connections).sort((a, b) => b - a);
        return expected.every((count, index) => (counts[index] ?? 0) >= count);
      });
      t.deepEqual(counts, expected);
    };
    const drift = async () => (await traffic(cluster)).nodes.flatMap(({ report }) => report?.drift ?? []);
    cluster.control(["network", "create", "shop"]);
    const web = ["--name", "web", "--replicas", "2", "--network", "shop", "-p", "8080:80"];
    cluster.control(["service", "create", ...web, ...webServer()]);
    for (const host of [H1, H2]) t.is(answersAt(cluster, cluster.host(host).address).length, 2);
    const [caller] = running(cluster, "web");
    const [address] = /10\.64\.16\.\d+/.exec(cluster.control(["service", "inspect", "web"]))!;
    t.is(
      answersTo(cluster, `http://${address}/`, {
        host: caller!.node,
        command: inside(cluster, caller!.node, caller!.id),
      }).length,
      2,
    );
    cluster.control(["service", "update", "--force", "web"]);
    await untilCounted(16, 8);

    cluster.control(["network", "create", "--opt", "com.docker.network.driver.mtu=1300", "back"]);
    cluster.control([
      "service",
      "update",
      "--network-add",
      "back",
      "--publish-add",
      "8081:80",
      "--replicas",
      "3",
      "web",
    ]);
    cluster.control(["service", "update", "--network-rm", "back", "--publish-rm", "8081:80", "--replicas", "2", "web"]);
    cluster.run(H1, ["nft", "flush", "table", "ip", "tswarm"]);
    cluster.run(H2, [
      ...inside(cluster, H2, "ingress"),
      "sh",
      "-c",
      "nft flush table ip tswarm-lb && ip link set eth0 mtu 1200",
    ]);
    await cluster.until("three repairs are reported", async () => (await drift()).length >= 3);
    t.deepEqual((await drift()).map(({ text }) => text.replace(/^\d+| \(.*/g, "").trim()).sort(), [
      "link, route or setting",
      "load balancer entries in the ingress sandbox",
      "packet-filter rules of the host",
    ]);
    for (const host of [H1, H2]) t.is(answersAt(cluster, cluster.host(host).address).length, 2);
    await untilCounted(32, 8);

    // What the kernel has counted for an earlier agent would look like a burst.
    await cluster.install(H2);
    await cluster.until("host2 has begun again at 0", async () => {
      const { nodes, services } = await traffic(cluster);
      return nodes.every(({ missing }) => !missing) && services.some(({ total }) => total!.connections === 16);
    });
    answersAt(cluster, cluster.host(H2).address);
    await untilCounted(24, ...(caller!.node === H1 ? [8] : []));

    cluster.block(H2, { port: VXLAN_PORT, direction: "in" });
    await cluster.until("both ends report the tunnel", async () =>
      (await traffic(cluster)).nodes.every(({ report }) => report?.broken.length === 1),
    );
  });
});
