/** Compares one part of a node's links, addresses, routes and entries with the kernel, and reads little else. */
import { listNamespaces, namespacePrefix } from "../../../../netns/index.js";
import { drift, type OverlayDrift } from "../../../../overlay/drift.js";
import { expectedNode } from "../../../../overlay/expected-state.js";
import { HOST } from "../../../../overlay/kernel-objects.js";
import { networkNamespace, roleOfNamespace, sandboxNamespace } from "../../../../overlay/names.js";
import { observe } from "../../../../overlay/observe.js";
import type { Scope } from "../../../../overlay/scope.js";
import type { NodeWanted } from "../../../../overlay/wanted.js";
import { wantedPart } from "../../../../overlay/wanted-part.js";
import { namespacesOf } from "./drift-watch.js";
import type { OverlayPart } from "./kernel-port.js";

/**
 * Returns nothing for a network or a sandbox that is not wanted. That two ends of a veth belong together is checked
 * with the sandbox.
 * @param part everything when absent
 */
export function overlayDrift(nodeId: string, wanted: NodeWanted, part?: OverlayPart): readonly OverlayDrift[] {
  const compare = (some: NodeWanted, scope: Scope) => drift(observe(expectedNode(some, nodeId), scope), some);
  if (part === undefined) return compare(wanted, "all");
  if (part === "unwanted") return unwantedNamespaces(nodeId, wanted);
  if (part === "host") return compare(wanted, { namespaces: [HOST] });
  if ("networkId" in part) {
    const { networkId } = part;
    if (!wanted.networks.some(({ id }) => id === networkId)) return [];
    const namespaces = [networkNamespace(nodeId, networkId)];
    return compare(wantedPart(wanted, { networks: [networkId] }), { namespaces });
  }
  const { sandboxId } = part;
  if (!wanted.sandboxes.some(({ id }) => id === sandboxId)) return [];
  const scope = { sandboxes: [sandboxId] };
  const name = sandboxNamespace(nodeId, sandboxId);
  return compare(wantedPart(wanted, scope), scope).filter(({ place }) => place === name);
}

function unwantedNamespaces(nodeId: string, wanted: NodeWanted): readonly OverlayDrift[] {
  const names = namespacesOf(wanted, nodeId);
  return listNamespaces(namespacePrefix(nodeId))
    .filter((name) => !names.has(name) && roleOfNamespace(nodeId, name) !== undefined)
    .map((place) => ({ kind: "namespace", place, key: place, state: "extra" }));
}
