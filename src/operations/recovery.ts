/** Reads and ends the holds of a cluster that has been recovered. */
import { RecoveriesService, type Recovery } from "../api/generated/tswarm/v1/recovery.js";
import type { Connection } from "./connection.js";
import { unlessOutdated } from "./volumes/pins.js";

/** @returns undefined if there is no recovery, or the leader knows of none @throws ClientError */
export async function readRecovery(connection: Connection): Promise<Recovery | undefined> {
  return (await unlessOutdated(connection.call(RecoveriesService.getRecovery, {})))?.recovery;
}

/**
 * Lets the managers' specifications apply to services.
 * @param writtenNames further services, whose holds end when they are written
 * @throws ClientError if a volume of any of them has a newer copy, about which nobody has decided
 */
export async function endHolds(
  connection: Connection,
  names: readonly string[],
  writtenNames: readonly string[] = [],
): Promise<void> {
  await connection.call(RecoveriesService.endHolds, { names: [...names], writtenNames: [...writtenNames] });
}
