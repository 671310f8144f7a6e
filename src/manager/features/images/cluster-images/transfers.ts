/** Serves the calls that carry blobs through the leader: uploads from users to a holder, and reads from a holder to a node. */
import type { ServerDuplexStream, UntypedHandleCall, UntypedServiceImplementation } from "@grpc/grpc-js";
import type {
  Blob,
  BlobPart,
  BlobStored,
  DescribeImageRequest,
  NeededImage,
  ReadBlobRequest,
  StoredImage,
} from "../../../../api/generated/tswarm/v1/cluster_images.js";
import { timestampMs, timestampOf } from "../../../../api/time.js";
import { shortReference } from "../../../../model/images/image-reference.js";
import { type CallContext, ResponseStream, serverStream, unary } from "../../../../rpc/server-call.js";
import {
  failedPrecondition,
  invalidArgument,
  notFound,
  StatusError,
  unavailable,
} from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { sendAll } from "../../../access/send-all.js";
import { writing } from "../../../calls/write-error.js";
import type { FeatureContext } from "../../../feature.js";
import type { BlobReplicator } from "./blob-replicator.js";
import { describeCopies, sourcesOf } from "./copy-plan.js";
import { digestsOfNode, neededImages } from "./image-uses.js";
import { answeringHolders, KEEP_MS } from "./images-service.js";
import { STALL_MS } from "./node-blobs.js";
import { blobsOf, IMAGES } from "./records.js";
import { TransferLimit } from "./transfer-limit.js";

/** All of these, and the copies, stay well below the 64 calls that a node takes at once. */
const UPLOADS_AT_ONCE = 8;
const READS_AT_ONCE = 16;
/** An engine pulls three layers at once. */
const PER_CALLER = 4;
const MAX_PART_BYTES = 256 * 1024;
/** How long an upload may take to say which blob it sends. */
const FIRST_PART_MS = 60_000;

export function uploadHandler(replicator: BlobReplicator, context: FeatureContext): UntypedHandleCall {
  const limit = new TransferLimit(UPLOADS_AT_ONCE, PER_CALLER);
  return (call: ServerDuplexStream<BlobPart, BlobStored>) => {
    const stream = new ResponseStream<BlobStored>(call as never, context.log);
    const parts: AsyncIterator<BlobPart> = call.iterator({ destroyOnReturn: false });
    const upload = async () => {
      const cancelTimeout = context.clock.after(FIRST_PART_MS, () => stream.end(invalidArgument(NO_BLOB)));
      stream.onClose(cancelTimeout);
      const first = await nextPart(parts);
      cancelTimeout();
      const caller = JSON.stringify(context.causeOf?.(stream.context).author ?? "");
      await limit.enter(caller, (leave) => stream.onClose(leave));
      if (stream.open) await store(replicator, context, first, parts);
      stream.send({});
    };
    writing(upload).then(
      () => stream.end(),
      (error: unknown) => stream.end(error),
    );
  };
}

const NO_BLOB = "the upload of an image layer has no digest; please report that as a bug in tswarm";

async function store(
  replicator: BlobReplicator,
  { store }: FeatureContext,
  first: BlobPart,
  rest: AsyncIterator<BlobPart>,
): Promise<void> {
  const { blob } = first;
  if (!blob) throw invalidArgument(NO_BLOB);
  const prepared = (read: StoreReader) => IMAGES.all(read).filter((image) => image.isPrepared && hasBlob(image, blob));
  // Another push of the same image may have been committed meanwhile.
  if (!store.view((read) => IMAGES.all(read).some((image) => hasBlob(image, blob)))) {
    throw failedPrecondition(
      "cannot store the layer, because the push of its image has expired or was not started: push the image again",
    );
  }
  await replicator.listHolders(false);
  const holders = store.view((read) => answeringHolders(replicator, read));
  const holder = replicator.nodes.chooseFor(blob, holders);
  replicator.uploads.add(blob);
  try {
    await replicator.nodes.write(holder.id, blob, contentOf(first, rest));
    await store.update((tx) => {
      const nowMs = store.clock.now();
      for (const image of prepared(tx).filter(({ keptUntil }) => timestampMs(keptUntil) < nowMs + KEEP_MS / 2)) {
        IMAGES.put(tx, { ...image, keptUntil: timestampOf(nowMs + KEEP_MS) });
      }
    });
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    throw new StatusError(error.code, `cannot store a layer on node ${holder.name}: ${error.message}`);
  } finally {
    replicator.uploads.delete(blob);
  }
}

async function* contentOf(first: BlobPart, rest: AsyncIterator<BlobPart>): AsyncGenerator<Buffer> {
  for (let part = first; ; part = await nextPart(rest)) {
    if (part.data.length > MAX_PART_BYTES) throw invalidArgument(`a part is larger than ${MAX_PART_BYTES} bytes`);
    if (part.data.length > 0) yield part.data;
    if (part.isLast) return;
  }
}

async function nextPart(parts: AsyncIterator<BlobPart>): Promise<BlobPart> {
  const next = await parts.next().catch(() => undefined);
  if (!next || next.done) throw invalidArgument("the upload of an image layer was interrupted; try the push again");
  return next.value;
}

export function contentService(
  replicator: BlobReplicator,
  { store, identity, features, control, log, nodeId: ownId }: FeatureContext,
): UntypedServiceImplementation {
  const limit = new TransferLimit(READS_AT_ONCE, PER_CALLER);
  /** Returns the images that a node may get. The answer is the same for another service's image and for none at all. */
  const imagesOf = (call: CallContext): readonly StoredImage[] => {
    const { nodeId } = identity.identify(call);
    // That node makes the backups of the state, and can read this manager's folder anyway.
    if (nodeId === ownId) return store.view((read) => IMAGES.all(read));
    return store.view((read) =>
      [...digestsOfNode(read, nodeId, features, control.leaderPart)].flatMap(
        (digest) => IMAGES.get(read, digest) ?? [],
      ),
    );
  };
  const describe = ({ digest }: DescribeImageRequest, call: CallContext) => {
    const image = imagesOf(call).find((one) => one.digest === digest);
    if (!image)
      throw notFound(
        "cannot download the image from the cluster; either the image was removed, or no task on this node uses it",
      );
    return image.parts!;
  };
  const read = async ({ blob }: ReadBlobRequest, stream: ResponseStream<BlobPart>) => {
    if (!blob || !imagesOf(stream.context).some((image) => hasBlob(image, blob))) {
      throw notFound(
        "cannot download the image layer from the cluster; either the image was removed, or no task on this node uses it",
      );
    }
    await limit.enter(identity.identify(stream.context).nodeId, (leave) => stream.onClose(leave));
    const sources = () => store.view((one) => sourcesOf(replicator.where(one), blob.digest));
    if (stream.open && sources().length === 0) await replicator.listHolders(true);
    if (sources().length === 0) {
      const where = store.view((one) => replicator.where(one));
      throw unavailable(describeCopies({ ...where, blobs: [blob] }, () => undefined).problem, { kind: "lost-image" });
    }
    const stall = { clock: store.clock, stallMs: STALL_MS, stalled: "the node has stopped reading the layer" };
    if (stream.open) await sendAll(partsOf(replicator.nodes.read(sources(), blob)), stream, stall);
  };
  const listNeeded = async (_request: unknown, stream: ResponseStream<NeededImage>) => {
    if (identity.identify(stream.context).nodeId !== ownId) {
      throw failedPrecondition(
        "cannot back up the cluster's images from this node, because it is not the leader; try the backup again",
      );
    }
    await replicator.listHolders(true);
    for (const image of store.view((one) => describeNeeded(replicator, one))) stream.send(image);
    stream.end();
  };
  return { describe: unary(describe, log), read: serverStream(read, log), listNeeded: serverStream(listNeeded, log) };
}

function describeNeeded(replicator: BlobReplicator, read: StoreReader): readonly NeededImage[] {
  const where = replicator.where(read);
  return [...neededImages(read)].map(([reference, image]) => ({
    name: shortReference(reference),
    parts: image.parts,
    lostDigests: blobsOf(image).flatMap(({ digest }) => (sourcesOf(where, digest).length === 0 ? digest : [])),
  }));
}

async function* partsOf(content: AsyncIterable<Buffer>): AsyncGenerator<BlobPart> {
  for await (const data of content) yield { nodeId: "", blob: undefined, data, isLast: false };
}

function hasBlob(image: StoredImage, { digest, sizeBytes }: Blob): boolean {
  return blobsOf(image).some((one) => one.digest === digest && one.sizeBytes === sizeBytes);
}
