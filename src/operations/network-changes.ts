/** Changes existing networks. */
import { NetworkChangesService } from "../api/generated/tswarm/v1/network_changes.js";
import { RENAME_ADVICE } from "../model/network/replaced-networks.js";
import { type Connection, hasStatus } from "./connection.js";
import { ClientError } from "./failure.js";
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

/** Frees the names of networks for those that replace them. @throws ClientError */
export async function retireNetworks(connection: Connection, networkIds: readonly string[]): Promise<void> {
  try {
    await connection.call(NetworkChangesService.retire, { networkIds: [...networkIds] });
  } catch (error) {
    if (!hasStatus(error, Status.UNIMPLEMENTED)) throw error;
    throw new ClientError(`the cluster's leader cannot replace a network; ${RENAME_ADVICE}`);
  }
}
