/**
 * Reads and deletes the tracked connections of the namespace in which the socket was opened.
 *
 * A translated UDP flow keeps its backend as long as its entry exists. So the entries of a removed backend are deleted, and the
 * next packet of the client is translated anew.
 */
import { NETLINK_NETFILTER } from "../netlink/constants.js";
import type { NetlinkError } from "../netlink/errors.js";
import { MessageWriter } from "../netlink/message-writer.js";
import { NetlinkSocket } from "../netlink/socket.js";
import { CT_DELETE, CT_GET, CT_NEW, CTA_MARK, IPPROTO_UDP } from "./constants.js";
import {
  type ConntrackEntry,
  type ConntrackFilter,
  type ConntrackKey,
  matchesIpv6Addresses,
  parseConntrackEntry,
  writeConntrackDump,
  writeConntrackFlush,
  writeConntrackKey,
  writeConntrackReplyKey,
} from "./entry.js";
import { type ConntrackSummary, summarize } from "./summary.js";
import { describeTuple, type Tuple } from "./tuple.js";

const AF_UNSPEC = 0;
/** Limit of the list-and-delete rounds: a few catch entries that were added meanwhile, and steady traffic cannot keep the loop running. */
const MAX_DELETE_ROUNDS = 4;
/** TCP_CONNTRACK_TIME_WAIT of include/uapi/linux/netfilter/nf_conntrack_tcp.h. */
const TCP_TIME_WAIT = 7;
/** Number of deletions that are encoded before they are sent, which keeps the buffer at about 256 kB. */
const DELETE_BATCH_SIZE = 2000;

export interface BackendEntries {
  /** Address of the backend. */
  readonly address: string;
  /** The backend's port; every port when absent. */
  readonly port?: number;
  /** IP protocol numbers. Only UDP when absent, because TCP notices by itself that its backend no longer exists. */
  readonly protocols?: readonly number[];
  /** Selects only flows whose client called this address (a virtual address); every flow when absent. */
  readonly askedAddress?: string;
}

export interface DeletedEntries {
  readonly deleted: number;
  /** Number of matching entries that the last list still had; 0 unless they are added faster than they are deleted. */
  readonly left: number;
}

/**
 * A conntrack socket. Every method throws NetlinkError when the kernel refuses the request, and NetlinkTransportError when it
 * does not answer.
 */
export class ConntrackSocket implements Disposable {
  readonly #netlink: NetlinkSocket;

  constructor(netlink: NetlinkSocket) {
    this.#netlink = netlink;
  }

  /**
   * Opens a socket in the thread's current network namespace, in which it stays.
   * @throws SystemCallError
   */
  static open(): ConntrackSocket {
    return new ConntrackSocket(NetlinkSocket.open(NETLINK_NETFILTER));
  }

  /**
   * Reads the first entries of the thread's namespace, of all families. The kernel lists them in the order of a keyed
   * hash, so they are a random sample, whose cost does not grow with the table.
   */
  static sample(count: number): ConntrackEntry[] {
    using netlink = NetlinkSocket.open(NETLINK_NETFILTER);
    const write = (writer: MessageWriter) => {
      writer.begin(CT_GET, 0);
      writeConntrackDump(writer, { family: AF_UNSPEC });
      writer.end();
    };
    return netlink
      .dumpStart("sample tracked connections", write, count)
      .map(({ payload }) => parseConntrackEntry(payload));
  }

  close(): void {
    this.#netlink.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  entries(filter?: ConntrackFilter): ConntrackEntry[] {
    const messages = this.#netlink.dump("list tracked connections", (writer) => {
      writer.begin(CT_GET, 0);
      writeConntrackDump(writer, filter);
      writer.end();
    });
    const entries = messages.map((message) => parseConntrackEntry(message.payload));
    return filter ? entries.filter((entry) => matchesIpv6Addresses(entry, filter)) : entries;
  }

  /** Visits the entries of both families that have ports. Leaving out established TCP connections saves much time. */
  scan(visit: (entry: ConntrackSummary) => void, { withEstablished = true } = {}): void {
    this.#netlink.scan(
      "list tracked connections",
      (writer) => {
        writeConntrackDump(writer.begin(CT_GET, 0), { family: AF_UNSPEC });
        writer.end();
      },
      (payload) => {
        const entry = summarize(payload, withEstablished);
        if (entry) visit(entry);
      },
    );
  }

  /** Returns the entry that has a tuple in either direction, in the default zone. */
  find(tuple: Tuple): ConntrackEntry | undefined {
    try {
      const [found] = this.#netlink.request(`get ${describeTuple(tuple)}`, (writer) => {
        writeConntrackKey(writer.begin(CT_GET, 0), { original: tuple });
        writer.end();
      });
      return found && parseConntrackEntry(found.payload);
    } catch (error) {
      isMissing(error as NetlinkError);
      return undefined;
    }
  }

  /**
   * Deletes one connection.
   * @returns false when there was no such connection
   */
  delete(key: ConntrackKey): boolean {
    return this.#requestEach(CT_DELETE, [key], writeConntrackKey) === 1;
  }

  /** Replaces the marks of those of the connections that still exist. */
  setMark(keys: readonly ConntrackKey[], mark: number): void {
    this.#requestEach(CT_NEW, keys, (writer, key) => {
      writeConntrackKey(writer, key);
      writer.attrU32be(CTA_MARK, mark);
    });
  }

  /** Deletes every connection of the address family, or only those whose mark equals `value` in the bits of `mask`. */
  flush(family: number, mark?: ConntrackFilter["mark"]): void {
    this.#netlink.request("flush tracked connections", (writer) => {
      writer.begin(CT_DELETE, 0);
      writeConntrackFlush(writer, family, mark);
      writer.end();
    });
  }

  /**
   * Deletes the entries that match, and lists them again, a limited number of times, to find those that were added meanwhile.
   * @param filter limits what the kernel returns; `matches` decides
   */
  deleteMatching(matches: (entry: ConntrackEntry) => boolean, filter?: ConntrackFilter): DeletedEntries {
    let deleted = 0;
    for (let round = 0; ; round++) {
      const found = this.entries(filter).filter(matches);
      if (found.length === 0 || round === MAX_DELETE_ROUNDS) return { deleted, left: found.length };
      deleted += this.#requestEach(CT_DELETE, found, writeConntrackReplyKey);
      // Each list walks the connections of all namespaces. Those that have ended are no sign of new ones.
      if (found.every(({ tcpState }) => tcpState === TCP_TIME_WAIT)) return { deleted, left: 0 };
    }
  }

  /** Deletes the entries whose answers come from the backend. Call it when no new flow is translated to the backend any more. */
  deleteToBackend(backend: BackendEntries): DeletedEntries {
    const { address, port, askedAddress, protocols = [IPPROTO_UDP] } = backend;
    let deleted = 0;
    let left = 0;
    for (const protocol of protocols) {
      const done = this.deleteMatching(
        ({ original, reply }) =>
          reply.source === address &&
          reply.protocol === protocol &&
          (port === undefined || reply.sourcePort === port) &&
          (askedAddress === undefined || original.destination === askedAddress),
        {
          reply: { source: address, protocol, ...(port === undefined ? {} : { sourcePort: port }) },
          ...(askedAddress === undefined ? {} : { original: { destination: askedAddress } }),
        },
      );
      deleted += done.deleted;
      left += done.left;
    }
    return { deleted, left };
  }

  /**
   * Deletes or changes connections. An entry that has expired meanwhile is not an error.
   * @returns the number of entries that existed
   */
  #requestEach<Key extends ConntrackKey>(
    type: typeof CT_DELETE | typeof CT_NEW,
    keys: readonly Key[],
    writeKey: (writer: MessageWriter, key: Key) => void,
  ): number {
    let gone = 0;
    for (let start = 0; start < keys.length; start += DELETE_BATCH_SIZE) {
      const batch = keys.slice(start, start + DELETE_BATCH_SIZE);
      const writer = new MessageWriter(batch.length * 128);
      for (const key of batch) {
        writer.begin(type, 0);
        writeKey(writer, key);
        writer.end();
      }
      const verb = type === CT_DELETE ? "delete" : "change";
      const failures = this.#netlink.batch(writer, (index) => `${verb} ${describeTuple(batch[index]!.original)}`);
      gone += [...failures.values()].filter(isMissing).length;
    }
    return keys.length - gone;
  }
}

/**
 * Checks that a request failed only because the entry no longer exists.
 * @returns true for ENOENT
 * @throws any other error
 */
function isMissing(error: NetlinkError): boolean {
  if (error.code !== "ENOENT") throw error;
  return true;
}
