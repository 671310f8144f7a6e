/** Lists the wanted and the found state side by side, object by object, to be shown to people. All functions are pure. */
import type { ActualNode } from "./actual-state.js";
import { type Comparison, compareNode } from "./compare.js";
import { type ExpectedLink, type ExpectedNamespace, expectedNode } from "./expected-state.js";
import {
  describeAttributes,
  HOST,
  type KernelObject,
  keyOf,
  type NamespaceKey,
  type ObjectKind,
} from "./kernel-objects.js";
import type { NodeWanted } from "./wanted.js";

export interface OverlayDrift {
  readonly kind: ObjectKind | "namespace";
  /** The namespace that the object is in. */
  readonly place: NamespaceKey;
  /** The object's key, unique among objects of the same kind and namespace: "10.0.1.4 dev vxlan0". */
  readonly key: string;
  readonly state: "present" | "missing" | "different" | "extra";
  /** The wanted attributes, "type=vxlan up=true …"; absent for an extra object. */
  readonly wanted?: string;
  /** The attributes that were found; absent for a missing object. */
  readonly found?: string;
  /** Names of the attributes that differ. */
  readonly attributes?: readonly string[];
  readonly networkId?: string;
  readonly sandboxId?: string;
}

/**
 * Compares the observed state with the wanted one.
 * @returns one row per object in what `actual` covers that is wanted or ours, including the objects that are as wanted
 */
export function drift(actual: ActualNode, wanted: NodeWanted): readonly OverlayDrift[] {
  const expected = expectedNode(wanted, actual.nodeId);
  const rows: OverlayDrift[] = [];
  for (const [place, comparison] of compareNode(expected, actual)) {
    const namespace = expected.namespaces.get(place)!;
    if (place !== HOST) {
      const state = actual.absent.has(place) ? "missing" : "present";
      rows.push({ kind: "namespace", place, key: place, state, ...ownerOf(namespace) });
    }
    for (const objects of Object.values(comparison)) rows.push(...rowsOf(namespace, objects));
  }
  for (const { place } of actual.namespaces.values()) {
    if (!expected.namespaces.has(place)) rows.push({ kind: "namespace", place, key: place, state: "extra" });
  }
  return rows;
}

/** The rows of {@link drift} whose objects are not as wanted. */
export function remainingDrift(actual: ActualNode, wanted: NodeWanted): readonly OverlayDrift[] {
  return drift(actual, wanted).filter(({ state }) => state !== "present");
}

function rowsOf(namespace: ExpectedNamespace, comparison: Comparison<KernelObject, KernelObject>): OverlayDrift[] {
  const rows: OverlayDrift[] = [];
  const add = (
    state: OverlayDrift["state"],
    wanted: KernelObject | undefined,
    found: KernelObject | undefined,
    attributes?: readonly string[],
  ) => {
    const object = (wanted ?? found)!;
    rows.push({
      kind: object.kind,
      place: namespace.place,
      key: keyOf(object),
      state,
      ...(wanted ? { wanted: describeAttributes(wanted) } : {}),
      ...(found ? { found: describeAttributes(found) } : {}),
      ...(attributes ? { attributes } : {}),
      ...ownerOf(namespace, object),
    });
  };
  for (const { wanted, found } of comparison.present) add("present", wanted, found);
  for (const wanted of comparison.missing) add("missing", wanted, undefined);
  for (const { wanted, found, attributes } of comparison.different) add("different", wanted, found, attributes);
  for (const found of comparison.extra) add("extra", undefined, found);
  return rows;
}

function ownerOf({ role, id, links }: ExpectedNamespace, object?: KernelObject) {
  const port = object && servedBy(links, object);
  const sandboxId = role === "sandbox" ? id : port?.sandboxId;
  return { ...(role === "network" ? { networkId: id } : {}), ...(sandboxId === undefined ? {} : { sandboxId }) };
}

/** The port that the object is, or that an FDB entry belongs to. */
function servedBy(links: readonly ExpectedLink[], object: KernelObject): ExpectedLink | undefined {
  if (object.kind === "link") return object;
  if (object.kind === "fdb" && object.table === "master") return links.find(({ name }) => name === object.link);
  return undefined;
}
