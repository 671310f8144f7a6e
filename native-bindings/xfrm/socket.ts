/** Reads and changes the security associations and policies of the namespace in which the socket was opened. */
import { NETLINK_XFRM } from "../netlink/constants.js";
import type { NetlinkError } from "../netlink/errors.js";
import { MessageWriter } from "../netlink/message-writer.js";
import { NetlinkSocket } from "../netlink/socket.js";
import { type ObservedAssociation, parseAssociation } from "./association.js";
import * as xfrm from "./constants.js";
import type { XfrmOperation } from "./operations.js";
import { type Policy, parsePolicy } from "./policy.js";

/** Number of operations that are encoded before they are sent, which limits the memory that a large list needs. */
const BATCH_SIZE = 1000;

/**
 * A socket of the kernel's IPsec. Every method throws NetlinkError when the kernel refuses the request, and
 * NetlinkTransportError when it does not answer.
 */
export class XfrmSocket implements Disposable {
  readonly #netlink: NetlinkSocket;
  readonly #writer = new MessageWriter(64 * 1024);

  constructor(netlink: NetlinkSocket) {
    this.#netlink = netlink;
  }

  /**
   * Opens a socket in the thread's current network namespace, in which it stays.
   * @throws SystemCallError
   */
  static open(): XfrmSocket {
    return new XfrmSocket(NetlinkSocket.open(NETLINK_XFRM));
  }

  close(): void {
    this.#netlink.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Executes one operation. */
  execute(operation: XfrmOperation): void {
    const error = this.executeAll([operation]).get(0);
    if (error) throw error;
  }

  /**
   * Executes many operations in their order, hundreds with one system call. When one is refused, the others are still executed.
   * @returns the errors by the operation's position in the list; empty when all succeeded
   */
  executeAll(operations: readonly XfrmOperation[]): Map<number, NetlinkError> {
    const failures = new Map<number, NetlinkError>();
    for (let start = 0; start < operations.length; start += BATCH_SIZE) {
      const batch = operations.slice(start, start + BATCH_SIZE);
      this.#writer.reset();
      for (const operation of batch) operation.write(this.#writer);
      const refused = this.#netlink.batch(this.#writer, (index) => batch[index]!.describe());
      for (const [index, error] of refused) failures.set(start + index, error);
    }
    return failures;
  }

  /** Lists the associations of all programs, with their keys. */
  associations(): ObservedAssociation[] {
    return this.#netlink
      .dump("list associations", writeAssociationDump)
      .map(({ payload }) => parseAssociation(payload));
  }

  /** Lists the policies of all programs. */
  policies(): Policy[] {
    return this.#netlink.dump("list policies", writePolicyDump).map(({ payload }) => parsePolicy(payload));
  }
}

/** Writes a dump request for all associations; its empty address filter matches every one. */
export function writeAssociationDump(writer: MessageWriter): void {
  writer.begin(xfrm.XFRM_MSG_GETSA, 0);
  writer.attrBytes(xfrm.XFRMA_ADDRESS_FILTER, Buffer.alloc(xfrm.ADDRESS_FILTER_BYTES)).end();
}

export function writePolicyDump(writer: MessageWriter): void {
  writer.begin(xfrm.XFRM_MSG_GETPOLICY, 0).end();
}
