/**
 * Hosts with an engine's rules and tswarm's data plane, which gets its rows from here in place of a manager. So it can
 * have the rules of nodes that do not exist, and the slow machine need not run whole daemons.
 */
import { join } from "node:path";
import type { LoadBalancerName } from "../../ipvs/choose.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DataPlaneChange } from "../../src/agent/network/data-plane/data-plane-protocol.js";
import { MeshHost } from "../../test/agent/mesh/mesh-hosts.js";
import { update } from "../../test/agent/network/rows.js";
import { writeEngineRules } from "./engine-rules.js";
import { HOSTS, isInner, type Mesh, type Path } from "./mesh.js";
import { endpointsOf, gatewayAddress, type Layout, layoutOf, networksOf, type Service } from "./rows.js";
import { type Call, outsideCall, TARGET_PORT } from "./traffic.js";

const LOOK_INTERVAL_MS = 3_600_000;
const KEYS = [1, 2, 3].map((lamportTime) => ({ lamportTime, key: Buffer.alloc(16, lamportTime) }));

export class DataPlaneMesh implements Mesh {
  readonly cluster: Cluster;
  readonly #driver: LoadBalancerName;
  readonly #engineRules: string;
  #hosts: readonly MeshHost[] = [];
  #layout: Layout = { nodes: [], services: [] };
  #revision = 0;

  constructor(cluster: Cluster, driver: LoadBalancerName, engineRules: string) {
    this.cluster = cluster;
    this.#driver = driver;
    this.#engineRules = engineRules;
  }

  async begin(): Promise<void> {
    const { cluster } = this;
    for (const host of cluster.hosts) writeEngineRules(host, this.#engineRules);
    const options = { loadBalancer: this.#driver, lookIntervalMs: LOOK_INTERVAL_MS };
    this.#hosts = cluster.hosts.map(
      (host) => new MeshHost(host, host.name.padEnd(25, "n"), join(cluster.directory, host.name), options),
    );
    for (const [index, host] of this.#hosts.entries()) {
      await host.ready();
      const ingress = { networkId: "ingress", addressPrefix: `${gatewayAddress(index)}/24` };
      await host.change(
        { kind: "network-keys", distributed: KEYS },
        { kind: "networks", networks: networksOf(this.#layout) },
        { kind: "ingress", ingress },
        { kind: "restored" },
      );
    }
  }

  async open(path: Path): Promise<Call> {
    const nodes = this.#hosts.map(({ nodeId, host, facts }) => ({
      nodeId,
      tunnelAddress: host.address,
      wireguardKey: Buffer.from(facts.wireguardKey ?? "", "base64"),
    }));
    const layout = layoutOf(path, nodes);
    await this.#apply(layout);
    const called = layout.services.at(-1)!;
    const tasks = this.#namespacesOf(called);
    if (!isInner(path)) return outsideCall(this.cluster, HOSTS[path === "local" ? 1 : 0], tasks);
    const [client] = this.#namespacesOf(layout.services[0]!);
    return { client: client!, address: called.row.virtualAddress, port: TARGET_PORT, tasks };
  }

  async remove(): Promise<void> {
    await Promise.all(this.#hosts.map((host) => host.end()));
    await this.cluster.remove();
  }

  async #apply(layout: Layout): Promise<void> {
    const rows = update({
      revision: ++this.#revision,
      complete: true,
      services: layout.services.map(({ row }) => row),
      endpoints: endpointsOf(layout),
    });
    const networks = networksOf(layout);
    const networkIds = networksOf(this.#layout).flatMap((one) => (networks.includes(one) ? [] : one.id));
    for (const host of this.#hosts) {
      const tasksOf = ({ services }: Layout) =>
        services.flatMap(({ tasks }) => tasks.flatMap(({ node, task }) => (node.nodeId === host.nodeId ? task : [])));
      const wanted = tasksOf(layout);
      const gone = tasksOf(this.#layout).filter((task) => !wanted.some(({ id }) => id === task.id));
      await host.change(
        ...gone.map(({ id }): DataPlaneChange => ({ kind: "task-gone", taskId: id })),
        { kind: "networks-gone", networkIds },
        { kind: "networks", networks },
        ...wanted.map((task): DataPlaneChange => ({ kind: "task", task })),
        { kind: "rows", update: rows },
      );
    }
    this.#layout = layout;
  }

  #namespacesOf({ tasks }: Service): readonly string[] {
    const hostOf = (id: string) => this.#hosts.find(({ nodeId }) => nodeId === id)!;
    return tasks.map(({ node, task }) => `/run/netns/${hostOf(node.nodeId).sandbox(task.id)}`);
  }
}
