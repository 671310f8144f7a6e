import test, { type ExecutionContext } from "ava";

/**
 * Returns what declares a test as skipped, for a machine that lacks something. scripts/report lists such tests, and counts them as neither passed
 * nor failed; any other skipped test fails the run. Tests of the kernel name their needs to test/kernel/kernel-test.ts instead.
 */
export function skipWithout(
  what: string,
): (title: string, body: (t: ExecutionContext) => Promise<void> | void) => void {
  return (title, body) => test.skip(`${title} (this machine lacks ${what})`, body);
}
