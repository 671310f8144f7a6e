import { readFileSync } from "node:fs";

/**
 * Runs a synchronous file operation.
 * @param codes the errors that mean the same as ENOENT for this file, such as ESRCH below /proc/PID
 * @returns undefined if the file or directory does not exist
 */
export function unlessMissing<Result>(operation: () => Result, ...codes: readonly string[]): Result | undefined {
  try {
    return operation();
  } catch (error) {
    if (["ENOENT", ...codes].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

/** @returns the text of a file, or undefined if it does not exist */
export function readIfExists(path: string, ...codes: readonly string[]): string | undefined {
  return unlessMissing(() => readFileSync(path, "utf8"), ...codes);
}

/** Handles the failure of an asynchronous file operation. @returns undefined if the file or directory does not exist @throws any other error */
export function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
}
