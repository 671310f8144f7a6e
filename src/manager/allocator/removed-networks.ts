/**
 * Tracks the removed networks on which tasks may still run. Their subnets and VXLAN ids go to no other network. Nothing
 * is stored for that: each task has a copy of its networks, from which the next leader learns them.
 */
import type { Network, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type IpRange, overlaps, parseRange } from "../../model/network/address.js";
import { isLanNetwork } from "../../model/network/lan-networks.js";
import { isDown } from "../../model/nodes/node-state.js";
import type { StoreReader } from "../../store/tables.js";
import { hostnameOf } from "../calls/names.js";
import { isOver } from "../task-rules/task-life.js";
import { readVnis } from "./network-record.js";

export class RemovedNetworks {
  readonly #networks = new Map<string, Network>();
  #isStale = false;

  /** Whether {@link takeUnused} may have news. */
  get isStale(): boolean {
    return this.#isStale;
  }

  /** Finds the networks that were removed under an earlier leader. */
  restore(read: StoreReader): readonly Network[] {
    for (const task of read.all("task")) {
      for (const { network } of isOver(task) ? [] : task.networks) {
        if (network && !read.get("network", network.id)) this.add(network);
      }
    }
    return [...this.#networks.values()];
  }

  add(network: Network): void {
    this.#networks.set(network.id, network);
    this.#isStale = true;
  }

  taskEnded({ networks }: Task): void {
    this.#isStale ||= networks.some(({ network }) => this.#networks.has(network?.id ?? ""));
  }

  /** Must be called when a node goes down or returns, which changes the advice of {@link obstacleTo}. */
  nodeChanged(): void {
    this.#isStale ||= this.#networks.size > 0;
  }

  /** Forgets the networks whose last task has ended. @returns their ids */
  takeUnused(read: StoreReader): readonly string[] {
    const unused = [...this.#networks.keys()].filter((id) => tasksOn(read, id).length === 0);
    for (const id of unused) this.#networks.delete(id);
    this.#isStale = false;
    return unused;
  }

  /** Says which task a new network has to wait for; undefined when it asks for nothing that a removed network has. */
  obstacleTo(network: Network, read: StoreReader): string | undefined {
    for (const removed of this.#networks.values()) {
      const contested = contestedPart(network, removed);
      const tasks = contested ? tasksOn(read, removed.id) : [];
      if (tasks.length === 0) continue;
      const nodes = tasks.flatMap(({ nodeId }) => read.get("node", nodeId) ?? []);
      const node = nodes.find(isDown) ?? nodes[0];
      const wait = `the removed network ${removed.spec?.annotations?.name} keeps the ${contested} until its tasks have stopped`;
      if (!node) return wait;
      const host = hostnameOf(node);
      if (!isDown(node)) return `${wait} on node ${host}`;
      return `${wait} on node ${host}, which is down; if that node is lost for good, run "tsctl node rm ${host}"`;
    }
    return undefined;
  }
}

function tasksOn(read: StoreReader, networkId: string): readonly Task[] {
  const isAttached = ({ networks }: Task): boolean => networks.some(({ network }) => network?.id === networkId);
  return read.find("task", "network", networkId).filter((task) => !isOver(task) && isAttached(task));
}

function contestedPart({ spec }: Network, removed: Network): string | undefined {
  if (isLanNetwork(spec) || isLanNetwork(removed.spec)) {
    // An engine refuses a second network with the same parent interface or subnet, which only the node may know.
    const isSuccessor = spec?.annotations?.name === removed.spec?.annotations?.name;
    return isSuccessor && isLanNetwork(spec) && isLanNetwork(removed.spec) ? "subnet" : undefined;
  }
  const reserved = subnetsOf(removed.ipam);
  if (subnetsOf(spec?.ipam).some((asked) => reserved.some((one) => overlaps(one, asked)))) return "subnet";
  const vnis = readVnis(removed.driverState?.options);
  return readVnis(spec?.driverConfig?.options).some((vni) => vnis.includes(vni)) ? "VXLAN ID" : undefined;
}

function subnetsOf(ipam: Network["ipam"]): readonly IpRange[] {
  return (ipam?.configs ?? []).flatMap(({ subnet }) => parseRange(subnet) ?? []);
}
