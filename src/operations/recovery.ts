/** Reads and ends the holds of a cluster that has been recovered. */

import { type HeldService, RecoveriesService, type Recovery } from "../api/generated/tswarm/v1/recovery.js";
import { tsctl } from "../model/text/shell-quote.js";
import type { Connection } from "./connection.js";
import { ClientError, unlessFailed } from "./failure.js";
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
  const held = (await unlessFailed(readRecovery(connection)))?.services.find(isMeant);
  if (!held) return;
  const release = tsctl("recovery release", held.stack || held.name);
  throw new ClientError(
    `service ${held.name} is held since the cluster was recovered, so ${outcome}: "tsctl why" says what holds it, and "${release}" lets the cluster's settings apply`,
  );
}
