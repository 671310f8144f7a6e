/**
 * The two lists of addresses that a service may have: the clients of its published ports, and the destinations of its
 * tasks outside of its networks. They share one syntax: `203.0.113.0/24, 192.0.2.7:5432, [2001:db8::/32]:53/udp`.
 * Destinations may also be host names: see listed-names.ts. The module is pure.
 */
import { getOrAdd } from "../../async/get-or-add.js";
import { LastResult } from "../../async/last-result.js";
import { showInvisible } from "../labels/pasted-names.js";
import { MAX_PORT, PROTOCOLS, rangeEnds } from "../ports/ports.js";
import { entryTexts } from "../text/split-words.js";
import { formatRange, type IpRange, parseAddress, rangeOf } from "./address.js";
import { HOST_GATEWAY } from "./extra-hosts.js";
import { type AddressRun, mergeRuns, subtractRuns } from "./ip-ranges.js";
import { nameMistake, namePattern } from "./name-patterns.js";
import { publicRuns } from "./public-address.js";

export const ALLOW_FROM_LABEL = "tswarm.allow-from";
export const ALLOW_TO_LABEL = "tswarm.allow-to";
/** The dispatcher adds these two to a task whose destinations include `public` or a name: see {@link clusterEdgeOf}. */
export const NODE_ADDRESSES_LABEL = "tswarm.node-addresses";
export const PROXY_PORTS_LABEL = "tswarm.proxy-ports";
/** The leader names in a task the ports that have the default of databases: see private-ports.ts. */
export const PRIVATE_PORTS_LABEL = "tswarm.private-ports";
/** It holds that default's entries in a copy of a service that is never stored. */
export const DEFAULT_CLIENTS_LABEL = "tswarm.default-clients";

export type AllowLabel = typeof ALLOW_FROM_LABEL | typeof ALLOW_TO_LABEL;

type TransportProtocol = keyof typeof PROTOCOLS;

export const MAX_ENTRIES = 16_384;
/** Each different port or range of ports costs a node a rule for each family. */
export const MAX_PORT_GROUPS = 64;
/** Each name can cost a node some thousand addresses in the kernel. */
export const MAX_NAMES = 256;
/** Parsing a long list takes time, and many steps ask about the same one. */
const CACHED_LISTS = 256;
/** `[ADDRESS]`, a word, or an IPv4 address or prefix; then optionally `:PORTS` or `:PORTS/PROTOCOL`. */
const ENTRY = /^(?:\[([^\]]+)\]|([^:[\]]+))(?::([^/:]*)(?:\/(\w*))?)?$/;

/** Some ports: of one protocol, or of TCP, UDP and SCTP alike. */
export interface PortScope {
  readonly first: number;
  readonly last: number;
  readonly protocol?: TransportProtocol;
}

export interface AllowEntry {
  /** The entry as it was written. */
  readonly text: string;
  readonly addresses: AddressRun | "public" | "none" | "host-gateway" | "name";
  /** For a name, its pattern: see name-patterns.ts. */
  readonly name?: string;
  /** Absent for all ports and protocols. */
  readonly ports?: PortScope;
}

export interface AllowList {
  readonly entries: readonly AllowEntry[];
  /** What is wrong with the label. The list then allows nothing. */
  readonly problem?: string;
  /** The same without the name of the label. */
  readonly reason?: string;
}

export interface TransportPort {
  readonly protocol: TransportProtocol;
  readonly port: number;
}

/** What names and the word `public` depend on. */
export interface ClusterEdge {
  /** All known addresses of all nodes. */
  readonly nodeAddresses: readonly string[];
  /** The ports at which the nodes serve the HTTPS proxy; none while it is off. */
  readonly proxyPorts: readonly TransportPort[];
}

/** Some destinations that a list allows. */
export interface Grant {
  readonly addresses: readonly AddressRun[];
  readonly ports?: PortScope;
}

class ListError extends Error {}

const parsed = new Map<string, AllowList>();
const knownScopes = new WeakMap<AllowList, readonly (readonly AllowEntry[])[]>();
const knownClients = new WeakMap<AllowList, Map<string, readonly AddressRun[]>>();
const knownGrants = new WeakMap<AllowList, LastResult<readonly Grant[]>>();

/** Reads the value of a label. The result for one text is usually the same object. */
export function readAllowList(label: AllowLabel, text: string): AllowList {
  const key = `${label}=${text}`;
  const list = parsed.get(key) ?? parseList(label, text);
  parsed.delete(key);
  parsed.set(key, list);
  if (parsed.size > CACHED_LISTS) parsed.delete(parsed.keys().next().value!);
  return list;
}

/** Returns the list that some labels hold; undefined without that label. */
export function allowListOf(label: AllowLabel, labels: Readonly<Record<string, string>> = {}): AllowList | undefined {
  return labels[label] === undefined ? undefined : readAllowList(label, labels[label]);
}

/** Whether an entry is about a port. Without a port, as for ICMP, only an entry for all ports is. */
export function coversPort(scope: PortScope | undefined, port: TransportPort | undefined): boolean {
  if (!scope || !port) return !scope;
  return (scope.protocol ?? port.protocol) === port.protocol && port.port >= scope.first && port.port <= scope.last;
}

/**
 * Returns the clients of a published port. Ports that the same entries are about get the same array.
 * @returns undefined if no entry is about that port, which leaves it open to all
 */
export function clientsOf(list: AllowList | undefined, port: TransportPort): readonly AddressRun[] | undefined {
  if (!list) return undefined;
  const scopes = getOrAdd(knownScopes, list, () => [
    ...Map.groupBy(list.entries, ({ ports }) => scopeText(ports)).values(),
  ]);
  const covering = scopes.filter(([entry]) => coversPort(entry!.ports, port));
  if (covering.length === 0) return undefined;
  const known = getOrAdd(knownClients, list, () => new Map());
  return getOrAdd(known, covering.map(([entry]) => entry!.text).join(), () =>
    mergeRuns(covering.flat().flatMap(ownRun)),
  );
}

export function allowsClient(list: AllowList | undefined, port: TransportPort, address: string): boolean {
  const clients = clientsOf(list, port);
  return !clients || hasAddress(clients, address);
}

/**
 * Returns what a list of destinations allows apart from its names, with one grant for each scope of ports.
 * @param hostAddresses what `host-gateway` stands for
 */
export function grantsOf(list: AllowList, edge: ClusterEdge, hostAddresses: readonly string[] = []): readonly Grant[] {
  return getOrAdd(knownGrants, list, () => new LastResult()).get([JSON.stringify([edge, hostAddresses])], () =>
    newGrants(list, edge, hostAddresses),
  );
}

function newGrants(list: AllowList, edge: ClusterEdge, hostAddresses: readonly string[]): readonly Grant[] {
  const { nodeAddresses, proxyPorts } = edge;
  const nodes = nodeAddresses.flatMap((address) => rangeOf(address) ?? []);
  const parts = list.entries.flatMap((entry): Grant[] => {
    const { addresses, ports } = entry;
    if (addresses === HOST_GATEWAY) return [{ addresses: hostAddresses.flatMap((one) => rangeOf(one) ?? []), ports }];
    if (addresses !== "public") return [{ addresses: ownRun(entry), ports }];
    const proxies = proxyPorts
      .filter((port) => coversPort(ports, port))
      .map(({ protocol, port }) => ({ addresses: nodes, ports: { first: port, last: port, protocol } }));
    return [{ addresses: subtractRuns(publicRuns(), nodes), ports }, ...proxies];
  });
  return [...Map.groupBy(parts, ({ ports }) => scopeText(ports)).values()]
    .map((group) => ({ addresses: mergeRuns(group.flatMap(({ addresses }) => addresses)), ports: group[0]!.ports }))
    .filter(({ addresses }) => addresses.length > 0);
}

export function allowsDestination(grants: readonly Grant[], address: string, port?: TransportPort): boolean {
  return grants.some(({ addresses, ports }) => coversPort(ports, port) && hasAddress(addresses, address));
}

/** Reads an assigned task's labels: addresses with commas, and ports such as `443/tcp` with commas. */
export function clusterEdgeOf(labels: Readonly<Record<string, string>> = {}): ClusterEdge {
  const proxyPorts = entryTexts(labels[PROXY_PORTS_LABEL] ?? "").map((text) => {
    const [port, protocol] = text.split("/");
    return { protocol: protocol as TransportProtocol, port: Number(port) };
  });
  return { nodeAddresses: entryTexts(labels[NODE_ADDRESSES_LABEL] ?? ""), proxyPorts };
}

/** Writes ports as they stand after an entry's colon: `443`, `8000-8010/udp`; nothing for all ports. */
export function scopeText(ports: PortScope | undefined): string {
  if (!ports) return "";
  const { first, last, protocol } = ports;
  return `${first}${last === first ? "" : `-${last}`}${protocol ? `/${protocol}` : ""}`;
}

/** @param runs merged ones, as this module returns them */
export function hasAddress(runs: readonly AddressRun[], address: string): boolean {
  const ip = parseAddress(address);
  for (let [low, high] = [0, runs.length]; ip && low < high;) {
    const middle = (low + high) >> 1;
    const { family, first, last } = runs[middle]!;
    if (family < ip.family || (family === ip.family && last < ip.value)) low = middle + 1;
    else if (family > ip.family || first > ip.value) high = middle;
    else return true;
  }
  return false;
}

function ownRun({ addresses }: AllowEntry): readonly AddressRun[] {
  return typeof addresses === "string" ? [] : [addresses];
}

function parseList(label: AllowLabel, text: string): AllowList {
  try {
    const texts = entryTexts(text);
    if (texts.length === 0)
      throw new ListError("the list is empty; list addresses such as 203.0.113.0/24, or write none");
    if (texts.length > MAX_ENTRIES)
      throw new ListError(`the list has more than ${MAX_ENTRIES} entries; use wider prefixes`);
    const entries = texts.map((entry) => parseEntry(label, entry));
    if (new Set(entries.map(({ ports }) => scopeText(ports))).size > MAX_PORT_GROUPS) {
      throw new ListError(`the list has more than ${MAX_PORT_GROUPS} different ports; use ranges such as 8000-8010`);
    }
    if (new Set(entries.flatMap(({ name }) => name ?? [])).size > MAX_NAMES) {
      throw new ListError(`the list has more than ${MAX_NAMES} names; use wildcards such as *.example.com`);
    }
    return { entries };
  } catch (error) {
    if (!(error instanceof ListError)) throw error;
    const reason = error.message;
    return { entries: [{ text: "none", addresses: "none" }], problem: `label ${label}: ${reason}`, reason };
  }
}

/** @throws ListError */
function parseEntry(label: AllowLabel, text: string): AllowEntry {
  const wrong = (reason: string) => new ListError(`${showInvisible(JSON.stringify(text.slice(0, 80)))} ${reason}`);
  // An IPv6 address needs no brackets unless a port follows.
  const [, six, other, portText, protocol] = ENTRY.exec(text) ?? ["", text];
  const target = parseTarget(label, six ?? other!, wrong);
  const { addresses } = target;
  if (addresses === "public" && label === ALLOW_FROM_LABEL) {
    throw wrong("is only for destinations; write 0.0.0.0/0 and ::/0 for all clients");
  }
  if (portText === undefined) return { text, ...target };
  if (addresses === "none" && label === ALLOW_TO_LABEL)
    throw wrong("is invalid, because none takes no port; to block a port, leave it out of the list");
  const [first, last] = rangeEnds(portText) ?? [0, 0];
  if (first < 1 || last < first || last > MAX_PORT) {
    throw wrong(
      `has an invalid port after its colon; write a port from 1 to ${MAX_PORT}, or a range such as 8000-8010`,
    );
  }
  const name = protocol?.toLowerCase();
  if (name !== undefined && !Object.hasOwn(PROTOCOLS, name))
    throw wrong("has an unknown protocol; use tcp, udp or sctp");
  return { text, ...target, ports: { first, last, ...(name && { protocol: name as TransportProtocol }) } };
}

function parseTarget(
  label: AllowLabel,
  text: string,
  wrong: (reason: string) => Error,
): Pick<AllowEntry, "addresses" | "name"> {
  const word = text.toLowerCase();
  if (word === "none" || word === "public") return { addresses: word };
  if (["any", "all", "*"].includes(word)) throw wrong("is not an address; for all addresses, write 0.0.0.0/0,::/0");
  const range = rangeOf(text);
  if (range) return { addresses: checkedRange(range, text, wrong) };
  const forms = "such as 192.0.2.7, 203.0.113.0/24:5432 or [2001:db8::/32]:53/udp";
  if (label === ALLOW_FROM_LABEL) {
    const isName = /^[a-z*][\w.*-]*$/.test(word);
    throw wrong(
      isName ? `is a name, but clients can only be addresses, ${forms}` : `is not an address or a prefix, ${forms}`,
    );
  }
  if (word === HOST_GATEWAY) return { addresses: word };
  const name = namePattern(text);
  if (name !== undefined) return { addresses: "name", name };
  throw wrong(
    nameMistake(text) ??
      "is not an address, a prefix or a host name, such as 203.0.113.0/24:5432, [2001:db8::7]:53/udp or api.example.com:443",
  );
}

function checkedRange(range: IpRange, text: string, wrong: (reason: string) => Error): AddressRun {
  if (range.first !== parseAddress(text)?.value) {
    throw wrong(`has host bits set; use ${formatRange(range)}, or the address alone`);
  }
  if (range.first === 0n && !text.includes("/"))
    throw wrong(`is not the address of a host; for all addresses, write ${text}/0`);
  if (range.family === 6 && range.first >> 32n === 0xffffn) throw wrong("is an IPv4 address; write it without ::ffff:");
  return range;
}
