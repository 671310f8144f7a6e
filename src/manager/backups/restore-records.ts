/** The records of restores in the store, and of the volumes that each target has backups of. */
import { VolumeRestore_Phase as Phase, TargetVolumes, VolumeRestore } from "../../api/generated/tswarm/v1/restores.js";
import { Records } from "../resource-records.js";

export const RESTORES = new Records("tswarm.volume-restore", "tswarm.v1.VolumeRestore", VolumeRestore, ({ id }) => id);
export const CATALOGS = new Records(
  "tswarm.backup-catalog",
  "tswarm.v1.TargetVolumes",
  TargetVolumes,
  ({ target }) => target,
);

/** Whether the volume's pin has yet to be switched or given back. */
export function isRestoring({ phase }: VolumeRestore): boolean {
  return phase <= Phase.SWITCHING;
}
