/** Makes existing networks attachable. */
import { NetworkChangesService } from "../api/generated/tswarm/v1/network_changes.js";
import { type Connection, hasStatus } from "./connection.js";
import { Status } from "./rpc-status.js";

/** @throws ClientError */
export async function makeAttachable(connection: Connection, networkIds: readonly string[]): Promise<void> {
  await connection.call(NetworkChangesService.makeAttachable, { networkIds: [...networkIds] });
}

/** Docker's leader lacks the call. This changes nothing. @throws ClientError */
export async function canMakeAttachable(connection: Connection): Promise<boolean> {
  try {
    await makeAttachable(connection, []);
    return true;
  } catch (error) {
    if (hasStatus(error, Status.UNIMPLEMENTED)) return false;
    // A read-only client can still be shown the plan.
    if (hasStatus(error, Status.PERMISSION_DENIED)) return true;
    throw error;
  }
}
