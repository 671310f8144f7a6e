/** Has nodes check their tasks now. What the managers have stored of a check may be half a minute old. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { AddressCheckService, type CheckTaskResponse } from "../../api/generated/tswarm/v1/address_check.js";
import { mapConcurrently } from "../../async/map-concurrently.js";
import type { Connection } from "../connection.js";
import { unlessFailed } from "../failure.js";

/** A node takes 64 calls at once, also from other callers. */
const CALLS_AT_ONCE = 32;

/** @returns by the tasks' ids. A task is left out if its node is Docker's, away, or slower than `waitMs`. */
export async function checkTasks(
  connection: Connection,
  tasks: readonly Task[],
  waitMs: number,
): Promise<ReadonlyMap<string, CheckTaskResponse>> {
  const answers = new Map<string, CheckTaskResponse>();
  await mapConcurrently(tasks, CALLS_AT_ONCE, async ({ id: taskId, nodeId }) => {
    const answer = await unlessFailed(connection.call(AddressCheckService.checkTask, { nodeId, taskId }, waitMs));
    if (answer) answers.set(taskId, answer);
  });
  return answers;
}
