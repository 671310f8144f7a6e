/**
 * Encodes and parses security associations: `struct xfrm_usersa_info`, then attributes.
 *
 * ```
 * selector 56 | destination 16 | SPI u32be | protocol u8, 3 | source 16 | limits 64 | bytes, packets, added, used u64
 * | errors 12 | sequence u32 | reqid u32 | family u16 | mode u8 | replay window u8 | flags u8, 7
 * ```
 */
import { NetlinkFormatError } from "../netlink/errors.js";
import { parseAttributes, readString, requireLength } from "../netlink/message-reader.js";
import type { MessageWriter } from "../netlink/message-writer.js";
import * as xfrm from "./constants.js";
import { familyOf, type Mark, NO_LIMITS, readAddress, readMark, writeAddress, writeMark } from "./structures.js";

/** What identifies an association, together with its mark. */
export interface AssociationId {
  readonly source: string;
  readonly destination: string;
  /** IP protocol: 50 for ESP. */
  readonly protocol: number;
  readonly spi: number;
}

/** An algorithm that encrypts and authenticates. Its key ends with the salt, where it has one. */
export interface AeadAlgorithm {
  readonly name: string;
  readonly key: Uint8Array;
  /** Length of the integrity check value in bits. */
  readonly icvBits: number;
}

export interface Association extends AssociationId {
  /** The encapsulation mode, one of XFRM_MODE_*. */
  readonly mode: number;
  /** Number by which policies refer to their associations. */
  readonly requestId: number;
  readonly replayWindow: number;
  readonly mark?: Mark;
  /** Interface id of the xfrm device by which decrypted packets arrive; absent where they arrive by the link that received them. */
  readonly interfaceId?: number;
  /** The AEAD algorithm with its key; absent where the association has algorithms of another kind. */
  readonly aead?: AeadAlgorithm;
}

/** A security association as the kernel reports it, with its counters. */
export interface ObservedAssociation extends Association {
  readonly usage: AssociationUsage;
}

export interface AssociationUsage {
  readonly packets: bigint;
  readonly bytes: bigint;
  /** The last sequence number that was sent; without extended numbers, the association ends at 2^32 - 1. */
  readonly sentSequence: number;
  /** Whether sequence numbers have 64 bits; then `sentSequence` is the lower half. */
  readonly isExtended: boolean;
  /** Packets that did not pass the integrity check. */
  readonly integrityFailures: number;
}

/** Byte offsets in struct xfrm_usersa_info and struct xfrm_algo_aead of include/uapi/linux/xfrm.h. */
const ID_AT = xfrm.SELECTOR_BYTES;
const SPI_AT = ID_AT + 16;
const SOURCE_AT = ID_AT + 24;
const USAGE_AT = SOURCE_AT + xfrm.ADDRESS_BYTES + xfrm.LIFETIME_LIMITS_BYTES;
const INTEGRITY_AT = USAGE_AT + 40;
const REQUEST_ID_AT = USAGE_AT + 48;
const ICV_AT = xfrm.ALGORITHM_NAME_BYTES + 4;
const KEY_AT = ICV_AT + 4;

export function writeAssociation(writer: MessageWriter, association: Association): void {
  const { source, destination, protocol, spi, mode, requestId, replayWindow, mark, interfaceId, aead } = association;
  writer.zeroes(xfrm.SELECTOR_BYTES);
  writeAddress(writer, destination);
  writer.u32be(spi).u8(protocol).zeroes(3);
  writeAddress(writer, source);
  writer.raw(NO_LIMITS).zeroes(32 + 12 + 4);
  writer.u32(requestId).u16(familyOf(destination)).u8(mode).u8(replayWindow).zeroes(8);
  if (aead) writeAead(writer, aead);
  writeMark(writer, mark);
  if (interfaceId !== undefined) writer.attrU32(xfrm.XFRMA_IF_ID, interfaceId);
}

/** Writes `struct xfrm_usersa_id`, by which an association is deleted. */
export function writeAssociationId(writer: MessageWriter, id: AssociationId & { readonly mark?: Mark }): void {
  writeAddress(writer, id.destination);
  writer.u32be(id.spi).u16(familyOf(id.destination)).u8(id.protocol).zeroes(1);
  writeMark(writer, id.mark);
  const source = writer.nestBegin(xfrm.XFRMA_SRCADDR, false);
  writeAddress(writer, id.source);
  writer.nestEnd(source);
}

/**
 * Parses the payload of XFRM_MSG_NEWSA.
 * @throws NetlinkFormatError
 */
export function parseAssociation(payload: Buffer): ObservedAssociation {
  requireLength(payload, xfrm.SA_INFO_BYTES);
  const family = payload.readUInt16LE(REQUEST_ID_AT + 4);
  const attributes = parseAttributes(payload, xfrm.SA_INFO_BYTES);
  const aead = attributes.get(xfrm.XFRMA_ALG_AEAD);
  const interfaceId = attributes.get(xfrm.XFRMA_IF_ID);
  const extended = attributes.get(xfrm.XFRMA_REPLAY_ESN_VAL);
  const sequence = extended ? extended.subarray(4) : attributes.get(xfrm.XFRMA_REPLAY_VAL);
  return {
    source: readAddress(payload, SOURCE_AT, family),
    destination: readAddress(payload, ID_AT, family),
    protocol: payload.readUInt8(SPI_AT + 4),
    spi: payload.readUInt32BE(SPI_AT),
    mode: payload.readUInt8(REQUEST_ID_AT + 6),
    requestId: payload.readUInt32LE(REQUEST_ID_AT),
    replayWindow: payload.readUInt8(REQUEST_ID_AT + 7),
    ...readMark(attributes.get(xfrm.XFRMA_MARK)),
    ...(interfaceId ? { interfaceId: requireLength(interfaceId, 4).readUInt32LE(0) } : {}),
    ...(aead ? { aead: parseAead(aead) } : {}),
    usage: {
      bytes: payload.readBigUInt64LE(USAGE_AT),
      packets: payload.readBigUInt64LE(USAGE_AT + 8),
      integrityFailures: payload.readUInt32LE(INTEGRITY_AT),
      sentSequence: sequence ? requireLength(sequence, 4).readUInt32LE(0) : 0,
      isExtended: extended !== undefined,
    },
  };
}

function writeAead(writer: MessageWriter, { name, key, icvBits }: AeadAlgorithm): void {
  const nameBytes = Buffer.from(name);
  if (nameBytes.length >= xfrm.ALGORITHM_NAME_BYTES) throw new RangeError(`an algorithm's name: ${name}`);
  const attribute = writer.nestBegin(xfrm.XFRMA_ALG_AEAD, false);
  writer.raw(nameBytes).zeroes(xfrm.ALGORITHM_NAME_BYTES - nameBytes.length);
  writer
    .u32(key.length * 8)
    .u32(icvBits)
    .raw(key);
  writer.nestEnd(attribute).zeroes(-key.length & 3);
}

function parseAead(payload: Buffer): AeadAlgorithm {
  requireLength(payload, KEY_AT);
  const bytes = payload.readUInt32LE(xfrm.ALGORITHM_NAME_BYTES) / 8;
  if (!Number.isInteger(bytes) || payload.length < KEY_AT + bytes) {
    throw new NetlinkFormatError(`a key of ${bytes} bytes in an attribute of ${payload.length}`);
  }
  return {
    name: readString(payload.subarray(0, xfrm.ALGORITHM_NAME_BYTES)),
    key: payload.subarray(KEY_AT, KEY_AT + bytes),
    icvBits: payload.readUInt32LE(ICV_AT),
  };
}
