/**
 * Authenticates remote clients by client certificates of the cluster. Node certificates have the same root, and are refused by their organizational
 * unit. Only a manager knows which certificates were revoked.
 */
import type { Server } from "node:https";
import type { Certificate, TLSSocket } from "node:tls";
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { AuthorName } from "../../model/history/author.js";
import { clientCertificates } from "../../model/labels/client-labels.js";
import type { Connection } from "../../operations/connection.js";
import { currentCluster } from "../../operations/objects.js";
import { ApiError } from "../route.js";
import { endWithAccess } from "./end-with-access.js";
import type { NodeInfoCache } from "./node-info-cache.js";
import type { Access } from "./read-only.js";

export interface ClientAuthenticatorOptions {
  readonly facts: NodeInfoCache;
  readonly manager: Connection;
  readonly server: ServerKey;
  /** The organizational units of certificates with full access, and of those that may only read. */
  readonly units: { readonly full: string; readonly readOnly: string; readonly limited?: string };
}

export interface ServerKey {
  readonly keyPem: string;
  readonly certificatePem: string;
}

/** How long the list of valid certificates is cached: a burst of requests shares one lookup, and a revocation is delayed no longer than this. */
const CACHED_FOR_MS = 500;

export class ClientAuthenticator {
  readonly #options: ClientAuthenticatorOptions;
  readonly #admitted = new WeakSet<TLSSocket>();
  #cluster: Promise<Cluster> | undefined;
  #roots = "";

  constructor(options: ClientAuthenticatorOptions) {
    this.#options = options;
  }

  get tls() {
    const { keyPem, certificatePem } = this.#options.server;
    // An empty list trusts nobody; without a list, Node would trust its built-in public CAs.
    const ca = this.#roots === "" ? [] : this.#roots;
    return {
      key: keyPem,
      cert: certificatePem,
      ca,
      minVersion: "TLSv1.2",
      requestCert: true,
      rejectUnauthorized: true,
    } as const;
  }

  /** Updates the server to the cluster's current root certificates. */
  async renewRoots(server: Server): Promise<void> {
    const { rootCa } = await this.#options.facts.info();
    const roots = Buffer.from(rootCa).toString("utf8");
    if (roots === this.#roots) return;
    this.#roots = roots;
    server.setSecureContext(this.tls);
  }

  /**
   * Returns the access level that the client's certificate grants. The connection is closed when the certificate stops being valid.
   * @throws ApiError for a certificate that is not a client's, or not any more
   */
  async authenticate(socket: TLSSocket): Promise<Access> {
    const subject = socket.getPeerCertificate().subject ?? {};
    const access = await this.#accessOf(subject);
    if (!this.#admitted.has(socket)) endWithAccess(socket, () => this.#accessOf(subject));
    this.#admitted.add(socket);
    return access;
  }

  async #accessOf({ O: organization, OU: unit, CN: id }: Partial<Certificate>): Promise<Access> {
    const { facts, units } = this.#options;
    const isReadOnly = unit === units.readOnly;
    if (!isReadOnly && unit !== units.full)
      throw new ApiError(
        403,
        unit === units.limited
          ? "a client certificate that is limited to a stack or to services works only with tsctl, not with the Docker API"
          : "not a client certificate",
      );
    if (!(await facts.isManager())) {
      throw new ApiError(
        503,
        "this node is not a manager and cannot check whether the certificate was revoked; connect to a manager",
      );
    }
    const isValidIn = (cluster: Cluster): boolean =>
      clientCertificates(cluster.spec?.annotations?.labels).some(
        (one) =>
          one.id === id && cluster.id === organization && one.isReadOnly === isReadOnly && one.expiresMs > Date.now(),
      );
    // The certificate may be newer than the cached list.
    if (!isValidIn(await this.#cachedCluster()) && !isValidIn(await this.#readCluster()))
      throw new ApiError(
        403,
        "this client certificate was revoked or has expired; " +
          'create a new certificate on a manager with "tsctl cluster client-certificate NAME"',
      );
    return isReadOnly ? "read" : "all";
  }

  /** Names the certificate of a client that was authenticated. */
  async identify(socket: TLSSocket): Promise<AuthorName> {
    const id = String(socket.getPeerCertificate().subject.CN);
    const known = clientCertificates((await this.#cachedCluster()).spec?.annotations?.labels);
    return { kind: "certificate", name: known.find((one) => one.id === id)?.name ?? id };
  }

  #cachedCluster(): Promise<Cluster> {
    return this.#cluster ?? this.#readCluster();
  }

  #readCluster(): Promise<Cluster> {
    const cluster = currentCluster(this.#options.manager);
    this.#cluster = cluster;
    const forget = () => {
      if (this.#cluster === cluster) this.#cluster = undefined;
    };
    cluster.then(() => setTimeout(forget, CACHED_FOR_MS).unref(), forget);
    return cluster;
  }
}
