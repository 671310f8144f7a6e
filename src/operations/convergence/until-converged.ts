/** Waits until a service has converged to its specification. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Trial } from "../../api/generated/tswarm/v1/verdicts.js";
import { serviceWithSafeError, taskWithSafeError } from "../../model/secrets/viewer-forms.js";
import { mayComplete, mayFinish } from "../../model/stacks/runs-once.js";
import { describeUpdateFailure } from "../../model/status/update-wording.js";
import { judge } from "../../model/verdict/judge.js";
import type { FailedVerdict } from "../../model/verdict/verdict.js";
import { atMostOneSetting, namesVolumes } from "../../model/volumes/volume-use.js";
import { type Connection, unlessStatus } from "../connection.js";
import { ClientError } from "../failure.js";
import { listNodes, listTasks, nodeName, serviceName, taskName } from "../objects.js";
import { withFailover } from "../patient-connection.js";
import { type PollOptions, poll } from "../poll.js";
import { Status } from "../rpc-status.js";
import { assess, endedUpdate, surplusText, withDeadline } from "./assess.js";
import { progressOf, taskFacts } from "./assess-completed.js";
import { StopWait } from "./stop-wait.js";
import { failureText } from "./verdict-text.js";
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
  let trial: Trial | undefined;
  const stops = new StopWait();
  const attempt = async () => {
    const seen = await view(withFailover(connection, polling), awaited, nodeNames);
    onView?.(seen);
    const { service } = seen;
    // Whoever creates a service that ends is told of jobs. An update that has run its task has done what was asked.
    const countsCompleted = service.previousSpec ? mayComplete(service.spec) : mayFinish(service.spec);
    const progress = countsCompleted ? progressOf(seen) : assess(seen);
    const nowMs = polling.now();
    const verdict = judge({ service, isConverged: progress.converged, tasks: taskFacts(seen, progress) }, nowMs, trial);
    trial = verdict.trial;
    // A task may fail and be replaced between two polls.
    if (verdict.hasNewCrash) convergedAtMs = undefined;
    const failure = verdict.state === "failed" ? waitFailure(verdict, seen) : stops.failure(seen, nowMs);
    if (failure !== undefined) throw new ClientError(failure);
    if (polling.signal.aborted) return undefined;
    if (progress.schedule !== undefined) return progress;
    onProgress?.(withDeadline(progress, verdict, service, nowMs));
    const { converged, running, surplus } = progress;
    if (converged && surplus && awaited.needsAllReplicas)
      throw new ClientError(surplusText(awaited.name, running, running + surplus));
    convergedAtMs = converged ? (convergedAtMs ?? polling.now()) : undefined;
    return leftMs() <= 0 ? progress : undefined;
  };
  return poll(polling, attempt, leftMs);
}

/** Unlike a deployment, a wait stores no message and undoes nothing. So it names tasks, and says what goes on. */
function waitFailure(verdict: FailedVerdict, seen: ServiceView): string {
  const taskId = (id: string): string => {
    const task = seen.tasks.find((one) => one.id === id);
    return task ? taskName(task) : id;
  };
  switch (verdict.cause.kind) {
    case "update-ended":
      return describeUpdateFailure(endedUpdate(seen)!, { taskId });
    case "crash-loop":
      return `${failureText(verdict, seen)}; the cluster keeps retrying`;
    case "check":
      return `${failureText(verdict, seen)}; to see the log, run "tsctl service logs ${serviceName(seen.service)}"`;
    default:
      return failureText(verdict, seen);
  }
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
    service: serviceWithSafeError(service),
    tasks: tasks.map(taskWithSafeError),
    upToDate,
    readyNodes,
    downNodes,
    outdatedNodes,
    rollbackWanted: awaited.rollbackWanted ?? false,
  };
}
