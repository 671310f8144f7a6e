import { open } from "node:fs/promises";
import { UsageError } from "../failure.js";
import { looksLikeContent } from "./bounded-file.js";

/**
 * Reads the bytes of a file, or of standard input for `-`.
 * @param flag begins each error; undefined where the path says enough
 * @param input the bytes of standard input
 * @param maxBytes the limit on the size; more is not read
 * @throws UsageError when it cannot be read or is longer
 */
export async function readBytes(
  path: string,
  flag: string | undefined,
  input: () => AsyncIterable<Uint8Array>,
  maxBytes: number,
): Promise<Buffer> {
  const name = path === "-" ? "standard input" : path;
  const prefix = flag === undefined ? "" : `${flag}: `;
  const chunks: Buffer[] = [];
  let length = 0;
  try {
    for await (const chunk of path === "-" ? input() : (await open(path)).createReadStream()) {
      const bytes = Buffer.from(chunk as Buffer);
      length += bytes.length;
      if (length > maxBytes) break;
      chunks.push(bytes);
    }
  } catch (error) {
    if (looksLikeContent(path))
      throw new UsageError(
        `${prefix}the argument must be the path of a file, not its content; to pass the content, pipe it to tsctl and give "-" as the path`,
      );
    throw new UsageError(`${prefix}cannot read ${name}: ${(error as Error).message}`);
  }
  if (length > maxBytes) throw new UsageError(`${prefix}the content of ${name} is longer than ${maxBytes} bytes`);
  return Buffer.concat(chunks);
}
