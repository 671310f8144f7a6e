/**
 * Encodes and parses policies: `struct xfrm_userpolicy_info`, then attributes.
 *
 * ```
 * selector 56 | limits 64 | usage 32 | priority u32 | index u32 | direction u8 | action u8 | flags u8 | share u8, 4
 * selector: destination 16 | source 16 | destination port, mask | source port, mask | family u16 | prefix lengths u8, u8
 *           | protocol u8, 3 | interface u32 | user u32
 * template: destination 16 | SPI u32be | protocol u8, 3 | family u16, 2 | source 16 | reqid u32 | mode, share, optional u8, 1
 *           | algorithms u32, u32, u32
 * ```
 */
import { NetlinkFormatError } from "../netlink/errors.js";
import { parseAttributes, requireLength } from "../netlink/message-reader.js";
import type { MessageWriter } from "../netlink/message-writer.js";
import type { AssociationId } from "./association.js";
import * as xfrm from "./constants.js";
import { familyOf, type Mark, NO_LIMITS, readAddress, readMark, writeAddress, writeMark } from "./structures.js";

/** The packets that a policy is for. */
export interface Selector {
  readonly source: string;
  readonly sourcePrefixLength: number;
  readonly destination: string;
  readonly destinationPrefixLength: number;
  /** IP protocol; 0 for all. */
  readonly protocol: number;
  /** The source port; 0 matches every port. */
  readonly sourcePort: number;
  /** The bits of the source port that are compared; absent for all of them. */
  readonly sourcePortMask?: number;
  readonly destinationPort: number;
}

/** The association that a policy asks for. Its SPI is 0 where any association with the request id will do. */
export interface Template extends AssociationId {
  readonly requestId: number;
  /** The encapsulation mode, one of XFRM_MODE_*. */
  readonly mode: number;
}

/** What identifies a policy. */
export interface PolicyId {
  readonly selector: Selector;
  /** XFRM_POLICY_IN, _OUT or _FWD; the kernel lists policies of single sockets with higher numbers. */
  readonly direction: number;
  readonly mark?: Mark;
}

export interface Policy extends PolicyId {
  /** The policy's action, XFRM_POLICY_ALLOW or XFRM_POLICY_BLOCK. */
  readonly action: number;
  /** The policy's priority; among matching policies, the one with the lowest number applies. */
  readonly priority: number;
  readonly templates: readonly Template[];
}

const ALL_PORTS = 0;
const ONE_PORT = 0xffff;
/** Byte offsets in struct xfrm_userpolicy_info of include/uapi/linux/xfrm.h. */
const PORTS_AT = 32;
const FAMILY_AT = 40;
const PRIORITY_AT = xfrm.SELECTOR_BYTES + xfrm.LIFETIME_LIMITS_BYTES + 32;
const DIRECTION_AT = PRIORITY_AT + 8;

export function writePolicy(writer: MessageWriter, policy: Policy): void {
  writeSelector(writer, policy.selector);
  writer.raw(NO_LIMITS).zeroes(32);
  writer.u32(policy.priority).u32(0).u8(policy.direction).u8(policy.action).zeroes(6);
  if (policy.templates.length > 0) writeTemplates(writer, policy.templates);
  writeMark(writer, policy.mark);
}

/** Writes `struct xfrm_userpolicy_id`, by which a policy is deleted. */
export function writePolicyId(writer: MessageWriter, { selector, direction, mark }: PolicyId): void {
  writeSelector(writer, selector);
  writer.u32(0).u8(direction).zeroes(3);
  writeMark(writer, mark);
}

/**
 * Parses the payload of XFRM_MSG_NEWPOLICY.
 * @throws NetlinkFormatError
 */
export function parsePolicy(payload: Buffer): Policy {
  requireLength(payload, xfrm.POLICY_INFO_BYTES);
  const attributes = parseAttributes(payload, xfrm.POLICY_INFO_BYTES);
  return {
    selector: parseSelector(payload),
    priority: payload.readUInt32LE(PRIORITY_AT),
    direction: payload.readUInt8(DIRECTION_AT),
    action: payload.readUInt8(DIRECTION_AT + 1),
    templates: parseTemplates(attributes.get(xfrm.XFRMA_TMPL)),
    ...readMark(attributes.get(xfrm.XFRMA_MARK)),
  };
}

function writeSelector(writer: MessageWriter, selector: Selector): void {
  const { source, destination, sourcePort, destinationPort } = selector;
  writeAddress(writer, destination);
  writeAddress(writer, source);
  writer.u16be(destinationPort).u16be(maskOf(destinationPort));
  writer.u16be(sourcePort).u16be(selector.sourcePortMask ?? maskOf(sourcePort));
  writer.u16(familyOf(destination)).u8(selector.destinationPrefixLength).u8(selector.sourcePrefixLength);
  writer.u8(selector.protocol).zeroes(3 + 8);
}

function maskOf(port: number): number {
  return port === ALL_PORTS ? ALL_PORTS : ONE_PORT;
}

function parseSelector(payload: Buffer): Selector {
  const family = payload.readUInt16LE(FAMILY_AT);
  const sourcePort = payload.readUInt16BE(PORTS_AT + 4);
  const sourcePortMask = payload.readUInt16BE(PORTS_AT + 6);
  return {
    destination: readAddress(payload, 0, family),
    source: readAddress(payload, xfrm.ADDRESS_BYTES, family),
    destinationPort: payload.readUInt16BE(PORTS_AT),
    sourcePort,
    ...(sourcePortMask !== maskOf(sourcePort) && { sourcePortMask }),
    destinationPrefixLength: payload.readUInt8(FAMILY_AT + 2),
    sourcePrefixLength: payload.readUInt8(FAMILY_AT + 3),
    protocol: payload.readUInt8(FAMILY_AT + 4),
  };
}

function writeTemplates(writer: MessageWriter, templates: readonly Template[]): void {
  const attribute = writer.nestBegin(xfrm.XFRMA_TMPL, false);
  for (const { source, destination, protocol, spi, requestId, mode } of templates) {
    writeAddress(writer, destination);
    writer.u32be(spi).u8(protocol).zeroes(3).u16(familyOf(destination)).zeroes(2);
    writeAddress(writer, source);
    // Any algorithm will do: the SPI already says which association is meant.
    writer.u32(requestId).u8(mode).zeroes(3).u32(0xffffffff).u32(0xffffffff).u32(0xffffffff);
  }
  writer.nestEnd(attribute);
}

function parseTemplates(payload: Buffer | undefined): readonly Template[] {
  if (!payload) return [];
  if (payload.length % xfrm.TEMPLATE_BYTES !== 0) throw new NetlinkFormatError(`templates of ${payload.length} bytes`);
  return Array.from({ length: payload.length / xfrm.TEMPLATE_BYTES }, (_, index) => {
    const bytes = payload.subarray(index * xfrm.TEMPLATE_BYTES);
    const family = bytes.readUInt16LE(24);
    return {
      destination: readAddress(bytes, 0, family),
      spi: bytes.readUInt32BE(16),
      protocol: bytes.readUInt8(20),
      source: readAddress(bytes, 28, family),
      requestId: bytes.readUInt32LE(44),
      mode: bytes.readUInt8(48),
    };
  });
}
