/** Starts, restarts and stops the parts of a node of a cluster: its agent, and its manager if it has that role. */

import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { settledGatewaySubnet } from "../../agent/gateway/choice.js";
import { useGatewaySubnet } from "../../agent/gateway/renumber.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { WeightedPeer } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { InitClusterRequest } from "../../api/generated/tswarm/v1/node.js";
import { backgroundClock } from "../../async/clock.js";
import { type DriverChoice, parseDriverChoice } from "../../model/network/load-balancing.js";
import { failedPrecondition } from "../../rpc/status-error.js";
import { CertificateStore } from "../../security/node-certificate/certificate-store.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { formatHostPort, isUnspecified, parseHostPort } from "../addresses/choose.js";
import { describeAddressChange, type HostAddresses } from "../addresses/host-addresses.js";
import { Agent } from "../agent/agent.js";
import { AgentIdentity } from "../identity/agent-identity.js";
import { readManagerCertificate, tlsInfoOfNode } from "../identity/manager-certificate.js";
import { firstCertificate } from "../identity/renew-certificate.js";
import { REMOVED_TEXT } from "../identity/withdraw.js";
import { type NodeContext, NodeManager } from "../manager/node-manager.js";
import { version } from "../options.js";
import { writeLevelFile } from "../state/level-file.js";
import { type Membership, otherManagers, unmarkJoining } from "../state/membership.js";
import { openRunFolder } from "../state/run-folder.js";
import { writeState } from "../state/target-backup.js";
import { clusterUses, moveGateway, type NewGateway, planGateway } from "./gateway.js";
import { driverProblems } from "./load-balancer.js";
import { agentSettings, dataPathPortOf, hostnameOf, listenAddressOf } from "./node-settings.js";
import { OwnAddresses } from "./own-addresses.js";
import { RoleFollower } from "./role-follower.js";
import { SavedMembership } from "./saved-membership.js";
import { managerStart, type ResumePlan } from "./start-plan.js";

const REMOVED =
  'the cluster has removed this node; the node must leave before it can join again with a token; to leave and stop its tasks, on the node run "tsctl leave"';
/** The poll interval of the wait for the first network. It is short, because a user waits for the join and the check only reads memory. */
const NETWORKED_POLL_MS = 20;

/** Makes a node, and lets `enter` start it. When that fails, everything that the node has left is removed. */
export type EnterCluster = (
  membership: Membership,
  enter: (node: ClusterNode) => Promise<void>,
  gateway?: NewGateway,
) => Promise<void>;

/** The checks of a join. One that throws ends it. */
export interface JoinChecks {
  /** Runs when the node has chosen its addresses, and has sent nothing from them. */
  readonly beforeAgent: () => void;
  /** Runs while the node can still withdraw, which a member of Raft cannot. */
  readonly beforeManager: () => Promise<void>;
}

export class ClusterNode {
  readonly manager: NodeManager;
  readonly #context: NodeContext;
  readonly #store: CertificateStore;
  readonly #saved: SavedMembership;
  readonly #addresses: OwnAddresses;
  readonly #role: RoleFollower;
  #identity: AgentIdentity | undefined;
  #agent: Agent | undefined;
  /** The last change to the agent or the manager; changes are made one after the other. */
  #changes: Promise<void> = Promise.resolve();
  /** Whether the manager on this node serves other nodes. */
  #isManaging = false;
  #isStopping = false;
  #sessionError: { readonly reason: string; readonly isRemoved: boolean } | undefined;
  #onRegistered: () => void = () => {};
  /** Resolves when a dispatcher has registered the node for the first time since the daemon started. */
  readonly registered: Promise<void>;

  constructor(context: NodeContext, membership: Membership) {
    this.#context = context;
    this.#saved = new SavedMembership(context.state.path, membership);
    this.#addresses = new OwnAddresses(this.#saved, () => this.#agent, context.log);
    this.#store = CertificateStore.at(context.state.certificatesPath);
    this.registered = new Promise((resolve) => {
      this.#onRegistered = resolve;
    });
    this.manager = new NodeManager({
      ...context,
      nodeId: membership.nodeId,
      listenAddress: () => this.#listenAddress,
      advertiseAddress: () => this.advertiseAddress,
      dataPathPort: () => this.dataPathPort,
      restart: () => managerStart(this.membership),
      issue: (csr) => {
        if (!this.#identity) throw failedPrecondition("this node has no certificate yet");
        return this.#identity.issueManagerCertificate(csr);
      },
      tasks: () => this.#agent?.tasks,
      onOpen: (isOpen) => this.#onManager(isOpen),
      onRemoved: () => this.#role.onRemoved(),
    });
    this.#role = new RoleFollower({
      membership: this.#saved,
      manager: this.manager,
      serialize: (change) => this.#serialize(change),
      log: context.log,
    });
  }

  get membership(): Membership {
    return this.#saved.current;
  }

  get identity(): AgentIdentity | undefined {
    return this.#identity;
  }

  /** The "HOST:PORT" that is advertised to other nodes. */
  get advertiseAddress(): string {
    return this.#addresses.current?.advertiseAddress ?? this.membership.settings.advertiseAddress ?? "";
  }

  get underlay(): HostAddresses["underlay"] {
    return this.#addresses.current!.underlay;
  }

  get hostname(): string {
    return hostnameOf(this.membership);
  }

  /**
   * Starts the node as the first manager of a new cluster.
   * @throws Error with a message of one line; what was already started has to be ended by {@link stop}
   */
  async beginCluster(requestFor: (addresses: HostAddresses) => InitClusterRequest): Promise<void> {
    await this.#addresses.init();
    const request = requestFor(this.#addresses.current!);
    await this.manager.prepare();
    await this.manager.begin({ join: [], forceNewCluster: false }, request);
    const { nodeId } = this.membership;
    await this.#enter(await firstCertificate(this.#context.sockets.control, nodeId));
  }

  /** Starts the node with the certificate that a cluster has just given to it. @throws as {@link beginCluster} */
  async enter(certificate: NodeCertificate, checks?: JoinChecks): Promise<void> {
    await this.#addresses.init();
    checks?.beforeAgent();
    await this.manager.prepare();
    await this.#enter(certificate, { beginsManager: true, beforeManager: checks?.beforeManager });
  }

  /** Starts the node as its state folder describes it. @throws Error with a message of one line when the agent cannot start */
  async resume(plan: ResumePlan): Promise<void> {
    const { state, log } = this.#context;
    const certificate = await this.#store.load();
    if (!certificate) {
      throw new Error(
        `${state.certificatesPath} contains no certificate; restore the folder from a backup, or run "tswarmd leave" and join again`,
      );
    }
    await this.#addresses.init();
    await this.manager.prepare();
    this.#createIdentity(certificate);
    if (plan.dropsManagerState) this.manager.dropState();
    if (plan.manager?.forceNewCluster) await this.manager.begin(plan.manager);
    this.#saved.write();
    // The agent does not wait for the manager, which may have to wait for other managers.
    if (plan.manager && !plan.manager.forceNewCluster) this.manager.promote(plan.manager);
    this.#identity!.start();
    await this.#startAgent();
    log(`node ${this.membership.nodeId} (${this.hostname}) runs as a member of the cluster`);
  }

  /** Stops the node and releases its resources. Tasks keep running, and the network state in the kernel stays. */
  async stop(): Promise<void> {
    await this.#end({ stopsManager: false });
  }

  /** Drains the node's endpoints, so that other nodes send no new connections to its tasks. */
  async drain(): Promise<void> {
    await this.#agent?.drain();
  }

  /** Stops the node and its manager, also where the manager is not a child of this process. */
  async stopForGood(): Promise<void> {
    await this.#end({ stopsManager: true });
  }

  async #end({ stopsManager }: { readonly stopsManager: boolean }): Promise<void> {
    this.#isStopping = true;
    this.#addresses.stop();
    await this.#agent?.stop();
    if (stopsManager) await this.manager.stop();
    await this.manager.release();
    await this.#changes;
    await this.#identity?.stop();
  }

  async #enter(
    certificate: NodeCertificate,
    { beginsManager = false, beforeManager = async (): Promise<void> => {} } = {},
  ): Promise<void> {
    const { state, log } = this.#context;
    await this.#store.save(certificate);
    // From here on the node is a member, and a start after a crash continues from this state.
    this.#saved.write();
    unmarkJoining(state.path);
    this.#createIdentity(certificate);
    this.#identity!.start();
    // The manager comes last: once it votes, a failure of the agent would cost the cluster a part of its quorum.
    await this.#startAgent();
    await beforeManager();
    const isManager = beginsManager && this.membership.role === "manager";
    if (isManager && !this.#isStopping) await this.manager.begin(managerStart(this.membership));
    log(`node ${this.membership.nodeId} (${this.hostname}) runs as a ${this.membership.role}`);
  }

  #createIdentity(certificate: NodeCertificate): void {
    this.#identity = new AgentIdentity(certificate, {
      store: this.#store,
      localManager: () => (this.manager.isServing ? this.#context.sockets.control : undefined),
      managers: () => otherManagers(this.membership),
      clock: backgroundClock,
      random: Math.random,
      log: this.#context.log,
    });
    this.#identity.tls.onChange(() => this.#agent?.describeAnew());
    this.#saved.listManagers();
  }

  async #startAgent(): Promise<void> {
    const { state, sockets, log, onFailure } = this.#context;
    const subnet =
      settledGatewaySubnet(state.path) ??
      (await planGateway(this.#context, undefined, clusterUses(otherManagers(this.membership))));
    useGatewaySubnet(state.path, this.membership.nodeId, subnet);
    this.#addresses.watch((addresses) => this.#onAddressChange(addresses));
    this.#agent = await Agent.start({
      nodeId: this.membership.nodeId,
      identity: this.#identity!.tls,
      tlsInfo: () => tlsInfoOfNode(this.#identity!.certificate, this.managerCertificate),
      runDir: openRunFolder(this.membership.nodeId, log),
      settings: agentSettings(this.#context, this.membership),
      underlay: this.underlay,
      managers: this.#saved.managers,
      onNode: (node) => this.#onNode(node),
      onManagers: (managers) => this.#onManagers(managers),
      onRoots: (rootPem) => this.#identity?.onRoots(rootPem),
      onLoadBalancer: (choice) => this.#onLoadBalancer(parseDriverChoice(choice)),
      onLevel: (level) => this.#onLevel(level),
      onRegistered: (isRegistered) => {
        if (!isRegistered) return this.#role.onSessionEnded();
        this.#sessionError = undefined;
        this.#onRegistered();
      },
      onBroken: (reason) => this.#onSessionError(reason),
      clusterId: this.#identity?.clusterId,
      controlSocket: sockets.control,
      writeState: (path, signal) => writeState(state.path, sockets.control, path, signal),
      version: version(),
      log,
      onFailure: (error) => onFailure(`the data plane failed: ${error.message}`),
    });
    for (const line of driverProblems(this.#agent.facts)) log(line, "warning");
  }

  get agent(): Agent | undefined {
    return this.#agent;
  }

  get networkProblems(): readonly string[] {
    if (!this.#agent) return [];
    return [...this.#addresses.vpnProblems, ...this.#agent.networkProblems, ...driverProblems(this.#agent.facts)];
  }

  /** Resolves once the node is on some network of the cluster, or when the time has run out. */
  async untilNetworked(timeoutMs: number): Promise<void> {
    const end = performance.now() + timeoutMs;
    while (!this.#agent?.isNetworked && performance.now() < end) await sleep(NETWORKED_POLL_MS);
  }

  /** What keeps this node from working with its cluster, in words that are shown to people; undefined when nothing does. */
  get problem(): string | undefined {
    return this.#identity?.problem ?? this.#sessionError?.reason;
  }

  /** Whether the cluster has removed this node. A removed node can only join again as a new one. */
  get isRemoved(): boolean {
    return this.#sessionError?.isRemoved ?? false;
  }

  #onSessionError(reason: string): void {
    const isRemoved = REMOVED_TEXT.test(reason);
    if (isRemoved && !this.isRemoved) this.#context.log(REMOVED);
    if (isRemoved) this.#agent?.proxy.dismiss();
    this.#sessionError = { reason: isRemoved ? REMOVED : reason, isRemoved };
    void this.#identity?.renewIfRejected();
  }

  /** The certificate of this node's manager; undefined while the node has none. */
  get managerCertificate() {
    if (this.membership.role !== "manager") return undefined;
    return readManagerCertificate(this.#context.state.managerCertificatesPath);
  }

  /** Applies a change of address or MTU: the agent restarts with the new values and other nodes learn of them, while tasks keep running. */
  #onAddressChange(addresses: HostAddresses): void {
    const { log } = this.#context;
    log(`this node's network settings have changed: ${describeAddressChange(this.#addresses.current!, addresses)}`);
    const listenedAt = this.#listenAddress;
    const localBefore = this.#addresses.localHost;
    const isSame = isDeepStrictEqual({ ...this.#addresses.current, isVpnMissing: addresses.isVpnMissing }, addresses);
    this.#addresses.set(addresses);
    this.#updateLocalManager();
    // A restart of the agent would make a short interruption of the VPN longer.
    if (isSame && this.#addresses.localHost === localBefore) return;
    this.#saved.write();
    this.#serialize(async () => {
      await this.#agent?.stop();
      if (this.#isStopping) return;
      if (this.membership.role === "manager") {
        if (this.#listenAddress === listenedAt) await this.manager.addressChanged();
        else {
          await this.manager.stop();
          this.manager.promote(managerStart(this.membership));
        }
      }
      await this.#startAgent();
    });
  }

  get #listenAddress(): string {
    return listenAddressOf(this.membership);
  }

  /** The UDP port of the overlays. */
  get dataPathPort(): number {
    return dataPathPortOf(this.membership);
  }

  #onManager(isOpen: boolean): void {
    this.#isManaging = isOpen;
    this.#updateLocalManager();
    if (!isOpen) return;
    const { log, sockets } = this.#context;
    log(`manager is ready: control API at ${sockets.control}, nodes join at ${this.advertiseAddress}`);
    this.#identity?.renewIfExpired();
  }

  #updateLocalManager(): void {
    const { host, port } = parseHostPort(this.#listenAddress)!;
    const own = formatHostPort(isUnspecified(host) ? this.#addresses.localHost : host, port!);
    this.#saved.managers.setLocal(this.#isManaging ? own : undefined);
  }

  #onManagers(peers: readonly WeightedPeer[]): void {
    const managers = peers.flatMap(({ peer }) => (peer ? [{ nodeId: peer.nodeId, address: peer.addr }] : []));
    managers.sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
    this.#saved.save({ managers });
  }

  #onNode(node: Node): void {
    this.#identity?.onNode(node);
    this.#role.onNode(node);
    if (node.VXLANUDPPort && node.VXLANUDPPort !== this.dataPathPort) this.#moveDataPath(node.VXLANUDPPort);
  }

  /** Moves the overlays to the UDP port that the whole cluster uses, which a node learns after it has joined. */
  #moveDataPath(dataPathPort: number): void {
    this.#saved.saveSettings({ dataPathPort });
    this.#context.log(`the cluster's data path uses UDP port ${dataPathPort}`);
    this.#serialize(() => this.#restartAgent());
  }

  /** A full disk must not end the session. The next message of the managers brings another attempt. */
  #onLevel(level: number): void {
    const { state, log } = this.#context;
    try {
      writeLevelFile(state.path, level);
    } catch (error) {
      log(`cannot record the cluster's level, which prevents a downgrade: ${(error as Error).message}`, "warning");
    }
  }

  /** Follows the cluster's choice. It is saved first, so that a start after a crash completes the change. */
  #onLoadBalancer(choice: DriverChoice | undefined): void {
    const { settings } = this.membership;
    if (choice === undefined || choice === (settings.clusterLoadBalancer ?? "auto")) return;
    this.#saved.saveSettings({ clusterLoadBalancer: choice });
    this.#serialize(async () => {
      const { log } = this.#context;
      const agent = this.#agent!;
      const { balancesIpv6 } = agent.facts;
      await agent.followLoadBalancer(choice);
      if (this.#isStopping) return;
      log(
        `the cluster's load balancer setting is now ${choice}; with that setting, this node uses ${agent.facts.loadBalancer}`,
      );
      for (const line of driverProblems(agent.facts)) log(line, "warning");
      // The name server's answers depend on it.
      if (agent.facts.balancesIpv6 !== balancesIpv6) await this.#restartAgent();
    });
  }

  /** Gives the gateway bridge a subnet, while tasks keep running. @throws StatusError when they cannot follow */
  moveGateway(subnet: string, isChosen: boolean): Promise<void> {
    const host = {
      nodeId: this.membership.nodeId,
      agent: () => this.#agent,
      isStopping: () => this.#isStopping,
      startAgent: () => this.#startAgent(),
    };
    const moved = this.#changes.then(() => moveGateway(this.#context, host, subnet, isChosen ? subnet : undefined));
    this.#changes = moved.catch(() => undefined);
    return moved;
  }

  async #restartAgent(): Promise<void> {
    await this.#agent?.stop();
    if (!this.#isStopping) await this.#startAgent();
  }

  #serialize(change: () => Promise<void>): void {
    this.#changes = this.#changes
      .then(() => (this.#isStopping ? undefined : change()))
      .catch((error: unknown) => this.#context.onFailure((error as Error).message));
  }
}
