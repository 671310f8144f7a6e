/** Lets a long wait outlast an election, or a restart of the manager that answers. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Connection, DeniedError, RpcError } from "./connection.js";
import { ClientError } from "./failure.js";
import type { PollOptions } from "./poll.js";
import { Status } from "./rpc-status.js";

/** How long a call is repeated: enough for a manager to restart and for several elections. */
const PATIENCE_MS = 120_000;
/** How long a silent manager is waited for when there is another, however long the whole wait may take. */
const SILENCE_MS = 30_000;
const RETRY_MS = 250;
/** Docker's leader answers UNIMPLEMENTED, until one of tswarm's managers takes over. */
const TEMPORARY: ReadonlySet<number> = new Set([
  Status.UNAVAILABLE,
  Status.CANCELLED,
  Status.ABORTED,
  Status.UNIMPLEMENTED,
]);

/** Returns a connection that repeats unary calls while no manager answers them. It is only for calls that change nothing. */
export function patientConnection(
  connection: Connection,
  { now, signal, waitTimeoutMs = PATIENCE_MS }: PollOptions,
): Connection {
  const call: Connection["call"] = async (method, request, timeoutMs) => {
    const endMs = now() + Math.min(waitTimeoutMs, PATIENCE_MS);
    for (;;) {
      try {
        return await connection.call(method, request, timeoutMs);
      } catch (error) {
        if (!isTemporary(error) || now() >= endMs || signal.aborted) throw error;
      }
      await sleep(RETRY_MS, undefined, { signal }).catch(() => signal.throwIfAborted());
    }
  };
  return Object.create(connection, { call: { value: call } }) as Connection;
}

/** Returns a connection on which a wait goes on with the next manager, if there is one. It is only for calls that change nothing. */
export function withFailover(connection: Connection, options: PollOptions): Connection {
  if (!connection.hasOthers) return connection;
  const patient = patientConnection(connection, options);
  const call: Connection["call"] = (method, request) => patient.call(method, request, SILENCE_MS);
  return Object.create(connection, { call: { value: call } }) as Connection;
}

export function isTemporary(error: unknown): boolean {
  if (error instanceof RpcError) return TEMPORARY.has(error.code);
  return error instanceof ClientError && !(error instanceof DeniedError);
}
