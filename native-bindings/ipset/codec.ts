/**
 * Encodes and parses the messages of ipset, for the two types of sets that map packets to firewall marks.
 *
 * ```
 * nfgenmsg | PROTOCOL | SETNAME | DATA { IP { IPADDR_IPV4 }, CIDR, PORT, PROTO, SKBMARK }      add or delete
 * nfgenmsg | PROTOCOL | SETNAME | … | ADT { DATA { … }, DATA { … } }                           a part of a list
 * ```
 */
import { bytesToIp, ipToBytes } from "../address-text.js";
import { NFGENMSG_BYTES } from "../conntrack/constants.js";
import { AF_INET } from "../libc.js";
import { NetlinkFormatError } from "../netlink/errors.js";
import {
  forEachAttribute,
  parseAttributes,
  readString,
  readU8,
  readU16be,
  readU32be,
  requireLength,
} from "../netlink/message-reader.js";
import type { MessageWriter } from "../netlink/message-writer.js";
import * as ipset from "./constants.js";

/** The first revision of each type whose entries can have a mark (Linux 3.18). */
const REVISIONS = { "hash:ip": 4, "hash:net,port": 7 } as const;
/** The kernel's smallest table. It grows by itself, and most sets stay small. */
const HASH_SIZE = 64;
/** The default of 65,536 entries is less than there are ports. */
const ENTRIES_MAX = 1 << 20;

export interface IpsetDefinition {
  /** At most 31 bytes. */
  readonly name: string;
  readonly type: keyof typeof REVISIONS;
  /** AF_INET or AF_INET6. */
  readonly family: number;
  readonly hasMarks: boolean;
}

export interface IpsetEntry {
  readonly address: string;
  /** The rest of the key in a set of the type `hash:net,port`. The prefix length is at least 1. */
  readonly port?: { readonly prefixLength: number; readonly protocol: number; readonly number: number };
  readonly mark?: number;
}

/** One change. Creating a set that exists, adding an entry again and deleting a missing one all succeed; adding replaces the mark. */
export type IpsetOperation =
  | { readonly kind: "create" | "flush" | "destroy"; readonly set: IpsetDefinition }
  | { readonly kind: "add" | "delete"; readonly set: IpsetDefinition; readonly entry: IpsetEntry };

const COMMANDS: Readonly<Record<IpsetOperation["kind"], number>> = {
  create: ipset.IPSET_CMD_CREATE,
  flush: ipset.IPSET_CMD_FLUSH,
  destroy: ipset.IPSET_CMD_DESTROY,
  add: ipset.IPSET_CMD_ADD,
  delete: ipset.IPSET_CMD_DEL,
};

export function beginMessage(writer: MessageWriter, command: number): MessageWriter {
  return writer.begin(command, 0).u8(AF_INET).u8(0).u16be(0).attrU8(ipset.IPSET_ATTR_PROTOCOL, ipset.IPSET_PROTOCOL);
}

/** Appends one operation as a message. */
export function writeIpsetOperation(writer: MessageWriter, operation: IpsetOperation): void {
  beginMessage(writer, COMMANDS[operation.kind]).attrString(ipset.IPSET_ATTR_SETNAME, operation.set.name);
  if (operation.kind === "create") writeDefinition(writer, operation.set);
  if ("entry" in operation) writeEntry(writer, operation.entry);
  writer.end();
}

/** Appends the question whether a set has an address. */
export function writeTest(writer: MessageWriter, name: string, address: string): void {
  writeEntry(beginMessage(writer, ipset.IPSET_CMD_TEST).attrString(ipset.IPSET_ATTR_SETNAME, name), { address });
  writer.end();
}

/** Reads the type, such as "hash:net", from the header of a set. @throws NetlinkFormatError */
export function parseType(payload: Buffer): string {
  const attributes = parseAttributes(requireLength(payload, NFGENMSG_BYTES), NFGENMSG_BYTES);
  return readString(required(attributes.get(ipset.IPSET_ATTR_TYPENAME), "type"));
}

function writeDefinition(writer: MessageWriter, { type, family, hasMarks }: IpsetDefinition): void {
  writer.attrString(ipset.IPSET_ATTR_TYPENAME, type);
  writer.attrU8(ipset.IPSET_ATTR_REVISION, REVISIONS[type]).attrU8(ipset.IPSET_ATTR_FAMILY, family);
  const data = writer.nestBegin(ipset.IPSET_ATTR_DATA);
  writer.attrU32be(ipset.IPSET_ATTR_HASHSIZE | ipset.BIG_ENDIAN, HASH_SIZE);
  writer.attrU32be(ipset.IPSET_ATTR_MAXELEM | ipset.BIG_ENDIAN, ENTRIES_MAX);
  if (hasMarks) writer.attrU32be(ipset.IPSET_ATTR_CADT_FLAGS | ipset.BIG_ENDIAN, ipset.IPSET_FLAG_WITH_SKBINFO);
  writer.nestEnd(data);
}

function writeEntry(writer: MessageWriter, { address, port, mark }: IpsetEntry): void {
  const data = writer.nestBegin(ipset.IPSET_ATTR_DATA);
  const ip = writer.nestBegin(ipset.IPSET_ATTR_IP);
  const type = address.includes(":") ? ipset.IPSET_ATTR_IPADDR_IPV6 : ipset.IPSET_ATTR_IPADDR_IPV4;
  writer.attrBytes(type | ipset.BIG_ENDIAN, ipToBytes(address)).nestEnd(ip);
  if (port) {
    writer.attrU8(ipset.IPSET_ATTR_CIDR, port.prefixLength).attrU8(ipset.IPSET_ATTR_PROTO, port.protocol);
    writer.attrU16be(ipset.IPSET_ATTR_PORT | ipset.BIG_ENDIAN, port.number);
  }
  // The mark is the upper half, and its mask the lower one.
  if (mark !== undefined)
    writer.attrU64be(ipset.IPSET_ATTR_SKBMARK | ipset.BIG_ENDIAN, (BigInt(mark) << 32n) | 0xffffffffn);
  writer.nestEnd(data);
}

/**
 * Reads one message of a list; a long set takes several.
 * @returns undefined for a set that is not among `names`, and may be of any type
 * @throws NetlinkFormatError
 */
export function parseListPart(
  payload: Buffer,
  names: readonly string[],
): { readonly name: string; readonly entries: readonly IpsetEntry[] } | undefined {
  const attributes = parseAttributes(requireLength(payload, NFGENMSG_BYTES), NFGENMSG_BYTES);
  const name = readString(required(attributes.get(ipset.IPSET_ATTR_SETNAME), "name"));
  if (!names.includes(name)) return undefined;
  const entries: IpsetEntry[] = [];
  const list = attributes.get(ipset.IPSET_ATTR_ADT);
  if (list) forEachAttribute(list, 0, (_, data) => entries.push(parseEntry(data)));
  return { name, entries };
}

function parseEntry(data: Buffer): IpsetEntry {
  const attributes = parseAttributes(data);
  const field = (type: number, what: string) => required(attributes.get(type), what);
  const ip = parseAttributes(field(ipset.IPSET_ATTR_IP, "address"));
  const bytes = required(ip.get(ipset.IPSET_ATTR_IPADDR_IPV4) ?? ip.get(ipset.IPSET_ATTR_IPADDR_IPV6), "address");
  const number = attributes.get(ipset.IPSET_ATTR_PORT);
  const mark = attributes.get(ipset.IPSET_ATTR_SKBMARK);
  const port = number && {
    prefixLength: readU8(field(ipset.IPSET_ATTR_CIDR, "prefix length")),
    protocol: readU8(field(ipset.IPSET_ATTR_PROTO, "protocol")),
    number: readU16be(number),
  };
  return { address: bytesToIp(bytes), ...(port ? { port } : {}), ...(mark ? { mark: readU32be(mark) } : {}) };
}

function required(attribute: Buffer | undefined, what: string): Buffer {
  if (!attribute) throw new NetlinkFormatError(`an ipset message lacks the ${what}`);
  return attribute;
}
