/** Remembers the nodes whose certificates a listener has rejected, so that they are not taken for switched off. */
import type { TLSSocket } from "node:tls";
import { attempt } from "../../async/attempt.js";
import type { CertificateSubject } from "../../rpc/peer-certificate.js";
import { checkChain } from "../pki/chain.js";
import { roleOfOrganizationalUnit } from "../pki/distinguished-name.js";
import { encodePem } from "../pki/pem.js";
import { verifyErrorText } from "./verify-error.js";

export interface Rejection {
  /** OpenSSL's words. */
  readonly reason: string;
  /** In milliseconds since 1970. */
  readonly atMs: number;
}

/** What a manager knows of handshakes that fail. */
export interface HandshakeFailures {
  /** Returns the last rejection of a node's certificate, unless one for the same role was accepted since. */
  ofNode(nodeId: string): Rejection | undefined;
  /** Returns why the certificate that this manager presents fails a handshake. */
  own(): string | undefined;
}

/** More than a cluster has nodes. The oldest entry is dropped. */
const MAX_NODES = 5000;

export class RejectedNodes {
  readonly #byNode = new Map<string, Rejection & { readonly unit: string | undefined }>();

  get(nodeId: string): Rejection | undefined {
    return this.#byNode.get(nodeId);
  }

  /**
   * Records a rejection by OpenSSL. Anybody can present any name, so it counts only if one of the roots has signed the
   * certificate. The handshake has proved that the peer has its key.
   * @returns the node's id; undefined for any other peer
   */
  rejected(socket: TLSSocket, rootPem: string, atMs: number): string | undefined {
    const { raw, issuerCertificate } = socket.getPeerCertificate(true);
    const certificatePem = [raw, issuerCertificate?.raw]
      .map((der) => (der ? encodePem("CERTIFICATE", der) : ""))
      .join("");
    const subject = attempt(() => checkChain({ certificatePem, rootPem }))?.[0]?.subject;
    const { commonName: nodeId, organizationalUnit: unit } = subject ?? {};
    if (!nodeId || roleOfOrganizationalUnit(unit) === undefined) return undefined;
    this.#byNode.delete(nodeId);
    this.#byNode.set(nodeId, { reason: verifyErrorText(socket), atMs, unit });
    if (this.#byNode.size > MAX_NODES) this.#byNode.delete(this.#byNode.keys().next().value!);
    return nodeId;
  }

  /** The agent and the manager of a node have a certificate each, and one says nothing of the other. */
  accepted({ nodeId, organizationalUnit }: CertificateSubject): void {
    if (this.#byNode.get(nodeId)?.unit === organizationalUnit) this.#byNode.delete(nodeId);
  }
}
