/**
 * Sends and receives datagrams. This is the only part of a netlink socket with system calls, so that the rest can be tested
 * without them.
 */
import {
  AF_NETLINK,
  bind,
  close,
  encodeNetlinkAddress,
  getsockname,
  MSG_DONTWAIT,
  MSG_TRUNC,
  pollInput,
  recv,
  SO_RCVBUF,
  SO_RCVBUFFORCE,
  SO_SNDBUFFORCE,
  SOCK_CLOEXEC,
  SOCK_RAW,
  SOL_NETLINK,
  SOL_SOCKET,
  sendto,
  setsockoptInt,
  socket,
} from "../libc.js";
import { NETLINK_CAP_ACK, NETLINK_EXT_ACK, NETLINK_GET_STRICT_CHK } from "./constants.js";
import { NetlinkOverrunError } from "./errors.js";

export interface NetlinkTransport {
  readonly fd: number;
  /** The port id, which is the socket's address among the netlink sockets of the namespace. */
  readonly portId: number;
  /**
   * Sends one datagram to the kernel.
   * @throws SystemCallError
   */
  send(datagram: Buffer): void;
  /**
   * Receives one queued datagram.
   * @returns its full length (it was truncated when `into` is shorter), or undefined when none is queued
   * @throws NetlinkOverrunError when the kernel dropped a datagram because the receive buffer was full; SystemCallError
   */
  receive(into: Buffer): number | undefined;
  /**
   * Waits for a datagram and blocks the thread.
   * @returns whether something can be received; false also when a signal interrupted the wait
   */
  wait(timeoutMs: number): boolean;
  close(): void;
}

export interface NetlinkTransportOptions {
  /**
   * Whether to set NETLINK_GET_STRICT_CHK, with which the kernel validates dump requests completely and filters by them. True by
   * default.
   */
  readonly strictCheck?: boolean;
}

const KERNEL = encodeNetlinkAddress(0, 0);
/** Size of the socket's send and receive buffers, for large transactions and bursts of notifications. Only queued messages use memory. */
const SOCKET_BUFFER_BYTES = 8 * 1024 * 1024;

/**
 * Opens a socket in the thread's current network namespace.
 * @throws SystemCallError
 */
export function openKernelTransport(protocol: number, options: NetlinkTransportOptions = {}): NetlinkTransport {
  const fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
  try {
    bind(fd, encodeNetlinkAddress(0, 0));
    setsockoptInt(fd, SOL_NETLINK, NETLINK_EXT_ACK, 1);
    setsockoptInt(fd, SOL_NETLINK, NETLINK_CAP_ACK, 1);
    if (options.strictCheck ?? true) setsockoptInt(fd, SOL_NETLINK, NETLINK_GET_STRICT_CHK, 1);
    if (!forceBuffer(fd, SO_RCVBUFFORCE)) setsockoptInt(fd, SOL_SOCKET, SO_RCVBUF, SOCKET_BUFFER_BYTES);
    forceBuffer(fd, SO_SNDBUFFORCE);
    return new KernelTransport(fd, getsockname(fd).readUInt32LE(4));
  } catch (error) {
    close(fd);
    throw error;
  }
}

class KernelTransport implements NetlinkTransport {
  #open = true;

  constructor(
    readonly fd: number,
    readonly portId: number,
  ) {}

  send(datagram: Buffer): void {
    sendto(this.fd, datagram, datagram.length, 0, KERNEL);
  }

  receive(into: Buffer): number | undefined {
    try {
      return recv(this.fd, into, MSG_DONTWAIT | MSG_TRUNC);
    } catch (error) {
      if ((error as { code?: string }).code !== "ENOBUFS") throw error;
      throw new NetlinkOverrunError("the kernel dropped netlink messages: the receive buffer was full");
    }
  }

  wait(timeoutMs: number): boolean {
    return pollInput(this.fd, timeoutMs);
  }

  close(): void {
    if (!this.#open) return;
    this.#open = false;
    close(this.fd);
  }
}

/**
 * Sizes a socket buffer beyond the host's limit, which needs CAP_NET_ADMIN in the initial user namespace.
 * @returns whether that was allowed
 */
export function forceBuffer(fd: number, option: number, bytes = SOCKET_BUFFER_BYTES): boolean {
  try {
    setsockoptInt(fd, SOL_SOCKET, option, bytes);
    return true;
  } catch (error) {
    if ((error as { code?: string }).code !== "EPERM") throw error;
    return false;
  }
}
