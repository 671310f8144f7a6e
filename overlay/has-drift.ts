/** Tells whether a part of the kernel's state differs from the wanted one, without planning a repair. */
import { type Comparison, compare, compareNode } from "./compare.js";
import { expectedNode } from "./expected-state.js";
import { HOST, type KernelObject, type SysctlObject } from "./kernel-objects.js";
import { networkNamespace } from "./names.js";
import { observe } from "./observe.js";
import { readSetting } from "./observe-namespace.js";
import type { NodeWanted } from "./wanted.js";
import { wantedPart } from "./wanted-part.js";

/** The names of the host's or of networks' namespaces, and the ids of sandboxes. */
type DriftScope = Readonly<Record<"namespaces" | "sandboxes", readonly string[]>>;

/** Reads and compares what is within `scope`. @throws NetlinkError, NamespaceError, SystemCallError */
export function hasDrift(nodeId: string, wanted: NodeWanted, scope: DriftScope): boolean {
  const { namespaces, sandboxes } = scope;
  const networks = wanted.networks
    .map(({ id }) => id)
    .filter((id) => namespaces.includes(networkNamespace(nodeId, id)));
  const part = namespaces.includes(HOST) ? wanted : wantedPart(wanted, { networks, sandboxes });
  const expected = expectedNode(part, nodeId);
  const comparisons = compareNode(expected, observe(expected, scope));
  return [...comparisons.values()].some((comparison) => Object.values(comparison).some(differs));
}

/** Returns whether the thread's namespace has these settings. */
export function hasSettings(wanted: readonly SysctlObject[]): boolean {
  const found = wanted.map(({ path }) => readSetting(path));
  return !differs(compare(wanted, found, () => false));
}

function differs({ missing, different, extra }: Comparison<KernelObject, KernelObject>): boolean {
  return missing.length + different.length + extra.length > 0;
}
