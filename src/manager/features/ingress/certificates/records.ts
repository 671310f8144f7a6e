/** The records of certificates, ACME accounts and the private CA in the store. */
import { createHash } from "node:crypto";
import {
  AcmeAccount,
  CertificateRecord,
  PrivateAuthority,
  TxtRecord,
} from "../../../../api/generated/tswarm/v1/certificates.js";
import type { StoreReader } from "../../../../store/tables.js";
import { addExtension, Records, type RecordWriter } from "../../../resource-records.js";
import { hasSealingKey } from "./sealed-keys.js";

/** The prefix of the kinds of all these records. */
export const CERTIFICATE_KINDS = "tswarm.certificates.";
/** The authority of the private CA's certificates. */
export const PRIVATE = "private";

/** A host name and the CA that it is to have a certificate from. */
export type Subject = Pick<CertificateRecord, "host" | "authority">;

export const CERTIFICATES = new Records(
  `${CERTIFICATE_KINDS}host`,
  "tswarm.v1.CertificateRecord",
  CertificateRecord,
  (record: CertificateRecord) => keyOf(record),
);
export const ACCOUNTS = new Records(
  `${CERTIFICATE_KINDS}account`,
  "tswarm.v1.AcmeAccount",
  AcmeAccount,
  ({ directory }: AcmeAccount) => authorityKey(directory),
);
export const PRIVATE_CA = new Records(
  `${CERTIFICATE_KINDS}private-ca`,
  "tswarm.v1.PrivateAuthority",
  PrivateAuthority,
  () => PRIVATE,
);
export const TXT_RECORDS = new Records(
  `${CERTIFICATE_KINDS}txt`,
  "tswarm.v1.TxtRecord",
  TxtRecord,
  ({ id }: TxtRecord) => id,
);

export function keyOf({ host, authority }: Subject): string {
  return `${authorityKey(authority)}/${host}`;
}

let last = { directory: "", key: "" };

/** A directory's URL may be long, and may hold a token, whereas ids appear in the debug log. */
export function authorityKey(authority: string): string {
  if (authority === PRIVATE) return PRIVATE;
  if (last.directory !== authority) {
    last = { directory: authority, key: createHash("sha256").update(authority).digest("hex").slice(0, 16) };
  }
  return last.key;
}

/** Lists the ids of all records when their keys cannot be unsealed: a leader of Docker or of an earlier release may have dropped the sealing key when it made an unlock key. */
export function lostRecords(read: StoreReader): readonly string[] {
  if (hasSealingKey(read)) return [];
  return [CERTIFICATES, ACCOUNTS, PRIVATE_CA].flatMap(({ kind }) =>
    read.find("resource", "kind", kind).map(({ id }) => id),
  );
}

/** Changes some fields of a host's record, which it creates if there is none. */
export function changeRecord(
  tx: RecordWriter,
  { host, authority }: Subject,
  change: (record: CertificateRecord) => Partial<CertificateRecord>,
): void {
  const record = CERTIFICATES.get(tx, keyOf({ host, authority })) ?? CertificateRecord.create({ host, authority });
  addExtension(tx, CERTIFICATES.kind);
  CERTIFICATES.put(tx, { ...record, ...change(record) });
}

export function changeAccount(
  tx: RecordWriter,
  directory: string,
  change: (account: AcmeAccount) => Partial<AcmeAccount>,
): void {
  const account = ACCOUNTS.get(tx, authorityKey(directory)) ?? AcmeAccount.create({ directory });
  addExtension(tx, ACCOUNTS.kind);
  ACCOUNTS.put(tx, { ...account, ...change(account) });
}
