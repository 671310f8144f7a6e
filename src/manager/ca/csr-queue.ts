/**
 * The CSR queue checks certificate requests. Each check blocks the event loop for most of a millisecond, and a thousand requests may arrive in one
 * turn of it. The queue is bounded: further callers are rejected.
 */
import { invalidArgument, resourceExhausted } from "../../rpc/status-error.js";
import { AdmissionQueue } from "../../security/admission-queue.js";
import { type CertificateRequest, CsrError, readCsr } from "../../security/pki/csr.js";

/** This many checks block one turn of the event loop for a few milliseconds only. */
const CHECKS_PER_TURN = 4;
/** The queue has room for twice the thousand nodes that may join at once, and bounds memory beyond that. */
const MAX_WAITING = 2000;

export class CsrQueue {
  readonly #admissionQueue = new AdmissionQueue<() => void>(CHECKS_PER_TURN, (check) => check());

  /**
   * Parses and verifies a certificate signing request when its turn comes.
   * @throws StatusError INVALID_ARGUMENT for an invalid request; RESOURCE_EXHAUSTED when too many wait
   */
  check(csrPem: string): Promise<CertificateRequest> {
    if (this.#admissionQueue.size >= MAX_WAITING) {
      return Promise.reject(
        resourceExhausted(`${MAX_WAITING} certificate requests are already pending: try again later`),
      );
    }
    return new Promise((resolve, reject) => {
      this.#admissionQueue.enter(() => {
        try {
          resolve(readCsr(csrPem));
        } catch (error) {
          reject(error instanceof CsrError ? invalidArgument(`invalid argument: ${error.message}`) : error);
        }
      });
    });
  }
}
