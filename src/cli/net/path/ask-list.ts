/**
 * Asks the caller's node whether its list has refused the check's connections, which look like those to closed ports.
 */
import { TaskTrafficService } from "../../../api/generated/tswarm/v1/task_traffic.js";
import { recordOf } from "../../../diagnosis/connections/destinations.js";
import { listOf, sandboxOwner } from "../../../diagnosis/connections/lists.js";
import { orMissing } from "../../../diagnosis/missing-evidence.js";
import { ALLOW_TO_LABEL } from "../../../model/network/allow-lists.js";
import type { Connection } from "../../../operations/connection.js";
import type { ListEvidence } from "./evidence.js";
import type { Question } from "./plan.js";

const CALL_TIMEOUT_MS = 5000;
/** The times in a history are this exact. */
const SLACK_MS = 1000;

/**
 * @param addresses those that have accepted no connection
 * @param startMs when the check began to connect, by `performance.now()`
 */
export async function askAboutList(
  connection: Connection,
  { snapshot, service, task, to }: Question,
  addresses: readonly string[],
  startMs: number,
): Promise<ListEvidence | undefined> {
  const owner = sandboxOwner(snapshot, service);
  if (!task || !owner || addresses.length === 0 || !listOf(ALLOW_TO_LABEL, owner)) return undefined;
  const request = { nodeId: task.nodeId, taskIds: [task.id], listenMs: 0, refusals: { serviceIds: [owner.id] } };
  const answer = await orMissing(connection.call(TaskTrafficService.sample, request, CALL_TIMEOUT_MS));
  if (!("tasks" in answer)) return undefined;
  const histories = answer.refusals ? [answer.refusals] : [];
  const withinMs = performance.now() - startMs + SLACK_MS;
  const records = addresses.flatMap(
    (address) => recordOf(histories, owner, address, { protocol: "tcp", port: to.port }, withinMs) ?? [],
  );
  return { gateways: answer.tasks[0]?.gateways ?? [], refused: new Map(records.map((one) => [one.peer, one])) };
}
