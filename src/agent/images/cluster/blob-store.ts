/** The blobs that this node holds for the cluster: one gzip file for each digest, which gets its name when it is verified and on the disk. */
import { randomUUID } from "node:crypto";
import { createReadStream, rmSync } from "node:fs";
import { type FileHandle, link, mkdir, open, readdir, rename, rm, stat, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { status } from "@grpc/grpc-js";
import type { Blob } from "../../../api/generated/tswarm/v1/cluster_images.js";
import type { Log } from "../../../log/log.js";
import { formatBytes } from "../../../model/text/format.js";
import { invalidArgument, notFound, resourceExhausted, StatusError } from "../../../rpc/status-error.js";
import { syncFolder } from "../../../security/at-rest/durable-folder.js";
import { blobName, PART_BYTES, verify } from "./blob-content.js";

/** The subfolder of the files that are being written. */
const PARTIAL = "partial";
/** A tenth of the disk stays free, within these bounds. The lower one keeps the node clear of disk pressure. */
const MIN_RESERVE_BYTES = 256 << 20;
const MAX_RESERVE_BYTES = 2 * 2 ** 30;
/** After so many bytes a write measures the disk again and syncs, so that the syncs of Raft on the same disk never wait behind a whole layer. */
const STEP_BYTES = 8 << 20;
/** How long the verification of an unchanged file counts. The nodes of one update then cost one verification, not one each. */
const VERIFIED_MS = 600_000;

interface Verification {
  readonly sizeBytes: number;
  /** When the file was last changed. */
  readonly ctimeMs: number;
  readonly done: Promise<void>;
}

export class BlobStore {
  readonly #folder: string;
  readonly #log: Log;
  readonly #verified = new Map<string, Verification>();

  /** Removes what an earlier agent was writing. The folder is made by the first write. */
  constructor(folder: string, log: Log) {
    this.#folder = folder;
    this.#log = log;
    rmSync(join(folder, PARTIAL), { recursive: true, force: true });
  }

  async list(): Promise<readonly string[]> {
    const names = (await readdir(this.#folder).catch(ignoreMissing)) ?? [];
    return names.filter((name) => /^[a-f0-9]{64}\.gz$/.test(name)).map((name) => `sha256:${name.slice(0, 64)}`);
  }

  /** Returns how much can still be stored. */
  async freeBytes(): Promise<number> {
    const { available, reserve } = await this.#space();
    return Math.max(0, available - reserve);
  }

  /** Stores a blob. @throws StatusError with DATA_LOSS or RESOURCE_EXHAUSTED, or what `compressed` throws */
  async write(blob: Blob, compressed: AsyncIterable<Buffer>): Promise<void> {
    const path = this.#path(blob.digest);
    const partial = join(this.#folder, PARTIAL, randomUUID());
    try {
      await this.#checkSpace();
      if (await mkdir(dirname(partial), { recursive: true, mode: 0o700 })) await syncFolder(dirname(this.#folder));
      const file = await open(partial, "wx", 0o600);
      try {
        await verify(blob, this.#copied(compressed, file));
        await file.sync();
      } finally {
        await file.close();
      }
      await rename(partial, path);
      await syncFolder(this.#folder);
    } catch (error) {
      await rm(partial, { force: true });
      const { code } = error as NodeJS.ErrnoException;
      throw code === "ENOSPC" || code === "EDQUOT" ? this.#full("no space is left") : error;
    }
    this.#remember(blob, (await stat(path)).ctimeMs, Promise.resolve());
  }

  /**
   * Yields a blob as it is stored. It is verified before the first byte, so that the reader can still turn to another holder.
   * @throws StatusError with NOT_FOUND, or with DATA_LOSS for a blob that is damaged and now removed
   */
  async *read(blob: Blob): AsyncGenerator<Buffer> {
    try {
      yield* readFile(await this.#verifiedPath(blob));
    } catch (error) {
      ignoreMissing(error);
      throw notFound(`the node does not have ${blobName(blob)}`);
    }
  }

  /** Gives another store a verified blob without taking space. @throws Error when the blob is missing or damaged, or the store on another mount */
  async link(blob: Blob, to: BlobStore): Promise<void> {
    const path = await this.#verifiedPath(blob);
    await mkdir(to.#folder, { recursive: true, mode: 0o700 });
    await link(path, to.#path(blob.digest));
  }

  async remove(digests: readonly string[]): Promise<void> {
    for (const path of digests.map((digest) => this.#path(digest))) await rm(path, { force: true });
  }

  async #verifiedPath(blob: Blob): Promise<string> {
    const path = this.#path(blob.digest);
    const { ctimeMs } = await stat(path);
    const known = this.#verified.get(blob.digest);
    const isKnown = known?.ctimeMs === ctimeMs && known.sizeBytes === blob.sizeBytes;
    await (isKnown ? known.done : this.#remember(blob, ctimeMs, this.#verify(blob)));
    return path;
  }

  async #verify(blob: Blob): Promise<void> {
    const path = this.#path(blob.digest);
    // Only the digest says whether the file is damaged. Otherwise a request with a wrong size could remove a good blob.
    const sizeBytes = await verify({ digest: blob.digest }, readFile(path)).catch(async (error: unknown) => {
      const { code, message } = error as { readonly code?: unknown; readonly message: string };
      if (code !== status.DATA_LOSS && code !== "EIO") throw error;
      await rm(path, { force: true });
      this.#log(`removed ${path}: ${message}`, "warning");
      throw new StatusError(status.DATA_LOSS, code === "EIO" ? `${blobName(blob)} is unreadable: ${message}` : message);
    });
    if (sizeBytes !== blob.sizeBytes) {
      throw invalidArgument(`${blobName(blob)} has ${sizeBytes} bytes, not ${blob.sizeBytes}`);
    }
  }

  #remember({ digest, sizeBytes }: Blob, ctimeMs: number, done: Promise<void>): Promise<void> {
    const verification = { sizeBytes, ctimeMs, done };
    this.#verified.set(digest, verification);
    const forget = () => this.#verified.get(digest) === verification && this.#verified.delete(digest);
    done.then(() => setTimeout(forget, VERIFIED_MS).unref(), forget);
    return done;
  }

  /** Yields the pieces, each after it was written to the file. */
  async *#copied(pieces: AsyncIterable<Buffer>, file: FileHandle): AsyncGenerator<Buffer> {
    let unsyncedBytes = 0;
    for await (const piece of pieces) {
      await file.appendFile(piece);
      unsyncedBytes += piece.length;
      if (unsyncedBytes >= STEP_BYTES) {
        unsyncedBytes = 0;
        await file.datasync();
        await this.#checkSpace();
      }
      yield piece;
    }
  }

  async #checkSpace(): Promise<void> {
    const { available, reserve } = await this.#space();
    if (available <= reserve) throw this.#full(`${formatBytes(reserve)} must stay free`);
  }

  async #space(): Promise<{ readonly available: number; readonly reserve: number }> {
    // The folder may be a mount of its own.
    const disk = (await statfs(this.#folder).catch(ignoreMissing)) ?? (await statfs(dirname(this.#folder)));
    const tenth = Math.floor((disk.blocks * disk.bsize) / 10);
    const reserve = Math.min(MAX_RESERVE_BYTES, Math.max(MIN_RESERVE_BYTES, tenth));
    return { available: disk.bavail * disk.bsize, reserve };
  }

  #full(reason: string): StatusError {
    return resourceExhausted(`the disk of ${this.#folder} is too full (${reason}); free some space there`);
  }

  #path(digest: string): string {
    if (!/^sha256:[a-f0-9]{64}$/.test(digest)) throw invalidArgument(`${JSON.stringify(digest)} is not a valid digest`);
    return join(this.#folder, blobFile(digest));
  }
}

/** Returns the name of a blob's file. */
export function blobFile(digest: string): string {
  return `${digest.slice("sha256:".length)}.gz`;
}

async function* readFile(path: string): AsyncGenerator<Buffer> {
  yield* createReadStream(path, { highWaterMark: PART_BYTES });
}

function ignoreMissing(error: unknown): undefined {
  if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
}
