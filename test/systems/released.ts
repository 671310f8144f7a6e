/** The package of the previous release, built from its own commit once. */
import { existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { PREVIOUS_COMMIT } from "../../scripts/series/list.js";
import { buildCommit, EARLIER_BUILDS } from "../cluster/released-build.js";

/** @returns the package's path @throws Error where the repository was cloned without its history */
export function releasedPackage(): string {
  const path = join(EARLIER_BUILDS, `${PREVIOUS_COMMIT}.deb`);
  if (existsSync(path)) return path;
  const work = join(EARLIER_BUILDS, `${PREVIOUS_COMMIT}.package`);
  const pack = "SOURCE_DATE_EPOCH=1700000000 node build/scripts/package/main.js --compression none --output out";
  buildCommit(work, pack);
  renameSync(join(work, "out", readdirSync(join(work, "out"))[0]!), path);
  rmSync(work, { recursive: true });
  return path;
}
