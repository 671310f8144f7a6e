/**
 * Plans the first half of a reconciliation: it removes what is not wanted, and what has to be created again because it cannot be
 * changed in place. Users are removed before what they use: sandboxes before networks; and in a namespace first rules, then
 * routes, addresses, neighbour entries, FDB entries, a link's IPv6, and links.
 */
import type { ActualLink, ActualNamespace } from "./actual-state.js";
import { type NamespaceComparison, PEER } from "./compare.js";
import { exact } from "./expected-objects.js";
import type { ExpectedNamespace, ExpectedNode } from "./expected-state.js";
import { ipv6MarkOf } from "./ipv6-settings.js";
import { HOST, type KernelObject, type NamespaceKey } from "./kernel-objects.js";
import type { RemainingState, RemovableKind } from "./remaining-state.js";
import { type Step, VXLAN_LOCAL } from "./steps.js";

/**
 * The part of the work to plan. "extend" creates and repairs, and removes only what is in the way of that; "trim" removes what is
 * not wanted. Between the two, the caller can remove what still refers to the unwanted objects.
 */
export type PlanPart = "all" | "extend" | "trim";

const FIXED: ReadonlySet<string> = new Set(["type", "index", PEER]);

/**
 * Tells the attributes that are fixed when a link is created: its kind, its index, its peer, and everything of a VXLAN device except for its
 * source address.
 */
function isImmutable(attribute: string): boolean {
  return FIXED.has(attribute) || (attribute.startsWith("vxlan.") && attribute !== VXLAN_LOCAL);
}

/** Links are removed in this order: ports before the devices that they belong to. */
const LINK_ORDER: readonly string[] = ["veth", "vxlan", "bridge"];

/**
 * Plans the removals.
 * @param comparisons compare the state before any removal; a link that another removal deletes as well is not removed twice
 * @param remaining is updated to the state after these steps
 */
export function planRemoval(
  expected: ExpectedNode,
  comparisons: ReadonlyMap<NamespaceKey, NamespaceComparison>,
  remaining: RemainingState,
  part: PlanPart,
): readonly Step[] {
  const namespaces = [...remaining.node().namespaces.values()];
  const byRole = (role: ActualNamespace["role"]) => namespaces.filter((one) => one.role === role);
  const steps: Step[] = [];
  for (const role of ["sandbox", "network", "host"] as const) {
    const [unwanted, wanted] = partition(byRole(role), ({ place }) => !expected.namespaces.has(place));
    if (part !== "extend") for (const namespace of unwanted) steps.push(...removeNamespace(namespace, remaining));
    for (const { place } of wanted) {
      steps.push(...removeExtras(expected.namespaces.get(place)!, comparisons.get(place)!, remaining, part));
    }
  }
  return steps;
}

/**
 * Removes a namespace. Its links are removed first, because they are deleted at once, whereas a namespace exists as long as a
 * process or socket is in it.
 */
function removeNamespace({ place }: ActualNamespace, remaining: RemainingState): readonly Step[] {
  const links = [...remaining.node().namespaces.get(place)!.links.values()].filter(({ type }) =>
    LINK_ORDER.includes(type),
  );
  const steps = removeLinks(
    place,
    links.map((link) => ({ link, because: [] })),
    remaining,
  );
  remaining.removeNamespace(place);
  return [...steps, { kind: "remove-namespace", place }];
}

function removeExtras(
  wanted: ExpectedNamespace,
  comparison: NamespaceComparison,
  remaining: RemainingState,
  part: PlanPart,
): readonly Step[] {
  const { place } = wanted;
  const shouldRemove = part === "extend" ? conflictsWith(wanted) : () => true;
  const steps: Step[] = [];
  const removeAll = (step: Step["kind"], kind: RemovableKind) => {
    const objects: readonly KernelObject[] = comparison[kind].extra.filter(shouldRemove);
    for (const object of remaining.removeObjects(place, kind, objects as never[])) {
      steps.push({ kind: step, place, object } as Step);
    }
  };
  removeAll("remove-rule", "rules");
  removeAll("remove-route", "routes");
  removeAll("remove-address", "addresses");
  removeAll("remove-neighbour", "neighbours");
  removeAll("remove-fdb", "fdb");
  for (const { path, leftOn } of comparison.sysctls.extra.filter(shouldRemove)) {
    if (!remaining.link(place, leftOn!)) continue;
    for (const object of [exact(path, "1"), exact(ipv6MarkOf(leftOn!), "0")])
      steps.push({ kind: "set-sysctl", place, object });
  }
  const links = wrongLinks(comparison, place).filter(
    ({ because }) => part === "all" || because.length > 0 === (part === "extend"),
  );
  steps.push(...removeLinks(place, links, remaining));
  return steps;
}

/**
 * Selects the extra objects that are in the way of wanted ones: the tunnel entries of an endpoint that has moved to this node,
 * which would still attract its packets, and an address that moves to another link.
 */
function conflictsWith({ fdb, addresses }: ExpectedNamespace): (object: KernelObject) => boolean {
  const localMacs = new Set(fdb.filter(({ table }) => table === "master").map(({ mac }) => mac));
  const localPrefixes = new Set(addresses.map(({ prefix }) => prefix));
  return (object) => {
    if (object.kind === "fdb" || object.kind === "neighbour") return localMacs.has(object.mac);
    return object.kind === "address" && localPrefixes.has(object.prefix);
  };
}

interface WrongLink {
  readonly link: ActualLink;
  readonly because: readonly string[];
}

function wrongLinks({ links }: NamespaceComparison, place: string): readonly WrongLink[] {
  const wrong: WrongLink[] = links.extra.map((link) => ({ link, because: [] }));
  for (const { found, attributes } of links.different) {
    const because = attributes.filter(isImmutable);
    // In the host's namespace a link of another kind with our name belongs to another program.
    const foreign = place === HOST && because.includes("type");
    if (because.length > 0 && !foreign) wrong.push({ link: found, because });
  }
  return wrong;
}

function removeLinks(place: string, wrong: readonly WrongLink[], remaining: RemainingState): readonly Step[] {
  const steps: Step[] = [];
  const inOrder = [...wrong].sort((a, b) => LINK_ORDER.indexOf(a.link.type) - LINK_ORDER.indexOf(b.link.type));
  for (const { link, because } of inOrder) {
    if (!remaining.link(place, link.name)) continue;
    remaining.removeLink(place, link.name);
    steps.push({ kind: "remove-link", place, link: link.name, because });
  }
  return steps;
}

function partition<T>(items: readonly T[], test: (item: T) => boolean): readonly [T[], T[]] {
  const yes: T[] = [];
  const no: T[] = [];
  for (const item of items) (test(item) ? yes : no).push(item);
  return [yes, no];
}
