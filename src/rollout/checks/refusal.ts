/** The errors by which a deployment is refused. */

import { RpcError } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { Status } from "../../operations/rpc-status.js";

/** Waits for a change, and says in a refusal which object it is about: the manager's message does not. */
export async function withSubject<Result>(object: string, change: Promise<Result>): Promise<Result> {
  try {
    return await change;
  } catch (error) {
    // A denial is about the certificate, whichever object was the first to be written.
    if (!(error instanceof RpcError) || error.code === Status.PERMISSION_DENIED) throw error;
    throw new RpcError(`${object}: ${error.message}`, error.code, error.refusal);
  }
}

/** Refuses a deployment before its first change. */
export class Refusal extends ClientError {
  /**
   * @param reasons each is enough to refuse, and can be read without the others
   * @param advice what applies to all reasons
   */
  constructor(
    readonly reasons: readonly string[],
    readonly advice?: string,
  ) {
    super(`nothing was changed: ${reasons.concat(advice ?? []).join("; ")}`);
  }
}

/** Runs a check, and returns the reasons of its {@link Refusal}. */
export async function reasonsOf(check: () => unknown): Promise<readonly string[]> {
  try {
    await check();
    return [];
  } catch (error) {
    if (error instanceof Refusal) return error.reasons;
    throw error;
  }
}
