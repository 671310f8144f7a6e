/** Says what to do when no manager at HOST:PORT answers, or none accepts the client certificate. */
import { X509Certificate } from "node:crypto";
import { utcText } from "../../api/time.js";
import { attempt } from "../../async/attempt.js";
import { type Connection, UnreachableError } from "../../operations/connection.js";
import { DetailedError } from "../failure.js";
import type { Settings } from "../settings.js";

const ISSUE = "tsctl cluster client-certificate NAME";

/** Returns the text that follows a manager's "no client certificates in request". */
export function certificateAdvice({ tls, context }: Pick<Settings, "tls" | "context">): string {
  const cause = tls
    ? "the manager has not accepted the client certificate"
    : "a connection to a manager over TCP needs a client certificate";
  const use = context === undefined ? "pass the resulting file with --certificate" : `"${renewal(context)}" here`;
  return `; ${cause}; run "${ISSUE}" on a manager, then ${use}`;
}

/** Returns the error of a command, with advice if no manager has ever answered it. */
export function withRemoteAdvice(
  error: unknown,
  { tls, context }: Settings,
  connection: Connection,
  nowMs: number,
): unknown {
  if (!(error instanceof UnreachableError) || connection.stateVersion !== undefined) return error;
  // A manager ends the connection of a client whose certificate has expired, and gives no reason.
  const endMs = attempt(() => Date.parse(new X509Certificate(tls?.certificate ?? "").validTo));
  if (endMs !== undefined && endMs < nowMs) {
    return new DetailedError(
      `the client certificate expired at ${utcText(endMs)}`,
      [`No connection was made to ${connection.address}.`],
      [["On a manager", ISSUE], ...(context === undefined ? [] : [["Then here", renewal(context)] as const])],
    );
  }
  if (context === undefined) return error;
  return new DetailedError(
    error.message,
    [`tsctl takes the managers' addresses from the context "${context}". Check that the managers are running.`],
    [["If the managers have moved", `tsctl context update ${context} -s HOST:PORT`]],
  );
}

function renewal(context: string): string {
  return `tsctl context update ${context} --certificate NAME.pem`;
}
