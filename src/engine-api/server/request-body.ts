/** Reads the body of a request into memory, within limits of size and time. */
import type { IncomingMessage } from "node:http";
import { parseJson } from "../json.js";
import { ApiError } from "../route.js";
import type { ByteBudget } from "./byte-budget.js";

/** The limit on a body leaves room for the largest objects: a secret has up to 500 kB and a config a megabyte, and both are a third longer in base64. */
const MAX_BODY_BYTES = 4 * 1024 * 1024;
/** The time in which a body must arrive: enough for the largest at about 1 Mbit/s, and a stalled client then releases its share of the budget. */
const TIMEOUT_MS = 30_000;

/** The body of a request. It is read once, when it is first needed, and counts against the budget until {@link drop}. */
export class RequestBody {
  readonly #request: IncomingMessage;
  readonly #budget: ByteBudget;
  readonly #timeoutMs: number;
  #text: Promise<string> | undefined;
  #held = 0;

  constructor(request: IncomingMessage, budget: ByteBudget, timeoutMs = TIMEOUT_MS) {
    this.#request = request;
    this.#budget = budget;
    this.#timeoutMs = timeoutMs;
  }

  /** Whether reading has begun, so that the request's own stream can no longer be forwarded. */
  get isRead(): boolean {
    return this.#text !== undefined;
  }

  /** Reads the body and parses it as JSON. @returns undefined for an empty body @throws ApiError */
  async json(): Promise<unknown> {
    const text = await this.text();
    if (text.trim() === "") return undefined;
    try {
      return parseJson(text);
    } catch (error) {
      throw new ApiError(400, `invalid JSON: ${(error as Error).message}`);
    }
  }

  /** Reads the body as UTF-8. @throws ApiError when the body is too long, or does not arrive in time */
  text(): Promise<string> {
    this.#text ??= this.#read();
    return this.#text;
  }

  drop(): void {
    this.#budget.release(this.#held);
    this.#held = 0;
  }

  async #read(): Promise<string> {
    if (Number(this.#request.headers["content-length"] ?? 0) > MAX_BODY_BYTES) throw tooLong();
    const parts: Buffer[] = [];
    return new Promise((resolve, reject) => {
      const request = this.#request;
      const end = (finish: () => void) => {
        clearTimeout(timer);
        request.off("data", onData).off("end", onEnd).off("close", onClose).off("error", onClose);
        finish();
      };
      const fail = (error: Error) =>
        end(() => {
          request.pause();
          reject(error);
        });
      const timer = setTimeout(() => fail(new ApiError(408, "timed out reading the request body")), this.#timeoutMs);
      const onData = (part: Buffer) => {
        try {
          if (this.#held + part.length > MAX_BODY_BYTES) throw tooLong();
          this.#budget.take(part.length);
          this.#held += part.length;
          parts.push(part);
        } catch (error) {
          fail(error as Error);
        }
      };
      const onEnd = () => end(() => resolve(Buffer.concat(parts).toString("utf8")));
      const onClose = () => end(() => reject(new ApiError(400, "the client has disconnected")));
      request.on("data", onData).on("end", onEnd).on("close", onClose).on("error", onClose);
    });
  }
}

function tooLong(): ApiError {
  return new ApiError(413, `the request body is longer than ${MAX_BODY_BYTES} bytes`);
}
