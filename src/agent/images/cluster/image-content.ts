/** Gets the content of the cluster's images for a pull or a backup: from this node's own blobs, or else through tswarm.v1.ImageContent. */

import { setTimeout as pause } from "node:timers/promises";
import { type ServiceError, status } from "@grpc/grpc-js";
import { refusalIn } from "../../../api/call-refusal.js";
import {
  type Blob,
  type BlobPart,
  ImageContentService,
  type ImageParts,
  type NeededImage,
} from "../../../api/generated/tswarm/v1/cluster_images.js";
import { plainConnectionError } from "../../../log/connection-error.js";
import { manifestDigest } from "../../../model/images/cluster-images.js";
import { callUnary } from "../../../rpc/client-call.js";
import { unavailable } from "../../../rpc/status-error.js";
import type { CallConnection } from "../../calls/call-server.js";
import { verifiedContent } from "./blob-content.js";
import type { BlobStore } from "./blob-store.js";

/** The time limit of a question. It covers an election, because a manager waits for a leader before it answers. */
const TIMEOUT_MS = 15_000;
/** The pauses before further attempts. Together they outlast an election, and the restart of a holder's agent. */
const RETRY_PAUSES_MS = [200, 2000, 5000];
const TEMPORARY = [status.UNAVAILABLE, status.ABORTED, status.CANCELLED, status.INTERNAL, status.RESOURCE_EXHAUSTED];

export class ImageContent {
  readonly #own: BlobStore;
  readonly #connect: () => CallConnection;

  constructor(own: BlobStore, connect: () => CallConnection) {
    this.#own = own;
    this.#connect = () => {
      try {
        return connect();
      } catch (error) {
        // An agent that has just started resumes its pulls before it has a session.
        throw unavailable((error as Error).message);
      }
    };
  }

  /** Returns the parts of an image. @throws Error with a message for users */
  async describe(digest: string, signal: AbortSignal): Promise<ImageParts> {
    return withRetries(() => this.#describe(digest), signal);
  }

  /** Lists the images that a backup of the state must have. @throws Error with a message for users */
  async listNeeded(signal: AbortSignal): Promise<readonly NeededImage[]> {
    return withRetries(async () => {
      const { client, release } = this.#connect();
      const { path, requestSerialize, responseDeserialize } = ImageContentService.listNeeded;
      // The leader asks the holders first.
      const deadline = Date.now() + 2 * TIMEOUT_MS;
      const call = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, {}, { deadline });
      return call.toArray().finally(release);
    }, signal);
  }

  /** Puts a blob into another store. @param isLost true to ask no other node @throws Error with a message for users */
  async copy(blob: Blob, to: BlobStore, isLost: boolean, signal: AbortSignal): Promise<void> {
    try {
      return await this.#own.link(blob, to).catch(() => to.write(blob, this.#own.read(blob)));
    } catch (error) {
      if ((error as ServiceError).code === status.RESOURCE_EXHAUSTED) throw error;
    }
    if (isLost) throw new Error("one of the image's layers is missing on all running nodes");
    await withRetries(() => to.write(blob, this.#fetch(blob, signal)), signal);
  }

  /** Yields the uncompressed content of a blob. After an interruption it continues with another copy. @throws Error with a message for users */
  async *read(blob: Blob, signal: AbortSignal): AsyncGenerator<Buffer> {
    let yieldedBytes = 0;
    // Compressors differ, so another copy has to be read from its beginning.
    async function* remainder(compressed: AsyncIterable<Buffer>) {
      let position = 0;
      for await (const piece of verifiedContent(blob, compressed)) {
        const fresh = piece.subarray(Math.max(0, yieldedBytes - position));
        position += piece.length;
        yieldedBytes += fresh.length;
        if (fresh.length > 0) yield fresh;
      }
    }
    try {
      return yield* remainder(this.#own.read(blob));
    } catch {
      // The node is no holder, or its copy was damaged, which the store has logged.
    }
    for (let failures = 0; ; failures++) {
      try {
        return yield* remainder(this.#fetch(blob, signal));
      } catch (error) {
        await pauseOrGiveUp(error, failures, signal);
      }
    }
  }

  async #describe(digest: string): Promise<ImageParts> {
    const { client, release } = this.#connect();
    const call = callUnary(client, ImageContentService.describe, { digest }, { timeoutMs: TIMEOUT_MS });
    const parts = await call.finally(release);
    if (!parts.config || manifestDigest(parts) !== digest)
      throw new Error("the image's manifest in the cluster does not match the image's digest; report this as a bug");
    return parts;
  }

  async *#fetch(blob: Blob, signal: AbortSignal): AsyncGenerator<Buffer> {
    signal.throwIfAborted();
    const { client, release } = this.#connect();
    const { path, requestSerialize, responseDeserialize } = ImageContentService.read;
    const call = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, { nodeId: "", blob });
    const cancel = () => call.cancel();
    // A call that is cancelled reports that as an error, when nobody reads it any more.
    call.on("error", () => {});
    signal.addEventListener("abort", cancel);
    try {
      for await (const { data } of call as AsyncIterable<BlobPart>) yield data;
    } finally {
      signal.removeEventListener("abort", cancel);
      cancel();
      release();
    }
  }
}

async function withRetries<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (let failures = 0; ; failures++) {
    try {
      return await work();
    } catch (error) {
      await pauseOrGiveUp(error, failures, signal);
    }
  }
}

/** Waits for the next attempt. @throws Error with a message for users when there is none */
async function pauseOrGiveUp(error: unknown, failures: number, signal: AbortSignal): Promise<void> {
  const { code, details, message, metadata } = error as ServiceError;
  const pauseMs = TEMPORARY.includes(code) ? RETRY_PAUSES_MS[failures] : undefined;
  if (pauseMs !== undefined) return pause(pauseMs, undefined, { signal });
  if (code === status.UNIMPLEMENTED) throw new Error("a manager runs Docker Swarm, which has no image store");
  if (code === status.DEADLINE_EXCEEDED || /^(no connection established|connection dropped)/i.test(details)) {
    throw new Error(`the cluster's leader does not answer; to check the managers, run "tsctl node ls"`);
  }
  throw Object.assign(new Error(plainConnectionError(details || message)), { refusal: refusalIn(metadata?.getMap()) });
}
