/** The names and labels by which a node recognises, even after a restart, the volumes that a move has created. Pure. */
import { createHash } from "node:crypto";
import type { Volume } from "../contract.js";

/** One volume of one move. */
export interface TransferId {
  readonly moveId: string;
  readonly volume: string;
}

/** The label of the copy on the target, staged or committed. Its value is the move's id. */
export const MOVED_IN_LABEL = "tswarm.volume.moved-in";
/** The label of the old copy on the source. Its value is the move's id. */
export const MOVED_OUT_LABEL = "tswarm.volume.moved-out";

/** The length of a {@link transferKey}. */
export const KEY_LENGTH = 16;
const MAX_NAME_LENGTH = 255;

/** Returns a short text that identifies a transfer, for names of files and units. */
export function transferKey({ moveId, volume }: TransferId): string {
  return createHash("sha256").update(`${moveId}/${volume}`).digest("hex").slice(0, KEY_LENGTH);
}

/** Returns the name of the volume that receives the data until the commit. */
export function stagingName(id: TransferId): string {
  const suffix = `.incoming-${transferKey(id)}`;
  return id.volume.slice(0, MAX_NAME_LENGTH - suffix.length) + suffix;
}

/** Returns a volume's labels without those of earlier moves. */
export function ownLabels({ labels }: Pick<Volume, "labels">): Record<string, string> {
  const { [MOVED_IN_LABEL]: _in, [MOVED_OUT_LABEL]: _out, ...own } = labels;
  return own;
}
