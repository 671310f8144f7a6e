/** Implements `tsctl migrate host` and `tsctl migrate back`. */
import { dirname, join } from "node:path";
import type { Command } from "commander";
import { ClientError } from "../../client/failure.js";
import { HostByHost } from "../../migrate/move/host-by-host.js";
import { MoveFolder, type MoveRecord } from "../../migrate/move/move-folder.js";
import { type MoveOutcome, Mover } from "../../migrate/move/mover.js";
import { OnlyHost } from "../../migrate/move/only-host.js";
import { type PreparedMove, prepareMove } from "../../migrate/move/prepare.js";
import { commandFor, describeStep, otherSide, SIDE_NAMES, stepsOf } from "../../migrate/move/steps.js";
import type { Way } from "../../migrate/move/way.js";
import { checkUnlocked } from "../../migrate/own-manager.js";
import type { Side } from "../../migrate/survey.js";
import type { ThisHost } from "../../migrate/this-host.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { dockerSocket } from "../settings.js";
import { thisHost } from "./context.js";
import { findingLines, indented, proseWidth } from "./findings-text.js";
import { confirm, tokenSource, unlockKeySource } from "./questions.js";
import { StepDisplay } from "./step-display.js";

export const MIGRATE_HOST_COMMAND: CommandDefinition = {
  configure: addFlags,
  run: (invocation) => move(invocation, "tswarm"),
};

export const MIGRATE_BACK_COMMAND: CommandDefinition = {
  configure(command) {
    addFlags(command);
    command.option("--discard-changes", "Return the only host to Docker's saved state, and lose the changes since");
  },
  run: (invocation) => move(invocation, "docker"),
};

function addFlags(command: Command): void {
  command
    .option("-y, --yes", "Do not prompt for confirmation")
    .option(
      "--token-file <path>",
      "Read the manager join token, which a worker needs, from a file, or - for standard input",
    );
}

async function move(invocation: Invocation, goal: Side): Promise<number | undefined> {
  const askForToken = await tokenSource(invocation);
  const { host, folder } = await lockedHost(invocation);
  const daemon = await invocation.connectNode();
  const secretFolder = join(dirname(dockerSocket(invocation.settings.socket)), "migration");
  const nodeId = host.record?.nodeId ?? host.nodeId;
  const hostByHost = new HostByHost({ nodeId, daemon, folder, secretFolder, askForToken });
  if (!host.record && host.side === goal) {
    const warnings = await hostByHost.removeLeftovers(host);
    return report(invocation, { goal, nodeId }, `This host is ${SIDE_NAMES[goal]}'s node already.`, {
      missing: [],
      warnings,
    });
  }
  const record = await agreedMove(invocation, host, goal, folder, hostByHost);
  const askForUnlockKey = unlockKeySource(invocation);
  const way: Way = record.isOnlyHost ? new OnlyHost({ daemon, folder, secretFolder, askForUnlockKey }) : hostByHost;
  const display = new StepDisplay(invocation.terminal, record);
  const { terminal, settings } = invocation;
  const interrupted = new AbortController();
  const restore = terminal.onInterrupt(() => {
    // A second Ctrl-C ends the command at once.
    restore();
    interrupted.abort(new CommandError("interrupted", ExitCode.interrupted));
  });
  terminal.outlastHangUp?.();
  folder.saveRecord(record);
  const progress = { reporter: display.reporter, signal: interrupted.signal, limitMs: settings.waitTimeoutMs };
  try {
    const outcome = await new Mover({
      ...progress,
      now: terminal.now,
      record,
      folder,
      way,
      daemon,
      engine: host.engine,
    }).run();
    return report(invocation, record, arrival(record, folder), outcome, display.ended);
  } catch (error) {
    display.closeLine();
    if (!(error instanceof ClientError)) throw error;
    const advice = `run "${commandFor(goal)}" to continue, or "${commandFor(otherSide(goal))}" to reverse the move`;
    throw new CommandError(`${error.message}; ${advice}`, error instanceof CommandError ? error.exitCode : undefined);
  } finally {
    restore();
  }
}

/** Observes the host while no other command can move it. @throws ClientError for a host that cannot move at all */
async function lockedHost(invocation: Invocation): Promise<{ readonly host: ThisHost; readonly folder: MoveFolder }> {
  const { daemon } = await thisHost(invocation);
  if (!daemon) throw new CommandError('tswarmd does not run on this host: start it with "systemctl start tswarmd"');
  const folder = new MoveFolder(daemon.stateDir);
  await folder.lock();
  const host = await thisHost(invocation);
  checkUnlocked(host);
  if (!host.side && !host.record) throw new CommandError("this host is in no swarm, so there is nothing to move");
  return { host, folder };
}

/** Shows the plan, and asks. @throws ClientError when the move is refused or declined */
async function agreedMove(
  invocation: Invocation,
  host: ThisHost,
  goal: Side,
  folder: MoveFolder,
  way: Way,
): Promise<MoveRecord> {
  const { terminal, flags } = invocation;
  const interrupted = new Promise<never>((_, reject) => {
    const restore = terminal.onInterrupt(() => {
      restore();
      reject(new CommandError("interrupted", ExitCode.interrupted));
    });
  });
  const agreed = async () => {
    const prepared = await prepareMove(host, { goal, discardsChanges: flags.discardChanges === true }, folder, way);
    const isRefused = prepared.findings.some(({ level }) => level === "refusal");
    const lines = isRefused
      ? findingLines(prepared.findings, terminal.columns())
      : planLines(host, prepared, terminal.columns());
    terminal.writeError(`${lines.join("\n")}\n\n`);
    if (isRefused) throw new CommandError(`this host cannot move to ${SIDE_NAMES[goal]} now; nothing was changed`);
    if (host.record?.goal !== goal) await confirm(invocation);
    return prepared.record;
  };
  try {
    return await Promise.race([agreed(), interrupted]);
  } catch (error) {
    // A move that is under way keeps its temporary manager.
    for (const line of host.record ? [] : await way.end()) terminal.writeError(`warning: ${line}\n`);
    throw error;
  }
}

function planLines(host: ThisHost, { record, findings }: PreparedMove, columns: number): readonly string[] {
  const name = host.daemon!.hostname;
  const [from, to] = [SIDE_NAMES[otherSide(record.goal)], SIDE_NAMES[record.goal]];
  const found = findings.length > 0 ? ["", ...findingLines(findings, columns)] : [];
  if (host.record?.goal === record.goal) return [`Continuing the move of ${name} to ${to}.`];
  if (host.record) return [`The unfinished move of ${name} to ${from} will be reversed.`, ...found];
  const steps = stepsOf(record).map((step, at) => `  ${String(at + 1).padStart(2)}. ${describeStep(step, record)}`);
  return [`${name} will move from ${from} to ${to} in these steps:`, ...steps, ...found];
}

function arrival({ goal, isOnlyHost }: MoveRecord, folder: MoveFolder): string {
  const done = `This host is ${SIDE_NAMES[goal]}'s node now.`;
  if (!isOnlyHost) return `${done} "tsctl migrate status" on a manager shows which host is next.`;
  if (goal === "docker") return done;
  return `${done} Docker's state, with its secrets, is kept in ${folder.path} for "tsctl migrate back"; remove that folder once you stay.`;
}

function report(
  invocation: Invocation,
  { goal, nodeId }: Pick<MoveRecord, "goal" | "nodeId">,
  text: string,
  { missing, warnings }: MoveOutcome,
  steps: StepDisplay["ended"] = [],
): undefined {
  const { terminal, settings } = invocation;
  for (const line of warnings) terminal.writeError(`warning: ${line}\n`);
  if (settings.format === "json") printJson(invocation, { nodeId, side: goal, steps, missing, warnings });
  else terminal.write(`${indented("", text, proseWidth(terminal.columns())).join("\n")}\n`);
  if (missing.length === 0) return undefined;
  throw new CommandError(
    `these services have fewer tasks than before: ${missing.join(", ")}; "${commandFor(otherSide(goal))}" returns the host`,
  );
}
