/**
 * Listens on a port that nodes connect to. A connection is passed on only when its TLS handshake is complete, its certificate is verified
 * and it is counted. Certificates are requested but not required, which is the only way to admit nodes that are to get their first one. A
 * client that presents one that does not verify is not treated like such a node.
 */

import { createServer, type Server, type Socket } from "node:net";
import {
  createServer as createTlsServer,
  type PeerCertificate,
  type TLSSocket,
  type Server as TlsServer,
} from "node:tls";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Log } from "../../log/log.js";
import { type CertificateSubject, subjectOf } from "../../rpc/peer-certificate.js";
import { AdmissionQueue } from "../admission-queue.js";
import { ORGANIZATIONAL_UNIT } from "../pki/distinguished-name.js";
import { crossSignedRootOf } from "./cross-signed-peer.js";
import { RejectedNodes, type Rejection } from "./rejected-nodes.js";
import {
  type AdmittedConnection,
  type ConnectionLimits,
  DEFAULT_CONNECTION_LIMITS,
  type Limit,
  TlsConnectionLimiter,
} from "./tls-connection-limiter.js";
import type { TlsIdentity } from "./tls-identity.js";
import { verifyErrorCode } from "./verify-error.js";

export interface ListenerTimeouts {
  /** The time limit of a handshake, from its first byte to its last, however slowly they arrive. */
  readonly handshakeMs: number;
  /** How long a connection without a certificate may last, whatever it does. */
  readonly anonymousMs: number;
  /** How long a client may resume a session without the handshake's signatures. */
  readonly ticketMs: number;
}

/**
 * A handshake has time to wait in the admission queue, and an anonymous client to join, while idle clients soon release their quota. The lifetime
 * of tickets trades cheap reconnects against how long a verified chain is relied on.
 */
const DEFAULT_LISTENER_TIMES: ListenerTimeouts = {
  handshakeMs: 10_000,
  anonymousMs: 60_000,
  ticketMs: 3_600_000,
};

/** The reason why a connection was rejected. */
export type Refusal = Limit | "handshake" | "handshakeTimeout" | "certificate" | "protocol" | "noIdentity";

/** What the log says of a connection. */
const OUTCOMES: Readonly<Record<Refusal, string>> = {
  total: "was refused, because too many connections are open",
  handshakes: "was refused, because too many TLS handshakes are in progress",
  handshakesPerAddress: "was refused, because that address has too many TLS handshakes in progress",
  anonymous: "was refused, because too many connections without a certificate are open",
  anonymousPerAddress: "was refused, because that address has too many connections without a certificate",
  perNode: "was refused, because that node has too many connections",
  handshake: "failed during the TLS handshake",
  handshakeTimeout: "was closed, because its TLS handshake took too long",
  certificate: "was refused because of its certificate",
  protocol: "was refused, because the client does not use HTTP/2",
  noIdentity: "was refused, because this node has no certificate yet",
};
/** Node's error for a client that disconnects during the handshake. */
const HUNG_UP = "socket hang up";

export interface TlsListenerOptions {
  readonly identity: TlsIdentity;
  /** Called with each connection that was admitted. @param certificate the subject of a verified peer */
  readonly enter: (socket: TLSSocket, certificate: CertificateSubject | undefined) => void;
  readonly limits?: Partial<ConnectionLimits>;
  readonly times?: Partial<ListenerTimeouts>;
  /** Returns the current time in milliseconds since 1970. */
  readonly now?: () => number;
  readonly log: Log;
}

interface Connection extends AdmittedConnection {
  readonly raw: Socket;
  readonly stopTimer: () => void;
  certificate?: CertificateSubject;
  isExpelled?: boolean;
}

/** A manager may have asked for its own removal, so its connection stays this long for the answer. New calls are refused meanwhile. */
const LAST_ANSWER_MS = 3000;
/** Each reason for rejecting connections is logged at most once in this time, so that a flood of connections shows in the log without filling it. */
const LOG_INTERVAL_MS = 10_000;
/**
 * How many handshakes begin in each turn of the event loop. A handshake, and what follows from it, blocks the loop for some milliseconds,
 * and Raft's heartbeats must get through in between.
 */
const HANDSHAKES_PER_TURN = 2;

export class TlsListener {
  readonly #options: TlsListenerOptions;
  readonly #times: ListenerTimeouts;
  readonly #limiter: TlsConnectionLimiter;
  readonly #listener: Server;
  readonly #tls: TlsServer;
  readonly #connections = new Map<string, Connection>();
  readonly #refusals = new Map<Refusal, number>();
  readonly #logged = new Map<Refusal, number>();
  readonly #rejected = new RejectedNodes();
  readonly #now: () => number;
  readonly #unsubscribe: () => void;
  /** The last intermediate that was verified in place of OpenSSL. */
  #crossSignedPem: string | undefined;
  readonly #admissionQueue = new AdmissionQueue<Socket>(HANDSHAKES_PER_TURN, (raw) => {
    if (!raw.destroyed) this.#tls.emit("connection", raw);
  });

  constructor(options: TlsListenerOptions) {
    this.#options = options;
    this.#now = options.now ?? Date.now;
    this.#times = { ...DEFAULT_LISTENER_TIMES, ...options.times };
    this.#limiter = new TlsConnectionLimiter({ ...DEFAULT_CONNECTION_LIMITS, ...options.limits });
    this.#listener = createServer({ noDelay: true, pauseOnConnect: false }, (raw) => this.#accept(raw));
    const { identity } = options;
    this.#tls = createTlsServer({
      ...identity.serverContext,
      requestCert: true,
      rejectUnauthorized: false,
      ALPNProtocols: ["h2"],
      sessionTimeout: Math.ceil(this.#times.ticketMs / 1000),
    });
    this.#unsubscribe = identity.onChange(() => this.#tls.setSecureContext(this.#context()));
    this.#tls.on("secureConnection", (socket) => this.#secured(socket));
    this.#tls.on("tlsClientError", (error, socket) => {
      this.#refuse("handshake", socket.remoteAddress, (error as Error).message);
      socket.destroy();
    });
  }

  /**
   * Starts to accept connections.
   * @returns the port
   * @throws Error of the system, with its code
   */
  listen(host: string, port: number): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#listener.once("error", reject);
      this.#listener.listen({ host, port, backlog: 4096 }, () => {
        this.#listener.off("error", reject);
        resolve((this.#listener.address() as { port: number }).port);
      });
    });
  }

  /** Accepts no new connections; established ones stay. */
  stopListening(): void {
    this.#listener.close();
  }

  /** Ends every connection at once. */
  close(): void {
    this.#unsubscribe();
    this.#listener.close();
    for (const { raw } of [...this.#connections.values()]) raw.destroy();
  }

  /** Closes the connections of all peers for which `isOut` returns true. */
  expel(isOut: (certificate: CertificateSubject) => boolean): void {
    for (const connection of [...this.#connections.values()]) {
      const { raw, certificate, isExpelled } = connection;
      if (!certificate || isExpelled || !isOut(certificate)) continue;
      connection.isExpelled = true;
      if (certificate.organizationalUnit === ORGANIZATIONAL_UNIT[NodeRole.MANAGER])
        this.#endAfter(connection, LAST_ANSWER_MS);
      else raw.destroy();
    }
  }

  /** The numbers of connections at present, and how many were rejected so far. */
  get counts() {
    return { ...this.#limiter.counts, refused: Object.fromEntries(this.#refusals) as Partial<Record<Refusal, number>> };
  }

  /** Returns when and why the certificate of a node was last rejected. */
  rejectionOf(nodeId: string): Rejection | undefined {
    return this.#rejected.get(nodeId);
  }

  #context() {
    return { ...this.#options.identity.serverContext, sessionTimeout: Math.ceil(this.#times.ticketMs / 1000) };
  }

  #accept(raw: Socket): void {
    const peer = raw.remoteAddress;
    // The peer has already disconnected.
    if (peer === undefined) {
      raw.destroy();
      return;
    }
    if (!this.#options.identity.current) {
      this.#refuse("noIdentity", peer);
      raw.destroy();
      return;
    }
    const admitted = this.#limiter.open(peer);
    if (typeof admitted === "string") {
      this.#refuse(admitted, peer);
      raw.destroy();
      return;
    }
    const key = keyOf(raw);
    const timer = setTimeout(() => {
      this.#refuse("handshakeTimeout", peer);
      raw.destroy();
    }, this.#times.handshakeMs);
    const connection: Connection = { ...admitted, raw, stopTimer: () => clearTimeout(timer) };
    this.#connections.set(key, connection);
    raw.once("close", () => {
      connection.stopTimer();
      this.#limiter.closed(connection);
      this.#connections.delete(key);
    });
    // While the socket is in the admission queue, nothing else listens for its errors.
    raw.on("error", () => raw.destroy());
    this.#admissionQueue.enter(raw);
  }

  #secured(socket: TLSSocket): void {
    // The user of the socket learns when it closes. An error without a listener would end the process.
    socket.on("error", () => socket.destroy());
    const connection = this.#connections.get(keyOf(socket));
    if (!connection) {
      socket.destroy();
      return;
    }
    connection.stopTimer();
    const peer = socket.remoteAddress;
    const presented = socket.getPeerCertificate() as PeerCertificate | undefined;
    const certificate = presented?.raw ? presented : undefined;
    const problem = certificate && this.#problemOf(socket, certificate);
    if (problem) {
      this.#refuse("certificate", peer, problem);
      connection.raw.destroy();
      return;
    }
    // dockerd offers no protocol once its certificate or its root has changed, and Node's HTTP/2 server closes a socket that names none.
    socket.alpnProtocol ||= "h2";
    if (socket.alpnProtocol !== "h2") {
      this.#refuse("protocol", peer);
      connection.raw.destroy();
      return;
    }
    const subject = certificate && subjectOf(certificate);
    const limit = this.#limiter.verified(connection, subject?.nodeId);
    if (limit) {
      this.#refuse(limit, subject?.nodeId ?? peer);
      connection.raw.destroy();
      return;
    }
    if (subject) connection.certificate = subject;
    else this.#endAfter(connection, this.#times.anonymousMs);
    if (subject) this.#rejected.accepted(subject);
    if (certificate) rememberCertificate(socket, certificate);
    this.#options.enter(socket, subject);
  }

  /**
   * Returns what is wrong with a certificate. A resumed session has the certificate that was verified when it began, so its validity is
   * checked again.
   */
  #problemOf(socket: TLSSocket, { valid_from, valid_to }: PeerCertificate): string | undefined {
    const now = this.#now();
    if (!socket.authorized) {
      const { rootPem } = this.#options.identity.current!;
      const crossSignedPem = crossSignedRootOf(socket, { rootPem, nowMs: now, knownPem: this.#crossSignedPem });
      if (!crossSignedPem) {
        const nodeId = this.#rejected.rejected(socket, rootPem, now);
        return `verification failed: ${verifyErrorCode(socket)}${nodeId ? `, for node ${nodeId}` : ""}`;
      }
      this.#crossSignedPem = crossSignedPem;
    }
    if (!(now <= Date.parse(valid_to))) return `it expired on ${valid_to}`;
    if (!(now >= Date.parse(valid_from))) return `it is not valid before ${valid_from}`;
    return undefined;
  }

  #endAfter({ raw }: Connection, ms: number): void {
    const timer = setTimeout(() => raw.destroy(), ms);
    raw.once("close", () => clearTimeout(timer));
  }

  /** Counts every rejected connection, and logs one now and then. */
  #refuse(refusal: Refusal, who: string | undefined, why?: string): void {
    const count = (this.#refusals.get(refusal) ?? 0) + 1;
    this.#refusals.set(refusal, count);
    const now = performance.now();
    const last = this.#logged.get(refusal);
    if (last !== undefined && now - last < LOG_INTERVAL_MS) return;
    this.#logged.set(refusal, now);
    const cause = why && why !== HUNG_UP ? `: ${why}` : "";
    const outcome = why === HUNG_UP ? "was closed by the client during the TLS handshake" : OUTCOMES[refusal];
    this.#options.log(
      `a connection from ${who ?? "an unknown address"} ${outcome}${cause} (${count} of this kind so far)`,
      "warning",
    );
  }
}

/** Returns the key of a connection, made of both of its ends: no two open connections have the same. */
function keyOf({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}

/**
 * Caches the verified certificate of a socket. gRPC asks the socket for it at each call, and reading a certificate costs more than many calls do.
 */
function rememberCertificate(socket: TLSSocket, certificate: PeerCertificate): void {
  // gRPC ignores the certificate of a socket that OpenSSL has not authorized.
  socket.authorized = true;
  socket.getPeerCertificate = (() => certificate) as TLSSocket["getPeerCertificate"];
}
