/**
 * Opens Node sockets in another network namespace. A descriptor is created (and bound) inside the namespace and passed to `dgram`
 * or `net`. From then on the event loop serves it like any other, and Node closes it.
 */

import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type ServerOpts, Socket as TcpSocket } from "node:net";
import { ipToBytes } from "../native-bindings/address-text.js";
import {
  AF_INET,
  AF_INET6,
  bind,
  close,
  encodeSocketAddress,
  IP_BIND_ADDRESS_NO_PORT,
  IPV6_V6ONLY,
  SO_BINDTOIFINDEX,
  SO_REUSEADDR,
  SOCK_CLOEXEC,
  SOCK_DGRAM,
  SOCK_NONBLOCK,
  SOCK_STREAM,
  SOL_IP,
  SOL_IPV6,
  SOL_SOCKET,
  setsockoptInt,
  socket,
} from "../native-bindings/libc.js";
import { inNamespace, type Namespace } from "./namespace.js";

/** The local address that a socket is bound to. */
export interface LocalAddress {
  /** The IP address; "0.0.0.0" or "::" for any. IPv6 sockets do not accept IPv4. */
  readonly address: string;
  /** The port; with 0 the kernel chooses one. */
  readonly port: number;
}

/**
 * Opens a bound UDP socket in the namespace; with port 0 it can also be a client's socket.
 * @throws SystemCallError EADDRINUSE, EADDRNOTAVAIL …
 */
export async function openUdpSocket(namespace: Namespace | number, local: LocalAddress): Promise<UdpSocket> {
  return udpOver(boundSocket(namespace, SOCK_DGRAM, local), local.address.includes(":") ? "udp6" : "udp4");
}

/** Serves a bound UDP socket. From now on its descriptor belongs to the result. */
export function udpOver(fd: number, type: "udp4" | "udp6"): Promise<UdpSocket> {
  const udp = createSocket(type);
  return adopt(fd, udp, () => {
    udp.bind({ fd });
  });
}

/**
 * Listens for TCP connections in the namespace. Accepted connections are in the namespace too.
 * @throws SystemCallError EADDRINUSE, EADDRNOTAVAIL …
 */
export async function listenTcp(
  namespace: Namespace | number,
  local: LocalAddress,
  onConnection: (connection: TcpSocket) => void,
  options: ServerOpts = {},
): Promise<Server> {
  return listenOver(boundSocket(namespace, SOCK_STREAM, local), createServer(options, onConnection));
}

/** Lets a server listen on a bound socket. From now on its descriptor belongs to the server. */
export function listenOver(fd: number, server: Server): Promise<Server> {
  return adopt(fd, server, () => {
    server.listen({ fd });
  });
}

/**
 * Starts a TCP connection from the namespace. The socket emits `connect` and `error` as with `net.connect`.
 * @param from local address of the connection; chosen by the route when absent
 * @throws SystemCallError when the socket cannot be created or bound
 */
export function connectTcp(
  namespace: Namespace | number,
  to: { readonly address: string; readonly port: number },
  from?: LocalAddress,
): TcpSocket {
  return connectOver(tcpDescriptor(namespace, to.address, from), to);
}

/**
 * Creates a socket that is not connected yet, for {@link connectOver}.
 * @returns the socket's descriptor
 * @throws SystemCallError
 */
export function tcpDescriptor(namespace: Namespace | number, address: string, from?: LocalAddress): number {
  if (from) return boundSocket(namespace, SOCK_STREAM, from);
  return inNamespace(namespace, () => openSocket(address.includes(":") ? AF_INET6 : AF_INET, SOCK_STREAM));
}

/**
 * Creates a TCP socket in the thread's namespace that will connect from an IPv4 address. Its port is chosen when it connects: a port
 * that is bound before that is lost to all other connections of the namespace, until a minute after its own has ended.
 * @throws SystemCallError
 */
export function descriptorFrom(address: string): number {
  const fd = openSocket(AF_INET, SOCK_STREAM);
  try {
    setsockoptInt(fd, SOL_IP, IP_BIND_ADDRESS_NO_PORT, 1);
    bind(fd, encodeSocketAddress(ipToBytes(address), 0));
    return fd;
  } catch (error) {
    close(fd);
    throw error;
  }
}

/** Connects a socket. From now on its descriptor belongs to the returned connection. */
export function connectOver(
  fd: number,
  to: { readonly address: string; readonly port: number },
  options: Pick<ServerOpts, "allowHalfOpen" | "highWaterMark"> = {},
): TcpSocket {
  // Without `manualStart`, Node would start to read at once, and reading from a socket that is not connected ends it.
  const connection = new TcpSocket({ ...options, fd, readable: true, writable: true, manualStart: true } as {
    fd: number;
  });
  return connection.connect({ host: to.address, port: to.port });
}

/** The port that a listener is bound to, also when the kernel chose it. */
export function portOf(listener: UdpSocket | Server): number {
  return (listener.address() as AddressInfo).port;
}

function boundSocket(namespace: Namespace | number, type: number, local: LocalAddress): number {
  return inNamespace(namespace, () => boundDescriptor(type === SOCK_STREAM ? "tcp" : "udp", local));
}

/**
 * Creates a bound socket in the thread's namespace.
 * @param interfaceIndex limits it to what arrives on this interface; needs Linux 5.0
 * @throws SystemCallError
 */
export function boundDescriptor(protocol: "tcp" | "udp", local: LocalAddress, interfaceIndex?: number): number {
  const address = encodeSocketAddress(ipToBytes(local.address), local.port);
  const ipv6 = address.length > 16;
  const fd = openSocket(ipv6 ? AF_INET6 : AF_INET, protocol === "tcp" ? SOCK_STREAM : SOCK_DGRAM);
  try {
    if (ipv6) setsockoptInt(fd, SOL_IPV6, IPV6_V6ONLY, 1);
    if (protocol === "tcp") setsockoptInt(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (interfaceIndex !== undefined) setsockoptInt(fd, SOL_SOCKET, SO_BINDTOIFINDEX, interfaceIndex);
    bind(fd, address);
    return fd;
  } catch (error) {
    close(fd);
    throw error;
  }
}

function openSocket(family: number, type: number): number {
  return socket(family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
}

/** Passes a descriptor to its owner. As soon as the owner listens, the descriptor belongs to it, and the owner closes it. */
async function adopt<T extends UdpSocket | Server>(fd: number, owner: T, take: () => void): Promise<T> {
  // A UDP socket emits the event within bind(), a TCP server later, so the wait begins before the call.
  const listening = once(owner, "listening");
  try {
    take();
  } catch (error) {
    close(fd);
    throw error;
  }
  await listening;
  return owner;
}
