/** Implements `tsctl backup fetch`, which copies a file or a folder from a backup to this machine. */
import { lstat, rename, stat } from "node:fs/promises";
import { dirname, join, posix, resolve } from "node:path";
import { getSystemErrorMap } from "node:util";
import type { BackupContent, ReadBackupRequest } from "../../api/generated/tswarm/v1/backup_files.js";
import { timestampMs, utcText } from "../../api/time.js";
import { temporaryFolder } from "../../host/temporary-folder.js";
import { progressText } from "../backup-target/run-display.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { formatRoughSize } from "../values/amount.js";
import { StepLines, tell } from "../volume/follow-operation.js";
import { addChoiceFlags, type OpenBackup, openBackup, readRequest } from "./read-backup.js";
import { unpack } from "./unpack.js";

const PROGRESS_EVERY_MS = 250;

const fetchFiles: Action = async (invocation) => {
  const request = readRequest(invocation, false);
  const given = invocation.args[2] ?? ".";
  if (given === "") throw new UsageError("DESTINATION: must not be empty");
  if (given === "-") return fetchToOutput(invocation, request);
  // As with cp, a folder that exists takes it under its own name.
  const isInto = given.endsWith("/") || (await stat(given).catch(() => undefined))?.isDirectory();
  const destination = resolve(given, isInto ? posix.basename(request.path) || request.volume : "");
  await fetchToPath(invocation, request, destination).catch((error: NodeJS.ErrnoException) => {
    if (error.errno === undefined) throw error;
    throw new CommandError(`cannot write ${destination}: ${getSystemErrorMap().get(error.errno)?.[1] ?? error.code}`);
  });
};

async function fetchToOutput(invocation: Invocation, request: ReadBackupRequest): Promise<undefined> {
  const { terminal, settings, flags } = invocation;
  new FlagReader(flags).refuse(["--force"], "cannot be combined with standard output");
  if (settings.format === "json")
    throw new UsageError(
      "--format json cannot be used when the backup is written to standard output; name a destination, or leave out --format",
    );
  const backup = await openBackup(invocation, request);
  const content = await contentOf(backup);
  if (terminal.isOutputScreen && content.entry!.type === "dir") {
    throw new UsageError(
      "cannot write a folder to the terminal, because a folder is written as a tar archive; redirect the output to a file, or name a destination",
    );
  }
  const showsProgress = flags.quiet !== true && !terminal.isOutputScreen;
  for await (const data of dataOf(invocation, backup, content, showsProgress)) await terminal.pass(data, "output");
}

/** The destination gets its name only when all has arrived. */
async function fetchToPath(invocation: Invocation, request: ReadBackupRequest, destination: string): Promise<void> {
  const { terminal, settings, flags } = invocation;
  await checkFree(destination, flags.force === true);
  await stat(dirname(destination));
  // A reader of the progress that goes away must not end the command with status 0.
  terminal.outlastHangUp?.();
  const interrupt = new AbortController();
  const backup = await openBackup(invocation, request, interrupt.signal);
  const content = await contentOf(backup);
  const { entry, sizeBytes, specialCount } = content;
  const checkAgain = () => checkFree(destination, flags.force === true, entry!.type === "dir");
  await checkAgain();
  const scratch = temporaryFolder(join(dirname(destination), ".tsctl-partial-"));
  const endListening = terminal.onInterrupt(() => interrupt.abort());
  try {
    const partial = join(scratch.path, "partial");
    await unpack(partial, content, dataOf(invocation, backup, content, flags.quiet !== true));
    await checkAgain();
    await rename(partial, destination);
  } finally {
    scratch.remove();
    endListening();
  }
  if (specialCount > 0) printWarnings(terminal, [`devices and named pipes were left out: ${specialCount}`]);
  tell(invocation, `wrote ${destination} (${formatRoughSize(sizeBytes)})`);
  if (settings.format !== "json") return;
  const { target, snapshot } = backup.source;
  const time = utcText(timestampMs(snapshot!.time));
  printJson(invocation, { volume: request.volume, target, backup: snapshot!.id, time, destination, sizeBytes });
}

/** Only a regular file is ever replaced, and only by a file. @throws CommandError */
async function checkFree(destination: string, isForced: boolean, isFolder = false): Promise<void> {
  const found = await lstat(destination).catch(() => undefined);
  if (!found) return;
  const isReplaceable = found.isFile() && !isFolder;
  if (isReplaceable && isForced) return;
  const advice = isReplaceable ? ", or add --force to replace it" : "";
  throw new CommandError(`${destination} already exists: name another destination${advice}`);
}

async function contentOf({ next }: OpenBackup): Promise<BackupContent> {
  const part = await next();
  if (part?.$case !== "content") throw new CommandError("the node did not send the file");
  return part.value;
}

/** @throws ClientError unless all has arrived */
async function* dataOf(
  { terminal }: Invocation,
  { next }: OpenBackup,
  { entry, sizeBytes: totalBytes }: BackupContent,
  showsProgress: boolean,
): AsyncGenerator<Uint8Array> {
  const lines = showsProgress ? new StepLines(terminal) : undefined;
  let bytes = 0;
  let shownMs = terminal.now();
  let hasShown = false;
  // An archive is larger than its files.
  const show = () => lines?.show(0, `fetching${progressText({ bytes: Math.min(bytes, totalBytes), totalBytes })}`);
  for (let part = await next(); part?.$case === "data"; part = await next()) {
    bytes += part.value.length;
    if (terminal.now() - shownMs >= PROGRESS_EVERY_MS) {
      shownMs = terminal.now();
      hasShown = true;
      show();
    }
    yield part.value;
  }
  if (hasShown) show();
  if (entry!.type === "dir" ? bytes < totalBytes : bytes !== totalBytes) {
    throw new CommandError(
      `the file is incomplete; only ${bytes} of ${totalBytes} bytes were received; to check the backup, run "tsctl backup verify"`,
    );
  }
}

export const BACKUP_FETCH_COMMAND: CommandDefinition = {
  configure(command) {
    addChoiceFlags(command)
      .option("-f, --force", "Replace a file that exists")
      .option("-q, --quiet", "Suppress progress output");
  },
  helpText: `
PATH is relative to the root of the volume. The backup of a dump command has one file, "dump". By default, the newest backup is read.

DESTINATION is the name of the copy, or a folder to copy into. The default is the current folder. "-" is standard output, where a folder becomes a tar archive.

Examples:
  tsctl backup fetch shop_data uploads/logo.png
  tsctl backup fetch --at 24h shop_data uploads uploads-yesterday
  tsctl backup fetch shop_db dump - | gzip >shop.sql.gz`,
  run: fetchFiles,
};
