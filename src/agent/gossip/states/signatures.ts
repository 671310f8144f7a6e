/** Signs endpoint states with a node's certificate, and verifies them. */
import { createPrivateKey, type KeyObject } from "node:crypto";
import { EndpointStates, type SignedStates } from "../../../api/generated/tswarm/v1/gossip.js";
import type { NodeCertificate } from "../../../security/node-certificate/node-certificate.js";
import { checkChain } from "../../../security/pki/chain.js";
import { readCertificates } from "../../../security/pki/parse-certificate.js";
import { encodePem } from "../../../security/pki/pem.js";
import { algorithmOf, isSignedBy, readPublicKey, signWith } from "../../../security/pki/signature-algorithm.js";

/** The key also signs TLS handshakes and certificate requests, none of which begins like this. */
const CONTEXT = Buffer.from("tswarm endpoint states\0");
/** A node has one certificate, and one intermediate during a root rotation. An external CA may add its own. */
const MAX_CERTIFICATES = 4;

/** A certificate and its key, parsed. Parsing takes five times as long as signing. */
export interface Signer {
  readonly key: KeyObject;
  readonly certificates: readonly Buffer[];
}

export function signerOf({ certificatePem, keyPem }: NodeCertificate): Signer {
  return { key: createPrivateKey(keyPem), certificates: readCertificates(certificatePem).map(({ der }) => der) };
}

export function signStates(states: EndpointStates, { key, certificates }: Signer): SignedStates {
  const encoded = Buffer.from(EndpointStates.encode(states).finish());
  return { states: encoded, signature: signWith(key, Buffer.concat([CONTEXT, encoded])), certificates };
}

export interface ExpectedSigner {
  readonly nodeId: string;
  readonly clusterId: string | undefined;
  readonly rootPem: string;
  /** The time in milliseconds since 1970. */
  readonly nowMs: number;
}

/** Checks that a node has signed the states. @throws Error that says why not */
export function verifyStates(signed: SignedStates, { nodeId, clusterId, rootPem, nowMs }: ExpectedSigner): void {
  if (signed.certificates.length > MAX_CERTIFICATES) throw new Error(`more than ${MAX_CERTIFICATES} certificates`);
  const certificatePem = signed.certificates.map((der) => encodePem("CERTIFICATE", der)).join("");
  const [leaf] = checkChain({ certificatePem, rootPem, nowMs, expected: { nodeId, clusterId } });
  const key = readPublicKey(leaf!.publicKeyDer);
  if (!isSignedBy(key, algorithmOf(key), Buffer.concat([CONTEXT, signed.states]), signed.signature)) {
    throw new Error("the signature is wrong");
  }
}
