/** Finds out whether the cluster has a volume of some name, or backups of one. */
import { within } from "../../async/timeout.js";
import { findBackups } from "../../operations/backups/calls.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { listNodes } from "../../operations/objects.js";
import { findVolumes } from "../../operations/volumes/find-volumes.js";
import { listPins } from "../../operations/volumes/pins.js";

/** The cluster's state has to be saved without a leader too, so a question about volumes does not wait for one. */
export const LOOK_UP_MS = 3000;

/** The leader also knows the volumes of nodes that are down, and the nodes know those that no service uses. */
export async function isKnownVolume(connection: Connection, name: string): Promise<boolean> {
  const ask = <Answer>(work: Promise<Answer>) => within(LOOK_UP_MS, unlessFailed(work));
  const [pins, backups, found] = await Promise.all([
    ask(listPins(connection)),
    ask(findBackups(connection)),
    ask(listNodes(connection).then((nodes) => findVolumes(connection, nodes, name))),
  ]);
  return (
    [...(pins?.pins ?? []), ...(found?.volumes ?? [])].some((one) => one.name === name) ||
    [...(pins?.uses ?? []), ...(backups?.statuses ?? [])].some(({ volume }) => volume === name)
  );
}
