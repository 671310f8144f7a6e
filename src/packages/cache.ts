/**
 * Makes packages of this build, and keeps them in the user's cache. Each has a folder whose name has the digest of the build's files as they are now, so
 * a package of another build is never found. A package without the right checksum beside it is made again.
 */

import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { homedir } from "node:os";
import { isAbsolute, join } from "node:path";
import { attempt } from "../async/attempt.js";
import { ClientError } from "../operations/failure.js";
import { CHECKSUMS_FILE, checksumLine, readChecksums, sha256 } from "./checksums.js";
import { type Download, getDependencies } from "./dependencies.js";
import { describe, type FoundPackage } from "./given.js";
import { makePackage } from "./make.js";
import type { Build } from "./recipe.js";
import { type PackageKind, packageName } from "./version.js";

/** What other builds and killed runs have left is removed after this time. Until then another tsctl may be using it. */
const KEEP_MS = 24 * 3_600_000;
const REVISION = "1";

export function cacheFolder({ XDG_CACHE_HOME: given = "", HOME }: NodeJS.ProcessEnv): string {
  if (isAbsolute(given)) return join(given, "tswarm/packages");
  // A user without an entry in the user database, as in many containers, has no home folder.
  const home = HOME || attempt(homedir);
  if (!home)
    throw new ClientError(
      "cannot choose a cache folder for the tswarm package, because this user has no home folder; set HOME or XDG_CACHE_HOME",
    );
  return join(home, ".cache/tswarm/packages");
}

export async function cachedPackage(
  build: Build,
  kind: PackageKind,
  options: Omit<Download, "work">,
): Promise<FoundPackage> {
  const { version } = build;
  const cache = cacheFolder(options.env);
  const folder = join(cache, `${version}-${kind.architecture}-${kind.format}`);
  const name = packageName(kind, version, REVISION);
  const path = join(folder, name);
  const found = (file: Buffer): FoundPackage => ({
    ...kind,
    version,
    path,
    sha256: sha256(file),
    sizeBytes: file.length,
  });
  const cached = existsSync(path) ? found(readFileSync(path)) : undefined;
  if (cached && cached.sha256 === readChecksums(folder)?.get(name)) return cached;

  mkdirSync(cache, { recursive: true, mode: 0o700 });
  removeOld(cache, version);
  const work = mkdtempSync(join(cache, "work-"));
  try {
    const dependencies = await getDependencies(build.recipe, kind.architecture, { ...options, work });
    options.onProgress?.(`making the ${describe(kind)}`);
    const { signal } = options;
    const file = await makePackage(build, dependencies, { ...kind, revision: REVISION, compression: "fast", signal });
    const made = found(file);
    writeFileSync(join(work, name), file);
    writeFileSync(join(work, CHECKSUMS_FILE), checksumLine(name, made.sha256));
    mkdirSync(folder, { recursive: true });
    for (const one of [name, CHECKSUMS_FILE]) renameSync(join(work, one), join(folder, one));
    return made;
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

function removeOld(cache: string, version: string): void {
  for (const name of readdirSync(cache).filter((one) => !one.startsWith(version))) {
    const changedMs = statSync(join(cache, name), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    if (Date.now() - changedMs > KEEP_MS) rmSync(join(cache, name), { recursive: true, force: true });
  }
}
