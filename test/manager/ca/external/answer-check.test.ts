/** Tests which certificates of an external CA are refused although their signature is good. */
import test from "ava";
import { NodeRole } from "../../../../src/api/generated/docker/swarmkit/v1/types.js";
import { checkCrossSigned, checkLeaf } from "../../../../src/manager/ca/external/answer-check.js";
import { makeCsr, readCsr } from "../../../../src/security/pki/csr.js";
import { encodeName } from "../../../../src/security/pki/distinguished-name.js";
import {
  basicConstraints,
  KEY_USAGE,
  keyUsage,
  serverAndClient,
  subjectAltNames,
} from "../../../../src/security/pki/extensions.js";
import { parseCertificatePem } from "../../../../src/security/pki/parse-certificate.js";
import { readPrivateKey } from "../../../../src/security/pki/private-key.js";
import { makeRootCa } from "../../../../src/security/pki/root-ca.js";
import { type CertificateContents, signCertificate } from "../../../../src/security/pki/sign-certificate.js";

const NOW_MS = Date.UTC(2026, 0, 1);
const ROOT = makeRootCa(NOW_MS, { commonName: "present" });
const NEXT = makeRootCa(NOW_MS, { commonName: "next" });
const STRANGER = makeRootCa(NOW_MS, { commonName: "present" });
const ISSUED = {
  issuer: parseCertificatePem(ROOT.certificatePem).subjectDer,
  notBeforeMs: NOW_MS - 1000,
  notAfterMs: NOW_MS + 60_000,
};
const OF_CA = [basicConstraints({ isCa: true }), keyUsage(KEY_USAGE.keyCertSign | KEY_USAGE.digitalSignature)];

const named = (...names: readonly string[]) => [serverAndClient(), subjectAltNames(names)];

const LEAVES: readonly (readonly [what: string, extensions: readonly Buffer[], refusal?: RegExp])[] = [
  ["is as requested", named("swarm-worker", "n1")],
  ["could sign further certificates", [...named("swarm-worker", "n1"), ...OF_CA], /CA certificate/],
  ["lacks the name of its role", named("n1"), /lacks the server name swarm-worker$/],
  ["lacks the name of its node", named("swarm-worker"), /lacks the server name n1$/],
];

for (const [what, extensions, message] of LEAVES) {
  test(`a node's certificate that ${what} is ${message ? "refused" : "accepted"}`, (t) => {
    const { csrPem } = makeCsr();
    const request = { nodeId: "n1", role: NodeRole.WORKER, csrPem, csr: readCsr(csrPem) };
    const subject = encodeName({ organization: "c1", organizationalUnit: "swarm-worker", commonName: "n1" });
    const contents = { ...ISSUED, subject, publicKey: request.csr.publicKey, extensions };
    const pem = signCertificate(contents, readPrivateKey(ROOT.keyPem));
    const expected = { request, clusterId: "c1", rootPem: ROOT.certificatePem, nowMs: NOW_MS };
    if (message) t.throws(() => checkLeaf(pem, expected), { message });
    else t.is(checkLeaf(pem, expected), pem);
  });
}

const CROSS_SIGNED: readonly (readonly [
  what: string,
  changes: Partial<CertificateContents> & { readonly keyPem?: string },
  refusal?: RegExp,
])[] = [
  ["is as requested", {}],
  ["has another key", { publicKey: parseCertificatePem(STRANGER.certificatePem).publicKeyDer }, /different key$/],
  ["has another subject", { subject: encodeName({ commonName: "third" }) }, /different subject$/],
  ["cannot sign", { extensions: [basicConstraints({ isCa: false })] }, /is not a CA certificate/],
  ["names another issuer", { issuer: encodeName({ commonName: "third" }) }, /not signed by the cluster's root$/],
  ["comes from a root of the same name", { keyPem: STRANGER.keyPem }, /not signed by the cluster's root$/],
];

for (const [what, { keyPem = ROOT.keyPem, ...changes }, message] of CROSS_SIGNED) {
  test(`a cross-signed root that ${what} is ${message ? "refused" : "accepted"}`, (t) => {
    const { subjectDer: subject, publicKeyDer: publicKey } = parseCertificatePem(NEXT.certificatePem);
    const pem = signCertificate(
      { ...ISSUED, subject, publicKey, extensions: OF_CA, ...changes },
      readPrivateKey(keyPem),
    );
    const check = () => checkCrossSigned(pem, NEXT.certificatePem, ROOT.certificatePem);
    if (message) t.throws(check, { message });
    else t.is(check(), pem);
  });
}
