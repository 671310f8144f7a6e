/**
 * Parses and chooses the addresses on which a node listens, which it advertises, and which carry its overlays, from what the user asks for and what the
 * host has. Pure; the rules and messages are those of Docker's `swarm init`.
 */
import { isIPv4, isIPv6 } from "node:net";
import { scopeOf } from "../../model/network/address.js";
import { mayBeTranslated } from "../../model/network/nat.js";
import type { HostInterface } from "./interfaces.js";

/** Thrown when the requested addresses cannot be used, with a message of one line. */
export class AddressError extends Error {
  override readonly name = "AddressError";
}

export interface RequestedAddresses {
  /** The address to listen on; {@link DEFAULT_LISTEN} when absent or "". */
  readonly listen?: string;
  readonly advertise?: string;
  readonly dataPath?: string;
}

export interface NodeAddresses {
  /** The "ADDRESS:PORT" on which a manager listens. */
  readonly listen: string;
  /** The "ADDRESS:PORT" to advertise; undefined on a node that joins, when the other nodes find it out by themselves. */
  readonly advertise: string | undefined;
  /** The address of this host that carries the overlays; undefined for the one that leads to the other nodes. */
  readonly dataPath: string | undefined;
  /** The data path address, if it is that of a router which translates it to this host's. */
  readonly natAddress?: string;
  readonly interfaces: AddressInterfaces;
}

/**
 * The names of the interfaces that the addresses belong to, unless the address itself was given. An interface may have another address
 * later.
 */
export interface AddressInterfaces {
  readonly listen?: string;
  readonly advertise?: string;
  readonly dataPath?: string;
}

/** The port on which managers listen by default, the same as in Docker Swarm. */
export const DEFAULT_PORT = 2377;
export const DEFAULT_LISTEN = `0.0.0.0:${DEFAULT_PORT}`;

const BAD_LISTEN = "listen address must be an IP address or network interface (with optional port number)";
const BAD_ADVERTISE =
  "advertise address must be a non-zero IP address or network interface (with optional port number)";
const BAD_DATA_PATH = "data path address must be a non-zero IP address or network interface";
const NO_ADDRESS = "could not find the system's IP address";
const SEVERAL = "since this system has multiple addresses";
const remedy = (flag: string) => `specify one with ${flag}`;

/** Chooses the addresses of a cluster's first manager, which has to know where others reach it. @throws AddressError */
export function addressesToInit(requested: RequestedAddresses, interfaces: readonly HostInterface[]): NodeAddresses {
  const { host, port, listen } = listenAddress(requested.listen, interfaces);
  const dataPath = dataPathAddress(requested, interfaces);
  const named = namedInterfaces(requested, interfaces);
  const chosen = advertiseAddress(requested.advertise, port, interfaces);
  if (chosen !== undefined) return { listen, advertise: chosen, ...dataPath, interfaces: named };
  const own = isUnspecified(host) ? systemAddress(interfaces) : host;
  const link = isUnspecified(host) ? interfaces.find(({ addresses }) => addresses.includes(own))?.name : named.listen;
  return {
    listen,
    advertise: formatHostPort(own, port),
    ...dataPath,
    interfaces: { ...named, ...(link === undefined ? {} : { advertise: link }) },
  };
}

/** Chooses the addresses of a node that joins. The route to the managers decides what the user has not chosen. @throws AddressError */
export function addressesToJoin(requested: RequestedAddresses, interfaces: readonly HostInterface[]): NodeAddresses {
  const { host, port, listen } = listenAddress(requested.listen, interfaces);
  const advertise = advertiseAddress(requested.advertise, port, interfaces);
  const isListened = advertise === undefined && !isUnspecified(host);
  const named = namedInterfaces(requested, interfaces);
  return {
    listen,
    advertise: isListened ? formatHostPort(host, port) : advertise,
    ...dataPathAddress(requested, interfaces),
    interfaces: { ...named, ...(isListened && named.listen !== undefined ? { advertise: named.listen } : {}) },
  };
}

/** Returns the interfaces that were given by name. */
function namedInterfaces(requested: RequestedAddresses, interfaces: readonly HostInterface[]): AddressInterfaces {
  const named = Object.entries(requested).flatMap(([role, given]) => {
    const name = parseHostPort(String(given ?? ""))?.host;
    return interfaces.some((one) => one.name === name) ? [[role, name]] : [];
  });
  return Object.fromEntries(named) as AddressInterfaces;
}

/**
 * Returns the host's only address. Physical devices are preferred; where there are none, as in a container, any interface counts that is up
 * and is not a bridge.
 * @param flag the flag that sets the address explicitly, for the error message
 * @throws AddressError that lists all addresses when there are several
 */
export function systemAddress(interfaces: readonly HostInterface[], flag = "--advertise-addr"): string {
  const candidates = withoutPlaceholders(interfaces).filter(
    ({ isUp, kind, name }) => isUp && kind !== "loopback" && name !== "lo",
  );
  const devices = candidates.filter(({ kind, addresses }) => kind === "" && addresses.some(isGlobal));
  const found = (devices.length > 0 ? devices : candidates.filter(({ kind }) => kind !== "bridge")).flatMap(
    ({ name, addresses }) => preferred(addresses).map((address) => ({ name, address })),
  );
  const [only, ...others] = found;
  if (!only) throw new AddressError(`${NO_ADDRESS} - ${remedy(flag)}`);
  if (others.length === 0) return only.address;
  const purpose = flag === "--advertise-addr" ? "to advertise" : "for the data path";
  const choose = `could not choose an IP address ${purpose} ${SEVERAL}`;
  if (others.every(({ name }) => name === only.name)) {
    const all = inWords(found.map(({ address }) => address));
    throw new AddressError(`${choose} on interface ${only.name} (${all}) - ${remedy(flag)}`);
  }
  const all = inWords(found.map(({ name, address }) => `${address} on ${name}`));
  throw new AddressError(`${choose} on different interfaces (${all}) - ${remedy(flag)}`);
}

function listenAddress(given: string | undefined, interfaces: readonly HostInterface[]) {
  const parsed = parseHostPort(given || DEFAULT_LISTEN);
  const host = parsed && (addressOf(parsed.host, interfaces) ?? parsed.host);
  if (!host || [undefined, "multicast"].includes(scopeOf(host))) throw new AddressError(`${given}: ${BAD_LISTEN}`);
  const port = parsed.port ?? DEFAULT_PORT;
  return { host, port, listen: formatHostPort(host, port) };
}

function advertiseAddress(
  given: string | undefined,
  listenPort: number,
  interfaces: readonly HostInterface[],
): string | undefined {
  if (!given) return undefined;
  const parsed = parseHostPort(given);
  const host = parsed && (addressOf(parsed.host, interfaces) ?? parsed.host);
  if (!host || !isReachable(host)) throw new AddressError(`${given}: ${BAD_ADVERTISE}`);
  return formatHostPort(host, parsed.port ?? listenPort);
}

function dataPathAddress(
  { dataPath: given, advertise = "" }: RequestedAddresses,
  interfaces: readonly HostInterface[],
): Pick<NodeAddresses, "dataPath" | "natAddress"> {
  if (!given) return { dataPath: undefined };
  const address = addressOf(given, interfaces) ?? given;
  if (!isReachable(address)) throw new AddressError(`${given}: ${BAD_DATA_PATH}`);
  if (hasAddress(interfaces, address)) return { dataPath: address };
  if (!mayBeTranslated(address, advertise)) throw new AddressError(`${given}: not an address of this host`);
  return { dataPath: undefined, natAddress: address };
}

export function hasAddress(interfaces: readonly HostInterface[], address: string): boolean {
  return interfaces.some(({ addresses }) => addresses.includes(address));
}

export function withoutPlaceholders(interfaces: readonly HostInterface[]): readonly HostInterface[] {
  return interfaces.map((link) => ({
    ...link,
    addresses: link.addresses.filter((address) => !link.placeholders?.includes(address)),
  }));
}

/** Returns the only address of the named interface; undefined when there is no such interface. */
function addressOf(name: string, interfaces: readonly HostInterface[]): string | undefined {
  const found = withoutPlaceholders(interfaces).find((one) => one.name === name);
  if (!found) return undefined;
  const [first] = found.addresses;
  if (first === undefined) throw new AddressError(`interface ${name} has no usable IPv4 or IPv6 address`);
  const family = isIPv4(first) ? isIPv4 : isIPv6;
  const several = found.addresses.filter((address) => family(address));
  const global = several.filter(isGlobal);
  const usable = global.length > 0 ? global : several;
  if (usable.length === 1) return usable[0];
  const version = isIPv4(first) ? "IPv4" : "IPv6";
  throw new AddressError(`interface ${name} has more than one ${version} address (${inWords(usable)})`);
}

/** Returns the global IPv4 addresses, or the IPv6 ones where there are none. */
function preferred(addresses: readonly string[]): readonly string[] {
  const global = addresses.filter(isGlobal);
  const v4 = global.filter((address) => isIPv4(address));
  return v4.length > 0 ? v4 : global;
}

function isReachable(text: string): boolean {
  return ["host", "link", "global"].includes(scopeOf(text) ?? "");
}

export function isUnspecified(host: string): boolean {
  return scopeOf(host) === "unspecified";
}

/** Whether an address is valid beyond this host and beyond a single link. */
function isGlobal(address: string): boolean {
  return scopeOf(address) === "global";
}

function inWords(values: readonly string[]): string {
  return `${values.slice(0, -1).join(", ")} and ${values.at(-1)}`;
}

/** A host with an optional port. */
export interface HostPort {
  /** The host's name or address, without brackets. */
  readonly host: string;
  readonly port: number | undefined;
}

/** Parses "HOST", "HOST:PORT", "[V6]", "[V6]:PORT" or a bare IPv6 address. @returns undefined for anything else */
export function parseHostPort(text: string): HostPort | undefined {
  if (isIPv6(text)) return { host: text, port: undefined };
  const [, bracketed, bare, digits] = /^(?:\[([0-9a-fA-F:.]+)\]|([^:\s[\]/]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const host = bracketed ?? bare;
  if (host === undefined || (bracketed !== undefined && !isIPv6(bracketed))) return undefined;
  const port = digits === undefined ? undefined : Number(digits);
  if (port !== undefined && (port < 1 || port > 65_535)) return undefined;
  return { host, port };
}

/** Formats "HOST:PORT", with an IPv6 address in brackets. */
export function formatHostPort(host: string, port: number): string {
  return `${isIPv6(host) ? `[${host}]` : host}:${port}`;
}
