/** Ends the connections, and with them all calls and streams, of removed nodes and of clients whose certificate was revoked or has expired. */
import type { CertificateSubject } from "../../rpc/peer-certificate.js";
import type { KnownNodes } from "../../security/identity.js";
import type { Store } from "../../store/store.js";
import { isClient, type KnownClients } from "./known-clients.js";

export interface ExpulsionOptions {
  readonly store: Store;
  readonly nodes: KnownNodes;
  readonly clients: KnownClients;
  /** Closes the connections for whose certificate `isOut` returns true. */
  readonly expel: (isOut: (certificate: CertificateSubject) => boolean) => void;
}

/** An expiry changes nothing in the store, and a timer for its moment would miss a step of the clock. */
const EXPIRY_CHECK_MS = 1000;

/** @returns a function that stops it */
export function expelFormerPeers({ store, nodes, clients, expel }: ExpulsionOptions): () => void {
  let valid = clients.validIds().join();
  const expelAll = (): void => {
    valid = clients.validIds().join();
    expel((certificate) =>
      isClient(certificate) ? !clients.isKnown(certificate) : nodes.isRemoved(certificate.nodeId),
    );
  };
  const endWatch = store.watch([{ kind: "cluster" }], expelAll);
  // Only a change closes connections, so that a client that comes later is told why it is refused.
  const timer = setInterval(() => {
    if (clients.validIds().join() !== valid) expelAll();
  }, EXPIRY_CHECK_MS).unref();
  return () => {
    endWatch();
    clearInterval(timer);
  };
}
