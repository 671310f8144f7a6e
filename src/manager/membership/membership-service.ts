/** The membership service adds managers to the cluster and removes them. It runs only on the leader. */

import type { Metadata } from "@grpc/grpc-js";
import {
  type JoinRequest,
  type JoinResponse,
  type LeaveRequest,
  type LeaveResponse,
  RaftMembershipService,
} from "../../api/generated/docker/swarmkit/v1/raft.js";
import { NodeDescription, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { within } from "../../async/timeout.js";
import { FIRST_LEVEL, OWN_LEVEL } from "../../model/nodes/levels.js";
import type { Raft } from "../../raft/node/raft.js";
import type { CallContext } from "../../rpc/server-call.js";
import {
  failedPrecondition,
  invalidArgument,
  notFound,
  permissionDenied,
  unavailable,
} from "../../rpc/status-error.js";
import { isRemoved } from "../ca/removed-nodes.js";
import { nodeNameOf } from "../calls/names.js";
import { unaryService } from "../calls/unary-service.js";
import { checkJoiningManager } from "../cluster-level.js";
import type { Dependencies } from "../dependencies.js";
import type { UsedFeatures } from "../docker-guards/feature-use.js";
import { checkDockerManager } from "../docker-guards/feature-use.js";
import { dockerMembers } from "./docker-members.js";
import { clearStatuses, writeStatuses } from "./manager-status-reconciler.js";
import { checkRemovable } from "./removable.js";

export interface MembershipServiceOptions extends Dependencies<"store" | "identity" | "log"> {
  readonly features: UsedFeatures;
  readonly raft: Raft<unknown>;
  /** Stores all tasks in the form in which a Docker leader takes them for up to date. */
  readonly rewriteTasks?: () => Promise<void>;
}

/** dockerd gives up its request after 25 s. A member that is added later would count for the quorum, and never start. */
const REWRITE_TIMEOUT_MS = 15_000;
/** Marks a node as Docker's until its agent registers, which a dockerd that joins as a manager may do only after its manager has started. */
const UNREGISTERED_DOCKER = NodeDescription.fromPartial({ engine: { engineVersion: "unknown" } });

/** This key in the metadata of Leave forces the removal even where the remaining managers are no quorum. */
const FORCE_KEY = "tswarm-force";
/**
 * This key in the metadata of Join says that the manager has no log, and supports being a member that does not vote yet. SwarmKit's managers do not
 * send it.
 */
const EMPTY_LOG_KEY = "tswarm-empty-log";
/** This key in the metadata of Join has the highest level that a manager of tswarm supports. */
const LEVEL_KEY = "tswarm-level";

export function withForce(metadata: Metadata): Metadata {
  metadata.set(FORCE_KEY, "true");
  return metadata;
}

export function withEmptyLog(metadata: Metadata): Metadata {
  metadata.set(EMPTY_LOG_KEY, "true");
  metadata.set(LEVEL_KEY, String(OWN_LEVEL));
  return metadata;
}

export class MembershipService {
  readonly #options: MembershipServiceOptions;

  constructor(options: MembershipServiceOptions) {
    this.#options = options;
  }

  /** Creates the handlers of the gRPC service. */
  service() {
    return unaryService(RaftMembershipService, this.#options, {
      join: (request, _, call) => this.#join(request, call),
      leave: (request, _, call) => this.#leave(request, call),
    });
  }

  async #join({ addr }: JoinRequest, context: CallContext): Promise<JoinResponse> {
    const { store, raft, identity, log } = this.#options;
    const { nodeId, peer } = identity.identify(context);
    const address = peerAddress(addr, peer);
    // The role manager would remove a member again whose node is not supposed to be a manager.
    const hasEmptyLog = context.metadata.get(EMPTY_LOG_KEY)[0] === "true";
    const isNewDocker = !hasEmptyLog && !raft.members().some((member) => member.nodeId === nodeId);
    // COMPAT(0.7.0): its managers send no level.
    const level = Number(context.metadata.get(LEVEL_KEY)[0] ?? FIRST_LEVEL);
    if (hasEmptyLog) store.view((read) => checkJoiningManager(read, level));
    await this.#admit(nodeId, isNewDocker);
    if (isNewDocker) await this.#untilRewritten();
    const isMixed = dockerMembers(store, raft).length > 0;
    const options = hasEmptyLog ? { hasEmptyLog, ...(isMixed && { asLearner: false }) } : { isSwarmKit: true };
    const { id, members, removed } = await raft.join(nodeId, address, options);
    log(`manager ${store.view((read) => nodeNameOf(read, nodeId))} at ${address} joined the Raft cluster`);
    // SwarmKit votes from now on, but starts its Raft only after this answer: a write might wait for it for ever.
    if (hasEmptyLog && !isMixed) await writeStatuses(store, raft);
    return { raftId: id, members, removedMembers: removed };
  }

  /**
   * Checks that the node's desired role is manager, and prepares the store for one of Docker's.
   * @param isNewDocker whether it is one of Docker's, and no member yet
   * @throws StatusError (PERMISSION_DENIED, FAILED_PRECONDITION) for a node that the cluster does not want as a manager at this moment
   */
  #admit(nodeId: string, isNewDocker: boolean): Promise<void> {
    return this.#options.store.update((tx) => {
      if (isRemoved(tx, nodeId)) throw permissionDenied(`node ${nodeId} was removed from the cluster`);
      const node = tx.get("node", nodeId);
      if (!node)
        throw permissionDenied(
          `node ${nodeId} is not part of the cluster, so it cannot become a manager; join its host to the cluster with "tsctl join" first`,
        );
      if (node.spec?.desiredRole !== NodeRole.MANAGER) {
        throw permissionDenied(`node ${nodeId} has the worker role: promote it first`);
      }
      if (!isNewDocker) return;
      checkDockerManager(tx, node, this.#options.features);
      if (!node.description) tx.update("node", { ...node, description: UNREGISTERED_DOCKER });
      clearStatuses(tx);
    });
  }

  /** Docker's manager may lead as soon as it is a member. @throws StatusError (UNAVAILABLE), while the work goes on */
  async #untilRewritten(): Promise<void> {
    const rewriting = this.#options.rewriteTasks?.().then(() => true);
    if (rewriting && !(await within(REWRITE_TIMEOUT_MS, rewriting)))
      throw unavailable(
        "a manager that runs Docker cannot join yet, because the leader is still converting the task records for Docker: try again in a minute",
      );
  }

  /** Records the request; the role manager carries it out, here or under the next leader. */
  async #leave({ node }: LeaveRequest, context: CallContext): Promise<LeaveResponse> {
    const { store, raft, identity, log } = this.#options;
    const caller = identity.identify(context);
    if (caller.role !== NodeRole.MANAGER) throw permissionDenied(`node ${caller.nodeId} is not a manager`);
    const isForced = context.metadata.get(FORCE_KEY)[0] === "true";
    const members = raft.members();
    const member = members.find(({ raftId, nodeId }) => raftId === node?.raftId || nodeId === node?.nodeId);
    if (!member) throw notFound("the leaving manager is not a Raft member");
    if (members.length === 1) throw failedPrecondition("attempting to remove the last manager of the swarm");
    if (!isForced) await checkRemovable(raft, member.raftId);
    log(`manager ${store.view((read) => nodeNameOf(read, member.nodeId))} is leaving${isForced ? " (forced)" : ""}`);
    await store.update((tx) => {
      const known = tx.get("node", member.nodeId);
      if (!known?.spec || known.spec.desiredRole === NodeRole.WORKER) return;
      tx.update("node", { ...known, spec: { ...known.spec, desiredRole: NodeRole.WORKER } });
    });
    if (isForced && member.raftId !== raft.id) await raft.removeMember(member.raftId, { force: true });
    return {};
  }
}

/**
 * Returns where a manager that asks to join can be reached.
 * @param asked "HOST:PORT" as the manager reports it; a manager that listens at every address is reached at the address from which it called
 * @param peer the address of the call, for example "10.0.0.7:53210"
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function peerAddress(asked: string, peer: string): string {
  const [, host, port] = /^(.*):(\d+)$/.exec(asked) ?? [];
  if (host === undefined || Number(port) < 1 || Number(port) > 65_535) {
    throw invalidArgument(`invalid argument: "${asked}" is not a valid manager address (HOST:PORT)`);
  }
  if (!["", "0.0.0.0", "[::]", "::"].includes(host)) return asked;
  const [, from] = /^(?:ipv[46]:)?(.*):\d+$/.exec(peer) ?? [];
  const own = from?.replace(/^\[|\]$/g, "").replace(/^::ffff:/, "");
  if (!own)
    throw invalidArgument(
      `invalid argument: cannot determine the source address of the manager at "${asked}"; give the joining manager an explicit address with --advertise-addr`,
    );
  return `${own.includes(":") ? `[${own}]` : own}:${port}`;
}
