/**
 * The names of one network: shared by all sandboxes on it and changed row by row, at a cost in proportion to the change.
 *
 * A name resolves to the first of these that applies:
 *   1. a service (its name or alias): its virtual address; with DNSRR its tasks that get traffic, and where it has no virtual IPv6 address
 *      (or none that is balanced on this node) the IPv6 addresses of its tasks
 *   2. `tasks.` + the name or alias of a service: its active tasks
 *   3. a task's name or alias: the active tasks that have it. A host name, which is an alias, falls back on those that stop, and then on those that start
 *
 * In 2 and 3, the starting tasks of a service that asks for it count too. They never do in 1, by which clients spread their requests.
 * The exceptions to 1 are {@link NetworkZone.lookupInGroup} and {@link NetworkZone.lookupOwn}.
 * Tasks that this node cannot reach are left out, unless a name has no others.
 *
 * So no task can take over a service's name by using it as its own. A service's name is known as long as its row exists, with or
 * without tasks; it is never forwarded upstream.
 */
import { EndpointKind, EndpointState, RotationRole, ServiceResolution } from "../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../async/get-or-add.js";
import {
  awaitsHealth,
  type ClusterView,
  type Endpoint,
  lifeState,
  preferReachable,
  type ServiceRow,
} from "../cluster-view.js";
import { nameKey } from "./name.js";
import { isAddress, type NameRecords, NO_ADDRESSES, type RecordSet, recordSet } from "./record-set.js";

/** The TTL of a service's virtual address, which is long because the address never changes. Docker uses the same value. */
const SERVICE_TTL_SECONDS = 600;
/** The TTL of task addresses, which is short because tasks come and go while clients cache the answer. */
export const TASK_TTL_SECONDS = 5;
/** The records for the name of a task that others cannot find yet, or any more. The task itself still can. */
const HIDDEN_TASK: NameRecords = { ...NO_ADDRESSES, isFallback: true };

interface NameEntry {
  readonly key: string;
  /** The ids of services with this name or alias. */
  readonly services: Set<string>;
  /** The ids of services for which the name is `tasks.` + their name or alias. */
  readonly taskSets: Set<string>;
  /** The ids of endpoints with this task name or alias. */
  readonly endpoints: Set<string>;
  /** The records are built on demand, and dropped when something that they depend on changes. */
  records?: NameRecords;
}

interface Asker {
  readonly id: string;
  readonly serviceId?: string;
  readonly hasComposeMeaning?: boolean;
}

/** The properties of the node that its zones depend on. */
export interface ZoneCapabilities {
  /** Whether virtual IPv6 addresses are balanced on this node. */
  readonly balancesIpv6: boolean;
}

export class NetworkZone {
  readonly #names = new Map<string, NameEntry>();
  /** The service rows by service id. */
  readonly #services = new Map<string, ServiceRow>();
  readonly #endpoints = new Map<string, Endpoint>();
  /** The starting and the active tasks by service id, also of a service whose row has not arrived yet. */
  readonly #tasks = new Map<string, Map<string, Endpoint>>();
  /** The tasks by their addresses of either family, in the notation of RFC 5952. */
  readonly #taskByAddress = new Map<string, Endpoint>();
  readonly #serviceByAddress = new Map<string, ServiceRow>();
  readonly #capabilities: ZoneCapabilities;

  constructor(capabilities: ZoneCapabilities) {
    this.#capabilities = capabilities;
  }

  /** Looks up a name. @returns its records, which are empty for a known name without addresses; undefined for an unknown name */
  lookup(key: string): NameRecords | undefined {
    const entry = this.#names.get(key);
    if (!entry) return undefined;
    entry.records ??= this.#records(entry);
    return entry.records;
  }

  /** Returns the services that have a name, or for which it is the name of their tasks. */
  holders(key: string): readonly ServiceRow[] {
    const entry = this.#names.get(key);
    const ids = entry && (entry.services.size > 0 ? entry.services : entry.taskSets);
    return [...(ids ?? [])].map((id) => this.#services.get(id)!);
  }

  /** Looks up a name as if only some of its {@link holders} had it. */
  lookupAmong(key: string, holders: readonly ServiceRow[]): NameRecords | undefined {
    const entry = this.#names.get(key);
    if (!entry || holders.length === (entry.services.size || entry.taskSets.size)) return this.lookup(key);
    const among = (ids: ReadonlySet<string>) =>
      new Set(holders.flatMap(({ serviceId: id }) => (ids.has(id) ? id : [])));
    return this.#records({ ...entry, services: among(entry.services), taskSets: among(entry.taskSets) });
  }

  /**
   * Looks up the name of a service of the asking task's group. A virtual address refuses while no task is active, and cannot be bound, so the name of
   * one member leads to its task in any state. A name of several members does so only while none of them is healthy.
   * @returns undefined unless a service of the group has the name
   */
  lookupInGroup(key: string, asker: Asker): NameRecords | undefined {
    const group = this.#services.get(asker.serviceId ?? "")?.group;
    const entry = this.#names.get(key);
    if (group === undefined || !entry) return undefined;
    const services = new Set([...entry.services].filter((id) => this.#services.get(id)!.group === group));
    if (services.size === 0) return undefined;
    // Unlike the tasks by service, these include the ones that stop.
    const tasks = [...this.#endpoints.values()].filter(
      ({ serviceId, state }) => services.has(serviceId) && state !== EndpointState.ENDPOINT_UNKNOWN,
    );
    const isOneMember = new Set(tasks.map(slotKey)).size === 1;
    if (tasks.length === 0 || (!isOneMember && tasks.some(isHealthy))) {
      // Programs that need an address to start get one, and soon ask again.
      return this.#records({ ...entry, services }, TASK_TTL_SECONDS);
    }
    const own = isOneMember && tasks.find(({ taskId }) => taskId === asker.id);
    return recordsOf(own ? [own] : this.#namesakes(tasks));
  }

  /**
   * Gives a task its own address for a name of its service that has no other, so that its health check can call it. The
   * only replica of a Compose service always gets it, since programs also listen on that name.
   * @param holders those of the name's {@link holders} that count for the task
   */
  lookupOwn(key: string, holders: readonly ServiceRow[], asker: Asker): NameRecords | undefined {
    const { id, serviceId = "", hasComposeMeaning } = asker;
    if (!this.#names.get(key)?.services.has(serviceId)) return undefined;
    const isEmpty = this.lookupAmong(key, holders) === NO_ADDRESSES;
    if (!isEmpty && !hasComposeMeaning) return undefined;
    const tasks = holders.flatMap((row) => this.#tasksOf(row.serviceId));
    const own = tasks.find(({ taskId }) => taskId === id);
    if (!own) return undefined;
    const isOnly = hasComposeMeaning && tasks.every((task) => slotKey(task) === slotKey(own));
    return isOnly || (isEmpty && awaitsHealth(own)) ? recordsOf([own]) : undefined;
  }

  /** Returns the name of the task or service that has an address. Programs check that this name leads back to the address. */
  reverse(address: string): string | undefined {
    const task = this.#taskByAddress.get(address);
    if (!task?.taskName) return this.#serviceByAddress.get(address)?.name;
    if (this.#isFoundBy(task, nameKey(task.taskName))) return task.taskName;
    return task.taskAliases.find((alias) => this.lookup(nameKey(alias))?.four.addresses.includes(task.address));
  }

  get size(): number {
    return this.#names.size;
  }

  get isEmpty(): boolean {
    return this.#services.size === 0 && this.#endpoints.size === 0;
  }

  serviceIds(): Iterable<string> {
    return this.#services.keys();
  }

  endpointIds(): Iterable<string> {
    return this.#endpoints.keys();
  }

  putService(row: ServiceRow): void {
    if (this.#services.get(row.serviceId) === row) return;
    this.removeService(row.serviceId);
    this.#services.set(row.serviceId, row);
    for (const key of serviceKeys(row)) this.#entry(key).services.add(row.serviceId);
    for (const key of taskSetKeys(row)) this.#entry(key).taskSets.add(row.serviceId);
    this.#invalidateService(row);
    this.#invalidateStarting(row);
    for (const address of [row.virtualAddress, row.virtualAddress6]) {
      if (address !== "") this.#serviceByAddress.set(address, row);
    }
  }

  removeService(serviceId: string): void {
    const row = this.#services.get(serviceId);
    if (!row) return;
    this.#services.delete(serviceId);
    this.#invalidateStarting(row);
    for (const key of serviceKeys(row)) this.#leave(key, "services", serviceId);
    for (const key of taskSetKeys(row)) this.#leave(key, "taskSets", serviceId);
    for (const address of [row.virtualAddress, row.virtualAddress6]) {
      if (this.#serviceByAddress.get(address) === row) this.#serviceByAddress.delete(address);
    }
  }

  putEndpoint(endpoint: Endpoint): void {
    if (this.#endpoints.get(endpoint.id) === endpoint) return;
    this.removeEndpoint(endpoint.id);
    if (endpoint.kind !== EndpointKind.ENDPOINT_TASK || !isAddress(endpoint.address, 4)) return;
    this.#endpoints.set(endpoint.id, endpoint);
    this.#taskByAddress.set(endpoint.address, endpoint);
    if (endpoint.address6 !== "") this.#taskByAddress.set(endpoint.address6, endpoint);
    if (endpoint.state === EndpointState.ENDPOINT_UNKNOWN) return;
    this.#addNames(endpoint);
    if (endpoint.serviceId === "" || isStopping(endpoint)) return;
    const tasks = getOrAdd(this.#tasks, endpoint.serviceId, () => new Map());
    tasks.set(endpoint.id, endpoint);
    this.#invalidateTasks(endpoint.serviceId);
  }

  removeEndpoint(id: string): void {
    const endpoint = this.#endpoints.get(id);
    if (!endpoint) return;
    this.#endpoints.delete(id);
    for (const address of [endpoint.address, endpoint.address6]) {
      if (this.#taskByAddress.get(address) === endpoint) this.#taskByAddress.delete(address);
    }
    this.#removeNames(endpoint);
    const tasks = this.#tasks.get(endpoint.serviceId);
    if (!tasks?.delete(id)) return;
    if (tasks.size === 0) this.#tasks.delete(endpoint.serviceId);
    this.#invalidateTasks(endpoint.serviceId);
  }

  #tasksOf(serviceId: string): readonly Endpoint[] {
    return [...(this.#tasks.get(serviceId)?.values() ?? [])];
  }

  /** Returns whether a task is found by `tasks.`, and by its own names whoever else has them. */
  #isPublished(task: Endpoint): boolean {
    return isActive(task) || (!isStopping(task) && this.#services.get(task.serviceId)?.publishesStartingTasks === true);
  }

  /** Returns whether one of a task's names leads to it at present. As in Docker, the container name of a replica does so only while it is published. */
  #isFoundBy(task: Endpoint, key: string): boolean {
    return task.serviceId === "" || this.#isPublished(task) || task.taskAliases.some((alias) => nameKey(alias) === key);
  }

  /** Drops the records of the task names on which this row has an influence. */
  #invalidateStarting({ serviceId, publishesStartingTasks }: ServiceRow): void {
    if (!publishesStartingTasks) return;
    for (const key of this.#tasksOf(serviceId).flatMap((task) => [...endpointKeys(task)])) this.#entry(key);
  }

  /** Chooses among the tasks that have one name. A successor has its address long before it starts, so the task that it follows comes first. */
  #namesakes(tasks: readonly Endpoint[]): readonly Endpoint[] {
    const started = new Set(tasks.filter((task) => isActive(task) || isStopping(task)).map(slotKey));
    const published = tasks.filter(
      (task) => isActive(task) || (this.#isPublished(task) && !started.has(slotKey(task))),
    );
    const ranks = [published, tasks.filter(isStopping), tasks].filter((rank) => rank.length > 0);
    return ranks.find((rank) => rank.some(({ isUnreachable }) => !isUnreachable)) ?? ranks[0] ?? [];
  }

  #addNames(task: Endpoint): void {
    for (const key of endpointKeys(task)) this.#entry(key).endpoints.add(task.id);
  }

  #removeNames(task: Endpoint): void {
    for (const key of endpointKeys(task)) this.#leave(key, "endpoints", task.id);
  }

  #records(entry: NameEntry, ttlSeconds = SERVICE_TTL_SECONDS): NameRecords {
    const four = new AddressCollector(4, ttlSeconds);
    const six = new AddressCollector(6, ttlSeconds);
    const active = (serviceId: string) => this.#tasksOf(serviceId).filter(getsTraffic);
    let isFallback = false;
    if (entry.services.size > 0) {
      for (const serviceId of entry.services) {
        const row = this.#services.get(serviceId)!;
        const isDnsrr = row.resolution === ServiceResolution.SERVICE_DNSRR;
        if (isDnsrr) four.addTasks(active(serviceId), ({ address }) => address);
        else four.add(row.virtualAddress);
        const isVirtual6 = !isDnsrr && this.#capabilities.balancesIpv6 && row.virtualAddress6 !== "";
        if (isVirtual6) six.add(row.virtualAddress6);
        else six.addTasks(active(serviceId), ({ address6 }) => address6);
      }
    } else {
      const named = [...entry.endpoints].map((id) => this.#endpoints.get(id)!);
      const tasks =
        entry.taskSets.size > 0
          ? [...entry.taskSets].flatMap((id) => this.#tasksOf(id)).filter((task) => this.#isPublished(task))
          : this.#namesakes(named.filter((task) => this.#isFoundBy(task, entry.key)));
      if (entry.taskSets.size === 0 && tasks.length === 0) return HIDDEN_TASK;
      isFallback = !tasks.some((task) => this.#isPublished(task));
      four.addTasks(tasks, ({ address }) => address);
      six.addTasks(tasks, ({ address6 }) => address6);
    }
    if (four.addresses.size + six.addresses.size === 0) return NO_ADDRESSES;
    const isUnserved = entry.services.size > 0 && ![...entry.services].some((id) => this.#tasks.has(id));
    const records = { four: isUnserved ? { ...four.records(), isUnserved } : four.records(), six: six.records() };
    return isFallback ? { ...records, isFallback } : records;
  }

  #entry(key: string): NameEntry {
    const entry = getOrAdd(this.#names, key, () => ({
      key,
      services: new Set<string>(),
      taskSets: new Set<string>(),
      endpoints: new Set<string>(),
    }));
    entry.records = undefined;
    return entry;
  }

  #leave(key: string, role: "services" | "taskSets" | "endpoints", id: string): void {
    const entry = this.#names.get(key);
    if (!entry?.[role].delete(id)) return;
    entry.records = undefined;
    if (entry.services.size + entry.taskSets.size + entry.endpoints.size === 0) this.#names.delete(key);
  }

  #invalidateTasks(serviceId: string): void {
    const row = this.#services.get(serviceId);
    if (row) this.#invalidateService(row);
  }

  #invalidateService(row: ServiceRow): void {
    for (const key of [...serviceKeys(row), ...taskSetKeys(row)]) {
      const entry = this.#names.get(key);
      if (entry) entry.records = undefined;
    }
  }
}

/** Collects the addresses of one family for one name. */
class AddressCollector {
  readonly addresses = new Set<string>();
  #ttlSeconds: number;

  constructor(
    readonly family: 4 | 6,
    ttlSeconds = TASK_TTL_SECONDS,
  ) {
    this.#ttlSeconds = ttlSeconds;
  }

  add(address: string): void {
    if (isAddress(address, this.family)) this.addresses.add(address);
  }

  addTasks(tasks: readonly Endpoint[], addressOf: (task: Endpoint) => string): void {
    this.#ttlSeconds = TASK_TTL_SECONDS;
    for (const task of preferReachable(tasks)) this.add(addressOf(task));
  }

  records(): RecordSet {
    return recordSet(this.addresses, this.#ttlSeconds, this.family);
  }
}

function recordsOf(tasks: readonly Endpoint[]): NameRecords {
  const four = new AddressCollector(4);
  const six = new AddressCollector(6);
  four.addTasks(tasks, ({ address }) => address);
  six.addTasks(tasks, ({ address6 }) => address6);
  return { four: four.records(), six: six.records() };
}

/** Builds the zone of one network from scratch. Changes that are applied one by one must lead to the same result. */
export function buildZone(
  view: Pick<ClusterView, "endpoints" | "services">,
  networkId: string,
  capabilities: ZoneCapabilities,
): NetworkZone {
  const zone = new NetworkZone(capabilities);
  for (const row of view.services.values()) if (row.networkId === networkId) zone.putService(row);
  for (const endpoint of view.endpoints.values()) if (endpoint.networkId === networkId) zone.putEndpoint(endpoint);
  return zone;
}

/** A task that its checks have taken out of rotation is still active here, because the other members have to find it. */
function isActive(task: Endpoint): boolean {
  return lifeState(task) === EndpointState.ENDPOINT_ACTIVE;
}

function getsTraffic({ state }: Endpoint): boolean {
  return state === EndpointState.ENDPOINT_ACTIVE;
}

/** A standby counts, so that no name of several tasks falls back on it. */
function isHealthy(task: Endpoint): boolean {
  return task.rotation ? task.rotation.role !== RotationRole.ROLE_UNHEALTHY : getsTraffic(task);
}

function isStopping(task: Endpoint): boolean {
  return lifeState(task) === EndpointState.ENDPOINT_DRAINING;
}

/** The tasks of a global service have no slot number, and follow each other on their node. */
function slotKey({ serviceId, slot, nodeId }: Endpoint): string {
  return `${serviceId} ${slot || nodeId}`;
}

function serviceKeys(row: ServiceRow): Set<string> {
  return new Set([row.name, ...row.aliases].filter((name) => name !== "").map(nameKey));
}

function taskSetKeys(row: ServiceRow): Set<string> {
  return new Set([...serviceKeys(row)].map((key) => `tasks.${key}`));
}

function endpointKeys(endpoint: Endpoint): Set<string> {
  return new Set([endpoint.taskName, ...endpoint.taskAliases].filter((name) => name !== "").map(nameKey));
}
