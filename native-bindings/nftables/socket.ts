/**
 * Manages nf_tables in the network namespace in which the socket was opened.
 *
 * A transaction is one datagram. The kernel queues its answers before `sendto` returns: an error for every message that it
 * refuses (then nothing is changed), or the acknowledgement of the last one. An error of the commit itself has the sequence
 * number of the batch's first message, and is sent in addition to that acknowledgement.
 */
import {
  encodeNetlinkAddress,
  getsockoptInt,
  MSG_DONTWAIT,
  MSG_TRUNC,
  pollInput,
  recv,
  SO_RCVBUFFORCE,
  SO_SNDBUF,
  SO_SNDBUFFORCE,
  SOL_SOCKET,
  sendto,
  setsockoptInt,
} from "../libc.js";
import { NETLINK_NETFILTER, NLMSG_ERROR } from "../netlink/constants.js";
import { type NetlinkError, NetlinkTransportError } from "../netlink/errors.js";
import { type NetlinkMessage, parseMessages } from "../netlink/message-reader.js";
import type { MessageWriter } from "../netlink/message-writer.js";
import { NetlinkSocket, parseAcknowledgement } from "../netlink/socket.js";
import { forceBuffer } from "../netlink/transport.js";
import { beginNftMessage, type NftBatch } from "./batch.js";
import * as nft from "./constants.js";
import {
  type LazyRule,
  parseChain,
  parseElements,
  parseGeneration,
  parseLazyRule,
  parseRule,
  parseSet,
  parseTable,
} from "./object-reader.js";
import type { Chain, Family, Rule, SetDefinition, SetElement, Table, TableId } from "./objects.js";

/** The kernel refused a transaction, and none of its changes were applied. */
export class NftTransactionError extends Error {
  override readonly name = "NftTransactionError";
  /** Symbolic errno of the first failure, such as `ENOENT`. */
  readonly code: string;
  /** Error of the first refused message: its operation, errno, the kernel's text and the byte offset that it refers to. */
  readonly first: NetlinkError;

  constructor(
    /** Errors of the refused messages by their position in the batch; 0 is the commit as a whole. Never empty. */
    readonly failures: ReadonlyMap<number, NetlinkError>,
  ) {
    const [first] = [...failures].sort(([a], [b]) => a - b).map(([, error]) => error);
    if (!first) throw new Error("a transaction error without a failure");
    const rest = failures.size - 1;
    super(`nf_tables: ${first.message}${rest > 0 ? ` (and ${rest} more of the same transaction)` : ""}`);
    this.first = first;
    this.code = first.code;
  }
}

const KERNEL = encodeNetlinkAddress(0, 0);
/** Size of the buffers that NetlinkSocket requests when it opens; only larger batches need more. */
const DEFAULT_BUFFER_BYTES = 8 * 1024 * 1024;
/** A batch of this size fits into the kernel's default send buffer of 208 KiB. */
const PART_BYTES = 192 * 1024;
/** What netlink_sendmsg() keeps of the send buffer. */
const RESERVED_BYTES = 32;
/** Kernel memory that one queued error uses, rounded up. */
const QUEUED_ERROR_BYTES = 1024;
/** Timeout of a commit's acknowledgement. It is normally queued when `sendto` returns, so this only limits how long a lost one blocks the thread. */
const ANSWER_TIMEOUT_MS = 2000;
/** Attempts at dumping a set that the kernel is resizing. With the pauses they give the resize at least 100 ms, during which the thread is blocked. */
const RESIZING_TRIES = 100;
/** Pause between those attempts: the shortest that poll(2) offers, since it blocks the thread. */
const RESIZING_PAUSE_MS = 1;
/** Time after which deleted objects are freed, longer than the kernel's grace period. */
const GRACE_MS = 50;
/**
 * Limit of the sockets that wait to be closed. When it is reached, all are closed, which waits for only one grace period in
 * total.
 */
const MAX_CLOSING = 256;
const closing = new Set<NetlinkSocket>();

/** A buffer for answers. Errors are capped to the header of the refused message and a text, so many of them fit. */
const receiveBuffer = Buffer.allocUnsafeSlow(64 * 1024);

export class NftSocket implements Disposable {
  readonly #netlink: NetlinkSocket;
  #sequence = 1;
  #commits = 0;
  #removedAtMs = Number.NEGATIVE_INFINITY;
  #receiveBufferBytes = DEFAULT_BUFFER_BYTES;

  private constructor(netlink: NetlinkSocket) {
    this.#netlink = netlink;
  }

  /**
   * Opens a socket in the thread's current network namespace.
   * @throws SystemCallError
   */
  static open(): NftSocket {
    return new NftSocket(NetlinkSocket.open(NETLINK_NETFILTER));
  }

  /**
   * Commits the batch, and returns only after the kernel has confirmed it. An empty batch is not sent.
   * @throws NftTransactionError when the kernel refuses any part; then no change is applied
   * @throws NetlinkTransportError when the kernel does not confirm, SystemCallError when the batch cannot be sent
   */
  commit(batch: NftBatch): void {
    if (batch.messageCount === 0) return;
    const writer = batch.finish();
    this.#growBuffers(batch);
    const bytes = writer.bytes();
    const base = this.#stamp(bytes);
    sendto(this.#netlink.fd, bytes, bytes.length, 0, KERNEL);
    if (batch.removes) this.#removedAtMs = performance.now();
    const failures = new Map<number, NetlinkError>();
    const confirmed = this.#collect(base, batch, failures);
    if (failures.size > 0) throw new NftTransactionError(failures);
    if (!confirmed) {
      throw new NetlinkTransportError(`nf_tables transaction of ${batch.messageCount} messages: not confirmed`);
    }
    this.#commits++;
  }

  /** Ends the batch, and tells whether it can be sent whatever `net.core.wmem_max` is. That limits user namespaces. */
  takesAtOnce(batch: NftBatch): boolean {
    const { length } = batch.finish();
    return length <= PART_BYTES || forceBuffer(this.#netlink.fd, SO_SNDBUFFORCE, length);
  }

  /**
   * Commits a batch without anonymous sets, in several transactions where one would be too large.
   * @throws as {@link commit}, but the earlier transactions stay
   */
  commitInParts(batch: NftBatch): void {
    for (const part of this.takesAtOnce(batch) ? [batch] : batch.split(PART_BYTES)) this.commit(part);
  }

  /** How many transactions this socket has committed. */
  get commits(): number {
    return this.#commits;
  }

  tables(family?: Family): Table[] {
    return this.#dump("list tables", nft.NFT_MSG_GETTABLE, family).map(parseTable);
  }

  /** Lists all chains of an address family; the kernel cannot filter them by table. */
  chains(family?: Family): Chain[] {
    return this.#dump("list chains", nft.NFT_MSG_GETCHAIN, family).map(parseChain);
  }

  /**
   * Lists the rules of one table, or of one of its chains, in the order in which they are evaluated. A table that does not exist
   * has none.
   */
  rules(table: TableId, chain?: string): Rule[] {
    return this.#dumpRules(table, chain).map(parseRule);
  }

  /** Does the same for a caller that needs few of the expressions, which take most of the time. */
  lazyRules(table: TableId, chain?: string): LazyRule[] {
    return this.#dumpRules(table, chain).map(parseLazyRule);
  }

  #dumpRules(table: TableId, chain: string | undefined): NetlinkMessage[] {
    return this.#dump(`list rules of ${table.family} ${table.table}`, nft.NFT_MSG_GETRULE, table.family, (writer) => {
      writer.attrString(1, table.table);
      if (chain !== undefined) writer.attrString(2, chain);
    });
  }

  /**
   * Lists the sets and maps of one table, including anonymous ones.
   * @throws NetlinkError ENOENT when the table does not exist
   */
  sets(table: TableId): SetDefinition[] {
    return this.#dump(`list sets of ${table.family} ${table.table}`, nft.NFT_MSG_GETSET, table.family, (writer) => {
      writer.attrString(1, table.table);
    }).map(parseSet);
  }

  /**
   * Lists the elements of a set. While the kernel resizes a hash table, a dump may contain some elements twice and others not at
   * all, so it is repeated. (A set that was created with a `size` has a table of fixed size.)
   * @throws NetlinkError ENOENT when the set does not exist; NetlinkTransportError when resizing takes too long
   */
  elements(set: TableId & { readonly name: string }): SetElement[] {
    const what = `list elements of ${set.family} ${set.table} ${set.name}`;
    for (let attempt = 0; attempt < RESIZING_TRIES; attempt++) {
      const messages = this.#dump(what, nft.NFT_MSG_GETSETELEM, set.family, (writer) => {
        writer.attrString(1, set.table).attrString(2, set.name);
      });
      const elements: SetElement[] = [];
      for (const message of messages) parseElements(message, elements);
      if (new Set(elements.map(elementIdentity)).size === elements.length) return elements;
      pollInput(this.#netlink.fd, RESIZING_PAUSE_MS);
    }
    throw new NetlinkTransportError(`${what}: duplicate elements in each of ${RESIZING_TRIES} attempts`);
  }

  /** Reads the generation of the namespace's ruleset. Equal numbers mean that nothing was committed in between. */
  generation(): number {
    const [answer] = this.#netlink.request("get ruleset generation", (writer) => {
      beginNftMessage(writer, nft.NFT_MSG_GETGEN, 0, undefined).end();
    });
    if (!answer) throw new NetlinkTransportError("get ruleset generation: no response");
    return parseGeneration(answer);
  }

  /**
   * Closes the socket: at once, or 50 ms later when it has just deleted something. Until the kernel has freed what was deleted (a
   * grace period of 10 to 30 ms), closing any nf_tables socket of the namespace blocks.
   */
  close(): void {
    if (performance.now() - this.#removedAtMs > GRACE_MS) this.#netlink.close();
    else closeLater(this.#netlink);
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #dump(
    operation: string,
    command: number,
    family: Family | undefined,
    filter: (writer: MessageWriter) => void = () => undefined,
  ): NetlinkMessage[] {
    return this.#netlink.dump(operation, (writer) => {
      beginNftMessage(writer, command, 0, family);
      filter(writer);
      writer.end();
    });
  }

  /**
   * Enlarges the socket's buffers where needed. A datagram may be as large as the send buffer, and the answers to all messages
   * must fit into the receive buffer.
   */
  #growBuffers(batch: NftBatch): void {
    const { fd } = this.#netlink;
    const writer = batch.finish();
    if (!this.takesAtOnce(batch)) {
      setsockoptInt(fd, SOL_SOCKET, SO_SNDBUF, writer.length);
      if (writer.length + RESERVED_BYTES > getsockoptInt(fd, SOL_SOCKET, SO_SNDBUF)) {
        throw new NetlinkTransportError(
          `nf_tables: the rules are too large for a user namespace; set net.core.wmem_max=${writer.length} on the container's host`,
        );
      }
    }
    const receiveBytes = writer.messageCount * QUEUED_ERROR_BYTES;
    if (receiveBytes > this.#receiveBufferBytes) {
      forceBuffer(fd, SO_RCVBUFFORCE, receiveBytes);
      this.#receiveBufferBytes = receiveBytes;
    }
  }

  /**
   * Gives every message its sequence number. The port id can stay 0, because the kernel answers to the socket.
   * @returns the first sequence number
   */
  #stamp(bytes: Buffer): number {
    const first = this.#sequence;
    for (let offset = 0; offset < bytes.length; offset += (bytes.readUInt32LE(offset) + 3) & ~3) {
      bytes.writeUInt32LE(this.#sequence++, offset + 8);
    }
    if (this.#sequence > 0x7000_0000) this.#sequence = 1;
    return first;
  }

  /**
   * Reads all queued answers.
   * @returns whether the last change was acknowledged
   */
  #collect(base: number, batch: NftBatch, failures: Map<number, NetlinkError>): boolean {
    let confirmed = false;
    let waited = false;
    for (;;) {
      const received = recv(this.#netlink.fd, receiveBuffer, MSG_DONTWAIT | MSG_TRUNC);
      if (received === undefined) {
        if (confirmed || failures.size > 0 || waited) return confirmed;
        waited = true;
        if (!pollInput(this.#netlink.fd, ANSWER_TIMEOUT_MS)) return false;
        continue;
      }
      if (received > receiveBuffer.length) throw new NetlinkTransportError(`a response of ${received} bytes`);
      for (const message of parseMessages(receiveBuffer.subarray(0, received))) {
        const index = message.sequence - base;
        if (message.type !== NLMSG_ERROR || index < 0 || index > batch.messageCount) continue;
        const error = parseAcknowledgement(batch.operation(index), message);
        if (error) failures.set(index, error);
        else if (index === batch.messageCount) confirmed = true;
      }
    }
  }
}

/**
 * Identifies an element within its set. The flags are part of it, because the end of an interval may have the key of the next
 * one.
 */
function elementIdentity({ key, flags }: SetElement): string {
  const bytes = key ? Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString("latin1") : "";
  return flags === undefined ? bytes : `${bytes} ${flags}`;
}

function closeLater(socket: NetlinkSocket): void {
  if (closing.size >= MAX_CLOSING) finishAll();
  // The timers of a thread end with it, but its descriptors stay open in the process.
  if (closing.size === 0) process.on("exit", finishAll);
  closing.add(socket);
  setTimeout(() => finishClosing(socket), GRACE_MS).unref();
}

function finishAll(): void {
  for (const socket of [...closing]) finishClosing(socket);
}

function finishClosing(socket: NetlinkSocket): void {
  closing.delete(socket);
  if (closing.size === 0) process.off("exit", finishAll);
  socket.close();
}
