/** The access levels of callers, and the requests that are permitted with read-only access. */
import type { Socket } from "node:net";

/** The access level of a caller. A task that may only read still sees the environments of containers, which nginx-proxy needs. */
export type Access = "all" | "read" | "read as task";

/** Determines what the peer of a connection may do. @throws ApiError when it may not call at all */
export type AccessCheck = (socket: Socket) => Promise<Access> | Access;

/**
 * Paths of the engine that describe containers, images and volumes. Those that return files of containers are left out, because files may hold
 * secrets.
 */
const ENGINE_PATHS =
  /^\/(containers\/json|containers\/[^/]+\/(json|logs|stats|top)|images\/json|images\/.+\/json|volumes(\/[^/]+)?|system\/df)$/;
/** The cluster's paths that may be read. `/swarm` is left out, because its response contains the join tokens. */
const CLUSTER_PATHS =
  /^\/(_ping|info|version|events|distribution\/.+|(nodes|services|tasks|secrets|configs|networks)(\/.*)?)$/;

/** The engine normalizes such a path to another one, which would bypass the patterns above. */
const TRAVERSAL = /\.\.|\/\/|%(2e|2f|5c)/i;

/** The engine passes the arguments of `docker top` to ps(1). Others than these may show the environments of processes, and so the values of secrets. */
const PLAIN_TOP = /^[^?]*(?:\?(?:ps_args=(?:-ef|[auxw]*))?)?$/;

/** Returns whether a request is permitted with read-only access. @param url the request's target with its query */
export function mayRead(method: string | undefined, path: string, url = path): boolean {
  if (TRAVERSAL.test(path)) return false;
  if (/^\/containers\/[^/]+\/top$/.test(path) && !PLAIN_TOP.test(url)) return false;
  return (method === "GET" || method === "HEAD") && (CLUSTER_PATHS.test(path) || ENGINE_PATHS.test(path));
}
