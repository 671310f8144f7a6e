/** Implements `tsctl migrate host` and `tsctl migrate back`. */

import { dirname, join } from "node:path";
import type { Command } from "commander";
import { HostByHost } from "../../migrate/move/host-by-host.js";
import { MigrationFolder, type MigrationRecord } from "../../migrate/move/move-folder.js";
import type { MoveStrategy } from "../../migrate/move/move-strategy.js";
import { HostMigrator, type MigrationOutcome } from "../../migrate/move/mover.js";
import { OnlyHost } from "../../migrate/move/only-host.js";
import { commandFor, otherSide, SIDE_NAMES } from "../../migrate/move/steps.js";
import { checkUnlocked } from "../../migrate/own-manager.js";
import type { Side } from "../../migrate/survey.js";
import type { ThisHost } from "../../migrate/this-host.js";
import { ClientError } from "../../operations/failure.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { dockerSocket, requireThisNode } from "../settings.js";
import { NO_DAEMON, thisHost } from "./context.js";
import { clientLines, type DockerClients, dockerClients } from "./docker-clients.js";
import { indented, proseWidth } from "./findings-text.js";
import { leftoverTexts } from "./leftovers-text.js";
import { tokenSource, unlockKeySource } from "./questions.js";
import { StepDisplay } from "./step-display.js";

export const MIGRATE_HOST_COMMAND: CommandDefinition = {
  configure(command) {
    addFlags(command);
    command.option("--allow-open-ports", "Migrate even if that opens ports which this host's firewall blocks now");
  },
  run: (invocation) => move(invocation, "tswarm"),
};

export const MIGRATE_BACK_COMMAND: CommandDefinition = {
  configure(command) {
    addFlags(command);
    command.option(
      "--discard-changes",
      "In a cluster of one host, restore Docker's saved state, and lose all changes since the migration",
    );
  },
  run: (invocation) => move(invocation, "docker"),
};

function addFlags(command: Command): void {
  command
    .option("-y, --yes", "Do not prompt for confirmation")
    .option(
      "--token-file <path>",
      "File with the manager join token, or - for standard input; needed when this host is a worker",
    );
}

async function move(invocation: Invocation, goal: Side): Promise<number | undefined> {
  requireThisNode(invocation.settings.socket);
  // It needs the native bindings, and help and completion must work without those.
  const { agreedMigration } = await import("./agreement.js");
  const askForToken = await tokenSource(invocation);
  const { host, folder } = await lockedHost(invocation);
  const daemon = await invocation.connectNode();
  // The sockets may lie in the state directory, and this folder is removed at the end: it must not have the name of the move's own.
  const secretFolder = join(dirname(dockerSocket(invocation.settings.socket)), "migration-keys");
  const nodeId = host.record?.nodeId ?? host.nodeId;
  const hostByHost = new HostByHost({ nodeId, daemon, folder, secretFolder, askForToken });
  if (!host.record && host.side === goal) {
    const warnings = await hostByHost.removeLeftovers(host);
    return report(invocation, { goal, nodeId }, `This host already runs ${SIDE_NAMES[goal]}.`, {
      missing: [],
      leftovers: [],
      warnings,
    });
  }
  const { terminal, settings } = invocation;
  const interrupted = new AbortController();
  const restore = terminal.onInterrupt(() => {
    // A second Ctrl-C ends the command at once.
    restore();
    interrupted.abort(new CommandError("interrupted", ExitCode.interrupted));
  });
  try {
    const { signal } = interrupted;
    const record = await agreedMigration(invocation, { host, goal, folder, strategy: hostByHost, signal });
    const askForUnlockKey = unlockKeySource(invocation);
    const strategy: MoveStrategy = record.isOnlyHost
      ? new OnlyHost({ daemon, folder, secretFolder, askForUnlockKey })
      : hostByHost;
    const display = new StepDisplay(terminal, record);
    const progress = { reporter: display.reporter, signal, limitMs: settings.waitTimeoutMs, now: terminal.now };
    terminal.outlastHangUp?.();
    folder.saveRecord(record);
    const mover = new HostMigrator({ ...progress, record, folder, strategy, daemon, engine: host.engine });
    const outcome = await mover.run().catch((error: unknown) => {
      display.closeLine();
      throw withAdvice(error, goal);
    });
    return report(invocation, record, arrival(record, folder), outcome, display.ended, dockerClients(host));
  } finally {
    restore();
  }
}

function withAdvice(error: unknown, goal: Side): unknown {
  if (!(error instanceof ClientError)) return error;
  const advice = `to continue the move, run "${commandFor(goal)}"; to reverse the move, run "${commandFor(otherSide(goal))}"`;
  return new CommandError(`${error.message}; ${advice}`, error instanceof CommandError ? error.exitCode : undefined);
}

/** Observes the host while no other command can move it. @throws ClientError for a host that cannot move at all */
async function lockedHost(
  invocation: Invocation,
): Promise<{ readonly host: ThisHost; readonly folder: MigrationFolder }> {
  const { daemon } = await thisHost(invocation);
  if (!daemon) throw new CommandError(NO_DAEMON);
  const folder = new MigrationFolder(daemon.stateDir);
  await folder.lock();
  const host = await thisHost(invocation);
  checkUnlocked(host);
  if (!host.side && !host.record) throw new CommandError("this host is in no swarm, so there is nothing to move");
  return { host, folder };
}

function arrival({ goal, isOnlyHost }: MigrationRecord, folder: MigrationFolder): string {
  const done = `This host is ${SIDE_NAMES[goal]}'s node now.`;
  if (!isOnlyHost) return `${done} To see all hosts, run "tsctl migrate status" on a manager.`;
  if (goal === "docker") return done;
  return `${done} Docker's state, with its secrets, is kept in ${folder.path} for "tsctl migrate back". Remove that folder when you have decided to keep tswarm.`;
}

function report(
  invocation: Invocation,
  { goal, nodeId }: Pick<MigrationRecord, "goal" | "nodeId">,
  text: string,
  { missing, warnings, leftovers }: MigrationOutcome,
  steps: StepDisplay["ended"] = [],
  clients?: DockerClients,
): undefined {
  const { terminal, settings } = invocation;
  printWarnings(terminal, warnings);
  const width = proseWidth(terminal.columns());
  const parts = [indented("", text, width), clientLines(clients, goal, width)].filter((lines) => lines.length > 0);
  if (settings.format === "json") {
    printJson(invocation, { nodeId, side: goal, steps, missing, warnings, leftovers, clients });
  } else {
    terminal.write([...parts.map((lines) => `${lines.join("\n")}\n`), ...leftoverTexts(leftovers, width)].join("\n"));
  }
  if (missing.length === 0) return undefined;
  throw new CommandError(
    `these services have fewer tasks than before: ${missing.join(", ")}; to reverse the move of this host, run "${commandFor(otherSide(goal))}"`,
  );
}
