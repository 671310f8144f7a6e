/** Collects the images that a backup of the cluster's state has: their blobs as a holder keeps them, and a list of what each image consists of. */
import { mkdir, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Blob, NeededImage } from "../../../api/generated/tswarm/v1/cluster_images.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { counted } from "../../../model/text/format.js";
import { BlobStore, blobFile } from "./blob-store.js";
import type { ImageContent } from "./image-content.js";

/** The list's name beside the blobs. */
export const IMAGE_LIST = "list.json";

export interface ImageList {
  /** All images that were needed, also those whose blobs could not be had. */
  readonly images: readonly { readonly name: string; readonly digests: readonly string[] }[];
  /** The blobs that the backup has. */
  readonly blobs: readonly (Blob & { readonly fileBytes: number })[];
}

/** After so long, no more blobs are fetched from other nodes, so that a holder that hangs cannot keep the state from being backed up. */
const FETCH_LIMIT_MS = 60 * 60_000;
const MAX_NAMES = 3;

/**
 * Fills a new folder, unless no image is needed. An image that cannot be had is a warning.
 * @returns the number of images that are needed
 * @throws Error when the leader does not say which those are
 */
export async function collectImages(
  content: ImageContent,
  folder: string,
  warn: (line: string) => void,
  signal: AbortSignal,
): Promise<number> {
  const needed = await content.listNeeded(signal);
  if (needed.length === 0) return 0;
  await mkdir(folder, { mode: 0o700 });
  const store = new BlobStore(folder, warn);
  const late = AbortSignal.timeout(FETCH_LIMIT_MS);
  const fetching = AbortSignal.any([signal, late]);
  const copy = async (blob: Blob, isLost: boolean) => {
    await content.copy(blob, store, isLost, fetching);
    return { ...blob, fileBytes: (await stat(join(folder, blobFile(blob.digest)))).size };
  };
  const copies = new Map<string, ReturnType<typeof copy>>();
  const lacking = new Map<string, string[]>();
  for (const image of needed) {
    try {
      for (const blob of blobsOf(image)) {
        signal.throwIfAborted();
        await getOrAdd(copies, blob.digest, () => copy(blob, image.lostDigests.includes(blob.digest)));
      }
    } catch (error) {
      signal.throwIfAborted();
      const cause = late.aborted ? "other nodes have not sent the layers within an hour" : (error as Error).message;
      getOrAdd(lacking, cause, () => []).push(image.name);
    }
  }
  for (const [cause, names] of lacking) warn(`the backup lacks ${imagesText(names)}: ${cause}`);
  const list: ImageList = {
    images: needed.map((image) => ({ name: image.name, digests: blobsOf(image).map(({ digest }) => digest) })),
    blobs: (await Promise.allSettled(copies.values())).flatMap((one) => (one.status === "fulfilled" ? one.value : [])),
  };
  await writeFile(join(folder, IMAGE_LIST), JSON.stringify(list));
  return needed.length;
}

/** Returns "the image NAME" or "5 images (NAME, NAME, NAME, …)". */
export function imagesText(names: readonly string[]): string {
  if (names.length === 1) return `the image ${names[0]}`;
  const shown = [...names.slice(0, MAX_NAMES), ...(names.length > MAX_NAMES ? ["…"] : [])];
  return `${counted(names.length, "image")} (${shown.join(", ")})`;
}

function blobsOf({ parts }: NeededImage): readonly Blob[] {
  return [parts!.config!, ...parts!.layers];
}
