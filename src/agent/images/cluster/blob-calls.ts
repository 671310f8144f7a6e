/** Implements tswarm.v1.ImageBlobs on a node. */
import { BlobPart, ImageBlobsService } from "../../../api/generated/tswarm/v1/cluster_images.js";
import { aborted, invalidArgument } from "../../../rpc/status-error.js";
import { type CallHandler, streamHandler, unaryHandler } from "../../calls/call-handler.js";
import type { BlobStore } from "./blob-store.js";

export function blobHandlers(store: BlobStore): readonly CallHandler[] {
  return [
    unaryHandler(ImageBlobsService.list, async () => ({
      digests: await store.list(),
      freeBytes: await store.freeBytes(),
    })),
    streamHandler(ImageBlobsService.write, async ({ requests, send }) => {
      const parts = requests[Symbol.asyncIterator]();
      const first = await nextPart(parts);
      if (!first.blob) throw invalidArgument("the first message names no blob");
      await store.write(first.blob, dataOf(first, parts));
      await send({});
    }),
    streamHandler(ImageBlobsService.read, async ({ requests, send, over }) => {
      for await (const { blob } of requests) {
        if (!blob) throw invalidArgument("the request names no blob");
        for await (const data of store.read(blob)) {
          over.throwIfAborted();
          await send({ ...BlobPart.create(), data });
        }
        return;
      }
    }),
    unaryHandler(ImageBlobsService.remove, async ({ digests }) => {
      await store.remove(digests);
      return {};
    }),
  ];
}

async function* dataOf(first: BlobPart, rest: AsyncIterator<BlobPart>): AsyncGenerator<Buffer> {
  for (let part = first; ; part = await nextPart(rest)) {
    yield part.data;
    if (part.isLast) return;
  }
}

async function nextPart(parts: AsyncIterator<BlobPart>): Promise<BlobPart> {
  const { done, value } = await parts.next();
  if (done) throw aborted("the transfer of an image layer was interrupted; try again");
  return value;
}
