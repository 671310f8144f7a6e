/** Keeps the counting tables of one namespace, and reads them. */
import { NftBatch } from "../../native-bindings/nftables/batch.js";
import type { NftSocket } from "../../native-bindings/nftables/socket.js";
import { listFlows, tracksConnections } from "../connection-table.js";
import { familiesOf } from "../family.js";
import { KernelSockets } from "../kernel-sockets.js";
import type { VirtualService } from "../load-balancer.js";
import { type ServiceChanges, sameFrontends, sidesOf } from "../service-changes.js";
import { DriverCounter, growth, NO_TRAFFIC } from "../traffic-counter.js";
import { CalledAddresses } from "./called-addresses.js";
import { addCounterTable, COUNTER_SETS, COUNTER_TABLES, type CounterTable } from "./counter-layout.js";

/** The counters of one table as they were last read, by set and key. */
type Readings = Map<string, { readonly value: number; readonly isMissing: boolean }>;

export class NftablesCounter extends DriverCounter {
  /** The tables that are in use. One stays until the driver is cleared, because its last service may return. */
  readonly #tables = new Map<CounterTable, Readings>();
  /** The generation of the ruleset at which the tables were last known to be whole. */
  #generation: number | undefined;
  readonly #called = new CalledAddresses();

  /** Returns the virtual addresses to which the namespace may have translated connections, or undefined when the tables cannot tell. */
  calledAddresses(kernel: KernelSockets): ReadonlySet<string> | undefined {
    if (this.#tables.size === 0) return undefined;
    try {
      if (tracksConnections()) this.#readCalls(kernel);
      else this.#called.reset([]);
    } catch {
      // Balancing must not depend on counting.
      this.#called.reset();
    }
    return this.#called.all;
  }

  /** Call it when another program may have changed the tables. */
  forgetCalls(): void {
    this.#generation = undefined;
    this.#called.reset(tracksConnections() ? undefined : []);
  }

  /** Removes the tables, also those of an earlier run. */
  clear(nft: NftSocket): void {
    this.#tables.clear();
    this.services = [];
    const batch = new NftBatch();
    for (const table of COUNTER_TABLES) if (exists(nft, table)) batch.deleteTable(table.id);
    nft.commit(batch);
  }

  protected beforeChange(changes: ServiceChanges): void {
    // Another service may get the address or port.
    const isMoved = changes.changed.some(({ before, after }) => !sameFrontends(before, after));
    if (isMoved || changes.removed.length > 0) this.read();
    using kernel = new KernelSockets();
    this.#open(kernel, sidesOf(changes).after);
  }

  protected read(): void {
    using kernel = new KernelSockets();
    this.#open(kernel, this.services);
    const isIdle = [...this.#tables.values()].every(({ size }) => size === 0);
    if (isIdle && !tracksConnections()) {
      this.#called.reset([]);
      return;
    }
    this.#called.beginReading();
    const generation = kernel.nft.generation();
    for (const [table, readings] of this.#tables) {
      if (generation === this.#generation || ensure(kernel.nft, table)) {
        this.#readTable(kernel.nft, table, readings, this.services);
      } else {
        readings.clear();
        this.forgetCalls();
      }
    }
    this.#generation = generation;
  }

  #readCalls(kernel: KernelSockets): void {
    this.#called.beginReading();
    // This repairs the tables, so that they show every connection that begins from now on.
    if (this.#generation === undefined || !this.#called.all) this.read();
    if (!this.#called.all) {
      this.#called.reset(listFlows(familiesOf(this.services), kernel).map(({ original }) => original.destination));
      return;
    }
    for (const table of this.#tables.keys()) {
      for (const { key } of kernel.nft.elements({ ...table.id, name: "connections" })) {
        if (key) this.#called.add(table.parseKey(key).frontend);
      }
    }
  }

  /** Creates the tables that the services need. What an earlier run has counted in them is not counted again. */
  #open(kernel: KernelSockets, services: readonly VirtualService[]): void {
    for (const table of COUNTER_TABLES) {
      if (this.#tables.has(table) || !services.some((service) => table.frontends(service).length > 0)) continue;
      const readings: Readings = new Map();
      if (ensure(kernel.nft, table)) this.#readTable(kernel.nft, table, readings, []);
      this.#tables.set(table, readings);
      this.forgetCalls();
    }
  }

  #readTable(nft: NftSocket, table: CounterTable, readings: Readings, services: readonly VirtualService[]): void {
    let owners: ReadonlyMap<string, string> | undefined;
    const absent = new Map(readings);
    for (const { name, measure, unit } of COUNTER_SETS) {
      for (const { key, counter } of nft.elements({ ...table.id, name })) {
        if (!key || !counter) continue;
        const id = `${name} ${Buffer.from(key).toString("latin1")}`;
        const value = Number(counter[unit]);
        const grown = growth(readings.get(id)?.value, value);
        readings.set(id, { value, isMissing: false });
        absent.delete(id);
        if (grown === 0) continue;
        owners ??= new Map(services.flatMap((one) => table.frontends(one).map((frontend) => [frontend, one.id])));
        const { frontend, backend } = table.parseKey(key);
        this.#called.add(frontend);
        // Others translate addresses too, such as the rule for the resolver.
        const serviceId = owners.get(frontend);
        if (serviceId !== undefined) this.sums.add(serviceId, backend, { ...NO_TRAFFIC, [measure]: grown });
      }
    }
    // A list may skip an element while packets add others. Taken for new the next time, it would be counted twice.
    for (const [id, { value, isMissing }] of absent) {
      if (isMissing) readings.delete(id);
      else readings.set(id, { value, isMissing: true });
    }
  }
}

function exists(nft: NftSocket, { id }: CounterTable): boolean {
  return nft.tables(id.family).some(({ table }) => table === id.table);
}

/**
 * Creates a table, unless it is there with all its rules. The kernel removes no set that a rule uses.
 * @returns whether it was there
 */
function ensure(nft: NftSocket, table: CounterTable): boolean {
  // A table that an early release has left has other hooks.
  const chains: readonly string[] = Object.values(table.hooks);
  if (nft.rules(table.id).filter(({ chain }) => chains.includes(chain)).length === COUNTER_SETS.length) return true;
  const batch = new NftBatch();
  if (exists(nft, table)) batch.deleteTable(table.id);
  addCounterTable(batch, table);
  nft.commit(batch);
  return false;
}
