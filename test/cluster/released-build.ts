/** The previous release, built once from its own commit. scripts/series/list.ts names the tests that need it. */
import { execFileSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PREVIOUS_COMMIT } from "../../scripts/series/list.js";
import { PROJECT } from "../sources.js";

export const EARLIER_BUILDS = join(PROJECT, "build/earlier");

/** @returns the release's build folder */
export function releasedBuild(): string {
  const folder = join(EARLIER_BUILDS, PREVIOUS_COMMIT);
  mkdirSync(EARLIER_BUILDS, { recursive: true });
  // Files that run side by side may all need it. The lock lasts until the descriptor is closed.
  const lock = openSync(`${folder}.lock`, "w");
  try {
    execFileSync("flock", ["0"], { stdio: [lock, "ignore", "inherit"] });
    if (!existsSync(folder)) {
      const work = `${folder}.work`;
      buildCommit(work);
      renameSync(work, folder);
    }
  } finally {
    closeSync(lock);
  }
  return join(folder, "build");
}

/** Checks out the release into the directory `work` and builds it. @param more shell commands to run there afterwards */
export function buildCommit(work: string, ...more: readonly string[]): void {
  rmSync(work, { recursive: true, force: true });
  mkdirSync(work, { recursive: true });
  const script = [
    `git -C "$1" archive ${PREVIOUS_COMMIT} | tar -x -C "$2"`,
    'cd "$2"',
    "npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-progress --loglevel=error",
    // A release has had its types checked, and none of its tests runs here.
    `sed -i 's/"compilerOptions": {/& "noCheck": true,/' tsconfig.json`,
    "find test -name '*.test.ts' -delete",
    "npm run --silent build",
    ...more,
  ].join("\n");
  execFileSync("bash", ["-euo", "pipefail", "-c", script, "bash", PROJECT, work], {
    stdio: ["ignore", "ignore", "inherit"],
  });
}
