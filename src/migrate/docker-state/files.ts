/** Reads the files of Docker's swarm folder. Nothing in that folder is ever written. */
import { readdirSync, readFileSync, type Stats, statSync } from "node:fs";
import { ClientError } from "../../operations/failure.js";

/** Certificates, keys and settings take a few kilobytes. */
const MAX_TEXT_BYTES = 1024 * 1024;

/** Returns the error for a file that is not what Docker writes. @param fault what is wrong with it; never key material */
export function damaged(path: string, fault: string): ClientError {
  return new ClientError(`${path} is damaged: ${fault}; use another copy of Docker's swarm folder`);
}

/** Returns the error for a failed system call on a path. */
function unreadable(path: string, error: unknown): ClientError {
  const { code, message } = error as NodeJS.ErrnoException;
  const reason = code === "EACCES" || code === "EPERM" ? "permission denied; run this as root" : (code ?? message);
  return new ClientError(`cannot read ${path}: ${reason}`);
}

function isAbsent(error: unknown): boolean {
  const { code } = error as NodeJS.ErrnoException;
  return code === "ENOENT" || code === "ENOTDIR";
}

/** Makes a system call on a path. @returns undefined when there is no such file @throws ClientError */
function ifPresent<T>(path: string, call: (path: string) => T): T | undefined {
  try {
    return call(path);
  } catch (error) {
    if (isAbsent(error)) return undefined;
    throw unreadable(path, error);
  }
}

/** Returns undefined when there is no such file. @throws ClientError */
export function statOf(path: string): Stats | undefined {
  return ifPresent(path, (file) => statSync(file));
}

/** Returns the sorted names in a folder; none when there is no such folder. @throws ClientError */
export function namesIn(path: string): readonly string[] {
  return ifPresent(path, (folder) => readdirSync(folder).sort()) ?? [];
}

/** Returns the contents of a file; undefined when there is none. @throws ClientError */
export function readBytes(path: string, maxBytes: number): Buffer | undefined {
  const stats = statOf(path);
  if (!stats) return undefined;
  if (!stats.isFile()) throw damaged(path, "it is not a regular file");
  if (stats.size > maxBytes)
    throw new ClientError(
      `${path} is too large: the limit for this file is ${maxBytes >> 20} MiB; tswarm cannot read Docker's swarm state from this folder; if the swarm has another manager, try that manager's folder`,
    );
  return ifPresent(path, (file) => readFileSync(file));
}

/** Returns the contents of a small file; undefined when there is none. @throws ClientError */
export function readText(path: string): string | undefined {
  return readBytes(path, MAX_TEXT_BYTES)?.toString();
}
