/** Reads a JSON response of the engine into memory. */
import type { IncomingMessage } from "node:http";

/** The limit on a buffered response: room for a list of thousands of containers, and small next to the heap limit of the API's thread. */
const MAX_ANSWER_BYTES = 32 * 1024 * 1024;

/**
 * Reads a JSON response of the engine into memory.
 * @returns the parsed JSON; undefined for an answer that has none
 * @throws Error when it is too long, broken off, or malformed
 */
export async function readJsonResponse(answer: IncomingMessage): Promise<unknown> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of answer as AsyncIterable<Buffer>) {
    bytes += part.length;
    if (bytes > MAX_ANSWER_BYTES) throw new Error(`its answer is longer than ${MAX_ANSWER_BYTES} bytes`);
    parts.push(part);
  }
  const text = Buffer.concat(parts).toString("utf8").trim();
  const isJson = answer.headers["content-type"]?.startsWith("application/json") === true;
  return isJson && text !== "" ? JSON.parse(text) : undefined;
}
