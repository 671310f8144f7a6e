/** Tests how the subject of a certificate is read. */
import test from "ava";
import { OID, oid, sequence, set, utf8String } from "../../../src/security/pki/der.js";
import { DerReader } from "../../../src/security/pki/der-reader.js";
import { readName } from "../../../src/security/pki/distinguished-name.js";

const attribute = (id: string, text: string): Buffer => set(sequence(oid(id), utf8String(text)));

test("a name with two roles has none, however many attributes lie between them", (t) => {
  const name = sequence(
    attribute(OID.commonName, "node"),
    attribute(OID.organizationalUnit, "swarm-manager"),
    ...Array.from({ length: 40 }, () => attribute(OID.organization, "cluster")),
    attribute(OID.organizationalUnit, "swarm-worker"),
  );
  t.deepEqual(readName(new DerReader(name)).parts, {
    commonName: "node",
    organizationalUnit: undefined,
    organization: undefined,
  });
});
