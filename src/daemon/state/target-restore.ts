/** `tswarmd restore --repository` makes this host the only manager of the cluster whose state is on a backup target. */
import { createWriteStream } from "node:fs";
import { mkdir, rm } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import { Restic } from "../../agent/backups/restic.js";
import { ResticError } from "../../agent/backups/restic-errors.js";
import { STATE_FILE } from "../../agent/backups/snapshots.js";
import type { Repository, Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import { timestampMs, utcText } from "../../api/time.js";
import { wrapText } from "../../host/wrapping-command.js";
import { markRestored } from "../../manager/member/restored-mark.js";
import { repositoryAt } from "../../model/backups/repository.js";
import { ArchiveError } from "../../security/at-rest/sealed-archive.js";
import { hostInterfaces } from "../addresses/interfaces.js";
import { type Membership, writeMembership } from "./membership.js";
import { makeRehearsal } from "./rehearsal.js";
import { AFTER_THE_BACKUP, startCommands, unpackState } from "./restore.js";
import { restoreImages } from "./restore-images.js";
import type { TargetRestoreFlags } from "./restore-options.js";
import { backupAt, checkOneCluster, formerAddress, restoredMembership, storeEnvironment } from "./restore-plan.js";
import { checkOriginal } from "./running-original.js";
import { checkUnused, openStopped, readFlagFile, stageNode } from "./staging.js";
import { MANAGER_FOLDER } from "./state-directory.js";
import { TARGET_ARCHIVE_KEY } from "./target-backup.js";

const STANDARD_INPUT = 0;
/** The folder in the state folder for restic's files and the download. */
const WORK_FOLDER = "restore-download";

/**
 * Restores the state into the state folder.
 * @returns the text that is shown to the user
 * @throws Error with a message of one line; the folder is then as it was before
 */
export async function restoreFromTarget(stateDir: string, flags: TargetRestoreFlags): Promise<string> {
  const state = openStopped(stateDir);
  try {
    checkUnused(stateDir);
    return await restore(stateDir, flags);
  } finally {
    state.unlock();
  }
}

async function restore(stateDir: string, flags: TargetRestoreFlags): Promise<string> {
  const repository = readRepository(flags);
  const work = join(stateDir, WORK_FOLDER);
  // Without this, Ctrl-C would leave restic running, and the download with its keys behind.
  const interrupted = new AbortController();
  const interrupt = () => interrupted.abort(new Error("interrupted"));
  process.once("SIGINT", interrupt).once("SIGTERM", interrupt);
  await rm(work, { recursive: true, force: true });
  try {
    await mkdir(work, { mode: 0o700 });
    const archive = join(work, STATE_FILE);
    const restic = new Restic(
      { nodeId: "restore", folder: join(work, "restic"), unitFolder: undefined },
      repository,
      "",
    );
    const backups = await restic.backups(interrupted.signal).catch(explain);
    if (flags.atMs === undefined) checkOneCluster(backups);
    const backup = backupAt(backups, flags.atMs);
    await restic
      .read(backup.id, STATE_FILE, createWriteStream(archive, { mode: 0o600 }), interrupted.signal)
      .catch(explain);
    return await stageNode(stateDir, async (folder) => {
      const saved = await unpack(archive, folder, backup, flags);
      const text = await takeOver(saved, folder, backup, flags);
      const warning = flags.rehearsal ? "" : await checkOriginal(folder, saved, interrupted.signal);
      const images = await restoreImages(
        restic,
        backups.find(({ id }) => id === backup.id)!,
        stateDir,
        interrupted.signal,
      );
      process.stderr.write(warning);
      return [text, ...images.map((one) => wrapText(one))].join("\n\n");
    });
  } finally {
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
    await rm(work, { recursive: true, force: true });
  }
}

function readRepository({ repository: location, keyFile, envFile, files, options }: TargetRestoreFlags): Repository {
  if (keyFile === "-" && process.stdin.isTTY) process.stderr.write("Enter the recovery key, then press Ctrl-D:\n");
  const contents = Object.entries(files).map(([purpose, path]) => [purpose, readFlagFile(`--file ${purpose}`, path)]);
  return repositoryAt(
    {
      location,
      key: readFlagFile("--key-file", keyFile === "-" ? STANDARD_INPUT : keyFile),
      environment: envFile === undefined ? storeEnvironment(process.env) : readFlagFile("--env-file", envFile),
      files: Object.fromEntries(contents) as Record<string, Buffer>,
      options,
    },
    "",
  );
}

/** Rewords the errors whose usual remedy is a command of the cluster that is lost. */
function explain(error: unknown): never {
  if (!(error instanceof ResticError)) throw error;
  if (error.problem === "password")
    throw new Error("the recovery key does not open this backup target; check --key-file");
  if (error.problem === "damaged") throw new Error("the backup is damaged; choose an earlier one with --at");
  if (error.problem !== "missing") throw error;
  throw new Error(
    'there is no backup target at the location in --repository; specify the location that contains the folder "cluster"',
  );
}

function backupName({ id, time }: Snapshot): string {
  return `${id} of ${utcText(timestampMs(time))}`;
}

function unpack(archive: string, folder: string, backup: Snapshot, flags: TargetRestoreFlags): Promise<Membership> {
  return unpackState(archive, TARGET_ARCHIVE_KEY, folder, flags.rehearsal !== undefined).catch((error: unknown) => {
    if (!(error instanceof ArchiveError)) throw error;
    throw new Error(
      `the backup ${backupName(backup)} cannot be restored: ${error.message}; choose an earlier one with --at`,
    );
  });
}

/** Makes the unpacked manager that of this host. @returns the text that is shown to the user */
async function takeOver(
  saved: Membership,
  folder: string,
  backup: Snapshot,
  flags: TargetRestoreFlags,
): Promise<string> {
  const which = backupName(backup);
  const membership = restoredMembership(saved, flags.addresses, hostInterfaces());
  writeMembership(folder, membership);
  await markRestored(join(folder, MANAGER_FOLDER));
  const address = membership.settings.advertiseAddress;
  const former = formerAddress(saved);
  const commands = (await startCommands(folder)).map((command) => `    ${command}`).join("\n");
  if (flags.rehearsal) {
    const told = await makeRehearsal(folder, membership, flags.rehearsal.unlockKeyFile);
    const next = 'Then restore the volumes that "tsctl backup ls" lists, with "tsctl backup restore".';
    return wrapText([`Restored the backup ${which}.`, ...told, "Next, run:", commands, next].join("\n\n"));
  }
  const paragraphs = [
    `Restored the backup ${which}. This host, ${hostname()}, takes the place of ${backup.nodeName || saved.nodeId} as the only manager, at ${address}.${address === former ? "" : ` The former address was ${former}, so the remaining nodes must leave and join again.`}`,
    "Never start one of the former managers with its old state directory. Next, run:",
    commands,
    'Then remove the lost nodes, join new ones, and restore each volume with "tsctl backup restore". Services wait for their volumes until then. "tsctl backup ls" also lists the volumes that are newer than this backup.',
    AFTER_THE_BACKUP,
  ];
  return wrapText(paragraphs.join("\n\n"));
}
