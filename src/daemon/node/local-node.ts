/** The node that the daemon runs: a member of a cluster, or one that waits for an init or a join. */
import { readFileSync } from "node:fs";
import { hostRoutes } from "../../../overlay/underlay.js";
import type { LocalTasks } from "../../agent/access/local-tasks.js";
import type { ContainerAttachments } from "../../agent/attachments/container-attachments.js";
import { readGatewayChoice, writeGatewayChoice } from "../../agent/gateway/choice.js";
import { useGatewaySubnet } from "../../agent/gateway/renumber.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ManagerState } from "../../api/generated/tswarm/v1/manager.js";
import {
  type GatewayStatus,
  type InitClusterRequest,
  type InitClusterResponse,
  InitClusterRequest as InitRequests,
  type JoinRequest,
  JoinRequest as JoinRequests,
  type JoinResponse,
  LocalNodeState,
  type NodeInfoResponse,
} from "../../api/generated/tswarm/v1/node.js";
import { within } from "../../async/timeout.js";
import { encryptionDefaultOf } from "../../model/encryption/default-encryption.js";
import { DEFAULT_ADDRESS_POOL } from "../../model/network/address.js";
import { type AddressUse, CHOOSE_GATEWAY, describeGatewayClashes } from "../../model/network/gateway-subnet.js";
import { NO_IPSEC_THROUGH_NAT } from "../../model/network/nat.js";
import { failedPrecondition, invalidArgument, StatusError, unavailable } from "../../rpc/status-error.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { addressesToInit, addressesToJoin, type RequestedAddresses } from "../addresses/choose.js";
import { addressSettings, interfacesAfter } from "../addresses/follow.js";
import { hostInterfaces } from "../addresses/interfaces.js";
import { asDockerAnnounces, dataPathAfter } from "../addresses/nat.js";
import { checkAddressPools, checkDataPathPort, freePool } from "../addresses/pools.js";
import { withVpn } from "../addresses/vpn.js";
import { clearHost } from "../agent/clear-host.js";
import { managerAddress } from "../flag-values.js";
import { type JoinOutcome, joinCluster } from "../identity/join-cluster.js";
import { withdrawAfter } from "../identity/withdraw.js";
import type { MigratingHost } from "../local-api/local-migration-service.js";
import type { LocalNodeHost } from "../local-api/local-node-service.js";
import type { AskingNode } from "../local-api/local-volume-needs-service.js";
import { nodeInfo } from "../local-api/node-info.js";
import { isSwarmdSocket, waitForSwarmctl } from "../local-api/swarmctl-wait.js";
import type { NodeContext } from "../manager/node-manager.js";
import { withoutAbsent } from "../options.js";
import {
  isMarkedJoining,
  type Membership,
  markJoining,
  type NodeSettings,
  otherManagers,
  readMembership,
} from "../state/membership.js";
import { randomId } from "../state/state-directory.js";
import { applySettings, checkFixedSettings } from "./forced-settings.js";
import { keyForRestart, unlockAfterRestart } from "./forced-unlock.js";
import { clusterUses, gatewayStatus, planGateway } from "./gateway.js";
import { leaveCluster, removeClusterState } from "./leave.js";
import { ALREADY_MEMBER, isAlone, leaveRefusal, NOT_MEMBER } from "./leave-refusal.js";
import { checkedDriverChoice, driverSettings } from "./load-balancer.js";
import { natProblems, natSettings } from "./nat-join.js";
import { ClusterNode } from "./node.js";
import { forceNewCluster, planStart, type ResumePlan } from "./start-plan.js";

/** Docker waits this long until a node that has joined has established its session. */
const READY_TIMEOUT_MS = 20_000;
/** How long a join waits for the node's ingress attachment. It is short, because the wait only serves to warn of subnet conflicts. */
const NETWORKED_TIMEOUT_MS = 2000;
/** How long a join waits for a new manager to catch up with the leader. It goes on afterwards. */
const VOTER_TIMEOUT_MS = 15_000;
const READY_TEXT =
  'Timeout was reached before node joined. The attempt to join the swarm will continue in the background. Use the "tsctl info" command to see the current swarm state of your node.';
const NOT_READY_TEXT =
  'The swarm was created, but is not ready yet: see the log of tswarmd. Once "tsctl node ls" works, "tsctl join-token worker" shows how to add nodes.';
const UNLOCK_KEY_TEXT = 'Save the output of "tsctl unlock-key" before this manager restarts.';
/** The timeout for leaving the Raft group, which may need a leadership transfer before the membership change commits. */
const LEAVE_MANAGERS_TIMEOUT_MS = 10_000;
/** The timeout for leaving the Raft group with `--force`. It is short, because the node leaves whatever the answer is. */
const FORCED_LEAVE_TIMEOUT_MS = 3000;

/** The gateway bridge of a node that enters a cluster. */
interface NewGateway {
  readonly subnet: string;
  /** The value of `--gateway-subnet`, which is kept if the node gets in. */
  readonly given: string | undefined;
}

export class LocalNode implements LocalNodeHost, MigratingHost {
  readonly #context: NodeContext;
  #node: ClusterNode | undefined;
  /** The node while it enters a cluster, which may still fail. */
  #entering: ClusterNode | undefined;
  #isPending = false;
  /** Frees the control socket, which the daemon may hold while the node is in no cluster. */
  #freeControlSocket: () => void = () => {};
  #onPlanned: () => void = () => {};
  /** Resolves once the node knows from its state folder whether it is a member: callers may be faster than the start. */
  readonly #planned = new Promise<void>((resolve) => {
    this.#onPlanned = resolve;
  });
  #onStarted: (started: Promise<unknown>) => void = () => {};
  /** The last request that changes the node; the next one waits for it, and the first one for the start, which may resume a cluster. */
  #lastRequest: Promise<unknown> = new Promise((resolve) => {
    this.#onStarted = resolve;
  });

  constructor(context: NodeContext) {
    this.#context = context;
  }

  get isMember(): boolean {
    return this.#node !== undefined;
  }

  get member(): ClusterNode | undefined {
    return this.#node;
  }

  get attachments(): ContainerAttachments | undefined {
    return this.#node?.attachments;
  }

  connectManager(): ReturnType<AskingNode["connectManager"]> {
    return this.#node?.agent?.connectManager();
  }

  get tasks(): LocalTasks | undefined {
    return this.#node?.tasks;
  }

  /** Initializes, joins or resumes what the flags and the state folder say. @throws Error with a message of one line */
  start(): Promise<void> {
    const started = this.#start();
    this.#onStarted(started.catch(() => undefined));
    return started;
  }

  async #start(): Promise<void> {
    const { state, flags } = this.#context;
    const membership = readMembership(state.path);
    if (isMarkedJoining(state.path)) this.#cleanUp(membership);
    const plan = planStart(flags.start, { path: state.path, membership, hasManagerLog: state.hasManagerLog });
    this.#onPlanned();
    if (plan.kind === "wait") return this.#waitForSwarmctl();
    if (plan.kind === "init") {
      await this.#init(this.#initByFlags());
      return;
    }
    if (plan.kind === "join") {
      await this.#join(this.#joinByFlags(plan.addresses, plan.tokenFile));
      return;
    }
    const settings = this.#settingsOf(flags.addresses, plan.membership.settings);
    const resumed = { ...plan.membership, settings: { ...plan.membership.settings, ...settings } };
    await this.#resume({ ...plan, membership: resumed });
  }

  /** On a node that was started like swarmd, lets the first call of swarmctl initialize a cluster. */
  async #waitForSwarmctl(): Promise<void> {
    const { state, sockets, log } = this.#context;
    if (!isSwarmdSocket(sockets.control, state.path)) return;
    const init = () =>
      this.#serialize(async () => {
        if (this.#node) return;
        log("swarmctl has called: initializing a cluster, as swarmd does");
        await this.#ready(this.#init(this.#initByFlags()));
      });
    try {
      this.#freeControlSocket = await waitForSwarmctl(sockets.control, init, log);
    } catch (error) {
      log(`swarmctl cannot initialize a cluster: ${(error as Error).message}`, "warning");
    }
  }

  /** Stops the agent and the manager; tasks keep running. */
  async stop(): Promise<void> {
    this.#freeControlSocket();
    await (this.#node ?? this.#entering)?.stop();
  }

  async info(): Promise<NodeInfoResponse> {
    await this.#planned;
    const state = this.#isPending ? LocalNodeState.NODE_PENDING : LocalNodeState.NODE_ACTIVE;
    return nodeInfo(this.#context, this.#node, { state, error: "" });
  }

  init(request: InitClusterRequest): Promise<InitClusterResponse> {
    return this.#serialize(async () => {
      const notes = await this.#init(request);
      try {
        return await this.#ready(this.#initAnswer(notes));
      } catch (error) {
        this.#context.log(`the new cluster is not ready: ${(error as Error).message}`, "warning");
        const isAutolocked = request.spec?.encryptionConfig?.autoLockManagers === true;
        throw unavailable(isAutolocked ? `${NOT_READY_TEXT} ${UNLOCK_KEY_TEXT}` : NOT_READY_TEXT);
      }
    });
  }

  join(request: JoinRequest): Promise<JoinResponse> {
    return this.#serialize(async () => {
      const outcome = await this.#ready(this.#join(request));
      const joined = { nodeId: outcome.nodeId, role: outcome.role };
      const node = this.#node!;
      const [isDone, ofNat] = await Promise.all([
        joined.role !== NodeRole.MANAGER || node.manager.client.untilVoter(VOTER_TIMEOUT_MS),
        natProblems(node, outcome),
        node.untilNetworked(NETWORKED_TIMEOUT_MS),
      ]);
      const gateway = await this.gateway();
      const clashes = gateway.clashes.length > 0 ? [`${describeGatewayClashes(gateway)}: ${CHOOSE_GATEWAY}`] : [];
      return {
        ...joined,
        networkProblems: [...node.networkProblems, ...ofNat, ...clashes],
        ...(!isDone && { isLearner: true }),
      };
    });
  }

  takeOver(membership: Membership, certificate: NodeCertificate, requested: RequestedAddresses): Promise<void> {
    return this.#serialize(async () => {
      if (this.#node) throw failedPrecondition(ALREADY_MEMBER);
      const { listen = "", advertise = "", dataPath = "" } = requested;
      const given = this.#requestedAddresses({ listenAddr: listen, advertiseAddr: advertise, dataPathAddr: dataPath });
      const links = hostInterfaces();
      const addresses = addressSettings(asDockerAnnounces(addressesToJoin(given, links), links));
      const settings = { ...this.#context.flags.start.settings, ...addresses, ...membership.settings };
      await this.#enterCluster({ ...membership, settings }, (node) => node.enter(certificate));
    });
  }

  adopt(writeState: (stateDir: string) => Promise<unknown>): Promise<void> {
    return this.#serialize(async () => {
      if (this.#node) throw failedPrecondition(ALREADY_MEMBER);
      await writeState(this.#context.state.path);
      this.#freeControlSocket();
      try {
        await this.#start();
      } catch (error) {
        await this.#abandon();
        throw error;
      }
    });
  }

  /** Removes a node that could not be started from a state that exists elsewhere too. */
  async #abandon(): Promise<void> {
    const { state, log } = this.#context;
    const node = this.#node;
    this.#node = undefined;
    await node?.stopForGood();
    if (node) await leaveCluster(state, node.membership, log);
    else removeClusterState(state);
  }

  leave(isForced: boolean): Promise<void> {
    return this.#serialize(() => this.#leave(isForced));
  }

  gateway(): Promise<GatewayStatus> {
    return gatewayStatus(this.#context, this.#clusterUses);
  }

  setGateway(chosen: string | undefined): Promise<void> {
    return this.#serialize(async () => {
      const subnet = await planGateway(this.#context, chosen, this.#clusterUses);
      if (this.#node) await this.#node.moveGateway(subnet, chosen !== undefined);
      else writeGatewayChoice(this.#context.state.path, chosen);
    });
  }

  get #clusterUses(): readonly AddressUse[] {
    return this.#node ? clusterUses(otherManagers(this.#node.membership), this.#node.agent) : [];
  }

  async #newGateway(
    given: string | undefined,
    managers: readonly string[],
    pools?: readonly string[],
  ): Promise<NewGateway> {
    const chosen = given ?? readGatewayChoice(this.#context.state.path);
    return { subnet: await planGateway(this.#context, chosen, clusterUses(managers), pools), given };
  }

  /** @returns notes for the user. The join tokens are not read here: a manager that is slow to give them must not end a daemon with `--init`. */
  async #init(request: InitClusterRequest): Promise<readonly string[]> {
    if (this.#node && !request.forceNewCluster) throw failedPrecondition(ALREADY_MEMBER);
    const loadBalancer = await checkedDriverChoice(request, this.#context.flags.loadBalancer);
    if (request.forceNewCluster) {
      await this.#forceNewCluster(request);
      return [];
    }
    checkAddressPools(request.defaultAddrPool, request.defaultAddrPoolMaskLength);
    checkDataPathPort(request.dataPathPort);
    const addresses = addressesToInit(this.#requestedAddresses(request), hostInterfaces());
    if (addresses.natAddress && encryptionDefaultOf(request.spec) === "ipsec") {
      throw invalidArgument(`--network-encryption ipsec: ${NO_IPSEC_THROUGH_NAT}`);
    }
    const { settings } = this.#context.flags.start;
    const dataPathPort = request.dataPathPort || settings.dataPathPort;
    const gateway = await this.#newGateway(request.gatewaySubnet, [], request.defaultAddrPool);
    const pool =
      request.defaultAddrPool.length > 0
        ? undefined
        : (freePool([...hostRoutes(), gateway.subnet]) ?? freePool(hostRoutes()));
    const notes = pool
      ? [`using the address pool ${pool}, because this host's routes overlap ${DEFAULT_ADDRESS_POOL}`]
      : [];
    if (addresses.natAddress) notes.push(`this host does not have ${addresses.natAddress}: assuming 1:1 NAT`);
    for (const note of notes) this.#context.log(note);
    await this.#enterCluster(
      newMembership(randomId(), "manager", {
        ...settings,
        ...addressSettings(addresses),
        ...withoutAbsent<NodeSettings>({ dataPathPort }),
        ...driverSettings(loadBalancer),
      }),
      (node) =>
        node.beginCluster({
          ...request,
          dataPathPort: dataPathPort ?? 0,
          defaultAddrPool: pool ? [pool] : request.defaultAddrPool,
        }),
      gateway,
    );
    return notes;
  }

  async #forceNewCluster(request: InitClusterRequest): Promise<void> {
    const { listenAddr, advertiseAddr, dataPathAddr } = request;
    const node = this.#node;
    if (!node) throw failedPrecondition(NOT_MEMBER);
    if (node.membership.role !== "manager") {
      throw failedPrecondition("This node is not a swarm manager: a new cluster can be forced only on a manager");
    }
    if (request.gatewaySubnet !== undefined && request.gatewaySubnet !== node.agent?.facts.gatewaySubnet) {
      throw invalidArgument('--force-new-cluster cannot change the gateway subnet: use "tsctl net gateway SUBNET"');
    }
    const unlockKey = await keyForRestart(node.manager.client);
    checkFixedSettings(request, await node.manager.client.cluster().catch(() => undefined));
    const requested = { listen: listenAddr, advertise: advertiseAddr, dataPath: dataPathAddr };
    const plan = forceNewCluster(node.membership, this.#settingsOf(requested, node.membership.settings));
    await node.stopForGood();
    try {
      await this.#resume(plan);
    } catch (error) {
      await this.#node?.stopForGood();
      // The node resumes as it was before; its tasks have kept running.
      const manager = { join: otherManagers(node.membership), forceNewCluster: false };
      await this.#resume({ ...plan, membership: node.membership, manager });
      throw error;
    }
    await unlockAfterRestart(this.#node!.manager.client, unlockKey);
    await applySettings(this.#node!.manager.client, node.membership.nodeId, request);
  }

  async #join(request: JoinRequest): Promise<JoinOutcome> {
    if (this.#node) throw failedPrecondition(ALREADY_MEMBER);
    const { flags, log } = this.#context;
    const addresses = request.remoteAddrs.map((text) => managerAddress(text));
    if (addresses.length === 0) throw invalidArgument("at least 1 RemoteAddr is required to join");
    const wrong = request.remoteAddrs[addresses.indexOf(undefined)];
    if (wrong !== undefined) throw invalidArgument(`invalid remote address "${wrong}": must be HOST:PORT`);
    const settings = {
      ...flags.start.settings,
      ...addressSettings(addressesToJoin(this.#requestedAddresses(request), hostInterfaces())),
    };
    this.#isPending = true;
    try {
      const gateway = await this.#newGateway(request.gatewaySubnet, addresses as readonly string[]);
      const outcome = await joinCluster({
        token: request.joinToken.trim(),
        addresses: addresses as readonly string[],
        availability: request.availability,
        random: Math.random,
        log,
      });
      const { nodeId, role, certificate, managers, loadBalancer } = outcome;
      const known = { joinAddresses: addresses as readonly string[], managers };
      const roleName = role === NodeRole.MANAGER ? "manager" : "worker";
      try {
        const nat = await natSettings(settings, outcome, request.joinToken.trim());
        const membership = newMembership(nodeId, roleName, { ...settings, ...nat, ...driverSettings(loadBalancer) });
        await this.#enterCluster({ ...membership, ...known }, (node) => node.enter(certificate), gateway);
      } catch (error) {
        throw await withdrawAfter(error as Error, outcome, otherManagers({ nodeId, ...known }), log);
      }
      return outcome;
    } finally {
      this.#isPending = false;
    }
  }

  async #resume(plan: ResumePlan): Promise<void> {
    this.#node = new ClusterNode(this.#context, plan.membership);
    await this.#node.resume(plan);
  }

  /** Enters a cluster as a new node. When that fails, everything that it has left is removed. */
  async #enterCluster(
    membership: Membership,
    enter: (node: ClusterNode) => Promise<void>,
    gateway?: NewGateway,
  ): Promise<void> {
    const { state, log } = this.#context;
    const formerChoice = readGatewayChoice(state.path);
    this.#freeControlSocket();
    const node = new ClusterNode(this.#context, membership);
    this.#isPending = true;
    this.#entering = node;
    try {
      markJoining(state.path);
      if (gateway?.given) writeGatewayChoice(state.path, gateway.given);
      if (gateway) useGatewaySubnet(state.path, membership.nodeId, gateway.subnet);
      await enter(node);
    } catch (error) {
      const hasEntered = readMembership(state.path) !== undefined;
      // What has kept the node from starting may also hinder its removal, and must not leave it a member.
      const warn = ({ message }: Error): void => log(`cannot clean up completely: ${message}`, "warning");
      await node.stopForGood().catch(warn);
      if (hasEntered) await clearHost(state.path, membership.nodeId, log).catch(warn);
      removeClusterState(state);
      if (gateway?.given) writeGatewayChoice(state.path, formerChoice);
      throw error;
    } finally {
      this.#isPending = false;
      this.#entering = undefined;
    }
    this.#node = node;
  }

  /** Removes what is left of an init or a join that a crash has interrupted. */
  #cleanUp(membership: Membership | undefined): void {
    if (membership === undefined) {
      this.#context.log("cleaning up after an interrupted init or join", "warning");
      removeClusterState(this.#context.state);
    }
  }

  async #initAnswer(notes: readonly string[]): Promise<InitClusterResponse> {
    const { manager, membership, advertiseAddress } = this.#node!;
    const cluster = await manager.client.cluster();
    const unlockKey = cluster.spec?.encryptionConfig?.autoLockManagers ? await manager.client.unlockKey() : "";
    return {
      nodeId: membership.nodeId,
      managerAddr: advertiseAddress,
      workerJoinToken: cluster.rootCa?.joinTokens?.worker ?? "",
      managerJoinToken: cluster.rootCa?.joinTokens?.manager ?? "",
      unlockKey,
      notes,
    };
  }

  /** Answers the caller only once the cluster has registered this node. */
  async #ready<T>(entering: Promise<T>): Promise<T> {
    const answer = await entering;
    const registered = this.#node!.registered.then(() => true);
    if (!(await within(READY_TIMEOUT_MS, registered))) throw unavailable(READY_TEXT);
    return answer;
  }

  async #leave(isForced: boolean): Promise<void> {
    const node = this.#node;
    if (!node) throw failedPrecondition(NOT_MEMBER);
    if (node.membership.role === "manager") await this.#leaveManagers(node, isForced);
    const { state, log } = this.#context;
    // The node's tasks end when it leaves, and would get requests until the other nodes notice; so they are drained first.
    await node.drain();
    await node.stopForGood();
    this.#node = undefined;
    await leaveCluster(state, node.membership, log);
    log("this node has left its cluster");
  }

  async #leaveManagers(node: ClusterNode, isForced: boolean): Promise<void> {
    const { client } = node.manager;
    const status = await client.status();
    const refusal = leaveRefusal(status, otherManagers(node.membership).length > 0);
    if (refusal !== undefined && !isForced) throw failedPrecondition(refusal);
    if (status?.state !== ManagerState.MANAGER_RUNNING || isAlone(status)) return;
    try {
      await client.leaveManagers(isForced, isForced ? FORCED_LEAVE_TIMEOUT_MS : LEAVE_MANAGERS_TIMEOUT_MS);
    } catch (error) {
      const { code, details } = error as { code: number; details: string };
      if (!isForced) throw new StatusError(code, details);
      this.#context.log(`the other managers still list this node as a Raft member: ${details}`);
    }
  }

  #requestedAddresses({
    listenAddr,
    advertiseAddr,
    dataPathAddr,
  }: Pick<JoinRequest, "listenAddr" | "advertiseAddr" | "dataPathAddr">) {
    const { listen, advertise, dataPath } = this.#context.flags.addresses;
    return { listen: listenAddr || listen, advertise: advertiseAddr || advertise, dataPath: dataPathAddr || dataPath };
  }

  /** Returns the requested addresses as settings, which replace the remembered ones. */
  #settingsOf(requested: RequestedAddresses, known: NodeSettings): NodeSettings {
    const links = withVpn(hostInterfaces(), known.vpn);
    const chosen = addressesToJoin(requested, links);
    const advertise = requested.advertise ? chosen.advertise : undefined;
    const given = withoutAbsent<NodeSettings>({
      listenAddress: requested.listen ? chosen.listen : undefined,
      advertiseAddress: advertise,
      interfaces: interfacesAfter(known.interfaces, requested, chosen.interfaces),
    });
    return { ...given, ...dataPathAfter(known, { ...chosen, advertise }, links) };
  }

  #initByFlags(): InitClusterRequest {
    const { addressPools, addressPoolMaskLength } = this.#context.flags;
    return InitRequests.fromPartial({
      defaultAddrPool: [...addressPools],
      defaultAddrPoolMaskLength: addressPoolMaskLength,
    });
  }

  #joinByFlags(addresses: readonly string[], tokenFile: string): JoinRequest {
    return JoinRequests.fromPartial({ remoteAddrs: [...addresses], joinToken: readToken(tokenFile) });
  }

  #serialize<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#lastRequest.then(work, work);
    this.#lastRequest = done.catch(() => undefined);
    return done;
  }
}

function newMembership(nodeId: string, role: Membership["role"], settings: NodeSettings): Membership {
  return { nodeId, role, isExpelled: false, joinAddresses: [], managers: [], settings };
}

/** Reads the join token from a file. @throws Error whose message quotes nothing from the file */
function readToken(path: string): string {
  try {
    return readFileSync(path, "utf8").trim();
  } catch (error) {
    throw new Error(`--join-token-file: ${(error as Error).message}`);
  }
}
