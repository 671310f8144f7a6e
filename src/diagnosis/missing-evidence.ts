/** Tells a question that got no answer from an answer that is bad. */
import { RpcError, TimeoutError } from "../operations/connection.js";

export interface Missing {
  /** Why there is no answer. */
  readonly missing: string;
}

/** Returns a node's answer, or why there is none. @throws ClientError when no manager can be reached */
export async function orMissing<Answer>(call: Promise<Answer>): Promise<Answer | Missing> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof TimeoutError) return { missing: "no answer in time" };
    if (!(error instanceof RpcError)) throw error;
    return { missing: error.message };
  }
}
