/** The two backends of the API, the cluster and the node's engine, for routes that merge the responses of both. */
import { parseJson } from "../json.js";
import { ApiError, type ApiReply, type Route } from "../route.js";
import type { EngineProxy, EngineResponse } from "./engine-proxy.js";
import type { NodeInfoCache } from "./node-info-cache.js";
import type { ServerCall } from "./server-call.js";

export interface Backends {
  /** The cluster's routes. */
  readonly cluster: readonly Route[];
  readonly engine: EngineProxy;
  readonly facts: NodeInfoCache;
}

export function routeOf({ cluster }: Backends, method: Route["method"], path: string): Route | undefined {
  return cluster.find((route) => route.method === method && route.path === path);
}

/** Sends the client's request to the engine. @returns undefined when there is no engine @throws ApiError with the engine's own error */
export async function engineBody<T>(engine: EngineProxy, { method, url, signal }: ServerCall): Promise<T | undefined> {
  if (engine.isAbsent) return undefined;
  return bodyOf<T>(await engine.request({ method, url, signal }));
}

/** Returns the body of a successful response of the engine. @throws ApiError for an answer that is an error */
export function bodyOf<T>({ status, body }: EngineResponse): T {
  if (status < 400) return body as T;
  const { message = `the Docker Engine returned status ${status}` } = (body ?? {}) as { readonly message?: string };
  throw new ApiError(status, message);
}

/**
 * Whether an error of a cluster route means that the engine should handle the request: the object is unknown to the cluster, or this node is not a
 * manager.
 */
export async function fallsBackToEngine({ facts }: Backends, error: unknown): Promise<boolean> {
  if (!(error instanceof ApiError)) return false;
  if (error.status === 404) return true;
  const isRefused = error.status === 503 || error.status === 403 || error.status === 406;
  return isRefused && !(await facts.isManager().catch(() => true));
}

/** The JSON of a reply. @throws ApiError for a stream, which no merged route returns */
export function jsonOf<T>(reply: ApiReply): T {
  if ("stream" in reply) throw new ApiError(500, "a list was expected, not a stream");
  return ("json" in reply ? parseJson(reply.json.toString()) : reply.body) as T;
}
