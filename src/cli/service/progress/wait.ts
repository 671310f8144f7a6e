import type { Command } from "commander";
import { holdText } from "../../../model/held-services.js";
import type { Connection } from "../../../operations/connection.js";
import { type AwaitedService, untilConverged } from "../../../operations/convergence/until-converged.js";
import { ClientError, unlessFailed } from "../../../operations/failure.js";
import { heldServices, refuseHeld } from "../../../operations/recovery.js";
import { CommandError, ExitCode } from "../../failure.js";
import { FlagReader } from "../../flag-reader.js";
import type { Invocation } from "../../invocation.js";
import { printMessage } from "../../render/message.js";
import { visible } from "../../render/table.js";
import { printWarnings } from "../../render/warnings.js";
import { durationMs, parseDuration } from "../../values/duration.js";
import { nextRunText } from "../schedule-text.js";
import { progressDisplay, silentDisplay } from "./display.js";
import { FailedUpdate } from "./failed-update.js";
import { shownStartFailure } from "./failure-text.js";

const DEFAULT_VERIFY = "1s";
const NO_EFFECT = "the change is stored, but has no effect yet";

/** The flags that say how a command waits for the service that it changed. */
export interface WaitFlags {
  readonly detach: boolean;
  readonly quiet: boolean;
  readonly verifyMs: number;
}

/** Adds the flags of every command that changes a service and then waits for it. */
export function addWaitFlags(
  command: Command,
  detachHelp = "Exit immediately instead of waiting for the service to converge",
  defaultVerify = DEFAULT_VERIFY,
): Command {
  return command
    .optionsGroup("Waiting:")
    .option("-d, --detach", detachHelp)
    .option("-q, --quiet", "Suppress progress output")
    .option(
      "--verify <duration>",
      `How long all tasks must keep running before the command reports success (default: ${defaultVerify})`,
    );
}

/** Reads --detach, --quiet and --verify. @throws UsageError */
export function readWaitFlags(values: Readonly<Record<string, unknown>>): WaitFlags {
  const flags = new FlagReader(values);
  const verify = flags.value("--verify", parseDuration) ?? parseDuration(DEFAULT_VERIFY, "--verify");
  return { detach: flags.isSet("--detach"), quiet: flags.isSet("--quiet"), verifyMs: durationMs(verify) };
}

/** Ends a command with --detach. The change is stored as asked, so a hold is only a warning. */
export async function detachFrom(
  { terminal }: Invocation,
  connection: Connection,
  changed: readonly { readonly id: string }[],
): Promise<undefined> {
  const held = await unlessFailed(heldServices(connection, ({ id }) => changed.some((one) => one.id === id)));
  printWarnings(terminal, held?.map((one) => holdText(one, NO_EFFECT)) ?? []);
  return undefined;
}

/**
 * Waits until a service has converged and has stayed converged for a while. Ctrl-C ends the waiting, not the service.
 * @returns the exit status
 * @throws CommandError when the cluster gave up, or the service was removed
 */
export async function waitForService(
  invocation: Invocation,
  connection: Connection,
  awaited: AwaitedService,
  flags: WaitFlags,
): Promise<number> {
  const { terminal, settings } = invocation;
  const { waitTimeoutMs } = settings;
  await refuseHeld(connection, ({ id }) => id === awaited.id, NO_EFFECT);
  const nodeNames = new Map<string, string>();
  const nodeOf = (id: string) => nodeNames.get(id) ?? id;
  const display = flags.quiet ? silentDisplay : progressDisplay(terminal, awaited.name, nodeOf);
  const interrupt = new AbortController();
  const restore = terminal.onInterrupt(() => interrupt.abort());
  let heldBack: string | undefined;
  const update = new FailedUpdate();
  try {
    const progress = await untilConverged(connection, awaited, {
      now: terminal.now,
      verifyMs: flags.verifyMs,
      signal: interrupt.signal,
      waitTimeoutMs,
      nodeNames,
      onView: (seen) => update.note(seen),
      onProgress(present) {
        heldBack = present.slots.find(({ isAdvice }) => isAdvice)?.reason;
        display.show(present);
      },
    });
    if (!progress) {
      throw new CommandError(
        `service ${awaited.name} did not converge within ${waitTimeoutMs! / 1000} s (--timeout)${heldBack ? `; a task is held back: ${heldBack}` : ""}; the operation continues in the background; to follow it, run "tsctl service ps ${awaited.name}"`,
      );
    }
    if (progress.schedule !== undefined)
      display.end(visible(await nextRunText(connection, awaited.id, progress.schedule)));
    else display.end(progress.completed === undefined ? "verify: service converged" : "job complete");
    if (progress.warning?.startsWith("warning: ")) printMessage(terminal, progress.warning);
    else if (progress.warning) terminal.writeError(`${visible(progress.warning)}\n`);
    return ExitCode.success;
  } catch (error) {
    if (!interrupt.signal.aborted) {
      if (!(error instanceof ClientError)) throw error;
      throw (await update.explain(connection, nodeOf, terminal.now)) || withStartAdvice(error, awaited.name);
    }
    terminal.writeError(
      `stopped waiting for service ${awaited.name}: the operation continues in the background, see "tsctl service ps ${awaited.name}"\n`,
    );
    return ExitCode.interrupted;
  } finally {
    restore();
  }
}

/** Gives the facts about a task that keeps failing a line each. Only the layout depends on their words. */
function withStartAdvice(error: ClientError, service: string): ClientError {
  if (error.message.startsWith(`service ${service} failed to start: task `))
    error.message = `${shownStartFailure(error.message)}; to see what is wrong, run "tsctl why ${service}"`;
  return error;
}
