import { closeSync, openSync, readSync } from "node:fs";
import { utf16Order } from "../../model/text/decode.js";
import { MAX_PEM_BYTES } from "../../security/pki/pem.js";
import { UsageError } from "../failure.js";

/**
 * Reads the beginning of a file, so that one that is much too long, or a device without an end, costs neither time nor memory.
 * @returns at most one byte more than `maxBytes`, by which a caller recognizes a longer file
 * @throws Error of the file system
 */
export function readBounded(path: string, maxBytes: number): Buffer {
  const bytes = Buffer.alloc(maxBytes + 1);
  const file = openSync(path, "r");
  try {
    let length = 0;
    while (length < bytes.length) {
      const count = readSync(file, bytes, length, bytes.length - length, null);
      if (count === 0) break;
      length += count;
    }
    return bytes.subarray(0, length);
  } finally {
    closeSync(file);
  }
}

/**
 * Whether a file's content was given in place of its path: several lines, or PEM, also in base64. An error must not
 * quote such an argument, because the logs of pipelines would get a secret.
 */
export function looksLikeContent(path: string): boolean {
  return /\n|-----BEGIN |^LS0tLS1CRUdJT/.test(path);
}

/** Reads the text of a PEM file. @throws UsageError that shows nothing of the file's content */
export function readPem(path: string, flag: string): string {
  if (looksLikeContent(path))
    throw new UsageError(
      `${flag}: the value must be the path of a PEM file, not its content; write the content to a file, and give the path of that file`,
    );
  let bytes: Buffer;
  try {
    bytes = readBounded(path, MAX_PEM_BYTES);
  } catch (error) {
    throw new UsageError(`${flag}: cannot read ${path}: ${(error as Error).message}`);
  }
  const order = utf16Order(bytes);
  const text = order ? new TextDecoder(`utf-16${order}`).decode(bytes) : bytes.toString();
  if (bytes.length > MAX_PEM_BYTES || !/-----BEGIN [A-Z0-9 ]+-----/.test(text))
    throw new UsageError(`${flag}: ${path} is not a PEM file`);
  return text;
}
