/**
 * Invariants of a cluster whose network is full:
 *
 * - No connection for one service reaches a task of another, from any node, whatever its rows are.
 * - An address passes to another slot only a minute after the last task that had it has ended.
 * - A running task loses its address only to a task that has started.
 */
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { ADDRESS_QUARANTINE_MS } from "../../../src/manager/allocator/offset-pool.js";
import { isOver, isWanted, stateOf } from "../../../src/manager/task-rules/task-life.js";
import { attachedAddresses, sharesAddress } from "../../../src/model/network/slot-addresses.js";
import type { StoreEvent } from "../../../src/store/change.js";
import type { Store } from "../../../src/store/store.js";
import type { ClusterWorld } from "../cluster-world.js";
import { slotOf, tell } from "../ledger.js";
import { addressOf, NodeNetwork } from "./node-network.js";

/** The slot or the service that has had an address last. */
interface Holder {
  readonly name: string;
  /** The objects that have had the address, and have not ended. */
  readonly ids: Set<string>;
  releasedMs: number;
}

const CHECK_INTERVAL_MS = 200;

export class AddressRules {
  /** By node id. */
  readonly networks = new Map<string, NodeNetwork>();
  readonly #world: ClusterWorld;
  readonly #holders = new Map<string, Holder>();
  #version = 0;

  constructor(world: ClusterWorld) {
    this.#world = world;
    const check = (): void => {
      for (const network of this.networks.values()) this.#checkConnections(network);
      world.time.after(CHECK_INTERVAL_MS, check);
    };
    check();
  }

  addNetwork(nodeId: string): NodeNetwork {
    const network = new NodeNetwork(nodeId, this.#world.flaws);
    this.networks.set(nodeId, network);
    return network;
  }

  /** Follows a store's commits, after the ledger. */
  watch(store: Store): void {
    store.watch([{ kind: "task" }, { kind: "service" }], (events, version) => {
      if (version <= this.#version) return;
      this.#version = version;
      for (const event of events) this.#see(event);
    });
  }

  #see(event: StoreEvent): void {
    const { id } = event.object;
    if (event.action === "remove" || (event.kind === "task" && isOver(event.object))) {
      for (const holder of this.#holders.values()) if (holder.ids.delete(id)) holder.releasedMs = this.#world.time.now;
    } else if (event.kind === "service") {
      for (const { addr } of event.object.endpoint?.virtualIps ?? []) this.#hold(addr, `service ${id}`, id);
    } else if (event.kind === "task") {
      for (const { address } of attachedAddresses(event.object)) this.#hold(address, slotOf(event.object), id);
      if (event.previous) this.#checkLoss(event.object, event.previous);
    }
  }

  #hold(address: string, name: string, id: string): void {
    const { time, rules, trace, ledger } = this.#world;
    const last = this.#holders.get(address);
    const isEarly = last && (last.ids.size > 0 || time.now - last.releasedMs < ADDRESS_QUARANTINE_MS);
    if (last?.name !== name) {
      if (isEarly)
        rules.broken("no address passes to another slot early", `${address} goes from ${last.name} to ${name}`);
      if (last) trace.note("addresses", `${address} passes to another slot`);
      this.#holders.set(address, { name, ids: new Set([id]), releasedMs: 0 });
    } else if (!last.ids.has(id)) {
      const task = ledger.tasks.get(id);
      const how = task && sharesAddress(task) ? "shares" : "takes";
      if (isEarly) trace.note("addresses", `task ${id} ${how} ${address} of its slot`);
      last.ids.add(id);
    }
  }

  #checkLoss(task: Task, before: Task): void {
    const { ledger, rules, trace } = this.#world;
    if (task.networks.length > 0 || before.networks.length === 0) return;
    trace.note("addresses", `${tell(task)} loses its networks`);
    if (!isWanted(before) || stateOf(before) !== TaskState.RUNNING) return;
    const isReplaced = [...ledger.tasks.values()].some(
      (other) =>
        other.id !== task.id &&
        slotOf(other) === slotOf(task) &&
        stateOf(other) >= TaskState.STARTING &&
        !isOver(other),
    );
    if (!isReplaced) rules.broken("a task that is not replaced keeps its address", tell(before));
  }

  /** Follows a connection from a node's tasks to each backend that the node knows. */
  #checkConnections(sender: NodeNetwork): void {
    const { kernels, network, rules } = this.#world;
    const from = kernels.get(sender.nodeId)!;
    if (!from.hasPower || sender.tasks.length === 0) return;
    for (const { address, nodeId, serviceId, state, taskName } of sender.rows) {
      if (state !== EndpointState.ENDPOINT_ACTIVE) continue;
      const receiver = sender.taskAt(address) ? sender : this.networks.get(nodeId)!;
      const task = receiver.taskAt(address);
      if (!task || task.serviceId === serviceId) continue;
      const to = kernels.get(receiver.nodeId)!;
      const isReachable = to.hasPower && network.passes(from.name, to.name) && network.passes(to.name, from.name);
      // A handshake needs the way back, which a node has only by a row.
      const isAnswered = receiver.rows.some(
        (row) => row.nodeId === sender.nodeId && sender.tasks.some((one) => addressOf(one) === row.address),
      );
      if (receiver !== sender && !(isReachable && isAnswered)) continue;
      const text = `${from.name} sends connections for ${taskName} at ${address} to ${task.name} on ${to.name}`;
      rules.broken("no connection reaches another service", text);
    }
  }
}
