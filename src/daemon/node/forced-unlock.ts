/** An init with `--force-new-cluster` restarts the manager, which locks it when autolock is on. These functions carry its key across the restart. */
import { failedPrecondition } from "../../rpc/status-error.js";
import type { ManagerClient } from "../manager/manager-client.js";

/**
 * @returns "" without autolock, and when the manager does not answer
 * @throws StatusError (FAILED_PRECONDITION) when the manager is locked
 */
export async function keyForRestart(client: ManagerClient): Promise<string> {
  if ((await client.condition()) === "locked")
    throw failedPrecondition('this manager is locked; to unlock the manager, run "tsctl unlock"');
  return client.unlockKey().catch(() => "");
}

/** @throws StatusError (FAILED_PRECONDITION) when the manager stays locked */
export async function unlockAfterRestart(client: ManagerClient, unlockKey: string): Promise<void> {
  if ((await client.condition()) !== "locked") return;
  try {
    await client.unlock(unlockKey);
  } catch (error) {
    const cause = unlockKey === "" ? "" : ` (${(error as { details?: string }).details})`;
    throw failedPrecondition(
      `the manager has restarted, and is locked${cause}; run "tsctl unlock", then repeat this command`,
    );
  }
}
