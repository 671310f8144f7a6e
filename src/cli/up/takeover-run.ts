/** Runs a takeover: stops Compose's containers before the rollout, and restores them if the stack does not come up. */
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import type { Stack } from "../../rollout/stack.js";
import { confirmRunning } from "../../stacks/takeover/confirm-running.js";
import { subnetsOf } from "../../stacks/takeover/networks.js";
import { readRecord, type StoredRecord, writeRecord } from "../../stacks/takeover/record.js";
import { findContainers, prepareNode, stopContainers, undoTakeover } from "../../stacks/takeover/steps.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import type { DeploymentCommand, DeploymentStages } from "../stack/deploy.js";
import { StackDisplay } from "../stack/display.js";
import { CANCELLED, type DeploymentOutcome } from "../stack/run-deployment.js";
import { WATCH_MS } from "./release.js";
import type { Takeover } from "./takeover.js";

/** The application is down meanwhile, so the wait has a limit also without --timeout. */
const START_LIMIT_MS = 600_000;
const RESTORED = "the containers of docker compose are as they were before the takeover";

/** Gives a takeover its time limits, and keeps it from resolving tags: tasks must run the containers' images. */
export function withTakeoverSettings(command: DeploymentCommand, { plan }: Takeover): DeploymentCommand {
  if (!plan) return command;
  const { invocation, settings } = command;
  const verifyMs = invocation.flags.verify === undefined ? WATCH_MS : settings.verifyMs;
  const timeoutMs = (settings.timeoutMs ?? START_LIMIT_MS) + (verifyMs ?? 0);
  return {
    ...command,
    invocation: { ...invocation, flags: { ...invocation.flags, resolveImage: "never" } },
    settings: { ...settings, verifyMs, timeoutMs, addedMs: settings.timeoutMs && verifyMs },
  };
}

/** Returns the stage that wraps the rollout in the takeover. @param stack with its final mounts */
export function aroundTakeover(
  invocation: Invocation,
  connection: Connection,
  takeover: Takeover,
  stack: Stack,
): NonNullable<DeploymentStages["aroundRollout"]> {
  const { terminal } = invocation;
  const { plan } = takeover;
  let { stored } = takeover;
  const finish = async (): Promise<void> => {
    if (stored?.record.isDone === false)
      stored = await writeRecord(connection, stack.name, { ...stored.record, isDone: true }, stored);
  };
  // An unfinished takeover whose containers are gone cannot be undone, so it is marked as done.
  if (!plan) return (rollOut) => finish().then(rollOut);
  return async (rollOut, display, deployment) => {
    terminal.outlastHangUp?.();
    const record = { ...plan.record, subnets: { byNetwork: subnetsOf(stack) } };
    stored = await writeRecord(connection, stack.name, record, stored);
    const interrupt = new AbortController();
    const { signal } = interrupt;
    const restore = terminal.onInterrupt(() => interrupt.abort());
    const restoreTermination = terminal.onTerminate?.(() => interrupt.abort(CANCELLED));
    let outcome: DeploymentOutcome = ExitCode.interrupted;
    let reason = "interrupted";
    display.isTakeover = true;
    const { verifyMs, timeoutMs: waitTimeoutMs } = deployment;
    if (verifyMs > 0)
      display.verifyNote = `watching the tasks for ${verifyMs / 1000} s; Ctrl-C restores the containers of docker compose`;
    try {
      await prepareNode(connection, { ...plan, stack }, deployment, signal);
      signal.throwIfAborted();
      display.tell(`stopping the containers of docker compose on node ${plan.node}`);
      await stopContainers(connection, plan);
      signal.throwIfAborted();
      const beganMs = terminal.now();
      const rolledOut = await rollOut();
      // A rollout that finds everything running ends at once, as when a takeover is continued.
      const leftMs = Math.max(0, beganMs + verifyMs - terminal.now());
      if (rolledOut === ExitCode.success)
        await confirmRunning(connection, plan, { now: terminal.now, signal, waitTimeoutMs, verifyMs: leftMs });
      outcome = rolledOut;
    } catch (error) {
      if (!signal.aborted) reason = (error as Error).message;
    } finally {
      restore();
      restoreTermination?.();
    }
    if (outcome === ExitCode.interrupted) {
      await undo(invocation, stack.name, stored, display, reason);
      if (signal.reason === CANCELLED) throw new CommandError(`${CANCELLED}; ${RESTORED}`, ExitCode.terminated);
      if (!signal.aborted) throw new CommandError(`${reason}; ${RESTORED}`);
      display.conclude(RESTORED);
    } else if (outcome === ExitCode.success) {
      await finish();
      display.tell(
        `remove the old containers on ${plan.node} with "docker compose down"; do not add -v, which deletes volumes that the services now use`,
      );
      display.tell(
        `"docker compose up" now fails on ${plan.node}, because tswarm uses the same container names; if you ever go back to docker compose, first run "tsctl down"`,
      );
      display.tell(
        `for now the services can run only on ${plan.node}; the next "tsctl up" lets them run on other nodes too`,
      );
    }
    return outcome;
  };
}

/** Removes a stack whose takeover was left unfinished, and restores the containers. @returns whether there was one */
export async function undoUnfinished(invocation: Invocation, stack: string): Promise<boolean> {
  const connection = await invocation.connect();
  const stored = await readRecord(connection, stack);
  if (!stored || stored.record.isDone) return false;
  const { found, problems } = await findContainers(connection, stack, stored.record.nodeId);
  // The record must stay if the containers are gone, since nothing else names their anonymous volumes.
  if (problems.length === 0 && !found[0]?.containers.length) return false;
  const display = new StackDisplay(invocation, invocation.flags.quiet === true);
  await undo(invocation, stack, stored, display).finally(() => display.end());
  display.conclude(RESTORED);
  return true;
}

/**
 * Undoes a takeover. Ctrl-C ends the process here, and the next command continues from the record.
 * @param reason why this command's own takeover has failed
 * @throws CommandError
 */
async function undo(
  invocation: Invocation,
  stack: string,
  stored: StoredRecord,
  display: StackDisplay,
  reason?: string,
): Promise<void> {
  display.tell("undoing the takeover: the containers of docker compose start again when tswarm's tasks have ended");
  await undoTakeover(await invocation.connect(), stack, stored, {
    now: invocation.terminal.now,
    signal: new AbortController().signal,
    waitTimeoutMs: START_LIMIT_MS,
    did: (change) => (reason ? display.undid(change) : display.did(change)),
    tell: (text) => display.tell(text),
  }).catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error;
    const text = `the takeover could not be undone; ${error.message}; to continue the takeover, run "tsctl up"; to try the undo again, run "tsctl down"`;
    throw new CommandError(reason ? `${reason}; ${text}` : text);
  });
}
