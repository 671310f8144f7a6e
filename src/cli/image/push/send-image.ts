/** Sends the blobs of an image that the cluster lacks, gives the image its name, and waits for its copies. */
import { pipeline, Readable } from "node:stream";
import { createGzip } from "node:zlib";
import {
  type Blob,
  BlobPart,
  type ClusterImage,
  ClusterImagesService,
  type ImagePush,
} from "../../../api/generated/tswarm/v1/cluster_images.js";
import { abortable, pause } from "../../../async/timeout.js";
import { type Connection, hasStatus, RpcError, unlessStatus } from "../../../operations/connection.js";
import { ClientError } from "../../../operations/failure.js";
import { Status } from "../../../operations/rpc-status.js";
import type { LocalImage } from "./local-image.js";

export interface SendProgress {
  /** The uncompressed size of the missing blobs, and how much of that is on its way. */
  readonly totalBytes: number;
  readonly doneBytes: number;
}

export interface SendOptions {
  progress(progress: SendProgress): void;
  retrying(reason: string): void;
}

export interface Sent {
  readonly image: ClusterImage;
  readonly sentLayers: number;
  /** The compressed size of all that was sent. */
  readonly sentBytes: number;
}

const UPLOADS_AT_ONCE = 3;
const PART_BYTES = 256 * 1024;
/** Higher levels take twice the time to save a twentieth. */
const GZIP_LEVEL = 3;
/** An upload may have to wait for those of other pushes. */
const STALL_MS = 10 * 60_000;
/** The pauses between attempts, which outlast an election and the replacement of a holder's connection. */
const RETRY_MS = [500, 1000, 2000, 4000, 8000];

/** @throws ClientError */
export async function sendImage(
  connection: Connection,
  push: ImagePush,
  local: Pick<LocalImage, "open">,
  { progress, retrying }: SendOptions,
): Promise<Sent> {
  const { config, layers } = push.parts!;
  const sent = { sentLayers: 0, sentBytes: 0 };
  const sendAll = async (missing: readonly Blob[]) => {
    const contentOf = await local.open();
    const totalBytes = missing.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    let doneBytes = 0;
    async function* counted({ digest }: Blob) {
      for await (const chunk of contentOf(digest)) {
        doneBytes += chunk.length;
        progress({ totalBytes, doneBytes });
        yield chunk;
      }
    }
    const failed = new AbortController();
    const waiting = missing.values();
    const work = async () => {
      for (const blob of waiting) {
        const bytes = await upload(connection, blob, counted(blob), failed.signal);
        sent.sentBytes += bytes;
        if (blob !== config) sent.sentLayers++;
      }
    };
    await Promise.all(Array.from({ length: UPLOADS_AT_ONCE }, () => work().catch((error) => failed.abort(error))));
    failed.signal.throwIfAborted();
  };
  const blobs = new Map([...layers, config!].map((blob) => [blob.digest, blob]));
  for (let attempt = 0; ; attempt++) {
    try {
      const { missingDigests } = await connection.call(ClusterImagesService.prepare, push);
      if (missingDigests.length > 0) await sendAll(missingDigests.flatMap((digest) => blobs.get(digest) ?? []));
      return { image: await connection.call(ClusterImagesService.commit, push), ...sent };
    } catch (error) {
      if (!hasStatus(error, Status.UNAVAILABLE) || attempt === RETRY_MS.length) throw error;
      retrying(error.message);
      await pause(RETRY_MS[attempt]!);
    }
  }
}

/** @returns the number of bytes sent */
async function upload(
  connection: Connection,
  blob: Blob,
  content: AsyncIterable<Buffer>,
  signal: AbortSignal,
): Promise<number> {
  signal.throwIfAborted();
  const call = await connection.exchange(ClusterImagesService.upload);
  const gzip = createGzip({ level: GZIP_LEVEL, chunkSize: PART_BYTES });
  let bytes = 0;
  let stall: NodeJS.Timeout | undefined;
  const send = async () => {
    await call.send(BlobPart.create({ blob }));
    for await (const chunk of pipeline(Readable.from(content, { objectMode: false }), gzip, () => {})) {
      for (let at = 0; at < chunk.length; at += PART_BYTES) {
        await call.send(BlobPart.create({ data: chunk.subarray(at, at + PART_BYTES) }));
      }
      bytes += chunk.length;
      stall?.refresh();
    }
    await call.send(BlobPart.create({ isLast: true }));
  };
  const stored = async () => {
    for await (const _ of call.responses) return;
    throw new RpcError("the cluster did not confirm the upload of a layer; push the image again", Status.UNAVAILABLE);
  };
  try {
    const done = new Promise<void>((resolve, reject) => {
      const stalled = `the cluster has taken no data for ${STALL_MS / 60_000} minutes; push again to continue`;
      stall = setTimeout(() => reject(new ClientError(stalled)), STALL_MS);
      stored().then(resolve, reject);
      send().catch(reject);
    });
    await abortable(done, signal);
    return bytes;
  } finally {
    clearTimeout(stall);
    stall = undefined;
    gzip.destroy();
    call.close();
  }
}

const COPIES_POLL_MS = 100;

/** Waits until the image has all its copies, some cannot be made, or the time is over. @returns its last state */
export async function untilCopied(
  connection: Connection,
  pushed: ClusterImage,
  limitMs: number,
  progress: (image: ClusterImage) => void,
): Promise<ClusterImage> {
  const beganMs = performance.now();
  let image = pushed;
  while (image.holderIds.length < image.wantedCopies && image.problem === "") {
    const waitedMs = performance.now() - beganMs;
    if (waitedMs >= limitMs) break;
    progress(image);
    await pause(Math.min(COPIES_POLL_MS + waitedMs / 10, 1000));
    const answer = await unlessStatus(
      Status.UNAVAILABLE,
      connection.call(ClusterImagesService.list, { names: [image.digest] }),
    );
    if (answer?.images.length === 0)
      throw new ClientError(
        "the image was removed from the cluster while it was being copied to the nodes; push the image again",
      );
    image = answer?.images[0] ?? image;
  }
  return image;
}
