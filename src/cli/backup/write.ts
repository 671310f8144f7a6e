/** Implements `tsctl backup FILE`, which saves everything that a manager needs to restore its cluster, while the manager runs. */
import { lstat, rename, stat } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { LocalManagerService } from "../../api/generated/tswarm/v1/manager.js";
import { type TemporaryFolder, temporaryFolder } from "../../host/temporary-folder.js";
import { capital } from "../../model/text/format.js";
import { imagesNotBackedUp } from "../../operations/image/kept-images.js";
import { syncFolder } from "../../security/at-rest/durable-folder.js";
import { formatUnlockKey, makeKek } from "../../security/at-rest/unlock-key.js";
import { StateArchiveError, writeStateArchive } from "../../store/state-archive.js";
import { addRunFlags, runBackup } from "../backup-target/run.js";
import type { CommandDefinition } from "../command-maker.js";
import { exposedKeyWarnings } from "../exposed-key.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { LeafCommand } from "../leaf-command.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { formatSize } from "../values/amount.js";
import { bareWordWarnings, refuseVolume } from "./file-argument.js";
import { keyFromFile } from "./key.js";

const writeBackup: Action = async (invocation) => {
  const { terminal, settings, args } = invocation;
  const target = resolve(args[0] ?? "");
  const keyFile = new FlagReader(invocation.flags).value("--key-file", nonEmpty);
  const { stateDir, controlAvailable, hostname } = await invocation.nodeInfo();
  printWarnings(terminal, bareWordWarnings(args[0] ?? ""));
  if (!controlAvailable) throw new CommandError("no manager is running on this node; run the backup on a manager");
  const key = keyFile === undefined ? makeKek() : await keyFromFile(keyFile);
  if (keyFile !== undefined) printWarnings(terminal, exposedKeyWarnings(resolve(keyFile), terminal.env));
  await checkReplaceable(target, keyFile);
  const connection = await invocation.connect();
  const scratch = makeFolder(join(dirname(target), `.${basename(target)}-`), target);
  let check: TemporaryFolder | undefined;
  try {
    check = makeFolder(join(stateDir, "backup-check-"), "the backup");
    const archive = join(scratch.path, "backup");
    const takeSnapshot = () => connection.call(LocalManagerService.takeSnapshot, {}, settings.longTimeoutMs);
    await writeStateArchive({ stateDir, archive, key, checkFolder: check.path, takeSnapshot }).catch(
      (error: unknown) => {
        throw error instanceof StateArchiveError ? new CommandError(error.message) : error;
      },
    );
    const { size } = await lstat(archive);
    await rename(archive, target);
    await syncFolder(dirname(target)).catch((error: NodeJS.ErrnoException) => {
      // Some network file systems cannot sync a folder.
      if (error.code !== "EINVAL") throw new CommandError(`cannot write ${target}: ${error.message}`);
    });
    const text = keyFile === undefined ? formatUnlockKey(key) : "";
    if (settings.format === "json") printJson(invocation, { file: target, bytes: size, key: text });
    else {
      terminal.write(`Backup of ${hostname} written to ${target}: ${formatSize(size)}.\n`);
      if (text !== "")
        terminal.write(`\nYou need this key to restore the backup. It is not stored anywhere else:\n\n    ${text}\n`);
    }
    const lacking = await imagesNotBackedUp(connection);
    if (lacking && settings.format === "json") printWarnings(terminal, [lacking]);
    else if (lacking) terminal.write(`\n${capital(lacking)}.\n`);
  } finally {
    check?.remove();
    scratch.remove();
  }
};

/** Writes a file here, or has the leader back up to a target. */
const backUp: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const target = flags.value("--target", nonEmpty);
  await refuseVolume(invocation, invocation.args[0] ?? "");
  if (target === undefined && invocation.args.length === 0)
    throw new UsageError(
      `specify what to back up; to save the cluster's state in a file, run "tsctl backup FILE"; to back up a volume, run "tsctl backup create VOLUME"`,
    );
  if (target !== undefined && invocation.args.length > 0)
    throw new UsageError(
      "FILE cannot be combined with --target; to save the cluster's state in a file, leave out --target; to send the backup to the backup target, leave out FILE",
    );
  if (target === undefined) {
    flags.refuse(["--cancel", "--detach", "--quiet"], "requires --target");
    return writeBackup(invocation);
  }
  flags.refuse(
    ["--key-file"],
    "cannot be combined with --target, because a backup to a target is encrypted with the target's recovery key; leave out --key-file",
  );
  return runBackup(invocation, { volume: "", target });
};

/** Defines `tsctl backup` and its flags. */
export const BACKUP_COMMAND: CommandDefinition = {
  configure(command) {
    if (command instanceof LeafCommand) command.fileFlag = "--key-file";
    command
      .option("--key-file <path>", "File with the encryption key, created if missing (default: print a new key)")
      .option("--target <backup-target>", "Back up to a backup target instead of a file");
    addRunFlags(command).hook("preSubcommand", (_, subcommand) => {
      const early = ["--key-file", "--target", "--cancel", "--detach", "--quiet"];
      new FlagReader(command.opts()).refuse(
        early,
        `put this flag after the subcommand "${subcommand.name()}", not before it`,
      );
    });
    // The help shows "tsctl backup create --cluster" instead of the flags for a target.
    for (const option of command.options) option.hideHelp(option.long !== "--key-file");
  },
  helpText: `
The manager keeps running during a backup of the cluster's state. To restore that, run "tswarmd restore" on a host that is not part of a swarm: see docs/backup.md. Write FILE with a slash, as in ./state. A name without a slash gets a warning, and is refused if a volume has that name.

Examples:
  tsctl backup ls
  tsctl backup create --cluster
  tsctl backup --key-file /root/backup.key /backup/swarm-$(date +%F)`,
  run: backUp,
};

/** The backup is renamed to its path, which would remove a device or its own key. A link to a file is replaced, but not /dev/stdout. @throws CommandError */
async function checkReplaceable(target: string, keyFile: string | undefined): Promise<void> {
  const found = await (dirname(target) === "/dev" ? lstat : stat)(target).catch(() => undefined);
  if (!found) return;
  if (!found.isFile()) throw new CommandError(`${target} is not a regular file; give the name of the file to write`);
  const key = keyFile === undefined ? undefined : await stat(keyFile);
  if (key?.dev === found.dev && key.ino === found.ino)
    throw new CommandError(
      `${target} is the key file, which the backup would overwrite; write the backup to another file`,
    );
}

/** @param what is named in the error @throws CommandError */
function makeFolder(prefix: string, what: string): TemporaryFolder {
  try {
    return temporaryFolder(prefix);
  } catch (error) {
    throw new CommandError(`cannot write ${what}: ${(error as Error).message}`);
  }
}
