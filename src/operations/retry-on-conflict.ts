import { RpcError } from "./connection.js";
import { ClientError } from "./failure.js";

/** The limit on attempts after version conflicts: enough for a few concurrent writers, while constant contention ends in an error. */
const MAX_TRIES = 10;

/** Tells whether an update had an outdated version. The code of that error is UNKNOWN, as in SwarmKit, so clients match its text. */
export function isVersionConflict(error: unknown): boolean {
  return error instanceof RpcError && error.message.includes("update out of sequence");
}

export interface ConflictRetry<T, Result> {
  /** Writes the object with the version that it was read with. */
  write(current: T): Promise<Result>;
  reread(): Promise<T | undefined>;
}

/**
 * Writes an object with the version that was read; when another client has changed it in the meantime, reads it again and applies the change to the
 * new version.
 * @param what the object's name for people, `node host1`
 * @throws ClientError when the write is rejected
 */
export async function retryOnConflict<T, Result>(
  what: string,
  read: T,
  change: ConflictRetry<T, Result>,
): Promise<Result> {
  let current = read;
  for (let tries = 1; ; tries += 1) {
    try {
      return await change.write(current);
    } catch (error) {
      if (!isVersionConflict(error)) throw error;
      if (tries === MAX_TRIES) {
        throw new ClientError(
          `${what} keeps being changed by other clients; the command gave up after ${MAX_TRIES} attempts; run it again when the other clients have finished`,
        );
      }
      const found = await change.reread();
      if (found === undefined) throw new ClientError(`${what} no longer exists`);
      current = found;
    }
  }
}
