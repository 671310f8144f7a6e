/** Lets periodic work share wake-ups. On an idle node, waking the thread costs more than most of what it is woken for. */

/** Returns the time until the next multiple of an interval on the monotonic clock. Timers that use it fire together if their intervals divide each other. */
export function untilTick(intervalMs: number, nowMs: number = performance.now()): number {
  // Node.js cuts off fractions of milliseconds, so a timer may fire just before its time.
  return Math.ceil(intervalMs - (nowMs % intervalMs)) + 1;
}

/** Calls `work` at each multiple of an interval. The timer does not keep the process alive. @returns a function that ends the calls */
export function everyTick(intervalMs: number, work: () => void): () => void {
  const schedule = () => setTimeout(tick, untilTick(intervalMs)).unref();
  const tick = () => {
    timer = schedule();
    work();
  };
  let timer = schedule();
  return () => clearTimeout(timer);
}
