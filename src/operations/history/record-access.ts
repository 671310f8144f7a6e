/** Reports an access that the leader cannot see itself, such as reading a join token, for the history. */
import { HistoryService, type RecordAccessRequest } from "../../api/generated/tswarm/v1/history.js";
import { type Connection, hasStatus } from "../connection.js";
import { ClientError } from "../failure.js";
import { Status } from "../rpc-status.js";

/** An access must also work while there is no leader, so it waits only briefly for its record. */
const TIMEOUT_MS = 2000;

/** @returns a warning if the access was not recorded by a leader that records accesses */
export async function recordAccess(connection: Connection, access: RecordAccessRequest["access"]): Promise<string[]> {
  try {
    await connection.call(HistoryService.recordAccess, { access }, TIMEOUT_MS);
    return [];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return hasStatus(error, Status.UNIMPLEMENTED)
      ? []
      : [`this action goes ahead, but could not be recorded in the history: ${error.message}`];
  }
}
