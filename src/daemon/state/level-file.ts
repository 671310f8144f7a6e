/**
 * Keeps the cluster's level in the state directory, so that a host is not taken back to a release that does not support
 * it. The file has one line such as "2 0.8.0", which the scripts of the packages read too, and is absent at level 1.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { FIRST_LEVEL, higherLevelText, OWN_LEVEL, releaseOfLevel } from "../../model/nodes/levels.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";

export const LEVEL_FILE = "cluster-level";

/** @throws Error with a message of one line if a later release has run here at a level that this one does not support */
export function checkLevelFile(stateDir: string): void {
  const [level, release = ""] = readLine(stateDir).split(" ");
  if (Number(level) > OWN_LEVEL) throw new Error(higherLevelText(release));
}

/** A worker of the previous release stays in its cluster, so the file never has a higher level than this build's. */
export function writeLevelFile(stateDir: string, clusterLevel: number): void {
  const path = join(stateDir, LEVEL_FILE);
  const level = Math.min(clusterLevel, OWN_LEVEL);
  const line = `${level} ${releaseOfLevel(level)}`;
  if (level === FIRST_LEVEL) rmSync(path, { force: true });
  else if (readLine(stateDir) !== line) replaceFileSync(path, `${line}\n`);
}

function readLine(stateDir: string): string {
  const path = join(stateDir, LEVEL_FILE);
  return existsSync(path) ? readFileSync(path, "utf8").trim() : "";
}
