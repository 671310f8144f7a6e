/**
 * Writes the rules by which a request is repeated when its reused connection closes before any answer. For that HAProxy copies the whole buffer of
 * each request, however little is in it, which halves the speed of a route. This module is pure.
 */

/** HAProxy has one count of retries for this and for failed connections. */
export const RETRY_ALL = "retry-on conn-failure empty-response";

export const RETRY_GET: readonly string[] = [
  RETRY_ALL,
  // The first request of a client's connection gets a new connection to the task, so no closing of an idle one can cross it.
  "http-request disable-l7-retry if !METH_GET || { http_first_req }",
];
