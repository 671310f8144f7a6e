/** What `tsctl backup files` and `tsctl backup fetch` have in common: they choose a backup as a restore does, and read a stream from it. */
import type { Command } from "commander";
import {
  BackupFilesService,
  type BackupPart,
  type BackupSource,
  type ReadBackupRequest,
} from "../../api/generated/tswarm/v1/backup_files.js";
import { timestampMs, utcText } from "../../api/time.js";
import { within } from "../../async/timeout.js";
import { FETCH_STALL_MS, pathInVolume } from "../../model/backups/files.js";
import { CommandError, ExitCode, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { parseSince } from "../logs/since.js";
import { printWarnings } from "../render/warnings.js";
import { tell } from "../volume/follow-operation.js";
import { Answers, askForBackup } from "../volume/restore-questions.js";
import { volumeArgument } from "../volume/volume-argument.js";
import { addTargetFlag } from "./subject.js";

/** The limits of the leader and the node come first, because their errors say more. */
const SILENCE_MS = FETCH_STALL_MS + 120_000;

export interface OpenBackup {
  readonly source: BackupSource;
  /** Returns the next part; undefined after the last. @throws ClientError */
  next(): Promise<BackupPart["part"]>;
}

export function addChoiceFlags(command: Command): Command {
  command
    .option("--at <time>", "Use the newest backup up to a timestamp (2026-01-31T12:00:00Z) or a relative time (3d)")
    .option("--backup <id>", "Use the backup with this ID");
  return addTargetFlag(command);
}

/** Reads VOLUME, PATH and the flags that choose the backup. @throws UsageError */
export function readRequest(invocation: Invocation, lists: boolean): ReadBackupRequest {
  const flags = new FlagReader(invocation.flags);
  if (flags.has("--backup")) flags.refuse(["--at"], "cannot be combined with --backup");
  const path = pathInVolume(invocation.args[1] ?? "");
  if (path === undefined)
    throw new UsageError('PATH must not contain ".."; give the path from the top folder of the volume');
  return {
    volume: volumeArgument(invocation),
    target: flags.value("--target", nonEmpty) ?? "",
    at: flags.value("--at", (text, flag) => parseSince(text, flag, invocation.terminal.now())),
    snapshotId: flags.value("--backup", nonEmpty) ?? "",
    path,
    lists,
  };
}

/** Asks which backup is meant if that is not obvious, and says which one is read. @param signal ends the reading @throws ClientError */
export async function openBackup(
  invocation: Invocation,
  request: ReadBackupRequest,
  signal?: AbortSignal,
): Promise<OpenBackup> {
  const { terminal } = invocation;
  const connection = await invocation.connect();
  const parts = connection.stream(BackupFilesService.read, request, signal)[Symbol.asyncIterator]();
  const next = async (): Promise<BackupPart["part"]> => {
    const result = await within(SILENCE_MS, parts.next());
    if (signal?.aborted) throw new CommandError("interrupted", ExitCode.interrupted);
    if (!result)
      throw new CommandError(
        `gave up reading the backup, because the manager has sent nothing for ${SILENCE_MS / 60_000} minutes`,
      );
    return result.done ? undefined : result.value.part;
  };
  const first = await next();
  if (first?.$case === "choice") {
    const answers = terminal.input.isTerminal ? new Answers(terminal) : undefined;
    const snapshotId = await askForBackup(terminal, request.volume, first.value, answers).finally(() =>
      answers?.close(),
    );
    return openBackup(invocation, { ...request, at: undefined, snapshotId }, signal);
  }
  if (first?.$case !== "source")
    throw new CommandError(
      "cannot read the backup, because the manager's response is incomplete; try again, and report a bug if this happens again",
    );
  const { snapshot, target, warnings } = first.value;
  tell(invocation, `reading backup ${snapshot!.id} of ${utcText(timestampMs(snapshot!.time))} from ${target}`);
  printWarnings(terminal, warnings);
  return { source: first.value, next };
}
