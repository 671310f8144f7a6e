/** Finds the package that tsctl installs on a host: the one that the user has named, or else one of tsctl's own build. */
import { buildVersion } from "../host/installation.js";
import { ClientError } from "../operations/failure.js";
import { cachedPackage, cacheFolder } from "./cache.js";
import { type Download, DownloadError } from "./dependencies.js";
import { describe, type FoundPackage, givenPackage } from "./given.js";
import { type Build, readBuild, readRecipe } from "./recipe.js";
import type { PackageKind } from "./version.js";

export type { FoundPackage };
export { buildVersion as ownVersion };

export interface FinderOptions extends Omit<Download, "work"> {
  /** The value of --package: a file, or the folder of a release. */
  readonly source?: string | undefined;
}

/** @throws ClientError */
export type FindPackage = (kind: PackageKind) => Promise<FoundPackage>;

/** Returns a function whose calls for the same kind share one result. */
export function packageFinder(options: FinderOptions): FindPackage {
  const { source } = options;
  const results = new Map<string, Promise<FoundPackage>>();
  let build: Build | undefined;
  const find: FindPackage = async (kind) => {
    if (source !== undefined) {
      return explained(
        () => givenPackage(source, kind, buildVersion()),
        (reason) => `--package ${source}: ${reason}`,
      );
    }
    build ??= await explained(
      () => readBuild(readRecipe()),
      (reason) =>
        `this installation of tsctl is incomplete (${reason}); install tsctl again, or name a package with --package`,
    );
    return explained(
      () => cachedPackage(build!, kind, options),
      (reason) =>
        `cannot keep a package in ${cacheFolder(options.env)} (${reason}); set XDG_CACHE_HOME to another folder`,
    );
  };
  return ({ architecture, format }) => {
    const kind = { architecture, format };
    const result = results.get(describe(kind)) ?? find(kind);
    results.set(describe(kind), result);
    return result;
  };
}

/** Adds advice to a failed download, and to an error of the file system. */
async function explained<T>(work: () => T | Promise<T>, message: (reason: string) => string): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof DownloadError) {
      throw new ClientError(
        `${error.message}; fix that, or build the packages with "npm run release" and name their folder with --package`,
      );
    }
    if (!(error instanceof Error && "syscall" in error)) throw error;
    throw new ClientError(message(error.message.replace(/^\w+: /, "")), { cause: error });
  }
}
