/** These types describe requests to an authority that signs certificates, and its results. */
import type { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { CertificateRequest } from "../../security/pki/csr.js";

/** A request to sign the certificate of a node. */
export interface SigningRequest {
  readonly nodeId: string;
  readonly role: NodeRole;
  readonly csrPem: string;
  readonly csr: CertificateRequest;
}

/** The result of a signing request. */
export type Signed =
  /** The certificate as PEM, followed by the cross-signed intermediate during a root rotation. */
  | { readonly kind: "signed"; readonly chainPem: string }
  /** The certificate cannot be signed now: the authority is unreachable, or refuses. */
  | { readonly kind: "failed"; readonly reason: string };
