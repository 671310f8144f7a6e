/** Credentials for channels to managers, which verify the manager. Each connection uses the roots and the certificate of that moment. */

import type { Socket } from "node:net";
import { checkServerIdentity, connect, type PeerCertificate, type SecureContext, type TLSSocket } from "node:tls";
import { ConnectingCredentials } from "./channel-connector.js";
import { crossSignedRootOf } from "./cross-signed-peer.js";
import type { TicketCache } from "./ticket-cache.js";
import { verifyErrorCode } from "./verify-error.js";

/** The name that every manager's certificate carries, however the manager is reached. */
export const MANAGER_NAME = "swarm-manager";
/** The time limit of a handshake. It equals the listener's, after which the manager closes the connection anyway. */
const HANDSHAKE_TIMEOUT_MS = 10_000;
/** OpenSSL's own words for these codes, by which callers recognize a wrong clock. */
const VALIDITY_ERRORS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "certificate has expired",
  CERT_NOT_YET_VALID: "certificate is not yet valid",
};

/** Whether a call has failed because of the manager's expired certificate. gRPC passes on only the text of the error. */
export function isExpiredPeer(message: string): boolean {
  return message.includes(VALIDITY_ERRORS.CERT_HAS_EXPIRED!);
}

/** The TLS settings with which a client establishes a connection. */
export interface ClientTlsSettings {
  readonly context: SecureContext;
  readonly tickets: TicketCache;
  /** The roots of the context; without them only OpenSSL verifies. */
  readonly rootPem?: string;
  /** The cluster's id. A manager of another cluster is rejected even when its root is trusted. */
  readonly organization: string | undefined;
}

export class VerifyingCredentials extends ConnectingCredentials {
  readonly #settings: () => ClientTlsSettings | undefined;

  /**
   * Creates credentials that look up their TLS settings anew for each connection.
   * @param settings called for each connection; returns undefined while there is nothing to verify managers with
   */
  constructor(settings: () => ClientTlsSettings | undefined) {
    super();
    this.#settings = settings;
  }

  protected override async secure(socket: Socket, target: string): Promise<TLSSocket> {
    const settings = this.#settings();
    if (!settings) throw new Error("this node has no certificate yet");
    return secure(socket, settings, target);
  }
}

/**
 * Performs the client's TLS handshake and verifies the manager.
 * @param target the server that the socket is connected to; a ticket is used only for the server that issued it
 */
function secure(socket: Socket, settings: ClientTlsSettings, target: string): Promise<TLSSocket> {
  const { context, tickets } = settings;
  const session = tickets.take(target);
  const secured = connect({
    socket,
    secureContext: context,
    servername: MANAGER_NAME,
    ALPNProtocols: ["h2"],
    // Nothing is sent before rejectionOf has checked both the chain and the names.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
    ...(session ? { session } : {}),
  });
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => secured.destroy(new Error("the TLS handshake timed out")), HANDSHAKE_TIMEOUT_MS);
    // This listener stays for as long as the socket exists. Later users of the socket learn of errors when it closes.
    secured.on("error", (error) => {
      clearTimeout(timer);
      reject(error);
    });
    secured.once("close", () => {
      clearTimeout(timer);
      reject(new Error("the peer closed the connection during the TLS handshake"));
    });
    secured.once("secureConnect", () => {
      clearTimeout(timer);
      // The negotiated protocol is not checked: only HTTP/2 is offered, and dockerd names none once its certificate or its root has changed.
      const rejection = rejectionOf(secured, settings);
      if (rejection) {
        secured.destroy(rejection);
        return;
      }
      // A resumed session repeats OpenSSL's verdict, and has no chain to verify in another way.
      if (secured.authorized) secured.on("session", (ticket) => tickets.keep(target, ticket));
      resolve(secured);
    });
  });
}

/** Returns why the peer is not a manager of the cluster; undefined when it is. */
function rejectionOf(socket: TLSSocket, { rootPem, organization }: ClientTlsSettings): Error | undefined {
  if (!socket.authorized && !(rootPem && crossSignedRootOf(socket, { rootPem, nowMs: Date.now() }))) {
    const code = verifyErrorCode(socket);
    return new Error(
      VALIDITY_ERRORS[code] ?? `unable to verify the manager's certificate with this cluster's root CA (${code})`,
    );
  }
  // Its names were checked before its ticket was kept.
  if (socket.isSessionReused()) return undefined;
  const certificate = socket.getPeerCertificate();
  return checkServerIdentity(MANAGER_NAME, certificate) ?? checkCluster(certificate, organization);
}

function checkCluster({ subject }: PeerCertificate, organization: string | undefined): Error | undefined {
  if (organization === undefined || subject.O === organization) return undefined;
  return new Error(`that manager belongs to cluster ${subject.O}, but this node belongs to ${organization}`);
}
