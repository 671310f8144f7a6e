/**
 * Starts a program or worker thread that the build has bundled from its modules into one file, with V8's code
 * cache for it: compiling the top-level code takes a tenth of the CPU time of a start.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { Script } from "node:vm";
import { isMainThread } from "node:worker_threads";
import { readCodeCache } from "./code-cache.js";
import { acceptCodeCaches } from "./v8-settings.js";

/**
 * What a program's file evaluates to: the body of a CommonJS module, with one more parameter. This is a function that returns the URL of a module by its
 * path below the build folder.
 */
type Program = (
  exports: object,
  require: NodeJS.Require,
  module: { readonly exports: object },
  addressOf: (path: string) => string,
) => void;

interface CompiledProgram {
  readonly script: Script;
  readonly source: Buffer;
}

/** Returns the path of a program's code cache. */
export function codeCacheOf(program: URL): string {
  return fileURLToPath(program).replace(/\.cjs$/, ".code");
}

/** Compiles a program without running it. Without a code cache that V8 accepts, this takes longer. */
export function compileProgram(program: URL): CompiledProgram {
  const source = readFileSync(program);
  const cachedData = readCodeCache(codeCacheOf(program), source);
  const script = new Script(source.toString("latin1"), {
    // The cache contains this name, and must not depend on where it is made. V8 would write the whole path if the name were a slice of it.
    filename: ["build/joined", basename(program.pathname)].join("/"),
    ...(cachedData ? { cachedData } : {}),
  });
  return { script, source };
}

/** Runs a bundled program. V8's flags are process-wide, so for a worker thread the parent must have set them to accept the code cache. */
export function startProgram(program: URL): void {
  if (isMainThread) acceptCodeCaches();
  const run = compileProgram(program).script.runInThisContext() as Program;
  const module = { exports: {} };
  run(module.exports, createRequire(program), module, (path) => new URL(`../${path}`, program).href);
}
