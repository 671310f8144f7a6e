/**
 * Serves the manager's TCP port. Each kind of peer gets a gRPC server with its own connection limits: almost nothing without a certificate, what an
 * agent or a user needs for workers and clients, and for a manager enough to forward the calls of others. Every call is authorized before its handler
 * runs.
 */

import {
  type ChannelOptions,
  type ConnectionInjector,
  Server,
  ServerCredentials,
  type ServiceDefinition,
  type UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { AllowedRoles } from "../../api/generated/tswarm/v1/authorization.js";
import { isRaftMethod } from "../../raft/transport/raft-services.js";
import { admission, clientAdmission } from "../../rpc/admission.js";
import type { CertificateSubject } from "../../rpc/peer-certificate.js";
import type { CallContext } from "../../rpc/server-call.js";
import { permissionDenied, resourceExhausted } from "../../rpc/status-error.js";
import {
  CLIENT_WINDOW_BYTES,
  MANAGER_WINDOW_BYTES,
  SERVER_OPTIONS,
  WORKER_WINDOW_BYTES,
  widenWindows,
} from "../../rpc/transport-options.js";
import { AttemptLimiter, type AttemptLimits } from "../../security/attempt-limiter.js";
import { Authorizer, allowedRoles } from "../../security/authorizer.js";
import type { CallerIdentity } from "../../security/identity.js";
import { CLIENT_UNIT, INTERIM_UNIT, LIMITED_UNIT, ORGANIZATIONAL_UNIT } from "../../security/pki/distinguished-name.js";
import type { Rejection } from "../../security/tls/rejected-nodes.js";
import { TlsListener, type TlsListenerOptions } from "../../security/tls/tls-listener.js";
import type { KnownClients } from "../clients/known-clients.js";

export interface RemoteServerOptions extends Omit<TlsListenerOptions, "enter"> {
  /** Identifies the callers. */
  readonly callers: CallerIdentity;
  /** Admits people with a certificate of their own; nobody is admitted when this is absent. */
  readonly clients?: Pick<KnownClients, "admit">;
  /** Overrides the connection limits for kinds of peers. */
  readonly visitors?: Partial<Record<PeerKind, Partial<PeerConnectionLimits>>>;
  /** Limits the calls without a certificate from one address. */
  readonly anonymousCalls?: AttemptLimits;
}

/** The kind of peer on a connection, according to its certificate. */
export type PeerKind = "anonymous" | "worker" | "manager" | "client" | "reader" | "limited";

/** These limits apply to one connection. */
export interface PeerConnectionLimits {
  /** The number of concurrent calls. */
  readonly streams: number;
  readonly messageBytes: number;
  /** The size of one call's headers. */
  readonly headerBytes: number;
  /** How many bytes the client may send before they are read; HTTP/2's default when absent. */
  readonly windowBytes?: number;
  /** How long a connection may have no call before it is closed. */
  readonly idleMs?: number;
}

const LIMITS: Readonly<Record<PeerKind, PeerConnectionLimits>> = {
  // A node that joins sends one certificate request and gets one answer.
  anonymous: { streams: 16, messageBytes: 64 * 1024, headerBytes: 8192, idleMs: 10_000 },
  // A worker has a session, its assignments, the link, reports, and one stream for each log that somebody reads.
  worker: { streams: 512, messageBytes: 16 * 1024 * 1024, headerBytes: 16_384, windowBytes: WORKER_WINDOW_BYTES },
  // A person runs commands, some of them at the same time.
  client: { streams: 512, messageBytes: 16 * 1024 * 1024, headerBytes: 16_384, windowBytes: CLIENT_WINDOW_BYTES },
  reader: { streams: 512, messageBytes: 64 * 1024, headerBytes: 16_384 },
  // A pipeline sends specifications and the parts of layers.
  limited: { streams: 512, messageBytes: 4 * 1024 * 1024, headerBytes: 16_384, windowBytes: CLIENT_WINDOW_BYTES },
  // A manager forwards the streams of all agents that are connected to it.
  manager: {
    streams: 200_000,
    messageBytes: SERVER_OPTIONS["grpc.max_receive_message_length"]!,
    headerBytes: 64 * 1024,
    windowBytes: MANAGER_WINDOW_BYTES,
  },
};

/** A thousand nodes behind one address may join at once, with some calls each; after that, 200 calls a second are allowed. */
const ANONYMOUS_CALLS: AttemptLimits = { burst: 5000, refillMs: 5 };
/** The grace period at shutdown. It lets unary calls finish, and is short because open streams would never end by themselves. */
const SHUT_DOWN_MS = 500;

const NO_CLIENTS: Pick<KnownClients, "admit"> = {
  admit: () => {
    throw permissionDenied("client certificates are not accepted here");
  },
};

interface PeerServer {
  readonly server: Server;
  readonly injector: ConnectionInjector;
}

export class RemoteServer {
  readonly #servers: Readonly<Record<PeerKind, PeerServer>>;
  readonly #listener: TlsListener;

  constructor(options: RemoteServerOptions) {
    const authorizer = new Authorizer(options.callers, isRaftMethod);
    const calls = new AttemptLimiter(options.anonymousCalls ?? ANONYMOUS_CALLS, () => performance.now());
    const admit = (context: CallContext) => {
      if (!context.certificate && !calls.take(context.peer)) {
        throw resourceExhausted("too many requests without a certificate from this address: try again later");
      }
      authorizer.admit(context);
    };
    const serverFor = (kind: PeerKind): PeerServer => {
      const limits = { ...LIMITS[kind], ...options.visitors?.[kind] };
      const interceptor = isClientKind(kind)
        ? clientAdmission(
            ({ certificate }) => (options.clients ?? NO_CLIENTS).admit(certificate),
            limits.headerBytes,
            options.log,
          )
        : admission(admit, limits.headerBytes, options.log);
      const server = new Server({ ...optionsFor(limits), interceptors: [interceptor] });
      const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
      if (limits.windowBytes !== undefined) widenWindows(server, limits.windowBytes);
      return { server, injector };
    };
    this.#servers = {
      anonymous: serverFor("anonymous"),
      worker: serverFor("worker"),
      manager: serverFor("manager"),
      client: serverFor("client"),
      reader: serverFor("reader"),
      limited: serverFor("limited"),
    };
    this.#listener = new TlsListener({
      ...options,
      enter: (socket, certificate) => this.#servers[peerKindOf(certificate)].injector.injectConnection(socket),
    });
  }

  /**
   * Adds a service for nodes and managers.
   * @throws Error when no rule says who may call one of its RPCs
   */
  addService(definition: ServiceDefinition, implementation: UntypedServiceImplementation): void {
    for (const { path } of Object.values(definition)) {
      if (allowedRoles(path) === AllowedRoles.ROLES_UNSPECIFIED) throw new Error(`no authorization rule for ${path}`);
    }
    for (const [kind, { server }] of Object.entries(this.#servers)) {
      if (!isClientKind(kind as PeerKind)) server.addService(definition, implementation);
    }
  }

  /** The server for the services that people with a client certificate may call. */
  get clientHost(): Pick<Server, "addService"> {
    return this.#servers.client.server;
  }

  /** The server for the services that people may call whose certificate only allows reading. */
  get readerHost(): Pick<Server, "addService"> {
    return this.#servers.reader.server;
  }

  /** The server for the certificates that may only deploy images. */
  get limitedHost(): Pick<Server, "addService"> {
    return this.#servers.limited.server;
  }

  /**
   * Starts listening for TLS connections.
   * @param address for example "0.0.0.0:2377"
   * @returns the port
   * @throws Error of the system, with its code
   */
  listen(address: string): Promise<number> {
    const colon = address.lastIndexOf(":");
    return this.#listener.listen(address.slice(0, colon).replace(/^\[|\]$/g, ""), Number(address.slice(colon + 1)));
  }

  /** Closes the connections for whose certificate `isOut` returns true. */
  expel(isOut: (certificate: CertificateSubject) => boolean): void {
    this.#listener.expel(isOut);
  }

  /** Returns when and why the certificate of a node was last rejected. */
  rejectionOf(nodeId: string): Rejection | undefined {
    return this.#listener.rejectionOf(nodeId);
  }

  /** The number of connections at present, and how many were refused so far, by reason. */
  get counts(): TlsListener["counts"] {
    return this.#listener.counts;
  }

  /** Shuts the server down after a short time in which calls may end. */
  async shutDown(): Promise<void> {
    this.#listener.stopListening();
    await Promise.all(Object.values(this.#servers).map(({ server }) => shutDown(server)));
    this.#listener.close();
  }
}

function peerKindOf(certificate: CertificateSubject | undefined): PeerKind {
  if (!certificate) return "anonymous";
  if (certificate.organizationalUnit === CLIENT_UNIT.full) return "client";
  if (certificate.organizationalUnit === CLIENT_UNIT.readOnly) return "reader";
  if (certificate.organizationalUnit === LIMITED_UNIT) return "limited";
  if (certificate.organizationalUnit === INTERIM_UNIT) return "manager";
  return certificate.organizationalUnit === ORGANIZATIONAL_UNIT[NodeRole.MANAGER] ? "manager" : "worker";
}

function isClientKind(kind: PeerKind): boolean {
  return kind === "client" || kind === "reader" || kind === "limited";
}

function optionsFor({ streams, messageBytes, idleMs }: PeerConnectionLimits): ChannelOptions {
  return {
    ...SERVER_OPTIONS,
    // Channelz is off, because nobody reads its counts and each call would pay for them; the listener ends connections.
    "grpc.enable_channelz": 0,
    "grpc.max_concurrent_streams": streams,
    "grpc.max_receive_message_length": messageBytes,
    ...(idleMs === undefined ? {} : { "grpc.max_connection_idle_ms": idleMs }),
  };
}

/** Shuts a server down after a short time in which calls may end. */
export function shutDown(server: Server): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      server.forceShutdown();
      resolve();
    }, SHUT_DOWN_MS);
    server.tryShutdown(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}
