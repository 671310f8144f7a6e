/** Implements `tsctl backup FILE`, which saves everything that a manager needs to restore its cluster, while the manager runs. */
import { type FileHandle, lstat, mkdtemp, open, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join, relative, resolve } from "node:path";
import { LocalManagerService } from "../../api/generated/tswarm/v1/manager.js";
import { FolderDisk } from "../../raft/disk/folder-disk.js";
import { readLogFolder } from "../../raft/storage/log-inspection.js";
import { KeyFile } from "../../security/at-rest/key-file.js";
import { ArchiveWriter } from "../../security/at-rest/sealed-archive.js";
import { textFileAt } from "../../security/at-rest/text-file.js";
import { formatUnlockKey, makeKek } from "../../security/at-rest/unlock-key.js";
import { unpackArchive } from "../../security/at-rest/unpack-archive.js";
import { addRunFlags, runBackup } from "../backup-target/run.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { formatSize } from "../values/amount.js";
import { keyFromFile } from "./key.js";

/** The parts of the state folder to save: the node's identity, and all that its manager stores. */
const PARTS = ["membership.json", "certificates", "manager"];
/** The limit on attempts. A snapshot may replace part of the log during the copy, but is unlikely to do so several times in a row. */
const MAX_ATTEMPTS = 5;

const writeBackup: Action = async (invocation) => {
  const { terminal, settings, args } = invocation;
  const target = resolve(args[0] ?? "");
  const keyFile = new FlagReader(invocation.flags).value("--key-file", nonEmpty);
  const { stateDir, controlAvailable, hostname } = await invocation.nodeInfo();
  if (!controlAvailable) throw new CommandError("no manager is running on this node: run the backup on a manager");
  const key = keyFile === undefined ? makeKek() : await keyFromFile(keyFile);
  const connection = await invocation.connect();
  const scratch = await folderBeside(target);
  try {
    const archive = join(scratch, "backup");
    for (let attempt = 1; ; attempt++) {
      // The log after a new snapshot is short, and is hardly replaced while it is read.
      await connection.call(LocalManagerService.takeSnapshot, {}, settings.longTimeoutMs);
      const problem = await writeOnce(stateDir, archive, key).catch(retryReason);
      if (problem === undefined) break;
      if (attempt === MAX_ATTEMPTS)
        throw new CommandError(`the Raft log changed during every attempt to copy it: ${problem}`);
    }
    const { size } = await lstat(archive);
    await rename(archive, target);
    const text = keyFile === undefined ? formatUnlockKey(key) : "";
    if (settings.format === "json") printJson(invocation, { file: target, bytes: size, key: text });
    else {
      terminal.write(`Backup of ${hostname} written to ${target}: ${formatSize(size)}.\n`);
      if (text !== "")
        terminal.write(`\nYou need this key to restore the backup. It is not stored anywhere else:\n\n    ${text}\n`);
    }
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
  return undefined;
};

/** Leaves the backup to the leader when it goes to a target. */
const backUp: Action = async (invocation) => {
  const flags = new FlagReader(invocation.flags);
  const target = flags.value("--target", nonEmpty);
  if ((target === undefined) === (invocation.args.length === 0))
    throw new UsageError("specify either FILE or --target");
  if (target === undefined) {
    flags.refuse(["--cancel", "--detach", "--quiet"], "requires --target");
    return writeBackup(invocation);
  }
  flags.refuse(["--key-file"], "cannot be combined with --target, which has its recovery key");
  return runBackup(invocation, { volume: "", target });
};

/** Defines `tsctl backup` and its flags. */
export const BACKUP_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--key-file <path>", "File with the encryption key, created if missing (default: print a new key)")
      .option("--target <backup-target>", "Back up to a backup target instead of a file");
    addRunFlags(command).addHelpText(
      "after",
      `
The manager keeps running during the backup. To restore it, run "tswarmd restore" on a host that is not part of a swarm: see "Backup and restore" in docs/raft.md.

Examples:
  tsctl backup --target offsite
  tsctl backup --key-file /root/backup.key /backup/swarm-$(date +%F)`,
    );
  },
  run: backUp,
};

/** Makes a temporary folder beside the target. @throws CommandError */
async function folderBeside(target: string): Promise<string> {
  try {
    return await mkdtemp(join(dirname(target), `.${basename(target)}-`));
  } catch (error) {
    throw new CommandError(`cannot write ${target}: ${(error as Error).message}`);
  }
}

/** Writes the archive once, and checks it. @returns what is wrong with the copy; undefined when it is good */
async function writeOnce(stateDir: string, archive: string, key: Buffer): Promise<string | undefined> {
  await rm(archive, { force: true });
  const target = await open(archive, "ax", 0o600);
  try {
    const writer = await ArchiveWriter.begin(target, key);
    for (const path of await filesOf(stateDir)) await addFile(writer, stateDir, path);
    await writer.end();
  } finally {
    await target.close();
  }
  // The copy is not encrypted and contains the keys, so it stays in the folder where they are.
  const copy = await mkdtemp(join(stateDir, "backup-check-"));
  try {
    await unpackArchive(archive, key, copy);
    return await findCorruption(join(copy, "manager", "raft"));
  } finally {
    await rm(copy, { recursive: true, force: true });
  }
}

async function filesOf(stateDir: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (const part of PARTS) {
    const path = join(stateDir, part);
    const stat = await lstat(path);
    if (stat.isFile()) found.push(path);
    if (!stat.isDirectory()) continue;
    for (const entry of await readdir(path, { recursive: true, withFileTypes: true })) {
      if (entry.isFile()) found.push(join(entry.parentPath, entry.name));
    }
  }
  return found.sort();
}

async function addFile(writer: ArchiveWriter, stateDir: string, path: string): Promise<void> {
  const content: FileHandle = await open(path);
  try {
    const { mode } = await content.stat();
    await writer.add({ path: relative(stateDir, path), mode: mode & 0o777 }, content);
  } finally {
    await content.close();
  }
}

/** Returns the reason when a file has disappeared since it was listed, so that the backup is tried again; throws any other error. */
function retryReason(error: NodeJS.ErrnoException): string {
  if (error.code === "ENOENT") return error.message;
  if (error.code === undefined) throw error;
  throw new CommandError(`cannot write the backup: ${error.message}`);
}

/** Reads the copied log to its end. A log that autolock seals cannot be read, and is not checked. */
async function findCorruption(raftDir: string): Promise<string | undefined> {
  const keys = textFileAt(join(raftDir, "keys.json"));
  if ((await KeyFile.look(keys)) !== "plain") return undefined;
  const keyRing = await KeyFile.open({ file: keys, kek: undefined });
  for await (const item of readLogFolder({ disk: new FolderDisk(join(raftDir, "log"), { readOnly: true }), keyRing })) {
    if (item.kind === "damage") return `${item.file}: ${item.reason}`;
  }
  return undefined;
}
