/**
 * Allocates subnets and VXLAN ids to networks, virtual IPs and ports to services, and addresses to nodes and tasks. What is allocated is tracked
 * in memory; it is read from the store once, at the start, before anything new is allocated.
 */

import type { Network, Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Encryption, encryptionOf } from "../../model/encryption/network-encryption.js";
import { ROUTES_LABEL } from "../../model/labels/node-labels.js";
import type { IpRange } from "../../model/network/address.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { hasLostNetworks } from "../../model/network/slot-addresses.js";
import { parseRoutes } from "../../model/network/subnet-clash.js";
import { isDown, isHostSilent } from "../../model/nodes/node-state.js";
import { RESTART_GRACE_MS, restartAnnouncement } from "../../model/nodes/restarts.js";
import { refusedFields } from "../../model/status/task-report.js";
import type { StoreEvent } from "../../store/change.js";
import { type StoreReader, taskSlotKey } from "../../store/tables.js";
import type { Selector } from "../../store/watch-hub.js";
import type { Dependencies } from "../dependencies.js";
import type { Reconciler } from "../loop/control-loop.js";
import { changesRecovery, heldAddresses, RECOVERIES } from "../recovery-holds.js";
import { isAttachment, isOver, isWanted, stateOf, statusAt } from "../task-rules/task-life.js";
import { AddressAllocations } from "./address-allocations.js";
import { AllocationError, type Blocker } from "./allocation-error.js";
import { type AllocationContext, nodeRules, serviceRules, taskRules, wantedNetworkIds } from "./allocation-rules.js";
import { HeldAddresses } from "./held-addresses.js";
import { CONTAINERS_SLOT } from "./last-slots.js";
import { choosesSubnet, NetworkPools } from "./network-pools.js";
import { AttachedNetworks, isNetworkAllocated, nodeLocalRecord } from "./network-record.js";
import { NodeNetworks } from "./node-networks.js";
import { PublishedPorts } from "./published-ports.js";
import { RemovedNetworks } from "./removed-networks.js";
import type { SubnetSource } from "./subnet-pool.js";
import { isEndpointComplete } from "./wanted-endpoint.js";

export interface AllocatorOptions extends Dependencies<"store" | "clock" | "log"> {
  readonly subnetSources: readonly SubnetSource[];
  /** See {@link AllocationContext.mayShare}. Without it, no address is shared. */
  readonly mayShare?: (read: StoreReader) => boolean;
}

export class Allocator implements Reconciler {
  readonly name = "allocator";
  readonly selectors: readonly Selector[] = [
    { kind: "network" },
    { kind: "node" },
    { kind: "service" },
    { kind: "task" },
    RECOVERIES.selector,
  ];
  readonly #options: AllocatorOptions;
  readonly #context: AllocationContext;
  readonly #pools: NetworkPools;
  readonly #held: HeldAddresses;
  readonly #ports = new PublishedPorts();
  readonly #attached = new AttachedNetworks();
  readonly #nodeNetworks = new NodeNetworks();
  readonly #removed = new RemovedNetworks();
  readonly #dirtyNetworks = new Set<string>();
  /** Networks for which there was no subnet; one may become free when another network is removed. */
  readonly #waitingNetworks = new Set<string>();
  readonly #nodes: AddressAllocations<"node">;
  readonly #services: AddressAllocations<"service">;
  readonly #tasks: AddressAllocations<"task">;
  /** The ids of the networks that are local to the nodes. */
  readonly #localIds = new Set<string>();
  /** The ids of the nodes whose daemons may be away for a restart. */
  readonly #restarting = new Set<string>();
  #ingressId: string | undefined;
  #ingressEncryption: Encryption | undefined;
  /** Whether addresses were released since the last run, so that a quarantine may end sooner than was known. */
  #hasReleased = false;

  constructor(options: AllocatorOptions) {
    const { store, clock, subnetSources } = options;
    this.#options = options;
    this.#pools = new NetworkPools(subnetSources);
    this.#held = new HeldAddresses(this.#pools);
    this.#context = {
      ingressId: () => this.#ingressId,
      ingressEncryption: () => this.#ingressEncryption,
      localIds: this.#localIds,
      attached: this.#attached,
      ports: this.#ports,
      nodeNetworks: this.#nodeNetworks,
      removed: this.#removed,
      reasonOfService: (serviceId) => this.#services.waiting.refusalOf(serviceId),
      now: () => clock.now(),
      mayShare: options.mayShare,
    };
    this.#nodes = new AddressAllocations(nodeRules(this.#context), this.#pools, store, clock);
    this.#services = new AddressAllocations(serviceRules(this.#context), this.#pools, store, clock);
    this.#tasks = new AddressAllocations(taskRules(this.#context), this.#pools, store, clock);
  }

  begin(read: StoreReader): void {
    const nowMs = this.#options.clock.now();
    const networks = read.all("network");
    const ingress = networks.find((network) => network.spec?.ingress);
    this.#ingressId = ingress?.id;
    this.#ingressEncryption = encryptionOf(ingress?.spec?.driverConfig?.options);
    for (const node of read.all("node")) this.#noteRestart(node.id, node);
    for (const network of networks) {
      const isLocal = nodeLocalDriver(network) !== undefined;
      if (isLocal) this.#localIds.add(network.id);
      if (!isNetworkAllocated(network)) this.#dirtyNetworks.add(network.id);
      else if (!isLocal) this.#restore("network", network.id, () => this.#pools.restore(network, nowMs));
    }
    for (const network of this.#removed.restore(read)) {
      if (nodeLocalDriver(network) !== undefined) continue;
      this.#restore("removed network", network.id, () => this.#pools.restore(network, nowMs));
    }
    for (const node of read.all("node")) {
      this.#restore("node", node.id, () => this.#nodes.restore(node));
      this.#nodeNetworks.handleNode(node, read);
      this.#resyncNode(node);
    }
    for (const service of read.all("service")) {
      this.#restore("service", service.id, () => this.#services.restore(service));
      this.#restore("service", service.id, () => this.#ports.restore(service.id, service.endpoint?.ports ?? []));
      this.#handleService(service);
    }
    for (const task of read.all("task")) {
      this.#restore("task", task.id, () => this.#tasks.restore(task));
      this.#resyncTask(task);
    }
    this.#held.resync(heldAddresses(read), nowMs);
    this.#pools.finishRestore();
  }

  noticed(events: readonly StoreEvent[]): boolean {
    for (const event of events) {
      const removed = event.action === "remove";
      if (event.kind === "network") {
        if (removed) this.#networkGone(event.object);
        else this.#handleNetwork(event.object, event.previous);
      } else if (event.kind === "node") {
        this.#noteRestart(event.object.id, removed ? undefined : event.object);
        if (removed) this.#nodeGone(event.object.id);
        else this.#handleNode(event.object, event.previous);
      } else if (event.kind === "service") {
        if (removed) this.#serviceGone(event.object);
        else this.#handleService(event.object);
      } else if (event.kind === "task") {
        this.#handleTask(event.object, removed);
      } else if (changesRecovery(event)) {
        this.#held.resync(this.#options.store.view(heldAddresses), this.#options.clock.now());
        this.#hasReleased = true;
      }
    }
    const dirty =
      this.#dirtyNetworks.size + this.#nodes.dirty.size + this.#services.dirty.size + this.#tasks.dirty.size;
    return dirty > 0 || this.#removed.isStale || (this.#hasReleased && this.#hasExhaustedNetwork);
  }

  async reconcile(): Promise<number | undefined> {
    this.#hasReleased = false;
    this.#releaseRemoved();
    this.#retryExhausted();
    await this.#allocateNetworks();
    await this.#nodes.run();
    await this.#services.run();
    this.#logReasons();
    await this.#tasks.run();
    await this.#writeTaskReasons();
    return this.#nextWakeMs();
  }

  get #allAllocations() {
    return [this.#nodes, this.#services, this.#tasks] as const;
  }

  /** The ids of the networks in which an object waits for an address. */
  get #exhaustedNetworks(): ReadonlySet<string> {
    return new Set(this.#allAllocations.flatMap(({ waiting }) => [...waiting.blockers("address")]));
  }

  get #hasExhaustedNetwork(): boolean {
    return this.#exhaustedNetworks.size > 0;
  }

  /** Releases the removed networks whose last task has ended. No allocation is in flight, so no task can still get one. */
  #releaseRemoved(): void {
    if (!this.#removed.isStale) return;
    for (const id of this.#options.store.view((read) => this.#removed.takeUnused(read))) this.#pools.release(id);
    for (const id of this.#waitingNetworks) {
      this.#dirtyNetworks.add(id);
      // What waits for this network may have another reason to report now.
      this.#retry("subnet", id);
    }
    this.#waitingNetworks.clear();
  }

  /** Retries as many waiting objects as there are addresses for. */
  #retryExhausted(): void {
    const nowMs = this.#options.clock.now();
    for (const networkId of this.#exhaustedNetworks) {
      let left = this.#pools.available(networkId, nowMs);
      for (const allocations of this.#allAllocations) left -= allocations.retry("address", networkId, left);
    }
  }

  #nextWakeMs(): number | undefined {
    const nowMs = this.#options.clock.now();
    const times = [...this.#exhaustedNetworks].flatMap((id) => this.#pools.nextWakeMs(id, nowMs) ?? []);
    return times.length > 0 ? Math.min(...times) : undefined;
  }

  #logReasons(): void {
    const { log } = this.#options;
    const [node, ...more] = this.#nodes.explained;
    if (node) log(`allocator: node ${node}${others(more.length)}: ${this.#nodes.waiting.get(node)}`);
    this.#nodes.explained.clear();
    for (const id of this.#services.explained) {
      log(`allocator: service ${id}: ${this.#services.waiting.get(id)}`);
      // The service's tasks are retried, so that they report the new reason.
      this.#tasks.retry("service", id);
    }
    this.#services.explained.clear();
  }

  /** Writes to the status of tasks why they wait. */
  async #writeTaskReasons(): Promise<void> {
    const { store, clock } = this.#options;
    const { explained, waiting } = this.#tasks;
    const ids = [...explained];
    await store.batch(ids, (tx, id) => {
      const task = tx.get("task", id);
      const refusal = waiting.refusalOf(id);
      if (!task || stateOf(task) !== TaskState.NEW || !refusal) return;
      const change = { state: TaskState.NEW, ...refusedFields("waiting for network allocation", refusal) };
      tx.update("task", { ...task, status: statusAt(task.status, change, clock.now()) });
    });
    for (const id of ids) explained.delete(id);
  }

  async #allocateNetworks(): Promise<void> {
    const { store, log } = this.#options;
    const networks = store.view((read) => [...this.#dirtyNetworks].flatMap((id) => read.get("network", id) ?? []));
    // Networks that ask for a certain subnet come first, so that it is not given to one that can have any.
    for (const { id } of networks.sort((a, b) => Number(choosesSubnet(b)) - Number(choosesSubnet(a)))) {
      const network = store.view((read) => read.get("network", id));
      this.#dirtyNetworks.delete(id);
      if (!network || isNetworkAllocated(network)) continue;
      if (store.view((read) => this.#removed.obstacleTo(network, read))) {
        this.#waitingNetworks.add(id);
        continue;
      }
      try {
        const local = nodeLocalDriver(network);
        const { ipam, driverState } =
          local === undefined ? this.#pools.allocate(network, this.#routesOfNodes()) : nodeLocalRecord(local);
        await store.update((tx) => {
          const current = tx.get("network", id);
          if (current) tx.update("network", { ...current, ipam, driverState });
        });
        if (!store.view((read) => read.get("network", id))) this.#pools.release(id);
      } catch (error) {
        this.#pools.release(id);
        if (!(error instanceof AllocationError)) {
          this.#dirtyNetworks.add(id);
          throw error;
        }
        this.#waitingNetworks.add(id);
        log(`allocator: network ${network.spec?.annotations?.name}: ${error.message}`, "warning");
      }
    }
  }

  #routesOfNodes(): readonly IpRange[] {
    const nodes = this.#options.store.view((read) => read.all("node"));
    const labels = new Set(nodes.map(({ description }) => description?.engine?.labels[ROUTES_LABEL]));
    return [...labels].flatMap((label) => parseRoutes(label).map(({ range }) => range));
  }

  #handleNetwork(network: Network, previous: Network | undefined): void {
    if (nodeLocalDriver(network) !== undefined) this.#localIds.add(network.id);
    if (!isNetworkAllocated(network)) this.#dirtyNetworks.add(network.id);
    else if (!previous || !isNetworkAllocated(previous)) this.#retry("subnet", network.id);
    if (!network.spec?.ingress || this.#ingressId === network.id) return;
    this.#useIngress(network);
    this.#retry("ingress", "");
  }

  /** Sets the ingress network. Every node that supports its encryption gets an address on it. */
  #useIngress(network: Network | undefined): void {
    this.#ingressId = network?.id;
    this.#ingressEncryption = encryptionOf(network?.spec?.driverConfig?.options);
    for (const node of this.#options.store.view((read) => read.all("node"))) this.#nodes.dirty.add(node.id);
  }

  #handleNode(node: Node, previous: Node | undefined): void {
    if (isDown(node) !== isDown(previous)) this.#removed.nodeChanged();
    // A task may be able to share an address now: its predecessor's host is silent, or the last of Docker's managers has moved.
    const hasNews = isHostSilent(node) !== isHostSilent(previous) || node.description !== previous?.description;
    if (hasNews || node.role !== previous?.role) this.#retryAllExhausted();
    const isKnown = previous !== undefined && node.attachments === previous.attachments;
    if (isKnown && node.description === previous.description) return;
    const hasChanged = this.#options.store.view((read) => this.#nodeNetworks.handleNode(node, read));
    // Whether the node can encrypt is part of its description.
    if (hasChanged || !isKnown || this.#ingressEncryption) this.#resyncNode(node);
  }

  /** The load balancers of a node learn nothing while its daemon is away, so no address that they may hold is reused before it is back or down. */
  #noteRestart(nodeId: string, node: Node | undefined): void {
    if (restartAnnouncement(node) === undefined) this.#restarting.delete(nodeId);
    else this.#restarting.add(nodeId);
    this.#pools.quarantineDelayMs = this.#restarting.size > 0 ? RESTART_GRACE_MS : 0;
  }

  #resyncNode(node: Node): void {
    const wanted = wantedNetworkIds(node, this.#context);
    const present = new Set(node.attachments.map(({ network }) => network?.id));
    if (present.size !== wanted.length || !wanted.every((id) => present.has(id))) this.#nodes.dirty.add(node.id);
    else this.#nodes.waiting.delete(node.id);
  }

  #handleService(service: Service): void {
    if (!isEndpointComplete(service, this.#ingressId, this.#localIds)) {
      this.#services.dirty.add(service.id);
      return;
    }
    this.#services.waiting.delete(service.id);
    this.#services.retry("port", "");
    this.#tasks.retry("service", service.id);
  }

  #handleTask(task: Task, isRemoved: boolean): void {
    const nodes = isRemoved ? this.#nodeNetworks.taskGone(task.id) : this.#nodeNetworks.handleTask(task);
    for (const id of nodes) this.#nodes.dirty.add(id);
    if (!isRemoved && !isOver(task)) {
      this.#resyncTask(task);
      if (hasLostNetworks(task)) this.#retrySlot(task);
      return;
    }
    this.#removed.taskEnded(task);
    if (this.#tasks.release(task.id, isAttachment(task) ? CONTAINERS_SLOT : taskSlotKey(task))) {
      this.#hasReleased = true;
      this.#retrySlot(task);
    }
  }

  /** Retries the waiting tasks of a slot in which a task has given up its addresses, and those of standalone containers. */
  #retrySlot(task: Task): void {
    const { waiting, dirty } = this.#tasks;
    if (waiting.size === 0) return;
    // A standalone container may wait for this very address.
    const tasks = this.#options.store.view((read) => [
      ...(task.serviceId === "" ? [] : read.find("task", "slot", taskSlotKey(task))),
      ...read.find("task", "runtime", "attachment"),
    ]);
    for (const { id } of tasks) if (waiting.get(id) !== undefined) dirty.add(id);
  }

  #retryAllExhausted(): void {
    for (const networkId of this.#exhaustedNetworks) this.#tasks.retry("address", networkId);
  }

  #resyncTask(task: Task): void {
    const isNew = stateOf(task) === TaskState.NEW && isWanted(task);
    if (isNew && this.#tasks.waiting.get(task.id) === undefined) this.#tasks.dirty.add(task.id);
  }

  #networkGone(network: Network): void {
    this.#dirtyNetworks.delete(network.id);
    this.#waitingNetworks.delete(network.id);
    this.#localIds.delete(network.id);
    this.#removed.add(network);
    this.#attached.forget(network.id);
    if (this.#ingressId === network.id) this.#useIngress(undefined);
  }

  #nodeGone(nodeId: string): void {
    this.#nodeNetworks.nodeGone(nodeId);
    this.#hasReleased = this.#nodes.release(nodeId) || this.#hasReleased;
    this.#retryAllExhausted();
  }

  #serviceGone({ id: serviceId, spec, endpoint }: Service): void {
    for (const { networkId, addr } of endpoint?.virtualIps ?? []) {
      this.#pools.rememberName(networkId, addr, spec?.annotations?.name ?? "");
    }
    this.#ports.release(serviceId);
    this.#hasReleased = this.#services.release(serviceId) || this.#hasReleased;
    this.#services.retry("port", "");
  }

  #retry(kind: Blocker["kind"], id: string): void {
    for (const allocations of this.#allAllocations) allocations.retry(kind, id);
  }

  #restore(kind: string, id: string, action: () => void): void {
    try {
      action();
    } catch (error) {
      if (!(error instanceof AllocationError)) throw error;
      this.#options.log(`allocator: ${kind} ${id}: ${error.message}`, "warning");
    }
  }
}

/** Returns " and 3 others", or nothing where there are none. */
function others(count: number): string {
  if (count === 0) return "";
  return count === 1 ? " and another" : ` and ${count} others`;
}
