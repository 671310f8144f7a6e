import { humanDuration } from "../../api/time.js";

/** Says how long ago a time was, in at least one second: "14 seconds". */
export function span(timeMs: number, nowMs: number): string {
  return humanDuration(Math.max(1000, nowMs - timeMs));
}
