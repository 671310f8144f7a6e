/** Finds what a change of a service's lists of addresses allows that was not allowed before. The module is pure. */
import { getOrAdd } from "../../async/get-or-add.js";
import { continuedPorts, type PublishingSpec, portKey } from "../ports/publish-label.js";
import { formatIp } from "./address.js";
import { ALLOW_LABELS, type LabelValues, withLabelValues } from "./allow-list-labels.js";
import {
  ALLOW_FROM_LABEL,
  ALLOW_TO_LABEL,
  type AllowEntry,
  type AllowLabel,
  type AllowList,
  allowListOf,
  type ClusterEdge,
  clientsOf,
  coversPort,
  grantsOf,
  type PortScope,
  scopeText,
} from "./allow-lists.js";
import { HOST_GATEWAY } from "./extra-hosts.js";
import { type AddressRun, subtractRuns } from "./ip-ranges.js";
import { includesScope, scopesOf, transportPort, unpublishedScopes } from "./list-ports.js";
import { isWildcard, matchesName } from "./name-patterns.js";
import { databasePorts } from "./private-ports.js";
import { privateRuns, publicRuns } from "./public-address.js";

type Spec = PublishingSpec | undefined;

/** Clients compare lists too, so `public` counts as all public addresses. */
export const NO_NODES: ClusterEdge = { nodeAddresses: [], proxyPorts: [] };
const EVERYWHERE: readonly AddressRun[] = [
  { family: 4, first: 0n, last: (1n << 32n) - 1n },
  { family: 6, first: 0n, last: (1n << 128n) - 1n },
];
const [PUBLIC, PRIVATE] = [publicRuns(), privateRuns()];
/** Names in these domains are not on the internet, so they lead to private addresses. */
const PRIVATE_DOMAIN = /\.(?:internal|local|localdomain|lan|home|corp|home\.arpa)$/;

const WIDENINGS = { [ALLOW_FROM_LABEL]: widerClients, [ALLOW_TO_LABEL]: widerDestinations } as const;

/** Returns a line for each list that a change widens or drops. */
export function wideningWarnings(before: Spec, after: PublishingSpec): readonly string[] {
  return ALLOW_LABELS.flatMap((label) => widening(label, before, after) ?? []);
}

/** Names one thing that a list no longer forbids; undefined if there is none. */
export function newlyAllowed(label: AllowLabel, before: Spec, after: PublishingSpec): string | undefined {
  const [had, has] = [before, after].map((spec) => allowListOf(label, spec?.annotations?.labels));
  return had && WIDENINGS[label](had, has, before, after);
}

/** Says that a change widens or removes a list, with an example; undefined if it allows nothing new. */
export function widening(label: AllowLabel, before: Spec, after: PublishingSpec): string | undefined {
  const example = newlyAllowed(label, before, after);
  const has = allowListOf(label, after.annotations?.labels);
  return example && `label ${label} ${has ? "becomes less strict" : "is removed from the service"}: ${example}`;
}

/** Lists the labels that a change removes, if that allows more. */
export function droppedLists(before: Spec, after: PublishingSpec): readonly AllowLabel[] {
  return ALLOW_LABELS.filter(
    (label) => after.annotations?.labels[label] === undefined && widening(label, before, after),
  );
}

/**
 * Returns the lists that a rollback keeps of the failed version, because they are narrower or were exchanged.
 * @returns the label instead if the failed version's list cannot protect the ports of the previous one
 */
export function narrowerLists(failed: Spec, previous: PublishingSpec): LabelValues | AllowLabel {
  const kept: Record<string, string | undefined> = {};
  for (const label of ALLOW_LABELS.filter((one) => widening(one, failed, previous))) {
    kept[label] = label === ALLOW_TO_LABEL ? failed!.annotations!.labels[label] : clientsFor(failed!, previous);
    const mixed = { ...previous, annotations: withLabelValues(previous.annotations!, { [label]: kept[label] }) };
    if (widening(label, failed, mixed) || (label === ALLOW_FROM_LABEL && losesList(previous, mixed))) return label;
  }
  return kept;
}

/** Whether another list of clients leaves a port open to all that had a list. */
function losesList(before: PublishingSpec, after: PublishingSpec): boolean {
  const [had, has] = [before, after].map((spec) => allowListOf(ALLOW_FROM_LABEL, spec.annotations?.labels));
  return (before.endpoint?.ports ?? [])
    .map(transportPort)
    .some((port) => clientsOf(had, port) && !clientsOf(has, port));
}

/** Returns a list of clients without the entries for ports that another version lacks. */
export function clientsFor(spec: PublishingSpec, other: PublishingSpec): string | undefined {
  const list = allowListOf(ALLOW_FROM_LABEL, spec.annotations?.labels);
  if (!list) return undefined;
  const unused = unpublishedScopes({ annotations: spec.annotations, endpoint: other.endpoint });
  if (unused.length === 0) return spec.annotations!.labels[ALLOW_FROM_LABEL];
  const names = new Set(unused.map(scopeText));
  return list.entries.flatMap(({ text, ports }) => (names.has(scopeText(ports)) ? [] : text)).join() || undefined;
}

function widerClients(
  had: AllowList,
  has: AllowList | undefined,
  before: Spec,
  after: PublishingSpec,
): string | undefined {
  const [known = [], wanted = []] = [before, after].map((spec) => spec?.endpoint?.ports);
  const continued = continuedPorts(known, wanted);
  const ofDatabase = databasePorts(after);
  // The ports of a range mostly have the same entries, and comparing long lists takes time.
  const examples = new Map<string, string>();
  for (const port of wanted) {
    const old = transportPort(continued(port) ?? port);
    const now = transportPort(port);
    const [from, to] = [
      scopesOf(had).map((one) => coversPort(one, old)),
      scopesOf(has).map((one) => coversPort(one, now)),
    ];
    if (!from.includes(true) || (had === has && from.join() === to.join())) continue;
    const example = getOrAdd(examples, `${from} ${to}`, () => {
      const clients = clientsOf(has, now);
      const [added] = subtractRuns(clients ?? EVERYWHERE, clientsOf(had, old)!);
      if (!added) return "";
      return clients ? `more clients, such as ${firstOf(added)}` : "all clients";
    });
    if (!example) continue;
    const name = `port ${portKey(port).replace(/^:/, "::")}`;
    // Only the leader knows whether the default for databases takes the list's place, and says so itself.
    return ofDatabase.includes(port) ? `${name} opens to more clients` : `${name} opens to ${example}`;
  }
  return undefined;
}

/** Ports count as allowed before only if one range has had them all, so joining two ranges counts as widening. */
function widerDestinations(had: AllowList, has: AllowList | undefined): string | undefined {
  if (had === has) return undefined;
  if (!has)
    return allowsAll(had, EVERYWHERE, undefined) ? undefined : "the service's tasks may connect to all addresses";
  const more = (entry: string): string => `its entry "${entry}" lets the service's tasks connect to more destinations`;
  for (const { addresses, ports } of grantsOf(has, NO_NODES)) {
    const [added] = subtractRuns(addresses, addressesAt(had, ports));
    if (added) return more(entryFor(has, added, ports)?.text ?? firstOf(added));
  }
  const entry = addedName(had, has);
  return entry && more(entry.text);
}

/** Finds the entry for exactly these ports that allows the first address of a run. */
function entryFor(
  list: AllowList,
  { family, first }: AddressRun,
  ports: PortScope | undefined,
): AllowEntry | undefined {
  const entries = list.entries.filter((one) => scopeText(one.ports) === scopeText(ports));
  const hasAddress = ({ addresses: run }: AllowEntry): boolean =>
    typeof run === "object" && run.family === family && run.first <= first && first <= run.last;
  return entries.find(hasAddress) ?? entries.find(({ addresses }) => addresses === "public");
}

/**
 * Returns a name or `host-gateway` that allows more than an earlier list. An exact name may lead to a private address,
 * which only a look-up tells. One that takes the place of `public` or of a wildcard is taken for a public one, or the
 * usual way to narrow a list would warn, and an automatic rollback would keep the wider list. One that stands beside
 * `public` can only be meant for private addresses.
 */
function addedName(had: AllowList, has: AllowList): AllowEntry | undefined {
  const known = had.entries.filter(isNameOrGateway);
  // Entries mostly have the same ports, and comparing long lists takes time.
  const byScope = new Map<string, Readonly<Record<"hadAll" | "hadRouted" | "hadPublic" | "hasPublic", boolean>>>();
  return has.entries.filter(isNameOrGateway).find((entry) => {
    const { name, ports } = entry;
    if (known.some((one) => includesScope(one.ports, ports) && standsFor(one, entry))) return false;
    const { hadAll, hadRouted, hadPublic, hasPublic } = getOrAdd(byScope, scopeText(ports), () => ({
      hadAll: allowsAll(had, EVERYWHERE, ports),
      hadRouted: allowsAll(had, [...PUBLIC, ...PRIVATE], ports),
      hadPublic: allowsPublic(had, ports),
      hasPublic: allowsPublic(has, ports),
    }));
    if (name === undefined) return !hadAll;
    const isPrivate = !isWildcard(name) && (hasPublic || PRIVATE_DOMAIN.test(name));
    return isPrivate ? !hadRouted : !hadPublic;
  });
}

function isNameOrGateway({ addresses }: AllowEntry): boolean {
  return addresses === "name" || addresses === HOST_GATEWAY;
}

function standsFor({ name: outer }: AllowEntry, { name: inner }: AllowEntry): boolean {
  return outer === undefined || inner === undefined ? outer === inner : matchesName(outer, inner);
}

/** Whether a list allows all public addresses at some ports. */
export function allowsPublic(list: AllowList, ports: PortScope | undefined): boolean {
  return allowsAll(list, PUBLIC, ports);
}

/** Whether a list allows all these addresses at some ports, without its names. */
export function allowsAll(list: AllowList, addresses: readonly AddressRun[], ports: PortScope | undefined): boolean {
  return subtractRuns(addresses, addressesAt(list, ports)).length === 0;
}

function addressesAt(list: AllowList, ports: PortScope | undefined): readonly AddressRun[] {
  return grantsOf(list, NO_NODES).flatMap((grant) => (includesScope(grant.ports, ports) ? grant.addresses : []));
}

function firstOf({ family, first }: AddressRun): string {
  return formatIp(family, first);
}
