/** A manager consists of its gRPC servers, which always run, and of a Raft member, once the log is open. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Server, type UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Node } from "../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import { monotonicClock, systemClock } from "../async/clock.js";
import type { Log } from "../log/log.js";
import { DEFAULT_DATA_PATH_PORT } from "../model/network/data-path.js";
import { RaftError } from "../raft/node/raft.js";
import { localAdmission } from "../rpc/admission.js";
import { failedPrecondition, permissionDenied } from "../rpc/status-error.js";
import { CLIENT_WINDOW_BYTES, SERVER_OPTIONS, widenWindows } from "../rpc/transport-options.js";
import { LogLockedError } from "../security/at-rest/unlock-key.js";
import { type CallerIdentity, CertificateIdentity, type KnownNodes, LocalIdentity } from "../security/identity.js";
import { CertificateStore } from "../security/node-certificate/certificate-store.js";
import { parseCertificatePem } from "../security/pki/parse-certificate.js";
import { selfSignedCertificate } from "../security/pki/self-signed.js";
import { TlsIdentity } from "../security/tls/tls-identity.js";
import { serverCredentials } from "../security/transport.js";
import { systemRandom } from "../store/object-id.js";
import type { Store } from "../store/store.js";
import { advertisedAddress, listeningAddress, portOf } from "./address.js";
import { unlockKeyOf } from "./autolock/cluster-key.js";
import type { ClusterDefaults } from "./bootstrap.js";
import { tryFirstRoot } from "./ca/rotation/root-trial.js";
import { expelFormerPeers } from "./clients/expulsion.js";
import { KnownClients } from "./clients/known-clients.js";
import { watchForHigherLevel } from "./cluster-level.js";
import type { Features } from "./feature.js";
import { FEATURES } from "./features.js";
import { listenTcp, listenUnix } from "./listener.js";
import { asStartError, ManagerStartError } from "./manager-error.js";
import { DEFAULT_HEARTBEAT_MS, DEFAULT_REMOTE_PORT, type ManagerOptions } from "./manager-options.js";
import { presentsInterim } from "./member/interim-certificate.js";
import { hasLog, logFolder } from "./member/log-keys.js";
import { ManagerCertificate } from "./member/manager-certificate.js";
import { MemberStarter } from "./member/member-starter.js";
import { renewOverSocket } from "./member/own-renewal.js";
import type { RunningMember } from "./member/running-member.js";
import { leaveManagers } from "./membership/leaving.js";
import { firstManagerCertificate, type NewCluster, newCluster } from "./new-cluster.js";
import type { Phase } from "./serving/phase.js";
import { RemoteServer, shutDown } from "./serving/remote-server.js";
import type { ServedMember } from "./serving/served-member.js";
import { Services, type ServingManager } from "./serving/services.js";

/**
 * How long the start of a sole manager waits for it to become the leader. It needs no other votes, so the limit only keeps a slow disk from delaying the
 * start.
 */
const FIRST_TERM_TIMEOUT_MS = 2000;
/** The name of a folder within the state folder. */
const CERTIFICATES_FOLDER = "certificates";

export class Manager implements ServingManager {
  readonly nodeId: string;
  readonly log: Log;
  /** Identifies the callers on the control socket and on the port for nodes. */
  readonly identity: CallerIdentity;
  readonly #options: ManagerOptions;
  readonly #services: Services;
  /** The identity that this manager presents to others. */
  readonly #tls = new TlsIdentity();
  readonly #callers: CallerIdentity;
  readonly #certificate: ManagerCertificate;
  #local: Server | undefined;
  #remote: RemoteServer | undefined;
  readonly #end = new AbortController();
  #phase: Phase | undefined;
  #member: RunningMember | undefined;
  #starting: Promise<void> = Promise.resolve();
  readonly features: Features;
  readonly #clients: KnownClients;
  #remotePort: number | undefined;
  #advertiseAddress: string | undefined;
  #endRevocationWatch: () => void = () => {};
  #endLevelWatch: () => void = () => {};

  constructor(options: ManagerOptions) {
    this.#options = options;
    this.#advertiseAddress = options.advertiseAddress;
    this.nodeId = options.nodeId;
    this.log = options.log;
    this.features = options.features ?? FEATURES;
    const store = () => this.#member?.store;
    this.#callers = new CertificateIdentity(() => this.#tls.subject?.organization, {
      ...knownNodes(store),
      isRaftMember: (nodeId) => this.raft?.members().some((member) => member.nodeId === nodeId) ?? false,
    });
    this.identity = new LocalIdentity(() => this.nodeId, this.#callers);
    this.#services = new Services(this);
    // A manager with an interim certificate may have missed months of revocations.
    const currentStore = () => (presentsInterim(this.#tls) ? undefined : store());
    this.#clients = new KnownClients(currentStore, options.clock ?? systemClock);
    this.#certificate = new ManagerCertificate({
      nodeId: options.nodeId,
      store: options.certificates ?? CertificateStore.at(join(options.stateDir, CERTIFICATES_FOLDER)),
      identity: this.#tls,
      issue: options.issue,
      renew: (csrPem) => renewOverSocket(options.controlSocket, csrPem),
      clock: options.clock ?? systemClock,
      random: options.renewalPoint ?? Math.random,
      log: options.log,
    });
  }

  /**
   * Resolves when the servers are open and the manager is a member, or when {@link phase} says why it is not one yet ("locked": the port for nodes is
   * closed then). There need not be a leader, unless this manager decides alone.
   * @throws ManagerStartError with one clear line; nothing is left open then
   */
  async start(): Promise<void> {
    if (this.#phase) throw new Error("the manager is already started");
    this.#phase = "starting";
    this.#starting = this.#listenLocally().then(() => this.#openMember(undefined));
    try {
      await this.#starting;
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  /** Transfers leadership where that is possible, and closes everything. */
  async stop(): Promise<void> {
    if (this.#phase !== "removed") this.#phase = "stopping";
    this.#end.abort();
    await this.#starting.catch(() => undefined);
    const member = this.#member;
    this.#member = undefined;
    await this.#certificate.stop();
    await member?.stop();
    await Promise.all([this.#local && shutDown(this.#local), this.#remote?.shutDown()]);
    this.#endRevocationWatch();
    this.#endLevelWatch();
  }

  /** Resolves when the start has succeeded or failed; at once while the manager is not starting. */
  async started(): Promise<void> {
    await this.#starting.catch(() => undefined);
  }

  get phase(): Phase {
    return this.#phase ?? "starting";
  }

  /** The port that nodes connect to. */
  get remotePort(): number | undefined {
    return this.#remotePort;
  }

  /** The cluster's objects, as this manager has applied them. */
  get store(): Store {
    if (!this.#member) throw new Error("the manager is not running");
    return this.#member.store;
  }

  get raft() {
    return this.#member?.raft;
  }

  get member(): ServedMember | undefined {
    return this.#member?.served;
  }

  get watch(): UntypedServiceImplementation | undefined {
    return this.#member?.watch;
  }

  get clientWatch(): UntypedServiceImplementation | undefined {
    return this.#member?.clientWatch;
  }

  get autolock(): boolean {
    if (this.#phase === "locked") return true;
    const [cluster] = this.#member?.store.view((read) => read.all("cluster")) ?? [];
    return unlockKeyOf(cluster) !== undefined;
  }

  /** True while this manager leads and does a leader's work. */
  get isLeading(): boolean {
    return this.#member?.term !== undefined;
  }

  /** Resolves when a leader's reconcilers have nothing to do until something changes or time passes. */
  async idle(): Promise<void> {
    await this.#member?.term?.idle();
  }

  async unlock(kek: Uint8Array): Promise<void> {
    this.#phase = "starting";
    this.#starting = this.#openMember(kek);
    try {
      await this.#starting;
    } catch (error) {
      this.#fail(error);
      throw failedPrecondition(`the manager is unlocked, but it cannot start: ${(error as Error).message}`);
    }
    if (this.phase === "locked") throw permissionDenied("wrong unlock key for this manager");
  }

  async leave(isForced: boolean): Promise<void> {
    const { raft, served } = this.#member!;
    await leaveManagers({
      raft,
      leader: async () => {
        if (!isForced) await served.leader();
        return served.target;
      },
      noLeaderText: () => served.noLeaderText,
      isForced,
      nodeUnderDocker: () => served.dockerLeader && served.store.view((read) => read.get("node", this.nodeId)),
    });
  }

  setAddress(address: string): void {
    if (address === this.#advertiseAddress) return;
    this.#advertiseAddress = address;
    this.#member?.raft.setAddress(address);
    this.log(`this manager now advertises ${address}`);
  }

  #makeStateFolder(): void {
    const { stateDir } = this.#options;
    try {
      mkdirSync(stateDir, { recursive: true, mode: 0o700 });
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const cause =
        code === "EEXIST" ? "that path is not a directory; move the file away, or choose another path" : message;
      throw new ManagerStartError(`cannot use the state directory ${stateDir}: ${cause}`);
    }
  }

  /** Opens the control socket, which is protected by the permissions of its file; the certificate that it presents proves nothing. */
  async #listenLocally(): Promise<void> {
    const { controlSocket, clock = systemClock, log } = this.#options;
    this.#makeStateFolder();
    const local = new Server({ ...SERVER_OPTIONS, interceptors: [localAdmission(controlSocket, log)] });
    this.#local = local;
    this.#services.addToControlSocket(local);
    const subject = { organizationalUnit: "tswarm-manager", commonName: this.nodeId, dnsNames: ["swarm-manager"] };
    await listenUnix(local, controlSocket, serverCredentials(selfSignedCertificate(subject, clock.now())));
    widenWindows(local, CLIENT_WINDOW_BYTES);
  }

  #newStarter(cluster: NewCluster | undefined): MemberStarter {
    const { remoteAddress } = this.#options;
    const remotePort = portOf(remoteAddress ?? "") || DEFAULT_REMOTE_PORT;
    return new MemberStarter({
      ...this.#options,
      clock: this.#options.clock ?? systemClock,
      steadyClock: this.#options.clock ?? monotonicClock,
      random: this.#options.random ?? systemRandom,
      identity: this.identity,
      tls: this.#tls,
      certificate: this.#certificate,
      handshakes: { ofNode: (id) => this.#remote?.rejectionOf(id), own: () => this.#certificate.fault },
      address: () => this.#advertiseAddress ?? advertisedAddress(remoteAddress, this.#remotePort ?? remotePort),
      remotePort: () => this.#remotePort ?? remotePort,
      defaults: this.#defaults,
      newCluster: cluster,
      signal: this.#end.signal,
      features: this.features,
      onLeaderChange: () => this.#services.leaderChanged(),
    });
  }

  get #defaults(): ClusterDefaults {
    const { heartbeatPeriodMs = DEFAULT_HEARTBEAT_MS, dataPathPort = DEFAULT_DATA_PATH_PORT, raft } = this.#options;
    return {
      heartbeatPeriodMs,
      dataPathPort,
      ...(raft?.electionTicks ? { electionTicks: raft.electionTicks } : {}),
      ...(raft?.heartbeatTicks ? { heartbeatTicks: raft.heartbeatTicks } : {}),
    };
  }

  /** Opens the port for nodes. */
  async #listenRemotely(starter: MemberStarter): Promise<void> {
    const { remoteAddress, clock = systemClock, log } = this.#options;
    if (remoteAddress === undefined || this.#remote) return;
    const remote = new RemoteServer({
      identity: this.#tls,
      callers: this.#callers,
      clients: this.#clients,
      now: () => clock.now(),
      log,
    });
    this.#services.addForClients(remote.clientHost, false);
    this.#services.addForClients(remote.readerHost, true);
    this.#services.addForLimitedClients(remote.limitedHost);
    this.#services.addToRemotePort(remote);
    starter.addRaftServices(remote);
    this.#remotePort = await listenTcp(remote, listeningAddress(remoteAddress, this.#advertiseAddress));
    this.#remote = remote;
  }

  /** Opens the log and starts the member; only one call may be in progress. @throws ManagerStartError */
  async #openMember(kek: Uint8Array | undefined): Promise<void> {
    let member: RunningMember;
    try {
      const cluster = await this.#newCluster();
      const starter = this.#newStarter(cluster);
      const keys = await starter.openKeys(kek);
      const nowMs = (this.#options.clock ?? systemClock).now();
      const first = cluster && firstManagerCertificate(cluster, this.nodeId, nowMs);
      await this.#certificate.open(keys.isLocked ? kek : undefined, first);
      await this.#listenRemotely(starter);
      member = await starter.start(keys);
    } catch (error) {
      if (error instanceof LogLockedError && error.reason !== "data-key-unknown") {
        if (this.#phase !== "starting") return;
        this.#phase = "locked";
        const state =
          error.reason === "unlock-key-wrong"
            ? "stays locked, because the unlock key that it was given is wrong"
            : "is locked, because autolock is on";
        this.log(`this manager ${state}; to enter the current unlock key, run "tsctl unlock"`, "warning");
        return;
      }
      if (error instanceof RaftError && error.code === "removed") return this.#removed();
      throw asStartError(error, logFolder(this.#options.stateDir), join(this.#options.stateDir, CERTIFICATES_FOLDER));
    }
    this.#member = member;
    if (this.#phase !== "starting") return;
    this.#phase = "running";
    member.raft.onRemoved(() => this.#removed());
    member.raft.onFailure((error) => this.#fail(error));
    this.#endLevelWatch = watchForHigherLevel(member.store, (error) => this.#fail(error));
    this.#certificate.follow(member.store, member.raft);
    this.#endRevocationWatch = expelFormerPeers({
      store: member.store,
      nodes: knownNodes(() => member.store),
      clients: this.#clients,
      expel: (isOut) => this.#remote?.expel(isOut),
    });
    if (member.decidesAlone) await member.settled(FIRST_TERM_TIMEOUT_MS);
  }

  /** Returns the cluster that this manager begins, if it begins one. @throws ManagerStartError when a cluster was begun in the folder before */
  async #newCluster(): Promise<NewCluster | undefined> {
    const { bootstrap: request, stateDir, clock = systemClock, random = systemRandom } = this.#options;
    if (!request) return undefined;
    if (await hasLog(stateDir)) {
      throw new ManagerStartError(`${stateDir} already contains a cluster: use another directory for a new one`);
    }
    const made = newCluster({ request, defaults: this.#defaults, random, nowMs: clock.now(), features: this.features });
    if (request.spec?.caConfig?.signingCaCert.length) await tryFirstRoot({ clock, log: this.log }, made.cluster);
    return made;
  }

  #removed(): void {
    if (this.#phase === "stopping") return;
    this.#phase = "removed";
    this.#options.onRemoved?.();
  }

  #fail(error: unknown): void {
    if (this.#phase === "stopping") return;
    this.#options.onFailure?.(
      asStartError(
        error,
        logFolder(this.#options.stateDir),
        join(this.#options.stateDir, CERTIFICATES_FOLDER),
      ) as Error,
    );
  }
}

export function knownNodes(store: () => Store | undefined): KnownNodes {
  return {
    isRemoved: (nodeId) => {
      const [cluster] = store()?.view((read) => read.all("cluster")) ?? [];
      return cluster !== undefined && Object.hasOwn(cluster.blacklistedCertificates, nodeId);
    },
    isManager: (nodeId, notBeforeMs) => {
      const node = store()?.view((read) => read.get("node", nodeId));
      // A manager that is being demoted remains a member of the log until it has been removed there.
      if (node?.role === NodeRole.MANAGER || node?.spec?.desiredRole === NodeRole.MANAGER) return true;
      return node && notBeforeMs !== undefined && wasPromotedSince(node, notBeforeMs);
    },
  };
}

/**
 * Whether a manager certificate is newer than the worker certificate in the store, which has then missed a promotion. A manager that was away
 * meanwhile must accept that node as its leader, or it would never learn of it.
 */
function wasPromotedSince({ certificate }: Node, notBeforeMs: number): boolean {
  if (certificate?.role !== NodeRole.WORKER || certificate.certificate.length === 0) return false;
  return notBeforeMs > parseCertificatePem(certificate.certificate.toString()).notBeforeMs;
}
