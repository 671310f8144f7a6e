/**
 * What test files get when they import "ava" (see entry-file.ts). In a file that has its own process, this is AVA's `test`. In files that share a
 * process, it is a `test` whose titles begin with the file's name.
 */
import ava, { type ExecutionContext } from "ava";

type Run = (t: ExecutionContext) => void | Promise<void>;

export interface JoinedFile {
  readonly url: string;
  /** The prefix of its titles. */
  readonly place: string;
  /** Whether its tests start only when those of the files before it have ended. The duration that AVA reports includes the wait. */
  readonly takesTurns: boolean;
}

let test: unknown = ava;

export { test as default };

/** Promises that resolve when the tests declared so far have ended, including their teardown. */
const ends: Promise<void>[] = [];

/** Makes the tests that are declared next belong to a file. AVA runs the serial tests of all files first, one by one. */
export function beginFile({ url, place, takesTurns }: JoinedFile): void {
  const before = takesTurns ? ends.slice() : [];
  const declare = (title: string, run: Run) => {
    let end = () => {};
    ends.push(
      new Promise((resolve) => {
        end = resolve;
      }),
    );
    ava(`${place} › ${title}`, async (t) => {
      // AVA runs teardown functions in reverse order, so this one runs last.
      t.teardown(end);
      await Promise.all(before);
      await run(t);
    });
  };
  test = Object.assign(declare, {
    serial: (title: string, run: Run) => ava.serial(`${place} › ${title}`, run),
    skip: (title: string, run: Run) => ava.skip(`${place} › ${title}`, run),
    meta: { file: url },
  });
}
