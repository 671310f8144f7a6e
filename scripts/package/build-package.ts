/** Builds a package from the compiled project. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { writeControlFiles } from "./control-files.js";
import { layOut } from "./layout.js";
import { fetchNodeRuntime } from "./node-runtime.js";
import { rpmPackage, tarArchive } from "./other-formats.js";
import { installProductionModules } from "./production-modules.js";
import { makeUniform } from "./uniform.js";

export const PROJECT = resolve(fileURLToPath(new URL("../../..", import.meta.url)));

/** Writes man pages and completions. */
const MANUAL_PROGRAM = fileURLToPath(new URL("../manual/main.js", import.meta.url));

export const FORMATS = ["deb", "rpm", "tar"] as const;
export type PackageFormat = (typeof FORMATS)[number];

/** The folders with the third-party parts of a package: Node and the npm modules, both pinned by checksums. */
export interface Dependencies {
  readonly runtime: string;
  readonly modules: string;
}

export interface PackageOrder {
  /** A folder for intermediate files, which the caller removes. */
  readonly work: string;
  readonly output: string;
  /** The Debian revision, which is the last part of the version. */
  readonly revision: string;
  /** Debian's name of the architecture. Default: that of this machine. */
  readonly architecture?: string;
  /** The format of the package. Default: that of Debian. */
  readonly format?: PackageFormat;
  /** The compression of a Debian package, as for dpkg-deb's -Z. */
  readonly compression: string;
  /** The third-party parts. Default: they are downloaded. */
  readonly dependencies?: Dependencies;
  /** The timestamp of all files in the package. Default: SOURCE_DATE_EPOCH, or the time of the last commit. */
  readonly epochSeconds?: number;
}

interface ProjectManifest {
  readonly version: string;
  readonly author: string;
  readonly homepage: string;
}

/**
 * @param work a folder for the downloads, which the caller removes
 * @param architecture Debian's name
 * @throws Error with the error output of a program
 */
export function fetchDependencies(work: string, architecture = ownArchitecture()): Dependencies {
  const runtime = fetchNodeRuntime(PROJECT, architecture, join(work, "runtime"));
  const modules = join(work, "modules");
  installProductionModules(PROJECT, modules, architecture);
  return { runtime, modules: join(modules, "node_modules") };
}

function ownArchitecture(): string {
  return execFileSync("dpkg", ["--print-architecture"], { encoding: "utf8" }).trim();
}

/** @returns the package's path. @throws Error with what a program had to say */
export function buildPackage(order: PackageOrder): string {
  const { work, output, revision, compression, epochSeconds = sourceDate() } = order;
  const architecture = order.architecture ?? ownArchitecture();
  const { version, author, homepage } = JSON.parse(
    readFileSync(join(PROJECT, "package.json"), "utf8"),
  ) as ProjectManifest;
  const facts = { version: `${version}-${revision}`, architecture, epochSeconds, maintainer: author, homepage };
  const { runtime, modules } = order.dependencies ?? fetchDependencies(work, architecture);
  const root = join(work, "root");
  const manual = join(work, "manual");
  execFileSync(process.execPath, [MANUAL_PROGRAM, manual], { stdio: ["ignore", "ignore", "inherit"] });
  layOut({ project: PROJECT, modules, runtime, manual }, root, facts);
  mkdirSync(output, { recursive: true });
  if (order.format === "tar") return tarArchive(PROJECT, root, output, facts);
  if (order.format === "rpm") return rpmPackage(PROJECT, root, output, facts);
  writeControlFiles(PROJECT, root, facts);
  makeUniform(root, facts.epochSeconds);
  const path = join(resolve(output), `tswarm_${facts.version}_${facts.architecture}.deb`);
  // xz uses one thread, because its output depends on the number of threads.
  const options = ["--root-owner-group", `-Z${compression}`, "--threads-max=1", "--build", root, path];
  execFileSync("dpkg-deb", options, {
    env: { ...process.env, SOURCE_DATE_EPOCH: String(facts.epochSeconds) },
    stdio: ["ignore", "ignore", "inherit"],
  });
  return path;
}

/** Returns the timestamp for all files, SOURCE_DATE_EPOCH or that of the last commit, so that builds are reproducible. */
function sourceDate(): number {
  const told = process.env.SOURCE_DATE_EPOCH;
  if (told !== undefined) {
    if (!/^\d{1,11}$/.test(told)) throw new Error(`SOURCE_DATE_EPOCH is "${told}": must be whole seconds since 1970`);
    return Number(told);
  }
  try {
    const text = execFileSync("git", ["log", "-1", "--format=%ct"], {
      cwd: PROJECT,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    });
    return Number(text.trim());
  } catch {
    throw new Error("not a git repository: set SOURCE_DATE_EPOCH to the date of the sources");
  }
}
