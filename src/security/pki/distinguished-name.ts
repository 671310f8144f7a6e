/** Encodes and reads the names of a certificate's subject and issuer (RFC 5280 section 4.1.2.4), and maps organizational units to roles. */

import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { OID, oid, printableString, sequence, set, TAG, utf8String } from "./der.js";
import type { DerReader, DerValue } from "./der-reader.js";

/** The attributes of a name that a cluster uses; undefined where the name has none, or more than one, of a kind. */
export interface NameParts {
  /** The organization (O), which is the cluster's id. */
  readonly organization?: string | undefined;
  /** The organizational unit (OU), which is the role. */
  readonly organizationalUnit?: string | undefined;
  /** The common name (CN), which is the node's id. */
  readonly commonName?: string | undefined;
}

const PARTS = [
  [OID.organization, "organization"],
  [OID.organizationalUnit, "organizationalUnit"],
  [OID.commonName, "commonName"],
] as const;

/** The characters that X.680 permits in a PrintableString. */
const PRINTABLE = /^[A-Za-z0-9 '()+,./:=?-]*$/;

export function encodeName(parts: NameParts): Buffer {
  return sequence(
    ...PARTS.flatMap(([id, part]) => {
      const value = parts[part];
      return value === undefined ? [] : [set(sequence(oid(id), directoryString(value)))];
    }),
  );
}

/**
 * Encodes a string as Go's crypto/x509 does. An authority that signs a root once more encodes its name anew, and only names that are the
 * same byte for byte link one certificate to the other.
 */
function directoryString(value: string): Buffer {
  return PRINTABLE.test(value) ? printableString(value) : utf8String(value);
}

/** Reads a distinguished name. @throws DerError when the next element is not a name */
export function readName(reader: DerReader): { readonly der: Buffer; readonly parts: NameParts } {
  const value = reader.next(TAG.sequence);
  const names = reader.inside(value);
  const found = new Map<string, string | undefined>();
  while (!names.isAtEnd) {
    const group = names.enter(TAG.set);
    do {
      const attribute = group.enter(TAG.sequence);
      const id = attribute.oid();
      const text = textOf(attribute.next());
      attribute.end();
      // A repeated attribute is ambiguous, so it counts as absent.
      if (PARTS.some(([known]) => known === id)) found.set(id, found.has(id) ? undefined : text);
    } while (!group.isAtEnd);
  }
  const parts = PARTS.map(([id, part]) => [part, found.get(id)] as const);
  return { der: value.whole, parts: Object.fromEntries(parts) };
}

/** Returns the text of a string; undefined for a kind of string that clusters do not use. */
function textOf({ tag, contents }: DerValue): string | undefined {
  if (tag === TAG.printableString || tag === TAG.ia5String) return contents.toString("latin1");
  if (tag !== TAG.utf8String) return undefined;
  const text = contents.toString("utf8");
  return Buffer.from(text, "utf8").equals(contents) ? text : undefined;
}

/** The organizational unit of a node's certificate, which says its role. It is a name of the node's server as well. */
export const ORGANIZATIONAL_UNIT = {
  [NodeRole.WORKER]: "swarm-worker",
  [NodeRole.MANAGER]: "swarm-manager",
} as const;

/**
 * The unit of a certificate that a manager has signed for itself, because its own has expired. It counts only for a
 * member of Raft. Docker does not know the unit, so it refuses such a certificate.
 */
export const INTERIM_UNIT = "swarm-manager-interim";

export { CLIENT_UNIT, LIMITED_UNIT } from "../../rpc/client-units.js";

/** The common name of a root, and a name of every manager's server. */
export const CA_NAME = "swarm-ca";

export function roleOfOrganizationalUnit(unit: string | undefined): NodeRole | undefined {
  if (unit === ORGANIZATIONAL_UNIT[NodeRole.WORKER]) return NodeRole.WORKER;
  if (unit === ORGANIZATIONAL_UNIT[NodeRole.MANAGER]) return NodeRole.MANAGER;
  return undefined;
}
