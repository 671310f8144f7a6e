/**
 * Decides when a container whose process is gone has ended without its engine, which alone knows the exit status. An engine that stops may never report an
 * end: from Docker 24 on, it closes idle connections before it stops its containers. So the agent records the id and the start time of each container's
 * first process, and looks for it in /proc.
 */

import type { Clock } from "../../../async/clock.js";
import { OUTSIDE_ENDS, unknownExitText } from "../../../model/status/failure-reasons.js";
import type { EngineClient } from "../../engine/engine-client.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import { isHostShuttingDown } from "../../host-shutdown.js";
import type { TaskExit } from "../contract.js";
import { TERMINATED } from "../exit-status.js";

export interface ExitSource {
  readonly client: EngineClient;
  readonly containers: EngineContainers;
  readonly clock: Clock;
  isProcessAbsent(): boolean;
  /** Whether the exit status matters more than a quick replacement. */
  needsStatus(): boolean;
}

const POLL_INTERVAL_MS = 1000;
const PING_TIMEOUT_MS = 5000;
/** The longest wait for an exit status. An engine that is restarted or upgraded is back by then. */
const STATUS_TIMEOUT_MS = 120_000;
/** The status that Docker gives a container whose own it has lost. */
const UNKNOWN_STATUS = 255;

export const HOST_RESTARTED: TaskExit = { code: TERMINATED, message: OUTSIDE_ENDS.hostRestarted, reason: "outside" };
const ENGINE_STOPPED: TaskExit = { code: TERMINATED, message: OUTSIDE_ENDS.engineStopped, reason: "outside" };

/**
 * Resolves when the process is gone and the engine is not worth waiting for. The result is never a success.
 * @throws the reason of the signal
 */
export async function unreportedExit(source: ExitSource, signal: AbortSignal): Promise<TaskExit> {
  const { client, containers, clock } = source;
  while (!source.isProcessAbsent()) {
    await (containers.isEngineAway ? clock.pause(POLL_INTERVAL_MS, signal) : containers.engineChecked(signal));
    signal.throwIfAborted();
    containers.throwIfStopped();
  }
  const deadlineMs = clock.steady() + STATUS_TIMEOUT_MS;
  while (clock.steady() < deadlineMs) {
    // The pause also lets the managers hear of the engine first, so that they choose another node for the replacement.
    await clock.pause(POLL_INTERVAL_MS, signal);
    signal.throwIfAborted();
    containers.throwIfStopped();
    // An engine that has come back answers before it is watched again.
    if (!containers.isEngineAway || (await client.isListening(PING_TIMEOUT_MS))) continue;
    if (isHostShuttingDown()) return HOST_RESTARTED;
    if (containers.hasEngineEndedAll) return ENGINE_STOPPED;
    if (!source.needsStatus()) break;
  }
  return { code: UNKNOWN_STATUS, message: unknownExitText(client.socketPath), reason: "outside" };
}
