/** Reads the files of Docker's swarm folder. Nothing in that folder is ever written. */
import { readFileSync, statSync } from "node:fs";
import { ClientError } from "../../client/failure.js";

/** Certificates, keys and settings take a few kilobytes. */
const MAX_TEXT_BYTES = 1024 * 1024;

/** Returns the error for a file that is not what Docker writes. @param fault what is wrong with it; never key material */
export function damaged(path: string, fault: string): ClientError {
  return new ClientError(`${path} is damaged: ${fault}; use another copy of Docker's swarm folder`);
}

/** Returns the error for a failed system call on a path. */
export function unreadable(path: string, error: unknown): ClientError {
  const { code, message } = error as NodeJS.ErrnoException;
  const reason = code === "EACCES" || code === "EPERM" ? "permission denied; run this as root" : (code ?? message);
  return new ClientError(`cannot read ${path}: ${reason}`);
}

export function isAbsent(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOENT" || code === "ENOTDIR";
}

/**
 * Returns the contents of a small file; undefined when there is none.
 * @throws ClientError
 */
export function readText(path: string): string | undefined {
  try {
    const stats = statSync(path);
    if (!stats.isFile()) throw damaged(path, "it is not a regular file");
    if (stats.size > MAX_TEXT_BYTES) throw damaged(path, `it has ${stats.size} bytes`);
    return readFileSync(path, "utf8");
  } catch (error) {
    if (isAbsent(error)) return undefined;
    throw error instanceof ClientError ? error : unreadable(path, error);
  }
}
