/** Manages the IP sets of one network namespace over netlink, so that the program ipset is not needed. */
import { NETLINK_NETFILTER } from "../netlink/constants.js";
import { NetlinkError } from "../netlink/errors.js";
import { MessageWriter } from "../netlink/message-writer.js";
import { NetlinkSocket } from "../netlink/socket.js";
import {
  beginMessage,
  type IpsetEntry,
  type IpsetOperation,
  parseListPart,
  parseType,
  writeIpsetOperation,
  writeTest,
} from "./codec.js";
import { IPSET_ATTR_SETNAME, IPSET_CMD_HEADER, IPSET_CMD_LIST, IPSET_ERR_EXIST } from "./constants.js";

export class IpsetSocket implements Disposable {
  private constructor(private readonly netlink: NetlinkSocket) {}

  /**
   * Opens a socket in the thread's current network namespace.
   * @throws SystemCallError
   */
  static open(): IpsetSocket {
    return new IpsetSocket(NetlinkSocket.open(NETLINK_NETFILTER));
  }

  /**
   * Sends the operations in their order. The kernel accepts or refuses each on its own.
   * @returns the errors of the refused operations
   * @throws NetlinkTransportError
   */
  write(operations: readonly IpsetOperation[]): NetlinkError[] {
    const writer = new MessageWriter();
    for (const operation of operations) writeIpsetOperation(writer, operation);
    return [...this.netlink.batch(writer, (index) => describeOperation(operations[index]!)).values()];
  }

  /**
   * Lists the entries of those of the named sets that exist.
   * @throws NetlinkError, also when the kernel has no ipset; NetlinkTransportError, NetlinkFormatError
   */
  entries(names: readonly string[]): ReadonlyMap<string, readonly IpsetEntry[]> {
    const sets = new Map<string, IpsetEntry[]>();
    for (const { payload } of this.netlink.dump("list IP sets", (writer) =>
      beginMessage(writer, IPSET_CMD_LIST).end(),
    )) {
      const part = parseListPart(payload, names);
      if (!part) continue;
      if (!sets.has(part.name)) sets.set(part.name, []);
      sets.get(part.name)!.push(...part.entries);
    }
    return sets;
  }

  /** Returns the type of a set, such as "hash:net". @throws NetlinkError ENOENT if there is no such set */
  typeOf(name: string): string {
    const [header] = this.netlink.request(`read the header of IP set ${name}`, (writer) =>
      beginMessage(writer, IPSET_CMD_HEADER).attrString(IPSET_ATTR_SETNAME, name).end(),
    );
    return parseType(header!.payload);
  }

  /**
   * Asks the kernel whether a set has an address, which takes no longer for a long set. The answer is always no for a
   * type whose key has further parts.
   * @throws NetlinkError
   */
  has(name: string, address: string): boolean {
    try {
      this.netlink.request(`test ${address} in IP set ${name}`, (writer) => writeTest(writer, name, address));
      return true;
    } catch (error) {
      if (error instanceof NetlinkError && error.errno === IPSET_ERR_EXIST) return false;
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.netlink.close();
  }
}

function describeOperation(operation: IpsetOperation): string {
  if (!("entry" in operation)) return `${operation.kind} IP set ${operation.set.name}`;
  const { address, port } = operation.entry;
  const key = port ? `${address}/${port.prefixLength},${port.protocol}:${port.number}` : address;
  return `${operation.kind} ${key} in IP set ${operation.set.name}`;
}
