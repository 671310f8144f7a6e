/** Waits until a service has converged to its specification. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isJob } from "../../model/service-spec.js";
import { mayFinish } from "../../model/stacks/runs-once.js";
import { describeUpdateFailure } from "../../model/status/update-wording.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { atMostOneSetting, namesVolumes } from "../../model/volumes/volume-use.js";
import { type Connection, unlessStatus } from "../connection.js";
import { ClientError } from "../failure.js";
import { listNodes, listTasks, nodeName, serviceName, taskName } from "../objects.js";
import { withFailover } from "../patient-connection.js";
import { type PollOptions, poll } from "../poll.js";
import { Status } from "../rpc-status.js";
import { assess, endedUpdate, surplusText } from "./assess.js";
import { progressOf } from "./assess-completed.js";
import { FailedAttempts } from "./failed-attempts.js";
import { RouteCheckWait } from "./route-check-wait.js";
import { StopWait } from "./stop-wait.js";
import { isStopping, outdatedNames, type Progress, type ServiceView } from "./view.js";

/** The service to wait for. */
export interface AwaitedService {
  readonly id: string;
  readonly name: string;
  readonly rollbackWanted?: boolean;
  /** Whether the number of replicas is what was asked for, so that surplus ones are a failure. */
  readonly needsAllReplicas?: boolean;
}

/** The options of a wait for convergence. */
export interface ConvergenceOptions extends PollOptions {
  /** The time for which the service must stay converged. */
  readonly verifyMs: number;
  /** Receives the names of nodes by their ids, before the progress in which they are needed. */
  readonly nodeNames?: Map<string, string>;
  onProgress?(progress: Progress): void;
  /** Gets each state of the service, also the one that ends the wait with a failure. */
  onView?(seen: ServiceView): void;
}

/**
 * Waits until a service has converged and has stayed converged for a while.
 * @returns its progress at the end; undefined when it took too long
 * @throws ClientError when the cluster gave up, when tasks keep failing, or when the service was removed; the signal's reason when it was aborted
 */
export async function untilConverged(
  connection: Connection,
  awaited: AwaitedService,
  { verifyMs, nodeNames = new Map(), onProgress, onView, ...polling }: ConvergenceOptions,
): Promise<Progress | undefined> {
  let convergedAtMs: number | undefined;
  const leftMs = () =>
    convergedAtMs === undefined ? Number.POSITIVE_INFINITY : convergedAtMs + verifyMs - polling.now();
  const attempts = new FailedAttempts();
  const stops = new StopWait();
  const checks = new RouteCheckWait();
  const attempt = async () => {
    const seen = await view(withFailover(connection, polling), awaited, nodeNames);
    onView?.(seen);
    const progress = mayFinish(seen.service.spec) ? progressOf(seen) : assess(seen);
    // A task may fail and be replaced between two polls.
    if (attempts.note(seen)) convergedAtMs = undefined;
    const failure =
      (progress.failure && (endedUpdateText(seen) ?? progress.failure)) ??
      repeatedFailure(seen, attempts) ??
      stops.failure(seen, polling.now()) ??
      checks.failure(seen, polling.now());
    if (failure !== undefined) throw new ClientError(failure);
    if (polling.signal.aborted) return undefined;
    if (progress.schedule !== undefined) return progress;
    onProgress?.(progress);
    const { converged, running, surplus } = progress;
    if (converged && surplus && awaited.needsAllReplicas)
      throw new ClientError(surplusText(awaited.name, running, running + surplus));
    convergedAtMs = converged ? (convergedAtMs ?? polling.now()) : undefined;
    return leftMs() <= 0 ? progress : undefined;
  };
  return poll(polling, attempt, leftMs);
}

/** Says how the cluster has given up an update. The failure of a progress has the words that a leader stores. */
function endedUpdateText(seen: ServiceView): string | undefined {
  const ended = isJob(seen.service.spec) ? undefined : endedUpdate(seen);
  const taskId = (id: string): string => {
    const task = seen.tasks.find((one) => one.id === id);
    return task ? taskName(task) : id;
  };
  return ended && describeUpdateFailure(ended, { taskId });
}

/** Says why a service keeps failing. While an update is in progress, its failure action decides instead. */
function repeatedFailure(seen: ServiceView, attempts: FailedAttempts): string | undefined {
  const { service } = seen;
  const reason = isUpdating(service) ? undefined : attempts.reason(seen);
  if (reason === undefined) return undefined;
  const name = serviceName(service);
  const what = isJob(service.spec) ? `job ${name} does not complete` : `service ${name} failed to start`;
  return `${what}: ${reason}; the cluster keeps retrying`;
}

/** Reads a service and everything that its progress depends on. */
async function view(
  connection: Connection,
  awaited: AwaitedService,
  nodeNames: Map<string, string>,
): Promise<ServiceView> {
  const filters = { serviceIds: [awaited.id] };
  const [found, all, current] = await Promise.all([
    unlessStatus(
      Status.NOT_FOUND,
      connection.call(ControlService.getService, { serviceId: awaited.id, insertDefaults: false }),
    ),
    listTasks(connection, filters),
    listTasks(connection, { ...filters, upToDate: true }),
  ]);
  const service = found?.service;
  if (service === undefined)
    throw new ClientError(`service ${awaited.name} was removed while this command was waiting for it`);
  const tasks = all.filter(({ serviceId }) => serviceId === awaited.id);
  const upToDate = new Set(current.filter(({ serviceId }) => serviceId === awaited.id).map(({ id }) => id));
  const readyNodes = new Set<string>();
  const downNodes = new Set<string>();
  let outdatedNodes: ServiceView["outdatedNodes"];
  // Such a service keeps its task on a node that is down.
  const mayStrand =
    namesVolumes(service.spec?.task, service.spec?.annotations) || atMostOneSetting(service.spec) === true;
  // For a global service, the nodes decide how many tasks are wanted.
  const isGlobal = service.spec?.mode?.$case === "global";
  if (
    isGlobal ||
    mayStrand ||
    tasks.some(isStopping) ||
    tasks.some(({ nodeId }) => nodeId !== "" && !nodeNames.has(nodeId))
  ) {
    const nodes = await listNodes(connection);
    outdatedNodes = outdatedNames(nodes);
    for (const node of nodes) {
      nodeNames.set(node.id, nodeName(node) || node.id);
      if (node.status?.state === NodeState.READY) readyNodes.add(node.id);
      if (node.status?.state === NodeState.DOWN) downNodes.add(node.id);
    }
    // A node that was removed from the cluster is shown by its id from now on, so that it is not requested again.
    for (const { nodeId } of tasks) if (!nodeNames.has(nodeId)) nodeNames.set(nodeId, nodeId);
  }
  return {
    service,
    tasks,
    upToDate,
    readyNodes,
    downNodes,
    outdatedNodes,
    rollbackWanted: awaited.rollbackWanted ?? false,
  };
}
