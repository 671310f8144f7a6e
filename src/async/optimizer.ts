/** Tells V8 when to optimize the code of a long-running program. */
import { setFlagsFromString } from "node:v8";

/**
 * Makes V8 wait ten times as long before it gives a function to its optimizing compiler, in all threads. A burst of tasks runs much code a few thousand
 * times, and compiling it costs more than it ever saves; code that answers queries is still optimized within a second. Node.js refuses an option that
 * it does not know, and V8 has renamed this one before, so it is not on the command line.
 */
export function optimizeOnlyHotCode(): void {
  setFlagsFromString("--invocation-count-for-turbofan=30000");
}
