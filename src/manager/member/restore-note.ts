/** The file by which `tswarmd restore` tells the manager of the restore. It cannot write to the log itself, which may be locked. */
import { existsSync, readFileSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { syncFolder } from "../../security/at-rest/durable-folder.js";
import type { PendingRestore, StateRestore } from "../state-restore.js";

const NOTE_FILE = "restore.json";

export async function writeRestoreNote(stateDir: string, restore: StateRestore): Promise<void> {
  await writeFile(join(stateDir, NOTE_FILE), JSON.stringify(restore), { mode: 0o600, flush: true });
  await syncFolder(stateDir);
}

export class RestoreNote implements PendingRestore {
  readonly #stateDir: string;
  #restore: StateRestore | undefined;

  constructor(
    stateDir: string,
    public forcedNodeId?: string,
  ) {
    const path = join(stateDir, NOTE_FILE);
    this.#stateDir = stateDir;
    this.#restore = existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as StateRestore) : undefined;
  }

  get restore(): StateRestore | undefined {
    return this.#restore;
  }

  async forget(): Promise<void> {
    this.forcedNodeId = undefined;
    if (!this.#restore) return;
    this.#restore = undefined;
    await rm(join(this.#stateDir, NOTE_FILE), { force: true });
    await syncFolder(this.#stateDir);
  }
}
