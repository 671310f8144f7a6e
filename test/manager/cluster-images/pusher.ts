/** Pushes and reads images by the calls of the API, one step at a time. */
import { createHash } from "node:crypto";
import { Readable, type Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { gunzipSync, gzip } from "node:zlib";
import type { Client } from "@grpc/grpc-js";
import {
  type Blob,
  BlobPart,
  type ClusterImage,
  ClusterImagesService,
  ImageContentService,
  type ImagePush,
  type NeededImage,
} from "../../../src/api/generated/tswarm/v1/cluster_images.js";
import { manifestDigest } from "../../../src/model/images/cluster-images.js";
import { callUnary, type UnaryMethod } from "../../../src/rpc/client-call.js";

const PART_BYTES = 256 * 1024;

export interface TestImage extends ImagePush {
  readonly digest: string;
  /** The name with the digest. */
  readonly pinned: string;
  readonly blobs: ReadonlyMap<Blob, Buffer>;
  readonly top: Blob;
}

/** @param contents the configuration, and then the layers */
export function testImage(tag: string, contents: readonly (Buffer | string)[], architecture = "amd64"): TestImage {
  const blobs = new Map(
    contents.map((text) => {
      const content = Buffer.from(text);
      const digest = `sha256:${createHash("sha256").update(content).digest("hex")}`;
      return [{ digest, sizeBytes: content.length }, content];
    }),
  );
  const [config, ...layers] = [...blobs.keys()];
  const name = `tswarm.internal/${tag}`;
  const parts = { config, layers };
  const digest = manifestDigest(parts);
  const platform = { os: "linux", architecture };
  return { name, parts, platform, digest, pinned: `${name}@${digest}`, blobs, top: layers.at(-1)! };
}

export class Pusher {
  constructor(readonly client: Client) {}

  call<Request, Response>(method: UnaryMethod<Request, Response>, request: Request): Promise<Response> {
    return callUnary(this.client, method, request, { timeoutMs: 120_000 });
  }

  /** Prepares a push, and sends what is missing. @returns the number of blobs that were sent */
  async send(image: TestImage): Promise<number> {
    const { missingDigests } = await this.call(ClusterImagesService.prepare, image);
    const missing = [...image.blobs].filter(([{ digest }]) => missingDigests.includes(digest));
    await Promise.all(missing.map(([blob, content]) => this.upload(blob, content)));
    return missing.length;
  }

  /** @returns the number of blobs that were sent */
  async push(image: TestImage): Promise<number> {
    const sent = await this.send(image);
    await this.call(ClusterImagesService.commit, image);
    return sent;
  }

  /** @param isComplete false to end the stream without its last part */
  async upload(blob: Blob, content: Buffer, isComplete = true): Promise<void> {
    const { path, requestSerialize, responseDeserialize } = ClusterImagesService.upload;
    const call = this.client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    async function* parts() {
      yield BlobPart.create({ blob });
      // The manager disconnects a process that is too busy to answer its pings.
      const compressed = await promisify(gzip)(content, { level: 0 });
      for (let at = 0; at < compressed.length; at += PART_BYTES) {
        yield BlobPart.create({ data: compressed.subarray(at, at + PART_BYTES) });
      }
      if (isComplete) yield BlobPart.create({ isLast: true });
    }
    Readable.from(parts()).pipe(call as Writable);
    await new Promise((resolve, reject) => call.on("data", resolve).on("error", reject));
  }

  /** Reads a blob as a node does. */
  async read(blob: Blob): Promise<Buffer> {
    const { path, requestSerialize, responseDeserialize } = ImageContentService.read;
    const call = this.client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, { nodeId: "", blob });
    return gunzipSync(await buffer(call.map(({ data }: BlobPart) => data)));
  }

  /** Asks for the images of a backup as the leader's node does. */
  listNeeded(): Promise<readonly NeededImage[]> {
    const { path, requestSerialize, responseDeserialize } = ImageContentService.listNeeded;
    return this.client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, {}).toArray();
  }

  async list(): Promise<readonly ClusterImage[]> {
    return (await this.call(ClusterImagesService.list, { names: [] })).images;
  }

  async find({ digest }: TestImage): Promise<ClusterImage | undefined> {
    return (await this.list()).find((image) => image.digest === digest);
  }
}
