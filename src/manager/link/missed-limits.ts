/**
 * Keeps track of the limits on access that each node has not confirmed: the lists and addresses of published ports, and
 * the rules of routes. Only the node that a client calls can enforce them. The class is pure.
 */
import { createHash } from "node:crypto";
import { getOrAdd } from "../../async/get-or-add.js";
import { type MeshPorts, narrowedPorts, publishedName } from "../../model/ports/narrowed-ports.js";

/** What the next leader needs. Whatever has another digest by then, no node counts as having confirmed. */
export interface SavedLimits {
  /** By service id. */
  readonly portDigests: Readonly<Record<string, string>>;
  readonly routeDigests: Readonly<Record<string, string>>;
  /** By node id. */
  readonly missed: Readonly<Record<string, SavedMisses>>;
}

interface SavedMisses {
  /** The names of the ports, by service id. */
  readonly ports: Readonly<Record<string, readonly string[]>>;
  /** The ids of services. */
  readonly routes: readonly string[];
}

interface Misses {
  readonly ports: Map<string, ReadonlySet<string>>;
  readonly routes: Set<string>;
}

export const NO_LIMITS: SavedLimits = { portDigests: {}, routeDigests: {}, missed: {} };
const NO_PORTS: MeshPorts = { ports: [] };

export function digestOf(value: unknown): string {
  return createHash("sha256").update(JSON.stringify(value)).digest("base64url").slice(0, 16);
}

export class MissedLimits {
  readonly #missed = new Map<string, Misses>();
  readonly #ports = new Map<string, MeshPorts>();
  readonly #portDigests: Map<string, string>;
  #routeDigests: ReadonlyMap<string, string>;
  /** The relay's revision that has the last narrowed port. */
  #narrowedRevision = 0;

  constructor(saved: SavedLimits, nodeIds: readonly string[], serviceIds: ReadonlySet<string>) {
    const existing = <Value>(byService: Readonly<Record<string, Value>>): [string, Value][] =>
      Object.entries(byService).filter(([serviceId]) => serviceIds.has(serviceId));
    this.#portDigests = new Map(existing(saved.portDigests));
    this.#routeDigests = new Map(existing(saved.routeDigests));
    for (const nodeId of nodeIds) {
      const { ports = {}, routes = [] } = saved.missed[nodeId] ?? {};
      this.#missed.set(nodeId, {
        ports: new Map(existing(ports).map(([serviceId, names]) => [serviceId, new Set(names)])),
        routes: new Set(routes.filter((serviceId) => serviceIds.has(serviceId))),
      });
    }
  }

  /** A new node forwards nothing until it has the present rows. */
  addNode(nodeId: string): void {
    getOrAdd(this.#missed, nodeId, () => ({ ports: new Map(), routes: new Set<string>() }));
  }

  removeNode(nodeId: string): void {
    this.#missed.delete(nodeId);
  }

  /** @param revision the relay's revision that has the row */
  setPorts(serviceId: string, row: MeshPorts | undefined, revision: number): void {
    const { ports, restricted, guarded } = row ?? NO_PORTS;
    const digest = restricted || guarded ? digestOf([restricted, guarded]) : undefined;
    const before = this.#ports.get(serviceId);
    const isInherited = !before && digest === this.#portDigests.get(serviceId);
    const narrowed = isInherited ? [] : narrowedPorts(before ?? NO_PORTS, { ports, restricted, guarded });
    this.#ports.set(serviceId, { ports, restricted, guarded });
    if (digest) this.#portDigests.set(serviceId, digest);
    else this.#portDigests.delete(serviceId);
    if (narrowed.length > 0) this.#narrowedRevision = revision;
    let open: ReadonlySet<string> | undefined;
    for (const misses of this.#missed.values()) {
      const names = [...(misses.ports.get(serviceId) ?? []), ...narrowed];
      if (names.length === 0) continue;
      // No earlier list admits more clients than an open port does.
      open ??= new Set(ports.map(publishedName));
      const limited = new Set(names.filter((name) => !open!.has(name)));
      if (limited.size > 0) misses.ports.set(serviceId, limited);
      else misses.ports.delete(serviceId);
    }
  }

  /** @returns the ids of the services whose routes have changed */
  setRoutes(digests: ReadonlyMap<string, string>): readonly string[] {
    const before = this.#routeDigests;
    if (digests === before) return [];
    this.#routeDigests = digests;
    const changed = [...new Set([...before.keys(), ...digests.keys()])].filter(
      (serviceId) => before.get(serviceId) !== digests.get(serviceId) && this.#ports.has(serviceId),
    );
    for (const { routes } of this.#missed.values()) for (const serviceId of changed) routes.add(serviceId);
    return changed;
  }

  removeService(serviceId: string): void {
    this.#ports.delete(serviceId);
    this.#portDigests.delete(serviceId);
    for (const { ports, routes } of this.#missed.values()) {
      ports.delete(serviceId);
      routes.delete(serviceId);
    }
  }

  /** Records that a node has applied the rows up to a revision. @returns whether it had missed something */
  confirmRows(nodeId: string, revision: number): boolean {
    const ports = this.#missed.get(nodeId)?.ports;
    if (!ports?.size || revision < this.#narrowedRevision) return false;
    ports.clear();
    return true;
  }

  /** Records that a node's proxy has the present routes, if `isCurrent` says so. @returns whether it had missed some */
  confirmRoutes(nodeId: string, isCurrent: () => boolean): boolean {
    const routes = this.#missed.get(nodeId)?.routes;
    if (!routes?.size || !isCurrent()) return false;
    routes.clear();
    return true;
  }

  missedBy(nodeId: string, serviceId: string): { readonly ports: readonly string[]; readonly hasRoutes: boolean } {
    const misses = this.#missed.get(nodeId);
    return { ports: [...(misses?.ports.get(serviceId) ?? [])], hasRoutes: misses?.routes.has(serviceId) ?? false };
  }

  save(): SavedLimits {
    const missed = [...this.#missed].flatMap(([nodeId, { ports, routes }]): [string, SavedMisses][] => {
      const names = Object.fromEntries([...ports].map(([serviceId, own]) => [serviceId, [...own]]));
      return ports.size + routes.size > 0 ? [[nodeId, { ports: names, routes: [...routes] }]] : [];
    });
    return {
      portDigests: Object.fromEntries(this.#portDigests),
      routeDigests: Object.fromEntries(this.#routeDigests),
      missed: Object.fromEntries(missed),
    };
  }
}
