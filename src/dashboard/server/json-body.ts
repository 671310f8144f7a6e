/** Reads and writes the JSON bodies of requests and responses. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { HttpError } from "./http-error.js";

/** The largest request names an image. */
const MAX_BODY_BYTES = 8192;

export type JsonObject = Readonly<Record<string, unknown>>;

/** Reads a body, within the server's time limit for requests. A form of another site cannot send this content type. @throws HttpError */
export async function readJson(request: IncomingMessage): Promise<JsonObject> {
  if (!/^application\/json\s*(;|$)/i.test(request.headers["content-type"] ?? "")) {
    throw new HttpError(415, "the Content-Type must be application/json");
  }
  const text = await readText(request);
  try {
    return objectOf(JSON.parse(text), "the body");
  } catch (error) {
    throw error instanceof SyntaxError ? new HttpError(400, "the body is not valid JSON") : error;
  }
}

/** @throws HttpError when the value is not an object */
export function objectOf(value: unknown, what: string): JsonObject {
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as JsonObject;
  throw new HttpError(400, `${what} must be a JSON object`);
}

/** @throws HttpError when the field is not a text */
export function textOf(object: JsonObject, field: string): string {
  const value = object[field];
  if (typeof value === "string" && value !== "") return value;
  throw new HttpError(400, `${field} must be a string that is not empty`);
}

export function writeJson(response: ServerResponse, status: number, value: unknown): void {
  response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify(value));
}

function readText(request: IncomingMessage): Promise<string> {
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    let sizeBytes = 0;
    request.on("data", (part: Buffer) => {
      sizeBytes += part.length;
      if (sizeBytes <= MAX_BODY_BYTES) parts.push(part);
      else reject(new HttpError(413, `the body is longer than ${MAX_BODY_BYTES} bytes`));
    });
    request.on("end", () => resolve(Buffer.concat(parts).toString("utf8")));
    request.on("error", () => reject(new HttpError(400, "the body is incomplete")));
  });
}
