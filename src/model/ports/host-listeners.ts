/** Decides which sockets of a host lose their connections to a published port. The module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { LISTENERS_LABEL } from "../labels/node-labels.js";
import { scopeOf } from "../network/address.js";
import { bracketed, coversAddress, type InterfaceAddress } from "./host-address.js";

/** Where and how a port is published. */
export interface Publication {
  /** Undefined for all addresses. */
  readonly addresses: readonly string[] | undefined;
  readonly isNative: boolean;
}

/** The address of a socket of which only the port is known. */
export const UNKNOWN_ADDRESS = "";
export const LOCALHOST = "127.0.0.1";

/** The most ports that a node reports, which keeps the label in its replicated node object below 3 KB. Conflicts on further ports go unreported. */
const MAX_PORTS = 256;

/** Formats listeners for a node's label: "tcp/22,udp/53". */
export function formatListeners(ports: Readonly<Record<"tcp" | "udp", Iterable<number>>>): string {
  const all = (["tcp", "udp"] as const).flatMap((protocol) =>
    [...ports[protocol]].sort((a, b) => a - b).map((port) => `${protocol}/${port}`),
  );
  return all.slice(0, MAX_PORTS).join(",");
}

/** Returns the entries of that label. */
export function reportedListeners({ description }: Node): readonly string[] {
  return description?.engine?.labels[LISTENERS_LABEL]?.split(",") ?? [];
}

/**
 * Returns whether a published port gets connections that are meant for a socket with the same protocol and number.
 * @param bound the socket's address
 * @param own the addresses of its host
 */
export function takesSocket(
  { addresses, isNative }: Publication,
  bound: string,
  own: readonly InterfaceAddress[],
): boolean {
  if (bound === UNKNOWN_ADDRESS) return !addresses;
  const scope = scopeOf(bound);
  const isIpv6 = bound.includes(":");
  // The relay cannot listen where a program does.
  if (isIpv6 && (!isNative || scope === "host" || scope === "link")) return false;
  if (scope === "multicast") return false;
  if (scope === "host" && bound !== LOCALHOST) return addresses?.includes(bound) ?? false;
  if (!addresses) return true;
  // On the loopback's interface, a port takes the host's own calls of all its addresses.
  if (!isIpv6 && addresses.includes("lo")) return true;
  const loopback = [LOCALHOST, ...addresses.filter((address) => /^127[\d.]+$/.test(address))];
  const known = [...own, ...[...loopback, bound].map((address) => ({ interfaceName: "", address }))];
  const isOfFamily = (address: string) => address.includes(":") === isIpv6 && address !== "::1";
  const served = known.filter(({ address }) => (scope === "unspecified" ? isOfFamily(address) : address === bound));
  return served.some((one) => addresses.some((address) => coversAddress(address, one)));
}

/** Writes "127.0.0.1:5432", or "port 5432" if the address is not known. @param port such as "5432/tcp" */
export function socketText({ address, port }: { readonly address: string; readonly port: string }): string {
  const number = Number.parseInt(port, 10);
  return address === UNKNOWN_ADDRESS ? `port ${number}` : `${bracketed(address)}:${number}`;
}
