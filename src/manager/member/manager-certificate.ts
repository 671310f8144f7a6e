/**
 * The manager certificate handles the certificate of a manager over its whole life: it is loaded or requested, presented, renewed, and sealed in the
 * same way as the log's keys.
 */

import type { Cluster, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { IssuanceStatus_State as Issuance, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../async/clock.js";
import { plainConnectionError } from "../../log/connection-error.js";
import type { Log } from "../../log/log.js";
import { LogLockedError } from "../../security/at-rest/unlock-key.js";
import { acceptCertificate, type CertificateAnswer } from "../../security/node-certificate/accept-certificate.js";
import { CertificateRenewer } from "../../security/node-certificate/certificate-renewer.js";
import type { CertificateStore } from "../../security/node-certificate/certificate-store.js";
import {
  CertificateFilesError,
  type NodeCertificate,
  tlsInfoOf,
} from "../../security/node-certificate/node-certificate.js";
import { makeCsr } from "../../security/pki/csr.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { requireHandshake } from "../../security/tls/own-handshake.js";
import type { TlsIdentity } from "../../security/tls/tls-identity.js";
import type { Store } from "../../store/store.js";
import { trustedRoots } from "../ca/cluster-root.js";
import { ManagerStartError } from "../manager-error.js";
import { InterimCertificate, type InterimCertificateOptions } from "./interim-certificate.js";

/** Requests a manager's certificate for this node. */
export type Issue = (csrPem: string) => Promise<CertificateAnswer>;

export interface ManagerCertificateOptions {
  readonly nodeId: string;
  readonly store: CertificateStore;
  /** The TLS identity that presents the certificate. */
  readonly identity: TlsIdentity;
  /** Requests a certificate through the daemon on the same host, while this manager has none that others accept. */
  readonly issue: Issue | undefined;
  /** Requests a certificate with the one that this manager has. */
  readonly renew: Issue;
  readonly clock: Clock;
  readonly random: () => number;
  readonly log: Log;
}

/** The prefix of requests for a certificate of the next root. */
const ROTATION = "rotation ";

export class ManagerCertificate {
  readonly #options: ManagerCertificateOptions;
  #renewer: CertificateRenewer | undefined;
  #interim: InterimCertificate | undefined;
  #endWatch: () => void = () => {};
  #lastReason = "";
  #isSealed = false;

  constructor(options: ManagerCertificateOptions) {
    this.#options = options;
  }

  /** True when the certificate's key needs the unlock key. */
  get isSealed(): boolean {
    return this.#isSealed;
  }

  /** Why the certificate that the manager presents fails handshakes. */
  get fault(): string | undefined {
    return this.#interim?.fault;
  }

  /**
   * Opens the certificate and presents it from now on. The log's keys are open already; when a crash between two writes has left the certificate's
   * key sealed in another way, a new certificate is requested.
   * @param kek what opened the log's keys
   * @param first the certificate of a manager that begins a cluster
   * @throws CertificateFilesError, ManagerStartError
   */
  async open(kek: Uint8Array | undefined, first: NodeCertificate | undefined): Promise<void> {
    const { store, identity } = this.#options;
    if (first) await store.save(first);
    let certificate: NodeCertificate | undefined;
    try {
      certificate = await store.load(kek);
    } catch (error) {
      if (!(error instanceof LogLockedError)) throw error;
      this.#options.log(
        `${error.message}; the Raft log could still be decrypted, so this manager is requesting a new certificate`,
        "warning",
      );
    }
    if (!certificate) {
      certificate = await this.#requestInitial();
      await store.remove();
      await store.reseal(kek);
      await store.save(certificate);
    }
    this.#isSealed = (await store.inspect())?.isSealed ?? false;
    identity.replace(certificate);
  }

  /**
   * Keeps the certificate valid, and trusts the roots that the cluster trusts.
   * @param raft without it, the manager signs no interim certificate
   */
  follow(cluster: Store, raft?: InterimCertificateOptions["raft"]): void {
    const { nodeId, store, identity, clock, random, log } = this.#options;
    const renewer = new CertificateRenewer({
      // The certificate is in use as soon as it is in the files: programs that read them may rely on that, and others may trust nothing else from
      // then on.
      store: {
        save: (next) => store.save(next, () => identity.replace(next)),
        saveRoots: (rootPem) => store.saveRoots(rootPem),
      },
      certificate: identity.current!,
      request: (csrPem) => this.#renew(csrPem),
      check: requireHandshake,
      clock,
      random,
      onFailure: (error, retryInMs) => {
        log(
          `failed to renew the manager's certificate: ${(error as Error).message}; retrying in ${Math.round(retryInMs / 1000)} s`,
        );
      },
    });
    this.#renewer = renewer;
    let loggedPem = identity.current?.certificatePem;
    renewer.onChange((next) => {
      if (next !== identity.current) identity.replace(next);
      this.#interim?.tryRegular();
      if (next.certificatePem === loggedPem) return;
      loggedPem = next.certificatePem;
      const until = new Date(parseCertificatePem(next.certificatePem).notAfterMs).toISOString();
      log(`the manager's certificate is valid until ${until}`);
    });
    const check = () => this.#checkRotation(cluster);
    renewer.onChange(() => {
      // That certificate may have been requested before another root rotation began.
      if (this.#lastReason.startsWith(ROTATION)) this.#lastReason = "";
      check();
    });
    this.#endWatch = cluster.watch([{ kind: "cluster" }, { kind: "node" }], check);
    renewer.start();
    check();
    this.#interim =
      raft && new InterimCertificate({ nodeId, store: cluster, tls: identity, renewer, raft, clock, log });
    this.#interim?.start();
  }

  /** Seals the certificate's key with another unlock key, or with none. */
  async reseal(kek: Uint8Array | undefined): Promise<void> {
    await this.#options.store.reseal(kek);
    this.#isSealed = kek !== undefined;
  }

  /** Resolves when no write is in progress any more. */
  async stop(): Promise<void> {
    this.#endWatch();
    this.#interim?.stop();
    await this.#renewer?.stop();
  }

  async #requestInitial(): Promise<NodeCertificate> {
    const { nodeId, issue, clock } = this.#options;
    if (!issue)
      throw new ManagerStartError(
        "this manager has no certificate, and no tswarmd to ask for one; normally tswarmd starts the manager; if you run the manager by hand, add --bootstrap to create a cluster, or --support-socket with the socket of tswarmd",
      );
    const { csrPem, keyPem } = makeCsr();
    let answer: CertificateAnswer;
    try {
      answer = await issue(csrPem);
    } catch (error) {
      const { details, message } = error as Error & { readonly details?: string };
      const cause = plainConnectionError(details ?? message).replace(
        /^connect (?:ENOENT|ECONNREFUSED) (\S+)$/,
        "tswarmd is not listening at $1; check that tswarmd is running, and that --support-socket is its socket",
      );
      throw new ManagerStartError(`cannot get a certificate for this manager: ${cause}`);
    }
    return acceptCertificate({ keyPem, answer, expected: { nodeId, role: NodeRole.MANAGER }, nowMs: clock.now() });
  }

  /** Renews the certificate. Other managers reject an expired one, so the agent asks instead when the renewal fails. */
  async #renew(csrPem: string): Promise<CertificateAnswer> {
    const { renew, issue } = this.#options;
    try {
      return await renew(csrPem);
    } catch (error) {
      if (!issue) throw error;
      return await issue(csrPem);
    }
  }

  #checkRotation(store: Store): void {
    const { nodeId, log } = this.#options;
    const [cluster, node] = store.view((read) => [read.all("cluster")[0], read.get("node", nodeId)] as const);
    if (!cluster?.rootCa || !this.#renewer) return;
    this.#renewer.trust(trustedRoots(cluster.rootCa)).catch((error: Error) => {
      if (!(error instanceof CertificateFilesError))
        log(`cannot save the cluster's root certificates: ${error.message}`, "warning");
      else
        this.#renewFor(
          `roots ${cluster.rootCa?.caCertHash}`,
          `the cluster's root certificates have changed: ${error.message}`,
          log,
        );
    });
    const reason = rotationReason(node, cluster, this.#renewer.current);
    if (reason !== undefined) this.#renewFor(reason, "the cluster requested a new manager certificate", log);
  }

  /** Requests a renewal once, however often it is demanded; the renewer retries when it fails. */
  #renewFor(reason: string, line: string, log: Log): void {
    if (reason === this.#lastReason) return;
    this.#lastReason = reason;
    log(line);
    void this.#renewer?.renewNow();
  }
}

/** Returns a text that identifies the demand for a new certificate; undefined while there is none. */
function rotationReason(node: Node | undefined, { rootCa }: Cluster, current: NodeCertificate): string | undefined {
  const next = rootCa?.rootRotation?.caCert.toString();
  if (next) {
    const key = parseCertificatePem(next).publicKeyDer;
    return tlsInfoOf(current).certIssuerPublicKey.equals(key) ? undefined : `${ROTATION}${key.toString("base64")}`;
  }
  const record = node?.certificate;
  // The record is of the agent's certificate, but a demand to rotate it applies to the manager's too.
  if (record?.status?.state !== Issuance.ROTATE) return undefined;
  return `rotate ${record.certificate.toString("base64")}`;
}
