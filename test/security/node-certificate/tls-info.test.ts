import { X509Certificate } from "node:crypto";
import test from "ava";
import { tlsInfoOf } from "../../../src/security/node-certificate/node-certificate.js";
import { parseCertificatePem } from "../../../src/security/pki/parse-certificate.js";
import { crossSign, makeRootCa } from "../../../src/security/pki/root-ca.js";
import { issued, START_MS } from "./issued.js";

const root = makeRootCa(START_MS);
const next = makeRootCa(START_MS, { commonName: "swarm-ca", organization: "next" });

const keyOf = (pem: string) => new X509Certificate(pem).publicKey.export({ type: "spki", format: "der" });

test("a node says by whose key it is signed, and whom it trusts", (t) => {
  t.deepEqual(tlsInfoOf(issued({ ca: root })), {
    trustRoot: Buffer.from(root.certificatePem),
    certIssuerSubject: parseCertificatePem(root.certificatePem).subjectDer,
    certIssuerPublicKey: keyOf(root.certificatePem),
  });
});

test("during a root rotation the new root is reported as issuer once it has signed, whichever roots are trusted", (t) => {
  const turned = issued({ ca: { ...next, intermediatesPem: crossSign(next.certificatePem, root) } });
  for (const rootPem of [root.certificatePem, root.certificatePem + next.certificatePem, next.certificatePem]) {
    const { certIssuerSubject, certIssuerPublicKey, trustRoot } = tlsInfoOf({ ...turned, rootPem });
    t.deepEqual(certIssuerSubject, parseCertificatePem(next.certificatePem).subjectDer);
    t.deepEqual(certIssuerPublicKey, keyOf(next.certificatePem));
    t.is(trustRoot.toString(), rootPem);
  }
});
