/**
 * Gets the third-party parts of a package: Node and the npm modules for Linux. The user's npm downloads them, so that its registry, proxy and cache
 * apply, and it verifies each against the recipe's checksum. The modules of this installation are not copied, because
 * `npm install -g` ignores the lock file, and installs the bindings for the user's own system.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execa } from "execa";
import { BUILD } from "../host/installation.js";
import { ClientError } from "../operations/failure.js";
import type { PinnedModule, Recipe } from "./recipe.js";
import { type Architecture, architectureOf, CPUS } from "./version.js";

/** Files by their paths in the folder of the programs: bin/node, its licence, and node_modules. */
export type Dependencies = ReadonlyMap<string, Buffer>;

export interface Download {
  /** An empty folder, which the caller removes. */
  readonly work: string;
  readonly env: NodeJS.ProcessEnv;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((text: string) => void) | undefined;
}

export class DownloadError extends ClientError {}

const DOWNLOAD_TIMEOUT_MS = 30 * 60_000;
/** Files of npm packages that are not used at run time. */
const NEVER_READ = /\.(ts|cts|mts|map|md|markdown|c|cc|cpp|h|hh|s|asm|def|inc|in)$/i;
/** Licences are kept, because the package redistributes the modules. */
const LICENCE = /^(licen[cs]e|copying|notice)/i;
/** Hidden files, bindings for another C library, type declarations, koffi's build files, and Node, which has another place. */
const NOT_NEEDED =
  /\/(\.|musl_)|^node_modules\/(@types|undici-types|koffi\/(vendor|doc|lib\/native|cnoke\.cjs)|node-linux-\w+)$/;

/** A tsctl that was installed from a package has those of its own architecture, and needs no npm for them. */
export async function getDependencies(
  recipe: Recipe,
  architecture: Architecture,
  download: Download,
): Promise<Dependencies> {
  const home = join(BUILD, "..");
  if (existsSync(join(home, "bin/node")) && architectureOf(process.arch) === architecture) {
    return readDependencies(home, "bin/LICENSE", "bin/node");
  }
  const node = `node_modules/node-linux-${CPUS[architecture]}`;
  const modules = recipe.modules[architecture];
  download.onProgress?.(`downloading Node.js ${modules[node]!.version} for ${architecture} (60 MB)`);
  await install(modules, architecture, download);
  return readDependencies(download.work, `${node}/LICENSE`, `${node}/bin/node`);
}

/** The lock file names no platform and nothing optional, so npm installs the same on every machine, and skips nothing after an error. */
async function install(
  modules: Readonly<Record<string, PinnedModule>>,
  architecture: Architecture,
  { work, env, signal }: Download,
): Promise<void> {
  const direct = Object.entries(modules).filter(([path]) => !path.includes("/node_modules/"));
  const manifest = {
    dependencies: Object.fromEntries(direct.map(([path, one]) => [path.replace("node_modules/", ""), one.version])),
  };
  const lock = { lockfileVersion: 3, packages: { "": manifest, ...modules } };
  writeFileSync(join(work, "package.json"), JSON.stringify(manifest));
  writeFileSync(join(work, "package-lock.json"), JSON.stringify(lock));
  const flags = ["--ignore-scripts", "--prefer-offline", "--no-bin-links", "--no-audit", "--no-update-notifier"];
  // By default npm tries for more than a minute to reach a registry.
  flags.push("--fetch-retry-mintimeout=1000", "--fetch-retry-maxtimeout=3000", "--loglevel=error", "--no-color");
  const result = await execa("npm", ["ci", "--no-global", ...flags], {
    cwd: work,
    env,
    extendEnv: false,
    stdin: "ignore",
    timeout: DOWNLOAD_TIMEOUT_MS,
    reject: false,
    ...(signal && { cancelSignal: signal }),
  });
  signal?.throwIfAborted();
  if (!result.failed) return;
  const reason = result.code === "ENOENT" ? "npm is not installed" : npmFailure(result.stderr, result.timedOut);
  throw new DownloadError(`cannot download Node.js and the modules for ${architecture}: ${reason}`);
}

/** Reduces npm's report to one line. */
function npmFailure(report: string, hasTimedOut: boolean): string {
  if (hasTimedOut) return `npm has not finished in ${DOWNLOAD_TIMEOUT_MS / 60_000} minutes`;
  if (report.includes("EINTEGRITY")) return "npm's registry has sent a file with a wrong checksum";
  const lines = report.split("\n").map((line) => line.replace(/^npm (error|ERR!)/, "").trim());
  return `npm says "${lines.find((line) => line !== "" && !/^(code|syscall|errno|path) /.test(line)) ?? "nothing"}"`;
}

function readDependencies(folder: string, licence: string, node: string): Dependencies {
  const read = (path: string): Buffer => readFileSync(join(folder, path));
  const files = new Map([
    ["bin/LICENSE", read(licence)],
    ["bin/node", read(node)],
  ]);
  const add = (parent: string): void => {
    for (const entry of readdirSync(join(folder, parent), { withFileTypes: true })) {
      const path = `${parent}/${entry.name}`;
      if (NOT_NEEDED.test(path)) continue;
      if (entry.isDirectory()) add(path);
      else if (!NEVER_READ.test(entry.name) || LICENCE.test(entry.name)) files.set(path, read(path));
    }
  };
  add("node_modules");
  return files;
}
