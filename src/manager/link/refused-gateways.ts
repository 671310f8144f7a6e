/**
 * Decides what tasks refuse from the ingress sandboxes of nodes that are down, and stores what the next leader needs
 * for that. docs/design/node-failures.md has the reasons.
 */
import { isDeepStrictEqual } from "node:util";
import type { RefusedGateway, ServiceRow } from "../../api/generated/tswarm/v1/link.js";
import { timestampMs } from "../../api/time.js";
import type { Log } from "../../log/log.js";
import { isDown } from "../../model/nodes/node-state.js";
import type { StoreEvent } from "../../store/change.js";
import type { Store } from "../../store/store.js";
import type { StoreReader } from "../../store/tables.js";
import { addExtension, jsonCodec, Records } from "../resource-records.js";
import { MissedLimits, NO_LIMITS, type SavedLimits } from "./missed-limits.js";
import { mayRun } from "./node-scope.js";

/** What knows the rules of routes, and whether the nodes' proxies have them. */
export interface RouteAccess {
  /** By service id. A digest changes with all that decides who may call the service through a proxy. */
  accessDigests(): ReadonlyMap<string, string>;
  /** Calls `onChange` when the digests may have changed. */
  followAccess(onChange: () => void): void;
  /** Whether a linked node has confirmed the present routes, or runs no proxy. */
  isCurrent(nodeId: string): boolean;
  /** Whether a proxy may be running on a node. */
  mayServe(nodeId: string): boolean;
}

export interface RefusedGatewaysOptions {
  readonly store: Store;
  readonly log: Log;
  readonly routes?: RouteAccess | undefined;
  /** Called when a service's row has to be made again. */
  readonly onChange: (serviceId: string) => void;
}

interface Saved extends SavedLimits {
  /** By node id. The time of a node's last change would do, if nobody drained or labelled it. */
  readonly downSinceMs: Readonly<Record<string, number>>;
}

const KEY = "all";
const NOTHING_SAVED: Saved = { ...NO_LIMITS, downSinceMs: {} };
const SAVED = new Records("tswarm.missed-limits", "tswarm.MissedLimits", jsonCodec<Saved>(), () => KEY);
/** Without the record, the next leader takes all limits as missed by the nodes that are down. */
const MAX_BYTES = 256 * 1024;
/** The nodes confirm a change well within this time, so that one write follows it. */
const SAVE_DELAY_MS = 1000;

export class RefusedGateways {
  readonly #options: RefusedGatewaysOptions;
  readonly #limits: MissedLimits;
  /** The nodes that are down, and whose gateways are in the relay. */
  readonly #downSinceMs = new Map<string, number>();
  readonly #inheritedSinceMs: Map<string, number>;
  /** Set while there are such nodes. */
  #endWatch: (() => void) | undefined;
  #cancelSave: (() => void) | undefined;
  #isStopped = false;

  constructor(read: StoreReader, options: RefusedGatewaysOptions) {
    this.#options = options;
    const saved = SAVED.get(read, KEY) ?? NOTHING_SAVED;
    const nodeIds = read.all("node").map(({ id }) => id);
    this.#limits = new MissedLimits(saved, nodeIds, new Set(read.all("service").map(({ id }) => id)));
    this.#inheritedSinceMs = new Map(Object.entries(saved.downSinceMs).filter(([id]) => isDown(read.get("node", id))));
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelSave?.();
    this.#endWatch?.();
  }

  /** Returns whether the last leader has kept the gateway of a node that is down. */
  wasKept(nodeId: string): boolean {
    return this.#inheritedSinceMs.has(nodeId);
  }

  /** @param revision the relay's revision that will have the row */
  serviceChanged(serviceId: string, ingressRow: ServiceRow | undefined, revision: number): void {
    this.#limits.setPorts(serviceId, ingressRow, revision);
    this.#saveSoon();
  }

  serviceRemoved(serviceId: string): void {
    this.#limits.removeService(serviceId);
    this.#saveSoon();
  }

  nodeChanged({ action, object: node }: Extract<StoreEvent, { kind: "node" }>): void {
    if (action === "remove") this.#limits.removeNode(node.id);
    else this.#limits.addNode(node.id);
    if (!isDown(node)) this.#inheritedSinceMs.delete(node.id);
  }

  /** Records that a node has applied the rows up to a revision. */
  applied(nodeId: string, revision: number): void {
    if (this.#limits.confirmRows(nodeId, revision)) this.#saveSoon();
  }

  hasMissed(nodeId: string, serviceId: string): boolean {
    const { ports, hasRoutes } = this.#limits.missedBy(nodeId, serviceId);
    return ports.length > 0 || (hasRoutes && this.#options.routes!.mayServe(nodeId));
  }

  /** Follows the routes, and the nodes that are down and whose gateways are in the relay. */
  resync(linkedNodeIds: Iterable<string>, downNodeIds: readonly string[]): void {
    const { store, routes, onChange } = this.#options;
    const changed = routes ? this.#limits.setRoutes(routes.accessDigests()) : [];
    if (changed.length > 0) this.#saveSoon();
    for (const nodeId of routes ? linkedNodeIds : []) {
      if (this.#limits.confirmRoutes(nodeId, () => routes!.isCurrent(nodeId))) this.#saveSoon();
    }
    if (this.#followDownNodes(downNodeIds))
      for (const { id } of store.view((read) => read.all("service"))) onChange(id);
    else if (downNodeIds.length > 0) changed.forEach(onChange);
  }

  /** Returns a service's row on the ingress network with what its tasks refuse. */
  amend(row: ServiceRow): ServiceRow {
    if (this.#downSinceMs.size === 0) return row;
    const tasks = this.#options.store.view((read) => read.find("task", "service", row.serviceId).filter(mayRun));
    const gateways = [...this.#downSinceMs].flatMap(([nodeId, sinceMs]): RefusedGateway[] => {
      const { ports, hasRoutes } = this.#limits.missedBy(nodeId, row.serviceId);
      const taskIds = tasks.flatMap(({ id, meta }) => (timestampMs(meta?.createdAt) >= sinceMs ? id : [])).sort();
      const refusesSome = hasRoutes || ports.length + taskIds.length > 0;
      return refusesSome ? [{ nodeId, ports, isProxyRefused: hasRoutes, taskIds }] : [];
    });
    return gateways.length > 0 ? { ...row, refused: { gateways } } : row;
  }

  /** @returns whether they are others than before */
  #followDownNodes(nodeIds: readonly string[]): boolean {
    const { store, onChange } = this.#options;
    const known = this.#downSinceMs;
    if (nodeIds.length === known.size && nodeIds.every((id) => known.has(id))) return false;
    for (const id of known.keys()) if (!nodeIds.includes(id)) known.delete(id);
    for (const id of nodeIds.filter((one) => !known.has(one))) {
      const changedMs = timestampMs(store.view((read) => read.get("node", id)?.meta?.updatedAt));
      known.set(id, this.#inheritedSinceMs.get(id) ?? changedMs);
    }
    this.#endWatch?.();
    const noticed = (events: readonly StoreEvent[]): void => {
      const created = events.flatMap((event) =>
        event.kind === "task" && event.action === "create" ? event.object.serviceId : [],
      );
      for (const serviceId of new Set(created)) onChange(serviceId);
    };
    this.#endWatch = known.size > 0 ? store.watch([{ kind: "task" }], noticed) : undefined;
    this.#saveSoon();
    return true;
  }

  #saveSoon(): void {
    if (this.#isStopped) return;
    this.#cancelSave ??= this.#options.store.clock.after(SAVE_DELAY_MS, () => {
      this.#cancelSave = undefined;
      this.#save().catch((error: Error) => {
        if (!this.#isStopped)
          this.#options.log(
            `cannot save the list of nodes that missed a change of access restrictions while they were down: ${error.message}; the next leader needs that list, so this manager tries again by itself`,
          );
        this.#saveSoon();
      });
    });
  }

  async #save(): Promise<void> {
    const { store } = this.#options;
    const saved: Saved = { ...this.#limits.save(), downSinceMs: Object.fromEntries(this.#downSinceMs) };
    const stored = store.view((read) => SAVED.get(read, KEY)) ?? NOTHING_SAVED;
    if (isDeepStrictEqual(saved, stored)) return;
    await store.update((tx) => {
      addExtension(tx, SAVED.kind);
      if (isDeepStrictEqual(saved, NOTHING_SAVED) || !SAVED.put(tx, saved, MAX_BYTES)) SAVED.remove(tx, KEY);
    });
  }
}
