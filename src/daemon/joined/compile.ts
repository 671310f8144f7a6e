/**
 * Creates V8's code caches for the bundled programs of a node, with V8's default flags. The build and each installation run this program, because a
 * cache fits only the version of Node.js that made it.
 */
import { readdirSync } from "node:fs";
import { writeCodeCache } from "./code-cache.js";
import { codeCacheOf, compileProgram } from "./program.js";

const JOINED = new URL("../../../joined/", import.meta.url);

for (const name of readdirSync(JOINED).filter((one) => one.endsWith(".cjs"))) {
  const program = new URL(name, JOINED);
  const { script, source } = compileProgram(program);
  writeCodeCache(codeCacheOf(program), source, script.createCachedData());
}
