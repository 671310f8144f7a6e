/**
 * Tracks what remains of the observed state after removals that are planned but not yet applied. With a link, its addresses,
 * routes, entries, settings and peer are removed too. The plan's second half compares with this state, so that it restores what
 * the first half removes as a side effect.
 */
import type { ActualLink, ActualNamespace, ActualNode } from "./actual-state.js";
import type { NamespaceKey } from "./kernel-objects.js";

import { gatewayPortName, portName } from "./names.js";

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** The kinds of objects that can be removed on their own. */
export type RemovableKind = "addresses" | "routes" | "rules" | "fdb" | "neighbours";

export class RemainingState {
  readonly #namespaces = new Map<NamespaceKey, Mutable<ActualNamespace>>();
  readonly #absent: Set<NamespaceKey>;
  readonly #nodeId: string;

  constructor(actual: ActualNode) {
    this.#nodeId = actual.nodeId;
    this.#absent = new Set(actual.absent);
    for (const [namespaceKey, namespace] of actual.namespaces) this.#namespaces.set(namespaceKey, { ...namespace });
  }

  node(): ActualNode {
    return { nodeId: this.#nodeId, namespaces: this.#namespaces, absent: this.#absent };
  }

  link(namespaceKey: NamespaceKey, name: string): ActualLink | undefined {
    return this.#namespaces.get(namespaceKey)?.links.get(name);
  }

  removeNamespace(namespaceKey: NamespaceKey): void {
    for (const name of this.#namespaces.get(namespaceKey)?.links.keys() ?? []) this.removeLink(namespaceKey, name);
    this.#namespaces.delete(namespaceKey);
    this.#absent.add(namespaceKey);
  }

  removeLink(namespaceKey: NamespaceKey, name: string): void {
    const link = this.#takeLink(namespaceKey, name);
    if (link?.type !== "veth") return;
    for (const [otherKey, other] of this.#namespaces) {
      if (otherKey === namespaceKey) continue;
      const peer = findVethPeer(link, namespaceKey, other, this.#nodeId);
      if (peer) this.#takeLink(otherKey, peer.name);
    }
  }

  /**
   * Removes objects, which must be the same objects (by identity) as in the observed state.
   * @returns those that had not been removed before
   */
  removeObjects<K extends RemovableKind, T extends ActualNamespace[K][number]>(
    namespaceKey: NamespaceKey,
    kind: K,
    objects: readonly T[],
  ): readonly T[] {
    const namespace = this.#namespaces.get(namespaceKey);
    if (!namespace || objects.length === 0) return [];
    const existing: ReadonlySet<unknown> = new Set<unknown>(namespace[kind]);
    const removed = new Set<unknown>(objects.filter((object) => existing.has(object)));
    namespace[kind] = (namespace[kind] as readonly unknown[]).filter((object) => !removed.has(object)) as never;
    return objects.filter((object) => removed.has(object));
  }

  #takeLink(namespaceKey: NamespaceKey, name: string): ActualLink | undefined {
    const namespace = this.#namespaces.get(namespaceKey);
    const link = namespace?.links.get(name);
    if (!namespace || !link) return undefined;
    const rest = new Map<string, ActualLink>();
    for (const one of namespace.links.values()) {
      if (one === link) continue;
      rest.set(one.name, one.master === name ? { ...one, master: "", port: undefined } : one);
    }
    namespace.links = rest;
    const elsewhere = <T extends { readonly link: string }>(objects: readonly T[]) =>
      objects.filter((one) => one.link !== name);
    namespace.addresses = elsewhere(namespace.addresses);
    namespace.routes = elsewhere(namespace.routes);
    const isPort = (one: string) => rest.get(one)?.master !== "";
    namespace.fdb = elsewhere(namespace.fdb).filter((one) => one.table === "self" || isPort(one.link));
    namespace.neighbours = elsewhere(namespace.neighbours);
    const settings = new RegExp(`^net/ipv[46]/(conf|neigh)/${RegExp.escape(name)}/`);
    namespace.sysctls = namespace.sysctls.filter((one) => !settings.test(one.path));
    return link;
  }
}

/**
 * Finds the peer of a veth. Interface indexes are small numbers that repeat from namespace to namespace, so the names must match
 * as well.
 */
function findVethPeer(
  end: ActualLink,
  namespaceKey: NamespaceKey,
  other: ActualNamespace,
  nodeId: string,
): ActualLink | undefined {
  for (const one of other.links.values()) {
    if (one.type !== "veth" || one.index !== end.peerIndex || one.peerIndex !== end.index) continue;
    if (isPair(namespaceKey, end.name, one.name, nodeId) || isPair(other.place, one.name, end.name, nodeId)) return one;
  }
  return undefined;
}

function isPair(sandboxNetns: NamespaceKey, interfaceName: string, port: string, nodeId: string): boolean {
  return port === portName(sandboxNetns, interfaceName) || port === gatewayPortName(nodeId, sandboxNetns);
}
