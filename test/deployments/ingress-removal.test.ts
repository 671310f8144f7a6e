/** Tests that nodes leave an ingress network that was removed. */
import { existsSync } from "node:fs";
import test from "ava";
import { namespacePath } from "../../netns/index.js";
import { sandboxNamespace } from "../../overlay/names.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { INGRESS_SANDBOX } from "../../src/agent/network/wanted/node-wanted.js";
import { VNI_OPTION } from "../../src/manager/allocator/network-record.js";
import { Rotation } from "../cluster/rotation.js";
import { withCluster } from "../cluster/with-cluster.js";

const HOSTS = ["host1", "host2", "host3"];

function hasIngressSandbox(cluster: Cluster, host: string): boolean {
  return existsSync(namespacePath(sandboxNamespace(cluster.nodeId(host), INGRESS_SANDBOX)));
}

function hasVxlanPort(cluster: Cluster, host: string): boolean {
  return cluster.run(host, ["ss", "--udp", "--listening", "--no-header", "sport = :4789"]) !== "";
}

test("a removed ingress network leaves nothing on the nodes, even on one whose daemon was away", async (t) => {
  await withCluster(t, "ir", { hosts: HOSTS, clients: ["client"] }, async (cluster) => {
    const traces = () => HOSTS.flatMap((host) => [hasIngressSandbox(cluster, host), hasVxlanPort(cluster, host)]);
    await cluster.until("all nodes are on the ingress network", () => !traces().includes(false));
    const [ingress] = JSON.parse(cluster.control(["network", "inspect", "ingress", "--format", "json"])) as [
      { driverState: { options: Record<string, string> } },
    ];
    await cluster.stopDaemon("host3", "SIGKILL");
    cluster.control(["network", "rm", "ingress"]);
    await cluster.startDaemon("host3");
    await cluster.until("no node is on the ingress network", () => !traces().includes(true));

    // A new leader would give this VXLAN ID to the next network by itself.
    cluster.control(["network", "create", "--opt", `${VNI_OPTION}=${ingress.driverState.options[VNI_OPTION]}`, "shop"]);
    cluster.control(["network", "create", "--ingress", "ingress"]);
    await new Rotation(cluster).until(HOSTS, HOSTS);
    t.notRegex(
      cluster.logs(),
      /data plane:|network setup on this node failed|this node ignores an address|restored network settings/,
    );
  });
});
