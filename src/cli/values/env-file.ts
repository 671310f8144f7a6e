/** Reads files with environment variables by docker's rules: one variable in a line, and quotes are part of the value. */

import { decodeText } from "../../model/text/decode.js";
import { UsageError } from "../failure.js";
import { readBounded } from "./bounded-file.js";
import { splitPair } from "./pair.js";

/**
 * The limit on the size of a file: a service with everything that belongs to it has to fit into one entry of the managers' log, which is not much
 * longer.
 */
const MAX_BYTES = 1 << 20;

/**
 * Reads the file.
 * @param ownEnv provides the values of names without a value
 * @returns NAME=VALUE texts
 * @throws UsageError that names file and line, and quotes nothing that may be a secret
 */
export function readEnvFile(
  path: string,
  flag: string,
  ownEnv: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  let bytes: Buffer;
  try {
    bytes = readBounded(path, MAX_BYTES);
  } catch (error) {
    throw new UsageError(`${flag}: cannot read ${path}: ${(error as Error).message}`);
  }
  const where = `${flag} ${path}`;
  if (bytes.length > MAX_BYTES) throw new UsageError(`${where}: longer than ${MAX_BYTES} bytes`);
  const env = new Map<string, string>();
  for (const [at, line] of textLines(bytes, where).entries()) {
    const text = line.trimStart();
    if (text === "" || text.startsWith("#")) continue;
    // Files that are also sourced by shells have `export` before the name.
    const [name, given] = splitPair(text.replace(/^export\s+(?=\S)/, ""));
    const fail = (reason: string): never => {
      throw new UsageError(`${where}: line ${at + 1} ${reason}`);
    };
    if (text.includes("\0")) fail("contains a null byte: this is not a text file");
    if (name === "" || (given !== undefined && /\s/.test(name)))
      fail("is not NAME=VALUE: the name is empty or contains whitespace");
    const value = given ?? ownEnv[name];
    if (value === undefined) {
      fail(
        "has no =, and does not name a variable that is set in your shell; write NAME=VALUE on one line; values cannot span lines, even in quotes",
      );
    } else env.set(name, value);
  }
  return [...env].map(([name, value]) => `${name}=${value}`);
}

/** Splits a file into its lines. @param where names the file in messages, which quote nothing of it @throws UsageError */
export function textLines(bytes: Uint8Array, where: string): readonly string[] {
  const decoded = decodeText(bytes);
  if ("text" in decoded) return decoded.text.split(/\r\n|\n|\r/);
  throw new UsageError(`${where}: line ${decoded.badLine} is not valid UTF-8; save the file as UTF-8`);
}
