/** Makes the host of `tswarmd restore --repository` a holder of the images that the backup has, so that services start without another push. */
import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { status } from "@grpc/grpc-js";
import type { Restic } from "../../agent/backups/restic.js";
import { isProblem, ResticError } from "../../agent/backups/restic-errors.js";
import type { Backup } from "../../agent/backups/snapshots.js";
import { IMAGES_FOLDER, IMAGES_LABEL } from "../../agent/backups/state-images.js";
import { Semaphore } from "../../agent/concurrency.js";
import { IMAGE_LIST, type ImageList, imagesText } from "../../agent/images/cluster/backup-images.js";
import { BlobStore, blobFile } from "../../agent/images/cluster/blob-store.js";
import { IMAGE_BLOBS } from "../../agent/images/cluster-images.js";
import { counted, formatBytes } from "../../model/text/format.js";
import { StatusError } from "../../rpc/status-error.js";

/** Each blob has a restic of its own, so that a damaged one costs no other. */
const READS_AT_ONCE = 3;
const PROGRESS_EVERY_MS = 5000;
const WITHOUT_IMAGES =
  'This backup has no images. Images that were pushed to the cluster must be pushed again, and "tsctl why" lists them.';

/** Reads one file of the backup's images. It succeeds only if both restic and the consumer do. */
type ReadFile = <T>(name: string, consume: (content: AsyncIterable<Buffer>) => Promise<T>) => Promise<T>;

/**
 * Damage does not fail it, because the state is worth more than any image.
 * @returns paragraphs for the user
 * @throws Error with a message of one line; the folder then has no new blob
 */
export async function restoreImages(
  restic: Restic,
  backup: Backup,
  stateDir: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const count = backup.labels[IMAGES_LABEL];
  if (count === undefined) return [WITHOUT_IMAGES];
  if (count === "0") return [];
  const read: ReadFile = async (name, consume) => {
    const content = new PassThrough();
    const reading = restic.read(backup.id, `${IMAGES_FOLDER}/${name}`, content, signal);
    const consuming = consume(content);
    // Whichever fails first ends the other.
    for (const one of [reading, consuming]) one.catch((error: Error) => content.destroy(error));
    content.on("error", () => {});
    await Promise.allSettled([reading, consuming]);
    signal.throwIfAborted();
    // restic knows why its output was cut short.
    await reading.catch((error: unknown) => (error instanceof ResticError ? Promise.reject(error) : consuming));
    return consuming;
  };
  const json = await read(IMAGE_LIST, text).catch(ignoreDamage);
  if (json === undefined)
    return ['The images of this backup are damaged. To see which images to push again, run "tsctl why".'];
  const { images, blobs } = JSON.parse(json) as ImageList;
  const stored = await storeBlobs(blobs, join(stateDir, IMAGE_BLOBS), read);
  const lacking = images.filter(({ digests }) => !digests.every((one) => stored.has(one))).map(({ name }) => name);
  const restored = `Restored ${counted(images.length - lacking.length, "image")} that services and their rollbacks need.`;
  if (lacking.length === 0) return [restored];
  return [
    `${restored} Layers of ${imagesText(lacking)} are missing or damaged in this backup, and must be pushed again.`,
  ];
}

/** @returns the digests of the blobs that are now in the folder */
async function storeBlobs(blobs: ImageList["blobs"], folder: string, read: ReadFile): Promise<ReadonlySet<string>> {
  const isNew = !existsSync(folder);
  const store = new BlobStore(folder, () => {});
  const before = await store.list();
  const totalBytes = blobs.reduce((sum, { fileBytes }) => sum + fileBytes, 0);
  const freeBytes = await store.freeBytes();
  if (freeBytes < totalBytes) {
    throw new Error(
      `the images of the backup need ${formatBytes(totalBytes)} in ${folder}, which has room for ${formatBytes(freeBytes)}; free some space there`,
    );
  }
  let doneBytes = 0;
  async function* measured(content: AsyncIterable<Buffer>) {
    for await (const piece of content) {
      doneBytes += piece.length;
      yield piece;
    }
  }
  const report = () =>
    process.stderr.write(`Restoring images: ${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}\n`);
  report();
  const timer = setInterval(report, PROGRESS_EVERY_MS);
  const slots = new Semaphore(READS_AT_ONCE);
  const stored = new Set<string>();
  let failure: unknown;
  const storeOne = async (blob: ImageList["blobs"][number]) => {
    if (failure) return;
    try {
      await read(blobFile(blob.digest), (content) => store.write(blob, measured(content)));
      stored.add(blob.digest);
    } catch (error) {
      if (!isDamage(error)) failure ??= error;
    }
  };
  await Promise.all(blobs.map((blob) => slots.run(() => storeOne(blob))));
  clearInterval(timer);
  if (!failure) return stored;
  if (isNew) await rm(folder, { recursive: true, force: true });
  else await store.remove((await store.list()).filter((digest) => !before.includes(digest)));
  throw failure;
}

function isDamage(error: unknown): boolean {
  return isProblem(error, "damaged") || (error instanceof StatusError && error.code === status.DATA_LOSS);
}

function ignoreDamage(error: unknown): undefined {
  if (!isDamage(error)) throw error;
}
