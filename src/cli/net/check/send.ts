/** Has nodes send probes. */
import {
  NetworkProbeService,
  ProbeOutcome as Outcome,
  type Probe,
  ProbeResult,
} from "../../../api/generated/tswarm/v1/probe.js";
import { type Connection, TimeoutError } from "../../../operations/connection.js";
import { ClientError } from "../../../operations/failure.js";
import type { PlannedProbe } from "./plan.js";

/** The number of probes in one request. If all are lost they take 48 s, which is within {@link PROBE_TIMEOUT_MS}. */
const PROBE_BATCH_SIZE = 1024;
/** The timeout for one request, which is long because an agent runs 64 probes at a time and each lost one takes three seconds. */
const PROBE_TIMEOUT_MS = 60_000;

/** Sends the probes, each from its own node. @returns the results in the order of the probes */
export async function send(
  connection: Connection,
  probes: readonly Pick<PlannedProbe, "nodeId" | "probe">[],
): Promise<readonly ProbeResult[]> {
  const results: ProbeResult[] = [];
  const byNode = Map.groupBy(probes.entries(), ([, { nodeId }]) => nodeId);
  await Promise.all(
    [...byNode].map(async ([nodeId, entries]) => {
      for (let start = 0; start < entries.length; start += PROBE_BATCH_SIZE) {
        const some = entries.slice(start, start + PROBE_BATCH_SIZE);
        const batch = some.map(([, { probe }]) => probe);
        const answers = await ask(connection, nodeId, batch);
        for (const [at, [index]] of some.entries()) results[index] = answers[at]!;
      }
    }),
  );
  return results;
}

/** Asks one node to send probes. When it cannot be asked, each of its probes gets that as its outcome. */
async function ask(connection: Connection, nodeId: string, probes: readonly Probe[]): Promise<readonly ProbeResult[]> {
  try {
    const request = { nodeId, probes };
    return (await connection.call(NetworkProbeService.run, request, PROBE_TIMEOUT_MS)).results;
  } catch (error) {
    const isLate = error instanceof TimeoutError;
    if (!(error instanceof ClientError) || (error.name === "UnreachableError" && !isLate)) throw error;
    const found = isLate ? "no answer in time" : error.message;
    return probes.map(() => ProbeResult.fromPartial({ outcome: Outcome.PROBE_FAILED, found }));
  }
}
