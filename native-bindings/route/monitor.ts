/**
 * Receives notifications of changes from the kernel. They tell when and where to read the state again, and never the state
 * itself. A notification may be lost; then `wait` returns "overrun", and everything has to be read again.
 *
 * `wait` blocks its thread, so it belongs in a Worker that does nothing else.
 */
import { SO_RCVBUF, SO_RCVBUFFORCE, SOL_NETLINK, SOL_SOCKET, setsockoptInt } from "../libc.js";
import { NETLINK_ADD_MEMBERSHIP, NETLINK_NETFILTER, NETLINK_ROUTE } from "../netlink/constants.js";
import { NetlinkOverrunError } from "../netlink/errors.js";
import { type NetlinkMessage, parseMessages } from "../netlink/message-reader.js";
import { type NetlinkTransport, openKernelTransport } from "../netlink/transport.js";
import * as rt from "./constants.js";

export type ChangedObject = "link" | "address" | "route" | "rule" | "neighbour";

export interface ChangeNotice {
  readonly object: ChangedObject;
  readonly removed: boolean;
  /** The family of the message: AF_INET, AF_INET6, AF_BRIDGE (an FDB entry or a bridge's port) or 0 (a link). */
  readonly family: number;
  /** Index of the link concerned; absent for routes and rules. */
  readonly linkIndex?: number;
}

const GROUPS: Readonly<Record<ChangedObject, readonly number[]>> = {
  link: [rt.RTNLGRP_LINK],
  address: [rt.RTNLGRP_IPV4_IFADDR, rt.RTNLGRP_IPV6_IFADDR],
  route: [rt.RTNLGRP_IPV4_ROUTE, rt.RTNLGRP_IPV6_ROUTE],
  rule: [rt.RTNLGRP_IPV4_RULE, rt.RTNLGRP_IPV6_RULE],
  neighbour: [rt.RTNLGRP_NEIGH],
};

/** Of include/uapi/linux/netfilter/nfnetlink.h. */
const NFNLGRP_NFTABLES = 7;

/** Size of the receive buffer, ample for a notification, which describes one object. A larger datagram counts as an overrun. */
const RECEIVE_BYTES = 64 * 1024;
/** The most datagrams that one `wait` receives, which limits the size of its result. */
const MAX_DATAGRAMS_PER_WAIT = 256;

/** A buffer that all monitors of a thread share, because a datagram is parsed before the next one is received. */
const buffer = Buffer.allocUnsafeSlow(RECEIVE_BYTES);

export interface RouteMonitorOptions {
  /** How much the kernel may queue. With 0 it keeps the first notification, which is enough to tell that there were any. */
  readonly queueBytes?: number;
}

export class RouteMonitor implements Disposable {
  readonly #transport: NetlinkTransport;

  constructor(transport: NetlinkTransport) {
    this.#transport = transport;
  }

  /**
   * Subscribes to changes in the thread's current network namespace, from now on.
   * @throws SystemCallError
   */
  static open(objects: readonly ChangedObject[], { queueBytes }: RouteMonitorOptions = {}): RouteMonitor {
    return RouteMonitor.#subscribe(
      NETLINK_ROUTE,
      objects.flatMap((object) => GROUPS[object]),
      queueBytes,
    );
  }

  /**
   * Subscribes to the changes of nf_tables, of which it tells only whether there were any.
   * @throws SystemCallError
   */
  static ofNftables(): Pick<RouteMonitor, "hasNotices" | "discard" | "close"> {
    return RouteMonitor.#subscribe(NETLINK_NETFILTER, [NFNLGRP_NFTABLES], 0);
  }

  static #subscribe(protocol: number, groups: readonly number[], queueBytes: number | undefined): RouteMonitor {
    const transport = openKernelTransport(protocol);
    try {
      if (queueBytes !== undefined) setQueue(transport.fd, queueBytes);
      for (const group of groups) setsockoptInt(transport.fd, SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, group);
      return new RouteMonitor(transport);
    } catch (error) {
      transport.close();
      throw error;
    }
  }

  /** Whether {@link wait} has something to return at once. */
  get hasNotices(): boolean {
    return this.#transport.wait(0);
  }

  /**
   * Waits for notifications and returns those that are queued, up to a limit; the next call returns the others.
   * @returns an empty list after the timeout, "overrun" when the kernel dropped notifications
   * @throws SystemCallError, NetlinkFormatError
   */
  wait(timeoutMs: number): readonly ChangeNotice[] | "overrun" {
    if (!this.#transport.wait(timeoutMs)) return [];
    const notices: ChangeNotice[] = [];
    for (let count = 0; count < MAX_DATAGRAMS_PER_WAIT; count++) {
      const length = this.#receive();
      if (length === undefined) return notices;
      if (length > buffer.length) return "overrun";
      for (const message of parseMessages(buffer.subarray(0, length))) {
        const notice = parseChangeNotice(message);
        if (notice) notices.push(notice);
      }
    }
    return notices;
  }

  /** Discards the queued notifications without waiting. @returns whether there were any, or the kernel dropped some */
  discard(): boolean {
    let count = 0;
    while (count < MAX_DATAGRAMS_PER_WAIT && this.#receive() !== undefined) count++;
    return count > 0;
  }

  close(): void {
    this.#transport.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * Receives one datagram.
   * @returns its length, or Infinity when the kernel dropped notifications
   */
  #receive(): number | undefined {
    try {
      return this.#transport.receive(buffer);
    } catch (error) {
      if (error instanceof NetlinkOverrunError) return Number.POSITIVE_INFINITY;
      throw error;
    }
  }
}

/** The root user of a container may not exceed the host's limit. */
function setQueue(fd: number, bytes: number): void {
  try {
    setsockoptInt(fd, SOL_SOCKET, SO_RCVBUFFORCE, bytes);
  } catch {
    setsockoptInt(fd, SOL_SOCKET, SO_RCVBUF, bytes);
  }
}

const OBJECTS: Readonly<Record<number, readonly [object: ChangedObject, removed: boolean]>> = {
  [rt.RTM_NEWLINK]: ["link", false],
  [rt.RTM_DELLINK]: ["link", true],
  [rt.RTM_NEWADDR]: ["address", false],
  [rt.RTM_DELADDR]: ["address", true],
  [rt.RTM_NEWROUTE]: ["route", false],
  [rt.RTM_DELROUTE]: ["route", true],
  [rt.RTM_NEWNEIGH]: ["neighbour", false],
  [rt.RTM_DELNEIGH]: ["neighbour", true],
  [rt.RTM_NEWRULE]: ["rule", false],
  [rt.RTM_DELRULE]: ["rule", true],
};

/**
 * Parses a notification. Links, addresses and neighbours all have their link's index at byte 4.
 * @returns undefined for a message of another kind
 */
export function parseChangeNotice({ type, payload }: NetlinkMessage): ChangeNotice | undefined {
  const known = OBJECTS[type];
  if (!known || payload.length < 8) return undefined;
  const [object, removed] = known;
  const family = payload.readUInt8(0);
  return object === "route" || object === "rule"
    ? { object, removed, family }
    : { object, removed, family, linkIndex: payload.readInt32LE(4) };
}
