/** The interface between the server of the Engine API and its routes. */
import type { IncomingHttpHeaders } from "node:http";
import type { AuthorName } from "../model/history/author.js";

/** One request, as a route sees it. */
export interface ApiCall {
  /** The minor version that the path names, 41 for `/v1.41/…`; without one the newest that the server has. */
  readonly version: number;
  /** The values of the placeholders in the route's path. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  readonly headers: IncomingHttpHeaders;
  /** The same object for all requests of one connection. */
  readonly connection?: object;
  /** Who calls, for the history; absent for requests that change nothing. */
  readonly author?: AuthorName | undefined;
  /** Whether the caller has only read access, and so sees no values. */
  readonly isReader?: boolean;
  /** Reads the body as JSON; undefined when it is empty. @throws ApiError when it is malformed, or longer than the server accepts */
  json(): Promise<unknown>;
  /** Aborted when the client has disconnected. */
  readonly signal: AbortSignal;
}

/** The response to a call: a value that is sent as JSON, JSON that is written already, or a stream that is sent in chunks as it comes. */
export type ApiReply =
  | { readonly status: number; readonly body?: unknown }
  | { readonly status: number; readonly json: Buffer }
  | { readonly status: number; readonly contentType: string; readonly stream: AsyncIterable<Uint8Array> };

export interface Route {
  readonly method: "GET" | "POST" | "DELETE";
  /** The path without its version, with placeholders: `/services/{id}/update`. */
  readonly path: string;
  handle(call: ApiCall): Promise<ApiReply>;
}

/** An error that the client receives as `{"message": …}`. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}
