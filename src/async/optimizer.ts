/** Tells V8 when to optimize the code of a long-running program. */
import { setFlagsFromString } from "node:v8";

/**
 * Makes V8 wait ten times as long before it gives a function to its optimizing compiler, in all threads. A burst of tasks runs much code a few thousand
 * times, and compiling it costs more than it ever saves; code that answers queries is still optimized within a second. Node.js refuses an option that
 * it does not know and this one was renamed, so it cannot be on the command line.
 */
export function optimizeOnlyHotCode(): void {
  const isNode20 = process.versions.node.startsWith("20.");
  setFlagsFromString(isNode20 ? "--interrupt-budget=675840" : "--invocation-count-for-turbofan=30000");
}
