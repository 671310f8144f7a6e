/** `tswarmd restore FILE` restores a manager's folder from a backup, into a state folder that holds no node. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { wrapText } from "../../host/wrapping-command.js";
import { isLogLocked } from "../../manager/member/log-keys.js";
import { writeRestoreNote } from "../../manager/member/restore-note.js";
import { ArchiveError } from "../../security/at-rest/sealed-archive.js";
import { unpackArchive } from "../../security/at-rest/unpack-archive.js";
import { newObjectId, systemRandom } from "../../store/object-id.js";
import { ENABLED_FILE, FLAGS_FILE } from "../manager/manager-unit.js";
import { type Membership, readMembership } from "./membership.js";
import type { RestoreFlags } from "./restore-options.js";
import { checkOriginal } from "./running-original.js";
import { checkUnused, readKey, stageNode } from "./staging.js";
import { MANAGER_FOLDER } from "./state-directory.js";

export const WITHOUT_IMAGES =
  'A backup file does not include the images that were pushed to the cluster. If the nodes that stored an image are lost, "tsctl why" names the image, and you must push it again.';

export const AFTER_THE_BACKUP =
  'If a service was created or updated after this backup, its tasks on the remaining workers keep running, and "tsctl why" says how to resolve each difference. Other changes made after the backup are lost. A node, token or certificate that you revoked after the backup is valid again, so revoke it once more.';

/**
 * Restores the backup into the state folder.
 * @returns the text that is shown to the user
 * @throws Error with a message of one line; the folder is then as it was before
 */
export async function restore(stateDir: string, { backup, keyFile }: RestoreFlags): Promise<string> {
  checkUnused(stateDir);
  const key = readKey("--key-file", "backup key", keyFile);
  try {
    const { settings, nodeId } = await stageNode(stateDir, async (folder) => {
      const saved = await unpackState(backup, key, folder);
      process.stderr.write(await checkOriginal(folder, saved));
      return saved;
    });
    const commands = [...(await startCommands(stateDir)), "tsctl init --force-new-cluster"];
    const paragraphs = [
      `Manager ${settings.hostname ?? nodeId} restored to ${stateDir}. If the other managers are lost, force a new cluster:`,
      commands.map((command) => `    ${command}`).join("\n"),
      `Add --advertise-addr if the address has changed. Without systemd, start the daemon with "tswarmd -d ${stateDir}".`,
      WITHOUT_IMAGES,
      AFTER_THE_BACKUP,
      "Never start the original machine with its old state directory again.",
    ];
    return wrapText(paragraphs.join("\n\n"));
  } catch (error) {
    throw new Error(`${backup} cannot be restored: ${(error as Error).message}`);
  }
}

/** Unpacks a manager's state into a new folder. @throws ArchiveError */
export async function unpackState(
  archive: string,
  key: Uint8Array,
  folder: string,
  isRehearsal = false,
): Promise<Membership> {
  await unpackArchive(archive, key, folder);
  const membership = readMembership(folder);
  if (!membership) throw new ArchiveError("it contains no manager state");
  // With these files systemd would start the manager at once, with the addresses of the lost host. The daemon writes them anew.
  for (const name of [ENABLED_FILE, FLAGS_FILE]) await rm(join(folder, MANAGER_FOLDER, name), { force: true });
  await writeRestoreNote(join(folder, MANAGER_FOLDER), {
    id: newObjectId(systemRandom),
    timeMs: Date.now(),
    isRehearsal,
    nodeId: membership.nodeId,
  });
  return membership;
}

/** Returns the commands that bring up the manager of a restored state folder. */
export async function startCommands(stateDir: string): Promise<readonly string[]> {
  const isLocked = await isLogLocked(join(stateDir, MANAGER_FOLDER));
  return ["systemctl start tswarmd", ...(isLocked ? ["tsctl unlock"] : [])];
}
