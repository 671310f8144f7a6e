/** Decides what the message and the error of a task's status say, and how often progress changes them. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { withEngineWarning } from "../../model/status/engine-warnings.js";
import { withConflictNote } from "../../model/status/project-files-note.js";
import type { Clock } from "../clock.js";
import { reportedText } from "../health/health-text.js";
import type { StartedTask } from "../runtime/contract.js";
import { withPortNote } from "./port-watch.js";
import type { StepStatus } from "./task-step.js";

/** Progress is reported no more often than this, because each report is an entry in the managers' log. */
const PROGRESS_INTERVAL_MS = 5000;

/** Returns a status as it is reported: with its notes, and without what may be secret. */
export function reportedStep(
  next: StepStatus,
  { spec }: Task,
  started?: Pick<StartedTask, "warning" | "conflicts">,
  portNote?: string,
): StepStatus {
  const { warning, conflicts } = (next.state === TaskState.RUNNING && started) || {};
  const noted = withConflictNote(next.message, conflicts);
  const message = warning ? withEngineWarning(noted, warning) : noted;
  return withPortNote({ ...next, message, err: reportedText(next.err, spec) }, portNote);
}

/** Returns the error of a task whose end cannot be made sure of. @param reason what the runtime has said */
export function uncertainEndError(final: StepStatus, reason: string): string {
  const cause = final.err === "" || final.err.endsWith(reason) ? "" : ` (${final.err})`;
  return `may still be running, so it is not replaced yet: ${reason}${cause}`;
}

/** Returns a function that passes a text on, unless it has just done so or the signal is aborted. */
export function limitProgress(clock: Clock, signal: AbortSignal, say: (text: string) => void): (text: string) => void {
  let reportedAtMs = Number.NEGATIVE_INFINITY;
  return (text) => {
    const now = clock.steady();
    if (signal.aborted || now - reportedAtMs < PROGRESS_INTERVAL_MS) return;
    reportedAtMs = now;
    say(text);
  };
}
