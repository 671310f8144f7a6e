/** The node that the daemon runs, in a cluster or not. It takes the requests to enter and to leave one in turn. */
import type { LocalTasks } from "../../agent/access/local-tasks.js";
import type { ContainerAttachments } from "../../agent/attachments/container-attachments.js";
import { readGatewayChoice, writeGatewayChoice } from "../../agent/gateway/choice.js";
import { useGatewaySubnet } from "../../agent/gateway/renumber.js";
import {
  type GatewayStatus,
  type InitClusterRequest,
  type InitClusterResponse,
  type JoinRequest,
  type JoinResponse,
  LocalNodeState,
  type NodeInfoResponse,
} from "../../api/generated/tswarm/v1/node.js";
import { within } from "../../async/timeout.js";
import type { AddressUse } from "../../model/network/gateway-subnet.js";
import { failedPrecondition, invalidArgument, unavailable } from "../../rpc/status-error.js";
import type { NodeCertificate } from "../../security/node-certificate/node-certificate.js";
import { addressesToJoin, type RequestedAddresses } from "../addresses/choose.js";
import { addressSettings } from "../addresses/follow.js";
import { hostInterfaces } from "../addresses/interfaces.js";
import { asDockerAnnounces } from "../addresses/nat.js";
import { clearHost } from "../agent/clear-host.js";
import type { JoinOutcome } from "../identity/join-cluster.js";
import type { MigratingHost } from "../local-api/local-migration-service.js";
import type { LocalNodeHost } from "../local-api/local-node-service.js";
import type { AskingNode } from "../local-api/local-volume-needs-service.js";
import { nodeInfo } from "../local-api/node-info.js";
import { isSwarmdSocket, waitForSwarmctl } from "../local-api/swarmctl-wait.js";
import type { NodeContext } from "../manager/node-manager.js";
import { checkLevelFile } from "../state/level-file.js";
import { isMarkedJoining, type Membership, markJoining, otherManagers, readMembership } from "../state/membership.js";
import { applySettings, checkFixedSettings } from "./forced-settings.js";
import { keyForRestart, unlockAfterRestart } from "./forced-unlock.js";
import { clusterUses, gatewayStatus, planGateway } from "./gateway.js";
import { initAnswer, initByFlags, initCluster } from "./init.js";
import { join, joinAnswer, joinByFlags } from "./join.js";
import { leaveCluster, leaveManagers, removeClusterState } from "./leave.js";
import { ALREADY_MEMBER, NOT_MEMBER } from "./leave-refusal.js";
import { checkedDriverChoice } from "./load-balancer.js";
import { ClusterNode, type EnterCluster } from "./node.js";
import { requestedAddresses, settingsOf } from "./node-settings.js";
import { forceNewCluster, managerStart, planStart, type ResumePlan } from "./start-plan.js";

/** Docker waits this long until a node that has joined has established its session. */
const READY_TIMEOUT_MS = 20_000;
const READY_TEXT =
  'Timeout was reached before node joined. The attempt to join the swarm will continue in the background. Use the "tsctl info" command to see the current swarm state of your node.';
const NOT_READY_TEXT =
  'The swarm was created, but is not ready yet. See the log of tswarmd for the cause. Once "tsctl node ls" works, "tsctl join-token worker" shows how to add nodes.';
const UNLOCK_KEY_TEXT = 'Save the output of "tsctl unlock-key" before this manager restarts.';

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
    return this.#node?.agent?.attachments;
  }

  connectManager(): ReturnType<AskingNode["connectManager"]> {
    return this.#node?.agent?.connectManager();
  }

  async writtenVolumes(names: readonly string[]): Promise<readonly string[]> {
    return this.#node?.agent?.volumes.kept?.written(names) ?? [];
  }

  get tasks(): LocalTasks | undefined {
    return this.#node?.agent?.tasks;
  }

  /** Initializes, joins or resumes what the flags and the state folder say. @throws Error with a message of one line */
  start(): Promise<void> {
    const started = this.#start();
    this.#onStarted(started.catch(() => undefined));
    return started;
  }

  async #start(): Promise<void> {
    const { state, flags, log } = this.#context;
    const membership = readMembership(state.path);
    if (isMarkedJoining(state.path) && membership === undefined) {
      log("cleaning up after an interrupted init or join", "warning");
      removeClusterState(state);
    }
    checkLevelFile(state.path);
    const plan = planStart(flags.start, { path: state.path, membership, hasManagerLog: state.hasManagerLog });
    this.#onPlanned();
    if (plan.kind === "wait") return this.#waitForSwarmctl();
    if (plan.kind === "init") {
      await this.#init(initByFlags(this.#context));
      return;
    }
    if (plan.kind === "join") {
      await this.#join(joinByFlags(plan.addresses, plan.tokenFile));
      return;
    }
    const settings = settingsOf(flags.addresses, plan.membership.settings);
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
        log(
          "creating a cluster, because SwarmKit's client swarmctl has connected to this node, which is in no cluster",
        );
        await this.#ready(this.#init(initByFlags(this.#context)));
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
        return await this.#ready(initAnswer(this.#node!, notes));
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
      return joinAnswer(this.#node!, outcome, () => this.gateway());
    });
  }

  takeOver(membership: Membership, certificate: NodeCertificate, requested: RequestedAddresses): Promise<void> {
    return this.#serialize(async () => {
      if (this.#node) throw failedPrecondition(ALREADY_MEMBER);
      const { listen: listenAddr, advertise: advertiseAddr, dataPath: dataPathAddr } = requested;
      const given = requestedAddresses(this.#context, { listenAddr, advertiseAddr, dataPathAddr });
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
    return this.#serialize(async () => {
      const node = this.#node;
      if (!node) throw failedPrecondition(NOT_MEMBER);
      const { state, log } = this.#context;
      if (node.membership.role === "manager") await leaveManagers(node, isForced, log);
      // The node's tasks end when it leaves, and would get requests until the other nodes notice; so they are drained first.
      await node.drain();
      await node.stopForGood();
      this.#node = undefined;
      await leaveCluster(state, node.membership, log);
      log("this node has left its cluster");
    });
  }

  async volumeNames(): Promise<readonly string[]> {
    return (await this.#node?.agent?.volumes.names()) ?? [];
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

  /** @returns notes for the user. The join tokens are not read here: a manager that is slow to give them must not end a daemon with `--init`. */
  async #init(request: InitClusterRequest): Promise<readonly string[]> {
    if (this.#node && !request.forceNewCluster) throw failedPrecondition(ALREADY_MEMBER);
    const loadBalancer = await checkedDriverChoice(request, this.#context.flags.loadBalancer);
    if (request.forceNewCluster) {
      await this.#forceNewCluster(request);
      return [];
    }
    return initCluster(this.#context, request, loadBalancer, this.#enterCluster);
  }

  async #forceNewCluster(request: InitClusterRequest): Promise<void> {
    const { listenAddr, advertiseAddr, dataPathAddr } = request;
    const node = this.#node;
    if (!node) throw failedPrecondition(NOT_MEMBER);
    if (node.membership.role !== "manager") {
      throw failedPrecondition("This node is not a swarm manager: a new cluster can be forced only on a manager");
    }
    if (request.gatewaySubnet !== undefined && request.gatewaySubnet !== node.agent?.facts.gatewaySubnet) {
      throw invalidArgument(
        '--force-new-cluster cannot change the gateway subnet; to change the subnet afterwards, run "tsctl net gateway SUBNET"',
      );
    }
    const unlockKey = await keyForRestart(node.manager.client);
    checkFixedSettings(request, await node.manager.client.cluster().catch(() => undefined));
    const requested = { listen: listenAddr, advertise: advertiseAddr, dataPath: dataPathAddr };
    const plan = forceNewCluster(node.membership, settingsOf(requested, node.membership.settings));
    await node.stopForGood();
    try {
      await this.#resume(plan);
    } catch (error) {
      await this.#node?.stopForGood();
      // The node resumes as it was before; its tasks have kept running.
      await this.#resume({ ...plan, membership: node.membership, manager: managerStart(node.membership) });
      throw error;
    }
    await unlockAfterRestart(this.#node!.manager.client, unlockKey);
    await applySettings(this.#node!.manager.client, node.membership.nodeId, request);
  }

  async #join(request: JoinRequest): Promise<JoinOutcome> {
    if (this.#node) throw failedPrecondition(ALREADY_MEMBER);
    this.#isPending = true;
    try {
      return await join(this.#context, request, this.#enterCluster);
    } finally {
      this.#isPending = false;
    }
  }

  async #resume(plan: ResumePlan): Promise<void> {
    this.#node = new ClusterNode(this.#context, plan.membership);
    await this.#node.resume(plan);
  }

  readonly #enterCluster: EnterCluster = async (membership, enter, gateway) => {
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
  };

  /** Answers the caller only once the cluster has registered this node. */
  async #ready<T>(entering: Promise<T>): Promise<T> {
    const answer = await entering;
    const registered = this.#node!.registered.then(() => true);
    if (!(await within(READY_TIMEOUT_MS, registered))) throw unavailable(READY_TEXT);
    return answer;
  }

  #serialize<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#lastRequest.then(work, work);
    this.#lastRequest = done.catch(() => undefined);
    return done;
  }
}
