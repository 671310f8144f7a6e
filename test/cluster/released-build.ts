/** Earlier releases, each built once from its own commit. scripts/series/list.ts names the tests that need one. */
import { execFileSync } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PROJECT } from "../sources.js";

/** The last release without volume pins. */
const BEFORE_PINS = "b1ce8b26";
/** Not build/released, which the npm package ships. */
export const EARLIER_BUILDS = join(PROJECT, "build/earlier");

/** @returns the release's build folder */
export function releasedBuild(commit: string = BEFORE_PINS): string {
  const folder = join(EARLIER_BUILDS, commit);
  mkdirSync(EARLIER_BUILDS, { recursive: true });
  // Files that run side by side may need the same release. The lock lasts until the descriptor is closed.
  const lock = openSync(`${folder}.lock`, "w");
  try {
    execFileSync("flock", ["0"], { stdio: [lock, "ignore", "inherit"] });
    if (!existsSync(folder)) {
      const work = `${folder}.work`;
      buildCommit(commit, work);
      renameSync(work, folder);
    }
  } finally {
    closeSync(lock);
  }
  return join(folder, "build");
}

/** Checks out a commit into the directory `work` and builds it. @param more shell commands to run there afterwards */
export function buildCommit(commit: string, work: string, ...more: readonly string[]): void {
  rmSync(work, { recursive: true, force: true });
  mkdirSync(work, { recursive: true });
  const script = [
    `git -C "$1" archive ${commit} | tar -x -C "$2"`,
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
