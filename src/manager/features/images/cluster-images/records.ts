/** The records of the cluster's images in the store: images, their names, and the nodes that hold their blobs. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type Blob,
  ImageHolders,
  StoredImage,
  StoredImageName,
} from "../../../../api/generated/tswarm/v1/cluster_images.js";
import { clusterImageName, isClusterImage } from "../../../../model/images/cluster-images.js";
import { parseImage } from "../../../../model/images/image-reference.js";
import { containerOf } from "../../../../model/workload.js";
import type { StoreReader } from "../../../../store/tables.js";
import { addExtension, Records, type RecordWriter } from "../../../resource-records.js";

const ONLY = "all";

export const IMAGES = new Records("tswarm.image", "tswarm.v1.StoredImage", StoredImage, ({ digest }) => digest);
export const NAMES = new Records("tswarm.image-name", "tswarm.v1.StoredImageName", StoredImageName, ({ name }) => name);
export const HOLDERS = new Records("tswarm.image-holders", "tswarm.v1.ImageHolders", ImageHolders, () => ONLY);

/** Returns the ids of the holders; none before the first push. */
export function holdersOf(read: StoreReader): readonly string[] {
  return HOLDERS.get(read, ONLY)?.nodeIds ?? [];
}

export function saveHolders(tx: RecordWriter, nodeIds: readonly string[]): void {
  for (const { kind } of [IMAGES, NAMES, HOLDERS]) addExtension(tx, kind);
  HOLDERS.put(tx, { nodeIds });
}

/** Finds a pushed image by the digest of a reference, or else by its name. */
export function findImage(read: StoreReader, text: string): StoredImage | undefined {
  if (!isClusterImage(text)) return undefined;
  const reference = parseImage(text)!;
  const digest = reference.digest ?? NAMES.get(read, clusterImageName(reference))?.digest;
  const image = digest === undefined ? undefined : IMAGES.get(read, digest);
  return image?.pushedAt && image;
}

/** Whether a service has a pushed image whose own command starts a database's server. */
export function hasDatabaseImage(read: StoreReader, spec: ServiceSpec | undefined): boolean {
  return findImage(read, containerOf(spec?.task)?.image ?? "")?.isDatabase === true;
}

export function blobsOf({ parts }: Pick<StoredImage, "parts">): readonly Blob[] {
  return [parts!.config!, ...parts!.layers];
}
