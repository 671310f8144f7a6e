/** A request as the server's own routes see it, which may also delegate it to the node's Docker Engine. */
import type { IncomingMessage } from "node:http";
import type { ApiCall, ApiReply, Route } from "../route.js";
import type { RequestBody } from "./request-body.js";
import type { Target } from "./router.js";

export interface ServerCall extends ApiCall {
  readonly method: string;
  /** The path with its version and query, as the client sent it. */
  readonly url: string;
  /** The body as it arrived. @throws ApiError as {@link ApiCall.json} */
  text(): Promise<string>;
}

/** Returned by a route to have the request forwarded to the engine, because it does not concern the cluster. */
export const TO_ENGINE = Symbol("to the engine");

export interface ServerRoute extends Pick<Route, "method" | "path"> {
  handle(call: ServerCall): Promise<ApiReply | typeof TO_ENGINE>;
}

export function serverCall(
  { method = "GET", url = "/", headers, socket }: IncomingMessage,
  { version, query }: Target,
  params: ServerCall["params"],
  body: RequestBody,
  client: DisconnectSignal,
  { author, isReader }: Pick<ApiCall, "author" | "isReader"> = {},
): ServerCall {
  return {
    method,
    url,
    version,
    params,
    query,
    headers,
    connection: socket,
    author,
    isReader,
    json: () => body.json(),
    text: () => body.text(),
    get signal() {
      return client.signal;
    },
  };
}

/**
 * Tells whether the client of a request has disconnected. An AbortController costs more than many requests do, so it is created only when a handler
 * asks for the signal.
 */
export class DisconnectSignal {
  #isDisconnected = false;
  #controller: AbortController | undefined;

  get isDisconnected(): boolean {
    return this.#isDisconnected;
  }

  /** Aborted when the client has disconnected. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#isDisconnected) this.#controller.abort();
    return this.#controller.signal;
  }

  disconnected(): void {
    this.#isDisconnected = true;
    this.#controller?.abort();
  }
}
