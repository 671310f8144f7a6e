/** Runs a bundled program with V8's code cache for it, without which tsctl takes twice as long to start. */

import { isAscii } from "node:buffer";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname } from "node:path";
import { Script } from "node:vm";
import { crc32 } from "node:zlib";
import { type BundleName, bundlePath } from "./installation.js";

const OPENING = Buffer.from("(function (require, __filename, __dirname) {\n");
const CLOSING = Buffer.from("\n})");
const CHECKSUM_BYTES = 4;

/** V8 checks only its version, its flags and the length of the source, and trusts the rest. So a cache begins with this checksum. */
function checksum(source: Buffer, code: Buffer): Buffer {
  const bytes = Buffer.alloc(CHECKSUM_BYTES);
  bytes.writeUInt32BE(crc32(code, crc32(source, crc32(process.version + process.arch))));
  return bytes;
}

function readCache(path: string, source: Buffer): Buffer | undefined {
  try {
    const file = readFileSync(path);
    const code = file.subarray(CHECKSUM_BYTES);
    return checksum(source, code).equals(file.subarray(0, CHECKSUM_BYTES)) ? code : undefined;
  } catch {
    // The program starts without a cache too.
    return undefined;
  }
}

/** @param writesCache whether the code that has run is written as the new cache when the process exits */
export function runBundle(name: BundleName, writesCache = false): Script {
  const path = bundlePath(name);
  const cache = `${path}.code`;
  const source = Buffer.concat([OPENING, readFileSync(path), CLOSING]);
  // As Latin-1 the text is not decoded, and stays outside of V8's heap.
  const script = new Script(source.toString(isAscii(source) ? "latin1" : "utf8"), {
    // The cache contains this name, and npm's package moves it to another directory.
    filename: `build/bundles/${name}.cjs`,
    lineOffset: -1,
    cachedData: writesCache ? undefined : readCache(cache, source),
  });
  if (writesCache) {
    process.on("exit", () => {
      const code = script.createCachedData();
      writeFileSync(`${cache}.new`, Buffer.concat([checksum(source, code), code]));
      renameSync(`${cache}.new`, cache);
    });
  }
  script.runInThisContext()(createRequire(path), path, dirname(path));
  return script;
}
