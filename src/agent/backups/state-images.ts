/** Adds the cluster's images to a backup of its state. They are in the same snapshot, so restic stores a layer once, and frees it with its last backup. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { isProblem } from "./restic-errors.js";

/** The folder beside the state's file. */
export const IMAGES_FOLDER = "images";
/** The label of a backup that says how many images were needed. One without it has no images, whether or not any were needed. */
export const IMAGES_LABEL = "images";

/** Fills a new folder with the images, unless none is needed. @returns their number */
export type CollectImages = (folder: string, warn: (line: string) => void, signal: AbortSignal) => Promise<number>;

interface StateBackup<Saved> {
  /** The folder that has the state's file. The list of images is newer than that, and so covers it. */
  readonly data: string;
  readonly collect: CollectImages;
  readonly warn: (line: string) => void;
  /** Makes the snapshot, with further labels. */
  readonly save: (labels: Readonly<Record<string, string>>) => Promise<Saved>;
}

/** Saves the state without the images if they cannot be collected, or do not fit into the target. */
export async function saveWithImages<Saved>(backup: StateBackup<Saved>, signal: AbortSignal): Promise<Saved> {
  const { data, collect, warn, save } = backup;
  const folder = join(data, IMAGES_FOLDER);
  const saveAlone = async ({ message }: Error) => {
    signal.throwIfAborted();
    await rm(folder, { recursive: true, force: true });
    const saved = await save({});
    warn(`the cluster's state was backed up, but without the images that were pushed to the cluster: ${message}`);
    return saved;
  };
  const count = await collect(folder, warn, signal).catch((error: Error) => error);
  if (count instanceof Error) return saveAlone(count);
  try {
    return await save({ [IMAGES_LABEL]: String(count) });
  } catch (error) {
    if (count === 0 || !isProblem(error, "full")) throw error;
    return saveAlone(error);
  }
}
