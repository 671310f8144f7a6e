/**
 * Runs synchronous work whose failure is no fault.
 * @param expected the class of the errors that may occur, while others are thrown; by default all may
 * @returns undefined if the work has failed
 */
export function attempt<Result>(work: () => Result, expected?: new (...args: never[]) => Error): Result | undefined {
  try {
    return work();
  } catch (error) {
    if (expected && !(error instanceof expected)) throw error;
    return undefined;
  }
}
