/** Submits a deployment to the leader, and follows its progress to the end. */

import { randomUUID } from "node:crypto";
import {
  type Deployment,
  type DeploymentPlan,
  DeploymentsService,
  type FollowDeploymentRequest,
  type FollowDeploymentResponse,
  type StackChange,
} from "../api/generated/tswarm/v1/deployments.js";
import { abortable } from "../async/timeout.js";
import { OWN_LEVEL } from "../model/nodes/levels.js";
import { blockerAdvice, blockerText, isOver } from "../model/stacks/deployments.js";
import { clausesOf, isAdvice } from "../model/text/message-parts.js";
import { type Connection, hasStatus } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { isTemporary, patientConnection } from "../operations/patient-connection.js";
import { Status } from "../operations/rpc-status.js";
import { serviceState } from "./progress-messages.js";
import type { RolloutReporter } from "./rollout.js";

export interface DeploymentWatcher extends RolloutReporter {
  /** Interrupts the deployment. */
  readonly signal: AbortSignal;
  /** Cancels it: it ends after a running handover, and is undone if it would be after a failure. */
  readonly cancellation?: AbortSignal;
  /** Is called once when the rollout has failed, before an undo removes the failed tasks. */
  failed(deployment: Deployment): Promise<void>;
  /** Is called every few seconds while the deployment goes on, also if there is nothing to report. */
  idle?(): void;
}

/** The leader answers within five seconds. */
const ANSWER_MS = 20_000;
/** How long an interruption tries to reach a leader. */
const INTERRUPT_MS = 10_000;

/** @returns the deployment's id; undefined when the managers cannot carry it out for this client @throws ClientError */
export async function submitDeployment(
  connection: Connection,
  plan: DeploymentPlan,
  { now, signal }: Pick<DeploymentWatcher, "now" | "signal">,
): Promise<string | undefined> {
  const request = { id: randomUUID(), plan, clientLevel: OWN_LEVEL };
  try {
    await connection.call(DeploymentsService.submit, request);
  } catch (error) {
    if (hasStatus(error, Status.PERMISSION_DENIED) && plan.record?.isRequired) throw error;
    // Docker's managers run no deployments, and a certificate that is limited to single services may not submit one.
    if (hasStatus(error, Status.UNIMPLEMENTED) || hasStatus(error, Status.PERMISSION_DENIED)) return undefined;
    // gRPC refuses a message beyond the limit of a connection with this code too.
    if (hasStatus(error, Status.RESOURCE_EXHAUSTED) && error.message.includes("larger than max")) return undefined;
    if (!isTemporary(error) && !hasStatus(error, Status.RESOURCE_EXHAUSTED)) throw error;
    const patient = patientConnection(connection, { now, signal, waitTimeoutMs: plan.timeoutMs });
    await patient.call(DeploymentsService.submit, request).catch((last: unknown) => {
      throw withLostTrackNote(plan.stack, signal.aborted ? error : last);
    });
  }
  return request.id;
}

/** @returns the deployment at its end @throws ClientError when no leader answers for long */
export async function followDeployment(
  connection: Connection,
  plan: DeploymentPlan,
  id: string,
  watcher: DeploymentWatcher,
): Promise<Deployment> {
  // Changes are told apart by their ids, since a new leader may list them in another order.
  const shown = new Set<string>();
  const isNew = (key: string): boolean => !shown.has(key) && !!shown.add(key);
  const show = (changes: readonly StackChange[]): void => {
    for (const change of changes) if (isNew(`${change.action} ${change.id}`)) watcher.did(change);
  };
  let request = { id, stack: plan.stack, cursor: "", hasSeenFailure: false, interrupts: false };
  for (;;) {
    const cancels = watcher.cancellation?.aborted;
    const answer = await ask(connection, { ...request, cancels }, plan.timeoutMs, watcher).catch((error: unknown) => {
      if (!cancels && watcher.cancellation?.aborted) return undefined;
      throw withLostTrackNote(plan.stack, error);
    });
    if (!answer) continue;
    const deployment = answer.deployment!;
    const { changes, blocker, failure } = deployment;
    if (blocker && isNew(blockerText(blocker)))
      for (const line of [`waiting for ${blockerText(blocker)}`, ...blockerAdvice(blocker)]) watcher.tell(line);
    for (const { changes: count, note, warning, services } of answer.reports) {
      show(changes.slice(0, count));
      if (note) watcher.tell(note);
      else if (!warning) watcher.progress(services.map(serviceState));
      else if (isNew(warning)) watcher.warn(warning);
    }
    show(changes);
    if (failure && !request.hasSeenFailure) await watcher.failed(deployment);
    if (isOver(deployment)) return deployment;
    watcher.idle?.();
    request = { ...request, cursor: answer.cursor, hasSeenFailure: failure !== undefined };
  }
}

async function ask(
  connection: Connection,
  request: FollowDeploymentRequest,
  waitTimeoutMs: number | undefined,
  { now, signal, cancellation }: DeploymentWatcher,
): Promise<FollowDeploymentResponse> {
  try {
    signal.throwIfAborted();
    const end = cancellation && !request.cancels ? AbortSignal.any([signal, cancellation]) : signal;
    const patient = patientConnection(connection, { now, signal: end, waitTimeoutMs });
    return await abortable(patient.call(DeploymentsService.follow, request, ANSWER_MS), end);
  } catch (error) {
    if (!signal.aborted) throw error;
  }
  const brief = patientConnection(connection, {
    now,
    signal: new AbortController().signal,
    waitTimeoutMs: INTERRUPT_MS,
  });
  return brief.call(DeploymentsService.follow, { ...request, interrupts: true }, INTERRUPT_MS);
}

function withLostTrackNote(stack: string, error: unknown): unknown {
  if (!(error instanceof ClientError)) return error;
  const clauses = clausesOf(error.message);
  const firstAdvice = clauses.findIndex((clause, index) => index > 0 && isAdvice(clause));
  clauses.splice(
    firstAdvice < 0 ? clauses.length : firstAdvice,
    0,
    "the deployment may still be running in the cluster",
  );
  return new ClientError([...clauses, `to check the deployment, run "tsctl why ${stack}"`].join("; "));
}
