import { RpcError } from "../../client/connection.js";

/** Waits for a change, and says in a refusal which object it is about: the manager's message does not. */
export async function withSubject<Result>(object: string, change: Promise<Result>): Promise<Result> {
  try {
    return await change;
  } catch (error) {
    throw error instanceof RpcError ? new RpcError(`${object}: ${error.message}`, error.code) : error;
  }
}
