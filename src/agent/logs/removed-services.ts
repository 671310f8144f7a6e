import { ServiceRemovalsService } from "../../api/generated/tswarm/v1/failure_logs.js";
import { callUnary } from "../../rpc/client-call.js";
import type { BrokerConnection } from "./log-listener.js";

const TIMEOUT_MS = 10_000;

/** Asks the leader which of these services do not exist. @throws Error without an answer */
export async function findRemoved(connect: () => BrokerConnection, ids: readonly string[]): Promise<readonly string[]> {
  const { client, release } = connect();
  const answer = callUnary(client, ServiceRemovalsService.find, { ids }, { timeoutMs: TIMEOUT_MS });
  return (await answer.finally(release)).ids;
}
