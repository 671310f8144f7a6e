import { readFileSync } from "node:fs";

/** Runs a synchronous file operation. @returns undefined if the file or directory does not exist */
export function unlessMissing<Result>(operation: () => Result): Result | undefined {
  try {
    return operation();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** @returns the text of a file, or undefined if it does not exist */
export function readIfExists(path: string): string | undefined {
  return unlessMissing(() => readFileSync(path, "utf8"));
}

/** Handles the failure of an asynchronous file operation. @returns undefined if the file or directory does not exist @throws any other error */
export function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== "ENOENT") throw error;
}
