import { isIPv6 } from "node:net";
import { type SshHost, sshUrl } from "./ssh/host.js";

/** A unix socket on a host that is reached over SSH. Without a path it is the usual socket of a manager. */
export type SshSocket = SshHost & { readonly path?: string };

export interface TcpAddress {
  readonly kind: "tcp";
  readonly host: string;
  readonly port: number;
}

/** The address where tswarmd listens: a unix socket, or the first of one or more hosts that answers at a port or over SSH. */
export type SocketAddress =
  | { readonly kind: "unix"; readonly path: string }
  | (TcpAddress & { readonly fallbacks?: readonly TcpAddress[] })
  | { readonly kind: "ssh"; readonly hosts: readonly SshSocket[] };

export function sshAddress(hosts: readonly SshSocket[]): SocketAddress {
  return { kind: "ssh", hosts };
}

/** Formats an address as a person would write it. */
export function formatSocketAddress(address: SocketAddress): string {
  if (address.kind === "unix") return address.path;
  if (address.kind === "ssh") return address.hosts.map((host) => sshUrl(host) + (host.path ?? "")).join(",");
  const all = [address, ...(address.fallbacks ?? [])];
  return all.map(({ host, port }) => `${isIPv6(host) ? `[${host}]` : host}:${port}`).join(",");
}
