/** The node's part in the images that the cluster keeps. Its code is loaded at the first use, since many clusters have no such images. */
import { join } from "node:path";
import type { Log } from "../../log/log.js";
import type { CallHandler } from "../calls/call-handler.js";
import type { CallConnection } from "../calls/call-server.js";
import type { BlobStore } from "./cluster/blob-store.js";
import type { ImageContent } from "./cluster/image-content.js";
import type { LoopbackRegistry } from "./cluster/loopback-registry.js";
import { LayerTurns } from "./layer-turns.js";

/** The name of the blobs' folder in the state folder. */
export const IMAGE_BLOBS = "image-blobs";

/** The methods of tswarm.v1.ImageBlobs, and whether they carry content. */
const METHODS = { List: false, Write: true, Read: true, Remove: false };

export class ClusterImages {
  readonly #folder: string;
  readonly #connect: () => CallConnection;
  readonly #log: Log;
  readonly #turns = new LayerTurns();
  #store: Promise<BlobStore> | undefined;

  /** @param connect returns a connection to a manager for bulk data, or throws */
  constructor(stateDir: string, connect: () => CallConnection, log: Log) {
    this.#folder = join(stateDir, IMAGE_BLOBS);
    this.#connect = connect;
    this.#log = log;
  }

  get handlers(): readonly CallHandler[] {
    return Object.entries(METHODS).map(([method, isBulk]) => {
      const path = `/tswarm.v1.ImageBlobs/${method}`;
      const serve: CallHandler["serve"] = async (call) => {
        const { blobHandlers } = await import("./cluster/blob-calls.js");
        const handlers = blobHandlers(await this.#blobs());
        await handlers.find((handler) => handler.path === path)!.serve(call);
      };
      return { path, isBulk, serve };
    });
  }

  /**
   * Opens a registry that serves one image, once those that serve one of its layers are closed.
   * @throws Error that says why the cluster does not give the image
   */
  async openRegistry(digest: string, signal: AbortSignal): Promise<LoopbackRegistry> {
    const { openRegistry } = await import("./cluster/loopback-registry.js");
    const content = await this.#content();
    const parts = await content.describe(digest, signal);
    const layers = parts.layers.map((layer) => layer.digest);
    const endTurn = await this.#turns.take(layers, signal);
    try {
      const registry = await openRegistry(parts, (blob, closed) => content.read(blob, closed));
      const close = () => {
        registry.close();
        endTurn();
      };
      return { ...registry, close };
    } catch (error) {
      endTurn();
      throw error;
    }
  }

  /** On the leader's node: puts the images that services and their rollbacks need into a new folder. @returns their number @throws Error */
  async collect(folder: string, warn: (line: string) => void, signal: AbortSignal): Promise<number> {
    const { collectImages } = await import("./cluster/backup-images.js");
    return collectImages(await this.#content(), folder, warn, signal);
  }

  async #content(): Promise<ImageContent> {
    const { ImageContent } = await import("./cluster/image-content.js");
    return new ImageContent(await this.#blobs(), this.#connect);
  }

  #blobs(): Promise<BlobStore> {
    this.#store ??= import("./cluster/blob-store.js").then(({ BlobStore }) => new BlobStore(this.#folder, this.#log));
    return this.#store;
  }
}
