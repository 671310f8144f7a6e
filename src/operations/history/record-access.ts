/** Reports an access that the leader cannot see itself, such as reading a join token, for the history. */
import { HistoryService, type RecordAccessRequest } from "../../api/generated/tswarm/v1/history.js";
import type { Connection } from "../connection.js";
import { ClientError } from "../failure.js";

/** An access must also work while there is no leader, so it waits only briefly for its record. */
const TIMEOUT_MS = 2000;

/** @returns a warning if the access was not recorded */
export async function recordAccess(connection: Connection, access: RecordAccessRequest["access"]): Promise<string[]> {
  try {
    await connection.call(HistoryService.recordAccess, { access }, TIMEOUT_MS);
    return [];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [`this action goes ahead, but could not be recorded in the history: ${error.message}`];
  }
}
