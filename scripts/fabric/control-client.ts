/** A client of the control API, for test steps in which the start of a command would take too long. */

import type { Client, ServiceError } from "@grpc/grpc-js";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { HealthService } from "../../src/api/generated/docker/swarmkit/v1/health.js";
import { ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  NodeStatus_State,
  PortConfig_Protocol,
  RaftMemberStatus_Reachability,
  TaskState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { LocalManagerService, ManagerState } from "../../src/api/generated/tswarm/v1/manager.js";
import { ProcessSpec } from "../../src/api/generated/tswarm/v1/process.js";
import { ENGINE_PROBLEM_LABEL, ENGINE_UNPROVEN } from "../../src/model/labels/node-labels.js";
import { callUnary, openChannel, type UnaryMethod } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";

export interface ProcessService {
  readonly name: string;
  readonly replicas: number;
  readonly command: readonly string[];
  readonly publish?: readonly { readonly published: number; readonly target: number }[];
  readonly constraints?: readonly string[];
}

/** @returns when the request was sent, in ms since 1970 */
export function createService(socket: string, service: ProcessService): Promise<number> {
  return withChannel(socket, async (channel) => {
    await new Promise<void>((resolve, reject) => {
      channel.waitForReady(Date.now() + 5000, (error) => (error ? reject(error) : resolve()));
    });
    const started = Date.now();
    await callUnary(channel, ControlService.createService, { spec: serviceSpec(service) }, { timeoutMs: 60_000 });
    return started;
  });
}

export interface Tokens {
  readonly worker: string;
  readonly manager: string;
}

/** Returns the join tokens of a manager's cluster; undefined while there is none, or the manager does not answer. */
export async function joinTokens(socket: string): Promise<Tokens | undefined> {
  const answer = await ask(socket, ControlService.listClusters, { filters: undefined }, ANSWER_TIMEOUT_MS);
  return answer?.clusters[0]?.rootCa?.joinTokens;
}

/** Removes a node, whatever its state. @throws ServiceError */
export async function removeNode(socket: string, nodeId: string): Promise<void> {
  const request = { nodeId, force: true };
  await withChannel(socket, (channel) => callUnary(channel, ControlService.removeNode, request, { timeoutMs: 10_000 }));
}

export interface NodeState {
  /** Whether the node is ready, and knows whether it runs containers. */
  readonly isReady: boolean;
  readonly isManager: boolean;
  readonly isReachable: boolean;
}

/** @returns an empty list while no manager answers */
export async function nodeStates(socket: string): Promise<readonly NodeState[]> {
  const answer = await ask(socket, ControlService.listNodes, { filters: undefined }, ANSWER_TIMEOUT_MS);
  return (answer?.nodes ?? []).map((node) => ({
    isReady:
      node.status?.state === NodeStatus_State.READY &&
      node.description?.engine?.labels[ENGINE_PROBLEM_LABEL] !== ENGINE_UNPROVEN,
    isManager: node.role === NodeRole.MANAGER,
    isReachable: node.managerStatus?.reachability === RaftMemberStatus_Reachability.REACHABLE,
  }));
}

export interface RunningTask {
  readonly id: string;
  readonly nodeId: string;
  readonly serviceName: string;
}

/** Lists the tasks that run and are meant to. @throws ServiceError */
export async function runningTasks(socket: string): Promise<readonly RunningTask[]> {
  const { tasks } = await withChannel(socket, (channel) =>
    callUnary(channel, ControlService.listTasks, { filters: undefined }, { timeoutMs: 60_000 }),
  );
  return tasks
    .filter(({ status, desiredState }) => status?.state === TaskState.RUNNING && desiredState === TaskState.RUNNING)
    .map(({ id, nodeId, serviceAnnotations }) => ({ id, nodeId, serviceName: serviceAnnotations?.name ?? "" }));
}

/** Returns whether a manager answers, in whatever state it is. */
export async function managerAnswers(socket: string): Promise<boolean> {
  return (await ask(socket, HealthService.check, { service: "ControlAPI" }, ANSWER_TIMEOUT_MS)) !== undefined;
}

/** Returns whether a manager is running and knows the leader. */
export async function managerRuns(socket: string): Promise<boolean> {
  const answer = await ask(socket, LocalManagerService.status, {}, STATUS_TIMEOUT_MS);
  return answer?.state === ManagerState.MANAGER_RUNNING && answer.leaderRaftId !== "0";
}

/** Returns the leader that a manager knows; undefined when it knows none. */
export async function leaderSeenBy(
  socket: string,
): Promise<{ readonly nodeId: string; readonly term: number } | undefined> {
  const answer = await ask(socket, LocalManagerService.status, {}, STATUS_TIMEOUT_MS);
  const leader = answer?.peers.find((peer) => peer.leader);
  return leader && answer && { nodeId: leader.nodeId, term: answer.term };
}

/** The timeout is short, so that a stopped manager does not delay requests to the others. */
const STATUS_TIMEOUT_MS = 1000;
/** This timeout is long, because nothing is received while this thread is blocked by a command. */
const ANSWER_TIMEOUT_MS = 10_000;

/** Makes a call. @returns undefined when it fails */
async function ask<Request, Response>(
  socket: string,
  method: UnaryMethod<Request, Response>,
  request: Request,
  timeoutMs: number,
): Promise<Response | undefined> {
  try {
    return await withChannel(socket, (channel) => callUnary(channel, method, request, { timeoutMs }));
  } catch (error) {
    if (typeof (error as Partial<ServiceError>).code === "number") return undefined;
    throw error;
  }
}

async function withChannel<T>(socket: string, work: (channel: Client) => Promise<T>): Promise<T> {
  const channel = openChannel(grpcTarget(socket), skipVerifyCredentials(), true);
  try {
    return await work(channel);
  } finally {
    channel.close();
  }
}

function serviceSpec({ name, replicas, command, publish, constraints }: ProcessService): ServiceSpec {
  const value = Buffer.from(ProcessSpec.encode(ProcessSpec.fromPartial({ command })).finish());
  const payload = { typeUrl: "type.googleapis.com/tswarm.v1.ProcessSpec", value };
  return ServiceSpec.fromPartial({
    annotations: { name },
    task: {
      runtime: { $case: "generic", value: { kind: "process", payload } },
      placement: { constraints: constraints ?? [] },
    },
    mode: { $case: "replicated", value: { replicas } },
    endpoint: {
      ports: (publish ?? []).map(({ published, target }) => ({
        protocol: PortConfig_Protocol.TCP,
        publishedPort: published,
        targetPort: target,
      })),
    },
  });
}
