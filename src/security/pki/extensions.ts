/** Encodes the extensions of a cluster's certificates (RFC 5280 section 4.2). */
import { createHash } from "node:crypto";
import { bitString, implicit, OID, octetString, oid, sequence, TAG, trueValue } from "./der.js";
import { DerReader } from "./der-reader.js";

/** The tag numbers in GeneralName and AuthorityKeyIdentifier (RFC 5280 sections 4.2.1.6 and 4.2.1.1). */
const DNS_NAME = 2;
const IP_ADDRESS = 7;
const KEY_IDENTIFIER = 0;

/** The bits of keyUsage in its first octet. */
export const KEY_USAGE = { digitalSignature: 0x80, keyEncipherment: 0x20, keyCertSign: 0x04, cRLSign: 0x02 } as const;

export function basicConstraints({ isCa }: { readonly isCa: boolean }): Buffer {
  return extension(OID.basicConstraints, true, sequence(...(isCa ? [trueValue()] : [])));
}

/** Encodes the keyUsage extension. @param bits the first octet: the sum of some of {@link KEY_USAGE} */
export function keyUsage(bits: number): Buffer {
  const unusedBits = 31 - Math.clz32(bits & -bits);
  return extension(OID.keyUsage, true, bitString(Buffer.from([bits]), unusedBits));
}

/** Encodes the purposes of both ends of a connection, since each node is a server as well. */
export function serverAndClient(): Buffer {
  return extension(OID.extendedKeyUsage, false, sequence(oid(OID.serverAuth), oid(OID.clientAuth)));
}

export function serverOnly(): Buffer {
  return extension(OID.extendedKeyUsage, false, sequence(oid(OID.serverAuth)));
}

export function clientOnly(): Buffer {
  return extension(OID.extendedKeyUsage, false, sequence(oid(OID.clientAuth)));
}

/** Encodes the subjectAltName extension. @param addresses IP addresses, as their bytes */
export function subjectAltNames(dnsNames: readonly string[], addresses: readonly Uint8Array[] = []): Buffer {
  const names = dnsNames.map((name) => implicit(DNS_NAME, Buffer.from(name, "latin1")));
  const numbers = addresses.map((address) => implicit(IP_ADDRESS, Buffer.from(address)));
  return extension(OID.subjectAltName, false, sequence(...names, ...numbers));
}

export function subjectKeyIdentifier(id: Uint8Array): Buffer {
  return extension(OID.subjectKeyIdentifier, false, octetString(id));
}

export function authorityKeyIdentifier(id: Uint8Array): Buffer {
  return extension(OID.authorityKeyIdentifier, false, sequence(implicit(KEY_IDENTIFIER, id)));
}

/** Returns the hash of the key's bits (method 1 of section 4.2.1.2). @param spki the DER of SubjectPublicKeyInfo */
export function keyIdentifierOf(spki: Buffer): Buffer {
  const reader = new DerReader(spki).enter(TAG.sequence);
  reader.next(TAG.sequence);
  return createHash("sha1").update(reader.octetsOfBitString()).digest();
}

function extension(id: string, critical: boolean, value: Buffer): Buffer {
  return sequence(oid(id), ...(critical ? [trueValue()] : []), octetString(value));
}
