/** Reports that a manager answered without contact to the other managers. */
import { humanDuration, utcText } from "../api/time.js";
import { CommandError } from "./failure.js";

/** Returns the error that follows the output when the manager answered without a quorum, so that the output may be stale. */
export function staleError(staleMs: number, nowMs: number): CommandError {
  const since = utcText(nowMs - staleMs);
  return new CommandError(
    `the managers have had no leader for ${humanDuration(staleMs)}: this was the state at ${since}, and nothing can be changed until more than half of them are online`,
  );
}
