/** Two hosts with the services of the differential test, and a third namespace that stands for all the rest of the world. */
import type { ExecutionContext } from "ava";
import type { DataPlaneOptions } from "../../../../src/agent/network/data-plane/data-plane-protocol.js";
import type { LocalTask } from "../../../../src/agent/network/local-task.js";
import type { TaskLists } from "../../../../src/model/network/task-allow-lists.js";
import { type Family, ip } from "../differential/internet.js";
import {
  hostsOf,
  type Placement,
  publishServices,
  rowsOf,
  SERVICE_NAMES,
  TARGET_PORT,
  taskOf,
} from "../differential/services.js";
import { type MeshHost, type MeshHosts, withMeshHosts } from "../mesh-hosts.js";
import { address6 } from "../native-web.js";
import { INGRESS } from "../web-mesh.js";
import { Calls } from "./calls.js";

/** Public and private addresses, many of them at the edge of a prefix. */
export const WORLD = {
  4: ["198.18.0.0", "198.18.0.1", "198.18.0.255", "198.18.1.0", "198.19.7.7", "10.99.0.5", "100.64.0.9", "172.31.0.9"],
  6: ["2001:db8:f::", "2001:db8:f::1", "2001:db8:f::ffff", "2001:db8:f:1::", "2001:db8:e::7", "fd99::5"],
} as const;
export const WORLD_PORTS = [442, 443, 444] as const;
export const LISTED = ["mesh", "native", "host", "hostnative"] as const;

/** A task without networks that calls the world. Each host has one. */
export const CALLER: LocalTask = {
  ...{ id: "caller", name: "caller", slot: 1, serviceId: "caller", serviceName: "caller", hostname: "caller" },
  ...{ attachments: [], ingressPorts: [], hostPorts: [], ipv6Egress: "all-hosts" },
};

export interface Lists extends TaskLists, Partial<Placement> {}

export class Site extends Calls {
  readonly first: MeshHost;
  readonly second: MeshHost;
  readonly world: string;

  constructor(
    t: ExecutionContext,
    readonly mesh: MeshHosts,
  ) {
    super(t);
    [this.first, this.second] = mesh.hosts as [MeshHost, MeshHost];
    this.world = mesh.client.namespace;
  }

  addressOf({ host }: MeshHost, family: Family): string {
    return family === 4 ? host.address : address6(host);
  }

  async start(): Promise<void> {
    const { mesh, world } = this;
    for (const host of mesh.fabric.hosts) {
      ip(host.namespace, 6, `address add ${address6(host)}/64 dev eth0 nodad`);
      // Each refused datagram gets its error, so that no trial waits.
      mesh.run(host.namespace, ["sysctl", "net.ipv4.icmp_ratemask=0", "net.ipv6.icmp.ratelimit=0"]);
      if (host.namespace === world) continue;
      ip(host.namespace, 4, `route add default via ${mesh.client.address}`);
      ip(host.namespace, 6, `route add default via ${address6(mesh.client)}`);
    }
    ip(world, 4, ...WORLD[4].map((address) => `address add ${address} dev lo`));
    ip(world, 6, ...WORLD[6].map((address) => `address add ${address} dev lo nodad`));
    await publishServices(mesh, undefined);
    for (const host of mesh.hosts) await host.change({ kind: "task", task: CALLER });
    for (const name of LISTED) {
      for (const host of hostsOf(mesh, name)) {
        for (const address of ["0.0.0.0", "::"]) await this.serve(host.sandbox(name), address, TARGET_PORT);
      }
    }
    for (const family of [4, 6] as const) {
      for (const port of WORLD_PORTS) {
        for (const address of WORLD[family]) await this.serve(world, address, port);
        for (const node of mesh.hosts) await this.serve(node.host.namespace, this.addressOf(node, family), port);
      }
    }
  }

  /** Gives `allowFrom` to all services, and `allowTo` to the tasks `caller` and `mesh` of the first host. */
  async set(lists: Lists): Promise<void> {
    const rows = this.#rows(lists);
    for (const host of this.mesh.hosts) await host.change(...this.#tasks(host, lists), rows);
    await this.first.startRelay();
  }

  /** Replaces the first host's data plane, which finds these lists in its files. */
  async restart(lists: Lists, meanwhile: () => void = () => {}): Promise<void> {
    await this.first.restart();
    meanwhile();
    await this.first.change(
      { kind: "networks", networks: [INGRESS] },
      { kind: "ingress", ingress: { networkId: INGRESS.id, addressPrefix: "10.0.0.2/24" } },
      ...this.#tasks(this.first, lists),
      this.#rows(lists),
      { kind: "restored" },
    );
    await this.first.startRelay();
  }

  #rows({ allowFrom, tasks = "both", prefersSameNode = false }: Lists) {
    return rowsOf(this.mesh, { tasks, prefersSameNode, allowFrom });
  }

  #tasks(host: MeshHost, { allowFrom, allowTo }: Lists) {
    const at = this.mesh.hosts.indexOf(host);
    const own = SERVICE_NAMES.filter((name) => hostsOf(this.mesh, name).includes(host));
    return [...own.map((name) => ({ ...taskOf(name, at), allowFrom })), CALLER].map((task) => {
      const hasList = at === 0 && ["caller", "mesh"].includes(task.id);
      const isHandedOver = task.administersNetwork;
      return { kind: "task", task: { ...task, isHandedOver, ...(hasList && { allowTo }) } } as const;
    });
  }
}

export function withSite(
  t: ExecutionContext,
  tag: string,
  options: Partial<DataPlaneOptions>,
  work: (site: Site) => Promise<void>,
): Promise<void> {
  const run = async (mesh: MeshHosts): Promise<void> => {
    const site = new Site(t, mesh);
    await site.start();
    await work(site);
  };
  return withMeshHosts(t, tag, 2, run, [options, options]);
}
