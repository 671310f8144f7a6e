/** Reads the actual state from the kernel. It is synchronous, so it belongs in the data-plane Worker. */
import { closeSync, openSync } from "node:fs";
import { RouteSocket } from "../native-bindings/route/index.js";
import { namespacePrefix } from "../netns/names.js";
import { inNamespace, listNamespaces, namespaceExists, openNamespace } from "../netns/namespace.js";
import type { ActualNamespace, ActualNode, NamespaceRole } from "./actual-state.js";
import type { ExpectedNode } from "./expected-state.js";
import { HOST, type NamespaceKey } from "./kernel-objects.js";
import { roleOfNamespace } from "./names.js";
import { type NamespaceView, observeNamespace } from "./observe-namespace.js";
import { devicesOf, FULL_COVERAGE, type ObservationTarget, observationTargets, type Scope } from "./scope.js";

/**
 * Reads what the kernel has within `scope`. The host's namespace is the one that the calling thread is in.
 * @throws NetlinkError, NamespaceError, SystemCallError
 */
export function observe(expected: ExpectedNode, scope: Scope = "all"): ActualNode {
  const { nodeId } = expected;
  const namespaces = new Map<NamespaceKey, ActualNamespace>();
  const absent = new Set<NamespaceKey>();
  const hostFd = openSync("/proc/thread-self/ns/net", "r");
  try {
    for (const target of observationTargets(scope, expected, existingNamespaces(nodeId, scope)).values()) {
      if (target.place !== HOST && !namespaceExists(target.place)) {
        // A name without a namespace is left over from an interrupted creation. If it is unwanted, it is removed; if it is
        // wanted, the namespace is created again.
        if (expected.namespaces.has(target.place)) absent.add(target.place);
        else if (listNamespaces(target.place).includes(target.place))
          namespaces.set(target.place, emptyObservation(target));
        continue;
      }
      namespaces.set(target.place, observeTarget(target, expected, hostFd));
    }
  } finally {
    closeSync(hostFd);
  }
  return { nodeId, namespaces, absent };
}

function existingNamespaces(nodeId: string, scope: Scope): ReadonlyMap<NamespaceKey, NamespaceRole> {
  const existing = new Map<NamespaceKey, NamespaceRole>();
  if (scope !== "all") return existing;
  for (const name of listNamespaces(namespacePrefix(nodeId))) {
    const role = roleOfNamespace(nodeId, name);
    if (role) existing.set(name, role);
  }
  return existing;
}

function observeTarget(target: ObservationTarget, expected: ExpectedNode, hostFd: number): ActualNamespace {
  const wanted = expected.namespaces.get(target.place);
  const name = wanted?.links.find(({ vxlan }) => vxlan?.underlay !== undefined)?.vxlan?.underlay;
  using underlay = name !== undefined && namespaceExists(name) ? openNamespace(name) : undefined;
  const view: NamespaceView = {
    nodeId: expected.nodeId,
    gatewayBridge: expected.gatewayBridge,
    hostFd,
    ...(underlay && { underlay }),
    settings: wanted?.sysctls.map(({ path }) => path) ?? [],
    ipv6: wanted?.ipv6 ?? false,
  };
  const inside = () => {
    using socket = RouteSocket.open();
    const seen = observeNamespace(socket, target, view);
    // When only a part was read, and a device that it depends on is missing, the rest is missing or broken too. So everything is
    // read.
    return hasRequiredDevices(seen, expected)
      ? seen
      : observeNamespace(socket, { ...target, coverage: FULL_COVERAGE }, view);
  };
  if (target.place === HOST) return inside();
  using namespace = openNamespace(target.place);
  return inNamespace(namespace, inside);
}

/** Whether a namespace that was read only in part has the devices that everything else in it depends on */
function hasRequiredDevices(
  { place, role, coverage, links }: ActualNamespace,
  { gatewayBridge, namespaces }: ExpectedNode,
): boolean {
  if (coverage.links === "all") return true;
  const needed = role === "host" ? [gatewayBridge] : devicesOf(namespaces.get(place) ?? { links: [] });
  return needed.every((name) => coverage.links === "all" || !coverage.links.has(name) || links.has(name));
}

function emptyObservation({ place, role }: ObservationTarget): ActualNamespace {
  return {
    place,
    role,
    coverage: FULL_COVERAGE,
    links: new Map(),
    addresses: [],
    routes: [],
    rules: [],
    fdb: [],
    neighbours: [],
    sysctls: [],
  };
}
