/** Provides the tests of a file with one {@link HttpsBed}. */
import type { TestFn } from "ava";
import { HttpsBed, type HttpsBedOptions } from "./bed.js";

export const THREE_HOSTS: readonly string[] = ["host1", "host2", "host3"];

/**
 * Starts the bed before the file's tests, and removes it after them.
 * @param tag two letters that are unique among the tests
 * @returns the function with which tests get the bed
 */
export function useHttpsBed(test: TestFn, tag: string, options: Omit<HttpsBedOptions, "tag">): () => HttpsBed {
  let bed: HttpsBed | undefined;
  test.before(async () => {
    bed = await HttpsBed.start({ ...options, tag: `${tag}${process.pid % 10_000}` });
  });
  test.afterEach.always((t) => {
    if (!t.passed && bed) t.log(bed.cluster.logs());
  });
  test.after.always(() => bed?.remove());
  return () => bed!;
}
