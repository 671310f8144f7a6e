/**
 * A renewal needs a leader, and a leader needs valid certificates. So a manager whose certificate has expired signs an
 * interim one with the root's key, and presents that until a leader has issued a regular one. It is never stored, so a
 * wrong clock destroys nothing. A manager whose certificate fails handshakes does the same, with a root that works.
 */

import { type ServiceError, status } from "@grpc/grpc-js";
import { HealthService } from "../../api/generated/docker/swarmkit/v1/health.js";
import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { DeadlineTimer } from "../../async/deadline-timer.js";
import { NOBODY } from "../../raft/core/member-id.js";
import type { Member, Raft } from "../../raft/node/raft.js";
import { callAndClose, openChannel } from "../../rpc/client-call.js";
import { acceptCertificate } from "../../security/node-certificate/accept-certificate.js";
import type { CertificateRenewer } from "../../security/node-certificate/certificate-renewer.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { makeCsr } from "../../security/pki/csr.js";
import { INTERIM_UNIT } from "../../security/pki/distinguished-name.js";
import { issueCertificate } from "../../security/pki/issue.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import type { CertificateAuthority } from "../../security/pki/private-key.js";
import { BACKDATE_MS } from "../../security/pki/sign-certificate.js";
import { OwnHandshake } from "../../security/tls/own-handshake.js";
import { TlsIdentity } from "../../security/tls/tls-identity.js";
import { handshakeFault } from "../../security/tls/trial-handshake.js";
import { grpcTarget } from "../../security/transport.js";
import { rootsWithKey, trustedRoots } from "../ca/cluster-root.js";
import type { Dependencies } from "../dependencies.js";

export interface InterimCertificateOptions extends Dependencies<"store" | "clock" | "nodeId" | "log"> {
  readonly tls: TlsIdentity;
  /** It holds the regular certificate. */
  readonly renewer: Pick<CertificateRenewer, "current" | "renewNow">;
  readonly raft: Pick<Raft<unknown>, "members" | "leadership" | "onLeadership">;
}

/** An interim certificate is valid for this long, and then replaced by another. */
const LIFETIME_MS = 3_600_000;
/** The interval of checks while the certificate has expired or there is no leader, as after a step of the clock. */
const CHECK_MS = 5000;
/** A manager that has not answered after this time counts as off. It is the limit of a TLS handshake. */
const PROBE_TIMEOUT_MS = 10_000;

export function presentsInterim(tls: TlsIdentity): boolean {
  return tls.subject?.organizationalUnit === INTERIM_UNIT;
}

export class InterimCertificate {
  readonly #options: InterimCertificateOptions;
  readonly #timer: DeadlineTimer;
  readonly #handshake = new OwnHandshake();
  #endWatch: () => void = () => {};
  #isSigning = false;
  #isStopped = false;
  #lastLogged = "";

  constructor(options: InterimCertificateOptions) {
    this.#options = options;
    this.#timer = new DeadlineTimer(options.clock, () => this.#check());
  }

  start(): void {
    this.#endWatch = this.#options.raft.onLeadership(() => this.#check());
    this.#check();
    this.tryRegular();
  }

  /** Tries the regular certificate in a handshake; called again when it or its roots have changed. */
  tryRegular(): void {
    void this.#handshake.try(this.#options.renewer.current).then(() => this.#isStopped || this.#check());
  }

  /** Why the certificate that the manager presents fails handshakes. */
  get fault(): string | undefined {
    return presentsInterim(this.#options.tls) ? undefined : this.#regularFault;
  }

  get #regularFault(): string | undefined {
    return this.#handshake.faultOf(this.#options.renewer.current);
  }

  stop(): void {
    this.#isStopped = true;
    this.#endWatch();
    this.#timer.stop();
  }

  #check(): void {
    const { tls, renewer, raft, clock, nodeId } = this.#options;
    const nowMs = clock.now();
    const hasLeader = raft.leadership.leader !== NOBODY;
    const endMs = expiryOf(renewer.current);
    const fault = this.#regularFault;
    if (nowMs < endMs && fault === undefined) {
      // The clock was wrong.
      if (presentsInterim(tls)) tls.replace(renewer.current);
      this.#lastLogged = "";
      this.#timer.set(hasLeader ? endMs : nowMs + CHECK_MS);
      return;
    }
    this.#timer.set(nowMs + CHECK_MS);
    // A sole manager elects itself without a certificate, and then renews one that has only expired.
    if (fault === undefined && raft.members().every((member) => member.nodeId === nodeId)) return;
    if (hasLeader) void renewer.renewNow();
    if (this.#isSigning || !this.#presentsUseless) return;
    this.#isSigning = true;
    this.#present()
      .catch((error: Error) => this.#logOnce(`it cannot sign an interim one: ${error.message}`))
      .finally(() => {
        this.#isSigning = false;
      });
  }

  get #presentsUseless(): boolean {
    return this.fault !== undefined || this.#options.clock.now() >= expiryOf(this.#options.tls.current!);
  }

  /** @throws Error with the reason why this manager has to do without */
  async #present(): Promise<void> {
    const { tls, raft, nodeId } = this.#options;
    const others = raft.members().filter((member) => member.nodeId !== nodeId);
    if (others.length === raft.members().length) throw new Error("it is not a member of Raft");
    const interim = await this.#signWorking();
    // Managers that were removed while they were off would accept each other, and form a second cluster.
    const identity = new TlsIdentity(interim);
    const [refusal] = (await Promise.all(others.map((member) => refusalBy(member, identity)))).flat();
    if (this.#isStopped || !this.#presentsUseless) return;
    if (refusal) throw new Error(refusal);
    tls.replace(interim);
    const until = this.#regularFault === undefined ? "there is a leader" : "it gets one that works";
    this.#logOnce(`it uses an interim one until ${until}`);
  }

  async #signWorking(): Promise<NodeCertificate> {
    const [cluster] = this.#options.store.view((read) => read.all("cluster"));
    if (!cluster?.rootCa) throw new Error("it has not received the cluster's state yet");
    const roots = rootsWithKey(cluster.rootCa);
    if (roots.length === 0) throw new Error("an external CA has the root's key");
    for (const ca of roots) {
      const interim = this.#sign(cluster, ca);
      if ((await handshakeFault(interim)) === undefined) return interim;
    }
    throw new Error("none of its root CA keys signs a certificate that passes a TLS handshake");
  }

  #sign(cluster: Cluster, ca: CertificateAuthority): NodeCertificate {
    const { clock, nodeId } = this.#options;
    const { csrPem: csr, keyPem } = makeCsr();
    const nowMs = clock.now();
    const subject = { nodeId, clusterId: cluster.id, role: NodeRole.MANAGER, isInterim: true };
    const validity = { notBeforeMs: nowMs - BACKDATE_MS, notAfterMs: nowMs + LIFETIME_MS };
    const certificate = issueCertificate({ ca, csr, ...subject, ...validity });
    const answer = { certificate, rootCa: trustedRoots(cluster.rootCa!) };
    return acceptCertificate({ keyPem, answer, expected: { nodeId }, nowMs });
  }

  #logOnce(text: string): void {
    const fault = this.#regularFault;
    const state = fault === undefined ? "has expired" : `fails TLS handshakes (${fault})`;
    if (text !== this.#lastLogged) this.#options.log(`the manager's certificate ${state}, and ${text}`, "warning");
    this.#lastLogged = text;
  }
}

/** Asks another manager whether it accepts the identity. One that is off, locked or expired itself has no say. */
async function refusalBy({ address }: Member, identity: TlsIdentity): Promise<readonly string[]> {
  const client = openChannel(grpcTarget(address), identity.channelCredentials(), true);
  try {
    await callAndClose(client, HealthService.check, { service: "Raft" }, { timeoutMs: PROBE_TIMEOUT_MS });
    return [];
  } catch (error) {
    const { code, details } = error as Partial<ServiceError>;
    return code === status.PERMISSION_DENIED ? [`the manager at ${address} refuses it (${details})`] : [];
  }
}

function expiryOf({ certificatePem }: NodeCertificate): number {
  return parseCertificatePem(certificatePem).notAfterMs;
}
