/** Parses and formats "HOST:PORT", where an IPv6 address is in brackets. */
import { isIPv6 } from "node:net";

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
