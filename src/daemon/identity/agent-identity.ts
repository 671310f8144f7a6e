/**
 * Holds and renews the certificate with which the agent identifies itself to the managers, and requests certificates for the node. The agent
 * asks for a worker's certificate, but Docker's CA signs by the node's role: on a manager node it may hold a manager's, until a demotion.
 */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { IssuanceStatus_State as Issuance, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { TimerClock } from "../../async/clock.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import type { Log } from "../../log/log.js";
import { CertificateRenewer } from "../../security/node-certificate/certificate-renewer.js";
import type { CertificateStore } from "../../security/node-certificate/certificate-store.js";
import { CertificateFilesError, type NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { roleOfOrganizationalUnit } from "../../security/pki/distinguished-name.js";
import { type ParsedCertificate, parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { OwnHandshake, requireHandshake } from "../../security/tls/own-handshake.js";
import { TlsIdentity } from "../../security/tls/tls-identity.js";
import { skipVerifyCredentials } from "../../security/transport.js";
import { type IssuedCertificate, type RenewalEndpoint, renewCertificate, renewExpired } from "./renew-certificate.js";

export interface AgentIdentityOptions {
  readonly store: CertificateStore;
  /** Returns the control socket of this node's own manager, while that answers. */
  readonly localManager: () => string | undefined;
  /** Returns the managers' addresses, "HOST:PORT" each, the best ones first. */
  readonly managers: () => readonly string[];
  readonly clock: TimerClock;
  readonly random: () => number;
  readonly log: Log;
}

export class AgentIdentity {
  readonly tls: TlsIdentity;
  readonly #options: AgentIdentityOptions;
  readonly #renewer: CertificateRenewer;
  readonly #handshake = new OwnHandshake();
  #lastRotation = "";
  /** The role in the node's object, as it was last received. */
  #role: NodeRole | undefined;
  readonly #swarmKitRequests = new KeyedQueue();
  #parsed: { readonly pem: string; readonly facts: ParsedCertificate } | undefined;

  /** Creates the identity; renewal begins with {@link start}. @param certificate the certificate that the store holds */
  constructor(certificate: NodeCertificate, options: AgentIdentityOptions) {
    this.#options = options;
    this.tls = new TlsIdentity(certificate);
    this.#renewer = new CertificateRenewer({
      store: options.store,
      certificate,
      request: async (csrPem) => {
        const issued = await this.#renew(Buffer.from(csrPem));
        return { certificate: issued.certificate.toString(), rootCa: issued.rootCa.toString() };
      },
      nextKey: () => options.store.requestedKey(),
      check: requireHandshake,
      acceptsEitherRole: true,
      clock: options.clock,
      random: options.random,
      onFailure: (error, retryInMs) => {
        const line = `${this.problem ?? "this node's certificate was not renewed"}: ${(error as Error).message}`;
        options.log(`${line}; retrying in ${Math.round(retryInMs / 1000)} s`);
      },
    });
    this.#renewer.onChange((next) => {
      const isSame = next.certificatePem === this.tls.current?.certificatePem;
      this.tls.replace(next);
      const until = new Date(this.expiresAtMs).toISOString();
      options.log(
        isSame ? "updated the trusted root CA certificates" : `this node's certificate is valid until ${until}`,
      );
      if (!this.#exceedsRole) return;
      // It was signed just before a demotion. If the node's role is stale instead, renewing more than once would never end.
      this.#role = undefined;
      void this.#renewer.renewNow();
    });
  }

  /** Starts to renew the certificate when it is due. */
  start(): void {
    if (this.problem) this.#options.log(this.problem);
    this.#renewer.start();
  }

  /** Ends the backoff of an expired or rejected certificate, which has grown while no manager could be asked. */
  renewIfExpired(): void {
    if (this.problem) void this.#renewer.renewNow();
  }

  /** Called when a session has failed. Renews the certificate if that is the cause. */
  async renewIfRejected(): Promise<void> {
    this.renewIfExpired();
    const wasKnown = this.problem !== undefined;
    await this.#handshake.try(this.certificate);
    if (wasKnown || this.problem === undefined) return;
    this.#options.log(this.problem, "warning");
    void this.#renewer.renewNow();
  }

  stop(): Promise<void> {
    return this.#renewer.stop();
  }

  get certificate(): NodeCertificate {
    return this.#renewer.current;
  }

  get clusterId(): string {
    return this.#facts.subject.organization ?? "";
  }

  get expiresAtMs(): number {
    return this.#facts.notAfterMs;
  }

  /** The parsed certificate, which is cached because every status request needs it. */
  get #facts(): ParsedCertificate {
    const pem = this.certificate.certificatePem;
    if (this.#parsed?.pem !== pem) this.#parsed = { pem, facts: parseCertificatePem(pem) };
    return this.#parsed.facts;
  }

  /** Why the managers reject this node, and what to do about it; undefined when all is well. */
  get problem(): string | undefined {
    const { expiresAtMs } = this;
    if (expiresAtMs > this.#options.clock.now()) {
      const fault = this.#handshake.faultOf(this.certificate);
      return fault && `this node's certificate fails TLS handshakes (${fault})`;
    }
    const since = new Date(expiresAtMs).toISOString();
    return `this node's certificate has expired (${since}); the certificate is renewed as soon as the cluster has a leader; if tswarmd's log says that the managers refuse the renewal, run "tsctl leave" and join again with a token`;
  }

  /** Whether a worker holds a manager's certificate, which Docker's managers would honour until it expires. */
  get #exceedsRole(): boolean {
    const held = roleOfOrganizationalUnit(this.#facts.subject.organizationalUnit);
    return this.#role === NodeRole.WORKER && held === NodeRole.MANAGER;
  }

  /** Renews the certificate when the node's object asks for that, or says that the node was demoted. */
  onNode({ id, role, certificate }: Node): void {
    this.#role = role;
    if (this.#exceedsRole) void this.#renewer.renewNow();
    if (certificate?.status?.state !== Issuance.ROTATE) return;
    // The same request may arrive many times; a new request comes with another certificate.
    const rotation = `${id} ${certificate.certificate.toString("base64")}`;
    if (rotation === this.#lastRotation) return;
    this.#lastRotation = rotation;
    this.#options.log("the cluster requested a renewal of this node's certificate");
    void this.#renewer.renewNow();
  }

  /** Adopts the roots that the cluster trusts now. */
  onRoots(rootPem: string): void {
    this.#renewer.trust(rootPem).catch((error: unknown) => {
      if (!(error instanceof CertificateFilesError)) throw error;
      // The certificate was signed by a root that is no longer trusted, so the node needs another one.
      this.#options.log(
        `this node needs a new certificate, because the cluster's root CA certificates have changed: ${error.message}; the node is requesting the new certificate automatically`,
        "warning",
      );
      void this.#renewer.renewNow();
    });
  }

  /** Requests a certificate for the manager of this node, which has none yet. @throws StatusError */
  issueManagerCertificate(csr: Buffer): Promise<IssuedCertificate> {
    return this.#request(NodeRole.MANAGER, csr);
  }

  /** Tries the usual way first even with a certificate that seems useless, because this host's clock may be ahead. */
  async #renew(csr: Buffer): Promise<IssuedCertificate> {
    try {
      return await this.#request(NodeRole.WORKER, csr);
    } catch (error) {
      const managers = this.#options.managers();
      if (!this.problem || managers.length === 0) throw error;
      return await renewExpired(managers, this.certificate, { csr, keyPem: await this.#options.store.requestedKey() });
    }
  }

  #request(role: NodeRole, csr: Buffer): Promise<IssuedCertificate> {
    const { certificatePem, rootPem } = this.certificate;
    const nodeId = parseCertificatePem(certificatePem).subject.commonName ?? "";
    return renewCertificate(this.#endpoints(), { role, csr }, { nodeId, rootPem, requests: this.#swarmKitRequests });
  }

  /**
   * Returns the managers to ask. The node's own manager comes first: it trusts every caller that may open its socket, also one whose
   * certificate has expired.
   */
  #endpoints(): readonly RenewalEndpoint[] {
    const socket = this.#options.localManager();
    const local = socket === undefined ? [] : [{ address: socket, credentials: skipVerifyCredentials() }];
    const credentials = this.tls.channelCredentials();
    return [...local, ...this.#options.managers().map((address) => ({ address, credentials }))];
  }
}
