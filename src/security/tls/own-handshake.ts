/** Keeps a node from relying on a certificate with which no handshake succeeds. */
import type { NodeCertificate } from "../node-certificate/node-certificate.js";
import { handshakeFault } from "./trial-handshake.js";

/** Refuses a new certificate that would cut the node off. @throws Error */
export async function requireHandshake(certificate: NodeCertificate): Promise<void> {
  const fault = await handshakeFault(certificate);
  if (fault === undefined) return;
  throw new Error(
    `the new certificate fails a TLS handshake (${fault}); to replace the root CA, run "tsctl ca --rotate"`,
  );
}

/** Tries each certificate that a node holds once, and remembers the result for the last one. */
export class OwnHandshake {
  #last:
    | { readonly certificate: NodeCertificate; readonly done: Promise<void>; fault?: string | undefined }
    | undefined;

  /** Resolves when {@link faultOf} knows the certificate. */
  try(certificate: NodeCertificate): Promise<void> {
    if (this.#last?.certificate === certificate) return this.#last.done;
    const done = handshakeFault(certificate).then((fault) => {
      if (this.#last?.certificate === certificate) this.#last.fault = fault;
    });
    this.#last = { certificate, done };
    return done;
  }

  /** @returns undefined for a certificate that works, or has not been tried */
  faultOf(certificate: NodeCertificate): string | undefined {
    return this.#last?.certificate === certificate ? this.#last.fault : undefined;
  }
}
