/**
 * Marks a manager's folder as restored, which makes its first start force a new cluster. A flag would not do: a locked manager may be restarted before it
 * gets its key, and would then wait for the lost managers, or worse, find them.
 */
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { syncFolder } from "../../security/at-rest/durable-folder.js";

const MARK_FILE = "restored";

export async function markRestored(stateDir: string): Promise<void> {
  await writeFile(join(stateDir, MARK_FILE), "", { mode: 0o600, flush: true });
  await syncFolder(stateDir);
}

export function isRestored(stateDir: string): boolean {
  return existsSync(join(stateDir, MARK_FILE));
}

/** It has to be durable before another manager joins, which a second forced start would expel. */
export async function unmarkRestored(stateDir: string): Promise<void> {
  if (!isRestored(stateDir)) return;
  await rm(join(stateDir, MARK_FILE));
  await syncFolder(stateDir);
}
