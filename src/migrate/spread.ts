/**
 * Gives a node its share of the replicated services back after a drain. No specification changes, so `service rollback` still returns to the
 * version that it did before, and nothing is left to undo when the program is killed.
 *
 * A leader of ours rebalances in the order of the service's updates. Docker's cannot, so a surplus task is removed: its node takes it out of the
 * rotation and stops it as in any shutdown, and the orchestrator fills the slot on the emptiest node.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { ControlService } from "../api/generated/docker/swarmkit/v1/control.js";
import { PlannerService } from "../api/generated/tswarm/v1/planner.js";
import { durationMs, humanDuration } from "../api/time.js";
import { type Connection, unlessStatus } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { listServices, listTasks, serviceName } from "../operations/objects.js";
import { patientConnection } from "../operations/patient-connection.js";
import { Status } from "../operations/rpc-status.js";
import { nextStep, planSpread, type Spread, type SpreadStep } from "./spread-plan.js";
import { takeSurvey } from "./survey.js";

export interface SpreadOptions {
  readonly signal: AbortSignal;
  readonly onProgress: (line: string) => void;
  /** The time limit for all services together. */
  readonly limitMs?: number;
}

const LIMIT_MS = 5 * 60_000;
const POLL_MS = 250;
const SERVICES_AT_ONCE = 8;
/** The leader may refuse a move for a while, during an election for example. This is how often it is asked in a row. */
const MAX_REFUSALS = 120;

/**
 * Moves tasks to a node until it has its share, one task of a service at a time.
 * @returns a warning for each service that did not get there
 * @throws the signal's reason; ClientError when no manager answers at the beginning
 */
export async function spreadTasks(
  connection: Connection,
  nodeId: string,
  options: SpreadOptions,
): Promise<readonly string[]> {
  const { signal, limitMs = LIMIT_MS } = options;
  const endMs = Date.now() + limitMs;
  const survey = await takeSurvey(patientConnection(connection, { now: Date.now, signal, waitTimeoutMs: limitMs }));
  const waiting = [...planSpread(survey, nodeId)];
  const warnings: string[] = [];
  const work = async (): Promise<void> => {
    for (let spread = waiting.shift(); spread; spread = waiting.shift()) {
      const name = serviceName(spread.service);
      const reason = spread.obstacle ?? (await spreadService(connection, spread, { ...options, limitMs }, endMs));
      if (reason !== undefined)
        warnings.push(`service ${name} was not rebalanced onto this node after the drain: ${reason}`);
    }
  };
  await Promise.all(Array.from({ length: SERVICES_AT_ONCE }, work));
  return warnings.sort();
}

/** @returns why the node did not get its share */
async function spreadService(
  connection: Connection,
  spread: Spread,
  { signal, onProgress, limitMs }: Required<SpreadOptions>,
  endMs: number,
): Promise<string | undefined> {
  const { id, spec } = spread.service;
  const name = serviceName(spread.service);
  const delayMs = durationMs(spec?.update?.delay, 0);
  let steadySinceMs: number | undefined;
  let refusals = 0;
  let obstacle = `it took longer than ${humanDuration(limitMs)}`;
  while (Date.now() < endMs) {
    try {
      const [[service], tasks] = await Promise.all([
        listServices(connection, { idPrefixes: [id] }),
        listTasks(connection, { serviceIds: [id] }),
      ]);
      const step = nextStep(spread, service, tasks);
      if (step.kind === "stop") return step.reason;
      if (step.kind === "done") {
        if (service)
          onProgress(`${name}: ${spread.share} ${spread.share === 1 ? "task runs" : "tasks run"} on this node`);
        return undefined;
      }
      steadySinceMs = step.kind === "wait" ? undefined : (steadySinceMs ?? Date.now());
      if (step.kind === "wait") obstacle = `not all of its tasks ran within ${humanDuration(limitMs)}`;
      else if (step.isLater && Date.now() < steadySinceMs! + delayMs) obstacle = "its update delay is too long";
      else {
        signal.throwIfAborted();
        await move(connection, step);
        refusals = 0;
        steadySinceMs = undefined;
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      obstacle = error.message;
      if (++refusals >= MAX_REFUSALS) break;
    }
    await sleep(POLL_MS, undefined, { signal }).catch(() => signal.throwIfAborted());
  }
  return obstacle;
}

/** Starts the move of a task. It may be repeated, as happens when the manager that answers lags behind the leader. */
async function move(connection: Connection, { task, history }: SpreadStep & { readonly kind: "move" }): Promise<void> {
  const request = { serviceId: task.serviceId, dryRun: false };
  const answer = await unlessStatus(Status.UNIMPLEMENTED, connection.call(PlannerService.rebalance, request));
  if (answer?.moves.length === 0) throw new ClientError(answer.reason || "the leader finds no task to move");
  if (answer) return;
  for (const { id } of [...history, task]) {
    await unlessStatus(Status.NOT_FOUND, connection.call(ControlService.removeTask, { taskId: id }));
  }
}
