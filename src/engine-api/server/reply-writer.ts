/** Writes responses: JSON as a whole, streams with back-pressure. */
import type { ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { setTimeout as wait } from "node:timers/promises";
import { jsonText } from "../json.js";
import { ApiError, type ApiReply } from "../route.js";
import type { ByteBudget } from "./byte-budget.js";

/** A client that does not read its response in this time is disconnected, since the response stays in memory until then. */
const WRITE_TIMEOUT_MS = 60_000;
/** How long the headers of a stream wait for its first part. An immediate failure still gets an error status, and a silent stream is hardly delayed. */
const FIRST_CHUNK_WAIT_MS = 100;

/** Writes a route's reply as JSON or as a stream. @throws what the first part of a stream throws, and ApiError when too many answers are in memory */
export async function writeReply(response: ServerResponse, reply: ApiReply, budget: ByteBudget): Promise<void> {
  if ("stream" in reply) return writeStream(response, reply);
  if (!("json" in reply) && reply.body === undefined) {
    response.writeHead(reply.status, reply.status === 204 ? {} : { "content-length": 0 }).end();
    return;
  }
  const body = "json" in reply ? reply.json : Buffer.from(`${jsonText(reply.body)}\n`);
  budget.take(body.length);
  const timer = setTimeout(() => response.destroy(), WRITE_TIMEOUT_MS);
  response.once("close", () => {
    clearTimeout(timer);
    budget.release(body.length);
  });
  response.writeHead(reply.status, { "content-type": "application/json", "content-length": body.length }).end(body);
}

async function writeStream(
  response: ServerResponse,
  { status, contentType, stream }: Extract<ApiReply, { readonly stream: unknown }>,
): Promise<void> {
  const parts = stream[Symbol.asyncIterator]();
  const first = parts.next();
  // The headers wait for the first chunk, so that an early failure still gets an error status. They do not wait long: a stream of events may be
  // silent for hours, and its client waits for the headers.
  await Promise.race([first, wait(FIRST_CHUNK_WAIT_MS)]);
  response.writeHead(status, { "content-type": contentType });
  response.flushHeaders();
  async function* all() {
    try {
      for (let next = await first; !next.done; next = await parts.next()) yield next.value;
    } finally {
      await parts.return?.();
    }
  }
  // After a failure the pipeline has destroyed the response, so there is nothing left to report to the client.
  await pipeline(all(), response).catch(() => undefined);
}

/** Writes an error as clients of Docker expect it: they compare the content type literally. */
export function writeError(response: ServerResponse, error: unknown): void {
  if (response.headersSent) {
    response.destroy();
    return;
  }
  const status = error instanceof ApiError ? error.status : 500;
  const body = errorBody(error instanceof Error ? error.message : String(error));
  response
    .writeHead(status, { "content-type": "application/json", "content-length": Buffer.byteLength(body) })
    .end(body);
}

export function errorBody(message: string): string {
  return `${JSON.stringify({ message })}\n`;
}
