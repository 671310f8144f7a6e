/** Opens the proxy's ports. A socket stays in the network namespace in which it was opened, whichever process it is handed to. */
import { existsSync } from "node:fs";
import * as libc from "../../../native-bindings/libc.js";
import { PROXY_PORTS } from "../../model/ingress/proxy-ports.js";

/** The kernel lowers it to net.core.somaxconn. */
const BACKLOG = 65_535;
/** The number that the first socket has in HAProxy, after its standard streams. */
const FIRST_DESCRIPTOR = 3;

export function kernelHasIpv6(): boolean {
  return existsSync("/proc/net/if_inet6");
}

/** Returns the numbers that the sockets of {@link openProxyPorts} have in HAProxy. */
export function listenerNumbers(hasIpv6: boolean): Readonly<Record<"http" | "https", readonly number[]>> {
  const ofPort = (index: number) =>
    (hasIpv6 ? [0, PROXY_PORTS.length] : [0]).map((at) => FIRST_DESCRIPTOR + at + index);
  return { http: ofPort(0), https: ofPort(1) };
}

/**
 * Listens on all addresses of the calling thread's namespace.
 * @returns descriptors that the caller has to close: those of IPv4, then those of IPv6
 * @throws Error that says what to do; it has `busyPort` if another program has a port
 */
export function openProxyPorts(hasIpv6: boolean): readonly number[] {
  const opened: number[] = [];
  for (const isIpv6 of hasIpv6 ? [false, true] : [false]) {
    for (const port of PROXY_PORTS) {
      try {
        const fd = libc.socket(isIpv6 ? libc.AF_INET6 : libc.AF_INET, libc.SOCK_STREAM | libc.SOCK_CLOEXEC, 0);
        opened.push(fd);
        if (isIpv6) libc.setsockoptInt(fd, libc.SOL_IPV6, libc.IPV6_V6ONLY, 1);
        libc.setsockoptInt(fd, libc.SOL_SOCKET, libc.SO_REUSEADDR, 1);
        libc.bind(fd, libc.encodeSocketAddress(new Uint8Array(isIpv6 ? 16 : 4), port));
        libc.listen(fd, BACKLOG);
      } catch (error) {
        closeProxyPorts(opened);
        throw portError(port, error as NodeJS.ErrnoException);
      }
    }
  }
  return opened;
}

export function closeProxyPorts(descriptors: readonly number[]): void {
  for (const fd of descriptors) libc.close(fd);
}

function portError(port: number, { code, message }: NodeJS.ErrnoException): Error {
  if (code !== "EADDRINUSE") return new Error(`cannot listen on port ${port}: ${message}`);
  const advice = `find the program with "ss -ltnp sport = ${port}" on the node, and stop it`;
  return Object.assign(new Error(`port ${port} is in use by another program; ${advice}`), { busyPort: port });
}
