/**
 * Finds out which part of the kernel's state a resync has to read. The kernel announces changes of links, addresses, routes and neighbours, and counts
 * the transactions of nf_tables. Only settings change without notice, so they are read every time.
 */
import { isDeepStrictEqual } from "node:util";
import { AF_INET } from "../../../../native-bindings/libc.js";
import { type ChangedObject, RouteMonitor, RouteSocket } from "../../../../native-bindings/route/index.js";
import { listNamespaces, namespacePrefix } from "../../../../netns/index.js";
import { keptSettings } from "../../../../overlay/administered.js";
import { expectedNode } from "../../../../overlay/expected-state.js";
import { hasDrift, hasSettings } from "../../../../overlay/has-drift.js";
import { HOST } from "../../../../overlay/kernel-objects.js";
import {
  gatewayPortName,
  isGatewayPort,
  networkNamespace,
  roleOfNamespace,
  sandboxNamespace,
} from "../../../../overlay/names.js";
import type { GatewayBridge, NodeWanted } from "../../../../overlay/wanted.js";
import type { OpenNamespaces } from "./open-namespaces.js";

const ROUTING: readonly ChangedObject[] = ["link", "address", "route", "rule"];
/** Only in a network's namespace are the neighbours ours. Elsewhere they change with the traffic. */
const WITH_ENTRIES: readonly ChangedObject[] = [...ROUTING, "neighbour"];
/** Room for the announcements of about fifty new tasks, and the most reads that take them. */
const HOST_QUEUE_BYTES = 1 << 20;
const MAX_HOST_READS = 8;
/** Reading settings is most of an idle resync's work, so the sandboxes take turns. Each has its turn within so many resyncs. */
const SETTINGS_TURNS = 10;
const MIN_SETTINGS_BATCH = 4;

export interface Survey {
  /** The sandboxes whose rules or routes may have changed. */
  readonly sandboxIds: ReadonlySet<string>;
  /** Whether the rules in a network's namespace may have changed. */
  readonly hasNetworkRules: boolean;
}

export class DriftWatch {
  readonly #nodeId: string;
  readonly #namespaces: OpenNamespaces;
  readonly #hasNftables: () => boolean;
  #host: RouteMonitor | undefined;
  #bridge: GatewayBridge | undefined;
  #nextSettings = 0;

  /** @param hasNftables returns whether the node writes to nf_tables */
  constructor(nodeId: string, namespaces: OpenNamespaces, hasNftables: () => boolean) {
    this.#nodeId = nodeId;
    this.#namespaces = namespaces;
    this.#hasNftables = hasNftables;
  }

  /**
   * Compares what may have changed since the last call. The thread must be in the host's namespace.
   * @returns undefined when a namespace, link, address, route, entry or setting is not as wanted
   * @throws NamespaceError when a namespace is missing; the errors of reading the kernel's state
   */
  survey(wanted: NodeWanted): Survey | undefined {
    const nodeId = this.#nodeId;
    const names = namespacesOf(wanted, nodeId);
    this.#namespaces.keepOnly(names);
    const hostLinks = this.#changedHostLinks(wanted.gatewayBridge);
    const changed: string[] = [];
    const relinked: string[] = [];
    const sandboxIds = new Set<string>();
    let hasNetworkRules = false;
    for (const [name, id] of names) {
      const namespace = this.#namespaces.get(name);
      const hasLinks = namespace.hasChanged(id === undefined ? WITH_ENTRIES : ROUTING);
      const hasRules = this.#hasNftables() && namespace.hasForeignCommits();
      if (!hasLinks && !hasRules) continue;
      if (id === undefined) changed.push(name);
      else sandboxIds.add(id);
      if (id === undefined) hasNetworkRules ||= hasRules;
      else if (hasLinks) relinked.push(id);
    }
    // A sandbox is compared together with its port and the bridge, which are announced whenever a task starts.
    const ports = new Set(relinked.map((id) => gatewayPortName(nodeId, sandboxNamespace(nodeId, id))));
    const hasPort = hostLinks?.some((name) => ports.has(name));
    const isLeft = (name: string) =>
      name === wanted.gatewayBridge.name ? !hasPort : isGatewayPort(nodeId, name) && !ports.has(name);
    if (hostLinks?.some(isLeft) ?? true) changed.push(HOST);
    const isOrphan = (name: string) => !names.has(name) && roleOfNamespace(nodeId, name) !== undefined;
    if (listNamespaces(namespacePrefix(nodeId)).some(isOrphan) || !this.#hasSettings(wanted)) return undefined;
    const isDrifted =
      changed.length + relinked.length > 0 && hasDrift(nodeId, wanted, { namespaces: changed, sandboxes: relinked });
    return isDrifted ? undefined : { sandboxIds, hasNetworkRules };
  }

  close(): void {
    this.#host?.close();
    this.#host = undefined;
    this.#namespaces.keepOnly(new Map());
  }

  /**
   * Returns the names of the host's links that were announced. The deletion of a port is announced in its sandbox too.
   * @returns undefined when anything may have changed
   */
  #changedHostLinks(bridge: GatewayBridge): readonly string[] | undefined {
    // The wanted bridge changes without any change of the cluster when br_netfilter is loaded.
    let isKnown = this.#host !== undefined && isDeepStrictEqual(bridge, this.#bridge);
    this.#host ??= RouteMonitor.open(ROUTING, { queueBytes: HOST_QUEUE_BYTES });
    this.#bridge = bridge;
    const indexes = new Set<number>();
    for (let reads = 0; reads < MAX_HOST_READS && this.#host.hasNotices; reads++) {
      const notices = this.#host.wait(0);
      if (notices === "overrun") isKnown = false;
      else
        for (const { object, family, linkIndex } of notices) {
          if (object === "link") indexes.add(linkIndex!);
          else if (family === AF_INET) isKnown = false;
        }
    }
    if (!isKnown || this.#host.hasNotices) return undefined;
    if (indexes.size === 0) return [];
    using socket = RouteSocket.open();
    return [...indexes].flatMap((index) => socket.link({ index })?.name ?? []);
  }

  #hasSettings(wanted: NodeWanted): boolean {
    const first = this.#nextSettings < wanted.sandboxes.length ? this.#nextSettings : 0;
    this.#nextSettings = first + Math.max(MIN_SETTINGS_BATCH, Math.ceil(wanted.sandboxes.length / SETTINGS_TURNS));
    const networks = wanted.networks.map((network) => ({ ...network, remotes: [] }));
    const part = { ...wanted, networks, sandboxes: wanted.sandboxes.slice(first, this.#nextSettings) };
    return [...expectedNode(part, this.#nodeId).namespaces.values()].every((namespace) => {
      const check = () => hasSettings(keptSettings(namespace));
      return namespace.place === HOST ? check() : this.#namespaces.get(namespace.place).inside(check);
    });
  }
}

/** Returns the names of the wanted namespaces, those of sandboxes with their ids. */
export function namespacesOf(
  { networks, sandboxes }: NodeWanted,
  nodeId: string,
): ReadonlyMap<string, string | undefined> {
  return new Map([
    ...networks.map(({ id }) => [networkNamespace(nodeId, id), undefined] as const),
    ...sandboxes.map(({ id }) => [sandboxNamespace(nodeId, id), id] as const),
  ]);
}
