/** Reads and ends the holds of a cluster that has been recovered. */

import {
  type HeldDeployment,
  type HeldService,
  RecoveriesService,
  type Recovery,
} from "../api/generated/tswarm/v1/recovery.js";
import { heldRemovalText, holdText } from "../model/held-services.js";
import type { Connection } from "./connection.js";
import { unlessStatus } from "./connection.js";
import { ClientError } from "./failure.js";
import { Status } from "./rpc-status.js";

/** @returns undefined if there is no recovery, or the leader is Docker's @throws ClientError */
export async function readRecovery(connection: Connection): Promise<Recovery | undefined> {
  return (await unlessStatus(Status.UNIMPLEMENTED, connection.call(RecoveriesService.getRecovery, {})))?.recovery;
}

/** Lists the held services that are meant. @throws ClientError if the leader cannot be asked, so no guard is skipped */
export async function heldServices(
  connection: Connection,
  isMeant: (service: HeldService) => boolean,
): Promise<readonly HeldService[]> {
  return (await readRecovery(connection))?.services.filter(isMeant) ?? [];
}

/**
 * Lets the managers' specifications apply to services.
 * @param deployment the deployment that does so, which the leader checks as a whole
 * @throws ClientError if a volume has a newer copy about which nobody has decided, or the deployment has old files
 */
export async function endHolds(
  connection: Connection,
  names: readonly string[],
  deployment?: HeldDeployment,
): Promise<void> {
  await connection.call(RecoveriesService.endHolds, { names: [...names], deployment });
}

/**
 * Fails for a service that is held, since no task would follow what a command asks of it.
 * @param outcome what has become of the command
 * @throws ClientError
 */
export async function refuseHeld(
  connection: Connection,
  isMeant: (service: HeldService) => boolean,
  outcome: string,
): Promise<void> {
  const [held] = await heldServices(connection, isMeant);
  if (held) throw new ClientError(holdText(held, outcome));
}

/** Fails before the removal of a stack that has a held service. @throws ClientError */
export async function refuseHeldRemoval(connection: Connection, stack: string): Promise<void> {
  const [held] = await heldServices(connection, (one) => one.stack === stack);
  if (held) throw new ClientError(heldRemovalText(held));
}
