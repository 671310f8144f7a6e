/**
 * Detects the use of real timers, real clocks and unseeded randomness during a simulation, which would make it non-deterministic. Code that only yields to the
 * event loop is scheduled in simulated time instead.
 */
import type { VirtualTime } from "./virtual-time.js";

/** Matches the callers that are checked. The test runner uses real clocks and is exempt. */
const OURS = /[\\/]build[\\/]src[\\/]/;

/** Installs the guard. @param broken called for each violation @returns a function that restores the real globals */
export function guardRealTime(time: VirtualTime, broken: (text: string) => void): () => void {
  const { setImmediate, setTimeout, setInterval } = globalThis;
  const { now } = Date;
  const { random } = Math;
  const guarded = <Call extends (...args: never[]) => unknown>(name: string, call: Call): Call =>
    ((...args: Parameters<Call>) => {
      const stack = new Error(`${name} is called: time and chance have to be injected`).stack ?? "";
      if (OURS.test(stack)) broken(stack);
      return call(...args);
    }) as Call;
  globalThis.setImmediate = ((action: (...args: unknown[]) => void, ...args: unknown[]) =>
    time.after(0, () => action(...args))) as never;
  globalThis.setTimeout = guarded("setTimeout", setTimeout as never);
  globalThis.setInterval = guarded("setInterval", setInterval as never);
  Date.now = guarded("Date.now", now);
  Math.random = guarded("Math.random", random);
  return () => {
    Object.assign(globalThis, { setImmediate, setTimeout, setInterval });
    Date.now = now;
    Math.random = random;
  };
}
