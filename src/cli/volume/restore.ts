/** Implements `tsctl backup restore`. */
import {
  RestoresService,
  type StartRestoreRequest,
  type StartRestoreResponse,
  type VolumeRestore,
} from "../../api/generated/tswarm/v1/restores.js";
import { timestampMs, utcText } from "../../api/time.js";
import { isDump } from "../../model/backups/health.js";
import { migrateCommand } from "../../model/backups/lost-schema-migrations.js";
import { untilRestoreEnded } from "../../operations/backups/restores.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { findNode } from "../../operations/objects.js";
import { addChoiceFlags } from "../backup/read-backup.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, DECLINED, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { parseSince } from "../logs/since.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { tell } from "./follow-operation.js";
import { Answers, askForBackup } from "./restore-questions.js";
import { oldCopyLines, restoreCommands, restoreText, waitForRestore } from "./restore-wait.js";
import { volumeArgument, volumeName } from "./volume-argument.js";

/** The leader reads the repository before it answers, which may be far away. */
const START_TIMEOUT_MS = 180_000;

const restoreVolume: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const volume = volumeArgument(invocation);
  if (flags.isSet("--cancel")) {
    flags.refuse(
      ["--at", "--backup", "--target", "--to", "--as", "--replace", "--no-load", "--alone", "--accept-size", "--force"],
      "cannot be combined with --cancel",
    );
    return cancelRestore(invocation, volume);
  }
  if (flags.has("--backup")) flags.refuse(["--at"], "cannot be combined with --backup");
  const loadsDump = !flags.has("--no-load");
  if (!loadsDump && !flags.has("--as"))
    throw new UsageError("--no-load needs --as, which names the volume that receives the dump file");
  if (!flags.has("--as")) flags.refuse(["--replace"], "requires --as");
  if (!loadsDump) flags.refuse(["--replace"], "cannot be combined with --no-load");
  const request = {
    loadsDump,
    volume,
    target: flags.value("--target", nonEmpty) ?? "",
    at: flags.value("--at", (text, flag) => parseSince(text, flag, invocation.terminal.now())),
    snapshotId: flags.value("--backup", nonEmpty) ?? "",
    newName: flags.value("--as", volumeName) ?? "",
    replaces: flags.isSet("--replace") || undefined,
    isAlone: flags.isSet("--alone") || undefined,
    acceptsSize: flags.isSet("--accept-size") || undefined,
    isConfirmed: flags.isSet("--force"),
    canChoose: true,
  };
  const node = flags.value("--to", nonEmpty);
  const connection = await invocation.connect();
  const nodeId = node === undefined ? "" : (await findNode(connection, node)).id;
  let restore = await startRestore(invocation, connection, { ...request, nodeId });
  if (flags.isSet("--detach")) tell(invocation, restoreCommands(restore));
  else {
    restore = await waitForRestore(invocation, connection, restore);
    const ofMigrations = await migrationLines(connection, restore);
    for (const line of [...dumpLines(restore), ...oldCopyLines(restore), ...ofMigrations]) tell(invocation, line);
  }
  printRestore(invocation, restore);
  return undefined;
};

/** Says which backup goes where. It asks which one if that is not obvious, and for consent if there are risks. @throws CommandError without an answer */
async function startRestore(
  invocation: Invocation,
  connection: Connection,
  request: StartRestoreRequest,
): Promise<VolumeRestore> {
  const { terminal, settings } = invocation;
  const timeoutMs = Math.max(settings.longTimeoutMs, START_TIMEOUT_MS);
  const start = (asked: StartRestoreRequest) => connection.call(RestoresService.startRestore, asked, timeoutMs);
  const answers = terminal.input.isTerminal ? new Answers(terminal) : undefined;
  try {
    return await agree(invocation, start, request, answers);
  } finally {
    await answers?.close();
  }
}

async function agree(
  invocation: Invocation,
  start: (request: StartRestoreRequest) => Promise<StartRestoreResponse>,
  request: StartRestoreRequest,
  answers: Answers | undefined,
): Promise<VolumeRestore> {
  const { terminal } = invocation;
  const { restore: plan, risks, warnings, choice } = await start(request);
  if (choice) {
    const snapshotId = await askForBackup(terminal, request.volume, choice, answers);
    return agree(invocation, start, { ...request, at: undefined, snapshotId }, answers);
  }
  const { id, snapshot, nodeId } = plan!;
  tell(invocation, restoreText(plan!), id === "");
  printWarnings(terminal, [...risks, ...warnings]);
  if (id !== "") return plan!;
  if (!answers)
    throw new UsageError(
      "nothing was changed, because there is no terminal to ask for confirmation; to go on without asking, add --force",
    );
  if (!/^y(es)?$/i.test(await answers.ask("Go on? [y/N] "))) throw new CommandError(DECLINED);
  // The consent is for this backup and this node, whatever has happened while the question was open.
  const agreed = await start({ ...request, at: undefined, snapshotId: snapshot!.id, nodeId, isConfirmed: true });
  const news = agreed.risks.filter((risk) => !risks.includes(risk));
  printWarnings(terminal, news);
  return agreed.restore!;
}

async function cancelRestore(invocation: Invocation, volume: string): Promise<undefined> {
  const { terminal, settings, flags } = invocation;
  const connection = await invocation.connect();
  const restore = await connection.call(RestoresService.cancelRestore, { volume });
  if (flags.detach !== true) {
    const signal = new AbortController().signal;
    await untilRestoreEnded(connection, restore, { now: terminal.now, signal, waitTimeoutMs: settings.waitTimeoutMs });
  }
  tell(invocation, `the restore of volume ${volume} was cancelled`);
  printRestore(invocation, restore);
  return undefined;
}

/** The restore has succeeded even if they cannot be read. */
async function migrationLines(connection: Connection, { id }: VolumeRestore): Promise<readonly string[]> {
  const lost = (await unlessFailed(connection.call(RestoresService.getRestore, { id })))?.lostMigrations ?? [];
  const services = lost.map(({ service }) => service);
  if (services.length === 0) return [];
  return [
    `the restored data is from before the schema migration of ${services.join(", ")}`,
    `  to migrate again: ${migrateCommand(services)}`,
  ];
}

function dumpLines({ snapshot, loader }: VolumeRestore): readonly string[] {
  if (!isDump(snapshot)) return [];
  if (loader) return [`the volume holds the files that service ${loader.serviceName} wrote when it loaded the dump`];
  return [`the volume holds the file "dump"; load that file only into an empty database`];
}

function printRestore(invocation: Invocation, restore: VolumeRestore): void {
  const { volume: name, nodeName: node, target, snapshot, oldCopyName } = restore;
  if (invocation.settings.format === "json") {
    const oldCopies = restore.oldCopies.map((one) => ({
      node: one.nodeName,
      name: one.isRenamed ? oldCopyName : name,
    }));
    const time = utcText(timestampMs(snapshot?.time));
    printJson(invocation, [{ id: name, name, node, target, backup: snapshot?.id, time, oldCopies }]);
  } else invocation.terminal.write(`${name}\n`);
}

/** Defines `tsctl backup restore` and its flags. */
export const VOLUME_RESTORE_COMMAND: CommandDefinition = {
  configure(command) {
    addChoiceFlags(command)
      .option("--to <node>", "Destination node (default: the volume's node if it is up, or a suitable one)")
      .option("--as <name>", "Restore into a new volume, and leave the volume and its tasks as they are")
      .option("--replace", "With --as, replace that volume if it exists, and restart its tasks")
      .option("--no-load", "With --as, put a database dump into the new volume as a file instead of loading it")
      .option(
        "--alone",
        "Restore the volume of one database replica or shard while the other replicas or shards keep running",
      )
      .option("--accept-size", "Accept the result even if loading a dump produced less than a tenth of the dump's size")
      .option("-f, --force", "Do not prompt for confirmation")
      .option("--cancel", "Cancel the restore in progress")
      .option("-d, --detach", "Exit immediately instead of waiting for the restore to finish")
      .option("-q, --quiet", "Suppress progress output");
  },
  helpText: `
The newest backup is restored into a new volume while the services run. Then they stop, and start on the restored data. The previous data is kept under another name.

A dump is loaded by the command in the label tswarm.backup.load, in a second instance of the service that has the new volume and no network. Without that label a dump needs --as, and becomes a file in the new volume.

If the newest backup is damaged, or was made after data was lost, the command lists the candidates and asks which one to use. Without a terminal, choose with --backup or --at; --force does not choose for you.

Examples:
  tsctl backup restore shop_data --to host2
  tsctl backup restore shop_data --at 2026-01-31T12:00:00Z
  tsctl backup restore shop_data --at 24h --as shop_data_yesterday`,
  run: restoreVolume,
};
