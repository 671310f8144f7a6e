/** Keeps the gateways and the last serving tasks of nodes that are down in the relay, while their hosts answer. */
import type { Endpoint } from "../../api/generated/tswarm/v1/link.js";
import type { StoreEvent } from "../../store/change.js";
import type { Store } from "../../store/store.js";
import { canRefuseGateways, isGateway, neededRows, unreplacedRows } from "./absent-rows.js";
import type { ManagerRelayMachine } from "./relay-machine.js";

export class DownNodes {
  readonly #store: Store;
  readonly #relay: ManagerRelayMachine;
  readonly #onChange: () => void;
  /** The rows of each node that may be needed, now or later. */
  readonly #rows = new Map<string, readonly Endpoint[]>();
  /** The nodes whose gateways stay only with their tasks. */
  readonly #withoutClients = new Set<string>();
  #serviceIds: ReadonlySet<string> = new Set();
  #gatewayNodeIds: readonly string[] = [];
  #isStale = false;
  /** Set while there are such rows, which is rare, so that other tasks cost nothing. */
  #endWatch: (() => void) | undefined;

  /** @param onChange called when {@link resync} has something to do */
  constructor(store: Store, relay: ManagerRelayMachine, onChange: () => void) {
    this.#store = store;
    this.#relay = relay;
    this.#onChange = onChange;
  }

  /** The nodes whose gateways are in the relay, as of the last {@link resync}. */
  get gatewayNodeIds(): readonly string[] {
    return this.#gatewayNodeIds;
  }

  /**
   * Takes the rows that a node had when it went down.
   * @param mayHaveClients false for a node whose gateway an earlier leader has given up
   */
  keep(nodeId: string, rows: readonly Endpoint[], mayHaveClients = true): void {
    if (mayHaveClients) this.#withoutClients.delete(nodeId);
    else this.#withoutClients.add(nodeId);
    this.#rows.set(nodeId, rows);
    this.#markStale();
  }

  /** Leaves a node's rows as they are in the relay. @returns whether it had some here */
  release(nodeId: string): boolean {
    this.#withoutClients.delete(nodeId);
    if (!this.#rows.delete(nodeId)) return false;
    this.#markStale();
    return true;
  }

  resync(): void {
    if (!this.#isStale) return;
    this.#isStale = false;
    const gatewayNodeIds: string[] = [];
    this.#store.view((read) => {
      const keepsGateways = this.#rows.size > 0 && canRefuseGateways(read);
      for (const [nodeId, before] of this.#rows) {
        const gateways = this.#withoutClients.has(nodeId) ? [] : before.filter(isGateway);
        const unreplaced = unreplacedRows(read, before);
        const needed = neededRows(read, unreplaced);
        const relayed = needed.length === 0 && keepsGateways ? gateways : needed;
        this.#relay.standIn(nodeId, relayed);
        if (relayed.some(isGateway)) gatewayNodeIds.push(nodeId);
        const rows = unreplaced.length > 0 ? unreplaced : gateways;
        if (rows.length > 0) this.#rows.set(nodeId, rows);
        else this.#rows.delete(nodeId);
      }
    });
    this.#gatewayNodeIds = gatewayNodeIds;
    this.#serviceIds = new Set([...this.#rows.values()].flat().map(({ serviceId }) => serviceId));
    if (this.#rows.size === 0) this.stop();
    else this.#endWatch ??= this.#store.watch([{ kind: "task" }, { kind: "node" }], (events) => this.#noticed(events));
  }

  stop(): void {
    this.#rows.clear();
    this.#endWatch?.();
    this.#endWatch = undefined;
  }

  #noticed(events: readonly StoreEvent[]): void {
    if (events.some((event) => event.kind !== "task" || this.#serviceIds.has(event.object.serviceId)))
      this.#markStale();
  }

  #markStale(): void {
    this.#isStale = true;
    this.#onChange();
  }
}
