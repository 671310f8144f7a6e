/** The records of restores in the store. */
import { VolumeRestore_Phase as Phase, VolumeRestore } from "../../api/generated/tswarm/v1/restores.js";
import { Records } from "../resource-records.js";

export const RESTORES = new Records("tswarm.volume-restore", "tswarm.v1.VolumeRestore", VolumeRestore, ({ id }) => id);

/** Whether the volume's pin has yet to be switched or given back. */
export function isRestoring({ phase }: VolumeRestore): boolean {
  return phase <= Phase.SWITCHING;
}
