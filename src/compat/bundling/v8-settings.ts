/**
 * Switches V8 between saving memory, which suits an idle daemon, and speed. The settings apply to all threads of the process at once. V8's flags are
 * no stable interface: an unknown one causes a line on standard error, for which a test checks.
 */
import { setFlagsFromString } from "node:v8";

/** How often a function is called before V8 optimizes it. These are V8's defaults. */
const THRESHOLDS: Readonly<Record<string, number>> = {
  "--invocation-count-for-maglev": 400,
  "--invocation-count-for-turbofan": 3000,
};

/**
 * The factor for these thresholds while V8 saves memory. Most of a daemon's code runs rarely, and during a burst of new tasks compiling it in the
 * background costs more than it gains.
 */
const THRESHOLD_FACTOR = 15;

/** The option with which V8 collects garbage early to keep the heap small. The first line of the daemon's program sets it. */
const SMALL_HEAP = "--optimize-for-size";
/** This undoes options for the heap. A thread keeps the size of its young generation that was in force when it started. */
const DEFAULT_HEAP = ["--no-optimize-for-size", "--max-semi-space-size=0"];

export function optimizeFor(what: "memory" | "speed"): void {
  const savesMemory = what === "memory";
  for (const [flag, threshold] of Object.entries(THRESHOLDS)) {
    setFlagsFromString(`${flag}=${threshold * (savesMemory ? THRESHOLD_FACTOR : 1)}`);
  }
  if (process.execArgv.includes(SMALL_HEAP)) setFlagsFromString(savesMemory ? SMALL_HEAP : "--no-optimize-for-size");
}

/**
 * Sets V8's flags to their defaults while code is loaded. V8 refuses a code cache that was made with other flags, and this includes the cache in Node's
 * binary for Node's own modules, without which a process takes 20 ms more of CPU time to start, and a thread 40 ms.
 */
export function acceptCodeCaches(): void {
  optimizeFor("speed");
  for (const option of DEFAULT_HEAP) setFlagsFromString(option);
}

/** Starts a thread that loads much code, and resolves when it is ready. */
export async function startThread<T>(start: () => Promise<T>): Promise<T> {
  acceptCodeCaches();
  try {
    return await start();
  } finally {
    optimizeFor("memory");
  }
}
