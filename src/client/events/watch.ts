import { setTimeout as pause } from "node:timers/promises";
import {
  WatchActionKind,
  type WatchMessage_Event,
  WatchService,
} from "../../api/generated/docker/swarmkit/v1/watch.js";
import { type Connection, RpcError, UnreachableError } from "../connection.js";
import { Status } from "../rpc/status.js";
import { EVENT_TYPES } from "./describe.js";

const ALL =
  WatchActionKind.WATCH_ACTION_CREATE | WatchActionKind.WATCH_ACTION_UPDATE | WatchActionKind.WATCH_ACTION_REMOVE;
/** The longest time to retry the watch: an election takes a few seconds, and a manager's restart not much longer. */
const RETRY_TIMEOUT_MS = 60_000;
/** The delay before the watch is reopened: short next to an election, without spinning while no manager answers. */
const RETRY_DELAY_MS = 300;

/**
 * Watches the cluster. When the connection breaks, the watch resumes after the last change that was received, with any manager.
 * @param signal ends the watch
 * @throws ClientError when no manager has answered for too long
 */
export async function* watchChanges(
  connection: Connection,
  now: () => number,
  signal?: AbortSignal,
): AsyncGenerator<WatchMessage_Event> {
  const entries = EVENT_TYPES.map((kind) => ({ kind, action: ALL, filters: [] }));
  let version: number | undefined;
  let disconnectedAtMs: number | undefined;
  while (!signal?.aborted) {
    const resumeFrom = version === undefined ? undefined : { index: version };
    try {
      const request = { entries, resumeFrom, includeOldObject: true };
      for await (const message of connection.stream(WatchService.watch, request, signal)) {
        disconnectedAtMs = undefined;
        version = message.version?.index ?? version;
        yield* message.events;
      }
    } catch (error) {
      if (!isTransient(error, version !== undefined)) throw error;
      disconnectedAtMs ??= now();
      if (now() - disconnectedAtMs > RETRY_TIMEOUT_MS) throw error;
    }
    await pause(RETRY_DELAY_MS, undefined, signal && { signal }).catch(() => undefined);
  }
}

function isTransient(error: unknown, isResumed: boolean): boolean {
  if (error instanceof UnreachableError) return true;
  if (!(error instanceof RpcError)) return false;
  // A manager that has just started may not have received the change yet after which the watch resumes.
  return error.code === Status.UNAVAILABLE || (isResumed && error.code === Status.FAILED_PRECONDITION);
}
