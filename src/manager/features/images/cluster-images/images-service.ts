/** Serves the calls of tswarm.v1.ClusterImages that carry no content. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type ClusterImage,
  ClusterImagesService,
  type ImagePush,
  type StoredImage,
} from "../../../../api/generated/tswarm/v1/cluster_images.js";
import { compareTimes, timestampOf } from "../../../../api/time.js";
import { CLUSTER_IMAGE } from "../../../../model/docker/docker-limits.js";
import { clusterDigest, manifestDigest } from "../../../../model/images/cluster-images.js";
import { isImageId } from "../../../../model/images/service-images.js";
import { clientCertificates } from "../../../../model/labels/client-labels.js";
import { counted } from "../../../../model/text/format.js";
import { startsDatabase } from "../../../../model/volumes/database-programs.js";
import { failedPrecondition, notFound, resourceExhausted, unavailable } from "../../../../rpc/status-error.js";
import type { Cause } from "../../../../store/cause.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import { unaryService } from "../../../calls/unary-service.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import type { FeatureContext } from "../../../feature.js";
import type { RecordWriter } from "../../../resource-records.js";
import type { BlobReplicator } from "./blob-replicator.js";
import { bytesOf, type Place } from "./copy-plan.js";
import { readCommand } from "./image-command.js";
import { referencesOf, servicesByImage } from "./image-uses.js";
import { checkPush, storedName } from "./push-checks.js";
import { blobsOf, findImage, IMAGES, NAMES } from "./records.js";

/** How long an image stays after a step of its push, so that the push and the deployment that follows find it. */
export const KEEP_MS = 60 * 60_000;
/** These bound the records, which every manager has in memory. An image with 20 layers takes 2 KB. */
const MAX_NAMES = 2000;
const MAX_IMAGES = 4000;
const MAX_UNFINISHED = 100;

export function imagesService(replicator: BlobReplicator, context: FeatureContext): UntypedServiceImplementation {
  const { store } = context;
  return unaryService(ClusterImagesService, context, {
    prepare: async (push, cause) => ({ missingDigests: await prepare(replicator, context, push, cause) }),
    commit: (push, cause) => commit(replicator, context, push, cause),
    async list({ names }) {
      const find = (read: StoreReader) => (names.length === 0 ? IMAGES.all(read) : named(read, names));
      // Clients ask by name before each deployment, which must not wait for a holder that hangs.
      if (store.view(find).length > 0) await replicator.listHolders(names.length === 0);
      return { images: store.view((read) => describe(replicator, read, find(read))) };
    },
    async remove({ name }, cause) {
      await store.update((tx) => removeName(tx, storedName(name)), cause);
      return {};
    },
  });
}

/** Returns the holders that have answered. @throws StatusError (UNAVAILABLE) when there is none */
export function answeringHolders(replicator: BlobReplicator, read: StoreReader): readonly Place[] {
  const { places, holders } = replicator.where(read);
  const all = places.filter(({ id }) => holders.includes(id));
  const answering = all.filter(({ inventory }) => inventory);
  if (answering.length > 0) return answering;
  const names = all.map(({ name }) => name).join(", ");
  throw unavailable(
    `none of the nodes that store the cluster's images responds${names && ` (${names})`}; ` +
      'try again when one of them is ready; to check the nodes, run "tsctl node ls"',
  );
}

async function prepare(
  replicator: BlobReplicator,
  { store, nodeId }: FeatureContext,
  push: ImagePush,
  cause: Cause | undefined,
): Promise<readonly string[]> {
  await store.update((tx) => {
    checkPush(push, IMAGES.all(tx));
    checkManagers(tx, nodeId, CLUSTER_IMAGE.what);
    checkNameCount(tx, storedName(push.name));
    replicator.updateHolders(tx);
    if (replicator.where(tx).holders.length === 0)
      throw unavailable("no node that can store images is up; try again later");
    const digest = manifestDigest(push.parts!);
    const known = IMAGES.get(tx, digest);
    if (!known) makeRoom(tx);
    // The digest covers the platform, so a later push cannot change that.
    const image = known?.pushedAt ? known : { digest, parts: push.parts, platform: push.platform, pushedAt: undefined };
    IMAGES.put(tx, { ...image, isPrepared: true, keptUntil: timestampOf(store.clock.now() + KEEP_MS) });
  }, cause);
  await replicator.listHolders(true);
  return store.view((read) => missingDigests(replicator, read, push));
}

async function commit(
  replicator: BlobReplicator,
  { store }: FeatureContext,
  push: ImagePush,
  cause: Cause | undefined,
): Promise<ClusterImage> {
  store.view((read) => checkPush(push, IMAGES.all(read)));
  const name = storedName(push.name);
  const digest = manifestDigest(push.parts!);
  await replicator.listHolders(true);
  const complete = (read: StoreReader): StoredImage => {
    const image = IMAGES.get(read, digest);
    if (!image) throw failedPrecondition(`the push of image ${name} has expired; push it again`);
    const { length } = missingDigests(replicator, read, push);
    if (length > 0)
      throw failedPrecondition(`the cluster is missing ${counted(length, "layer")} of image ${name}; push it again`);
    return image;
  };
  const isDatabase =
    store.view(complete).isDatabase ?? startsDatabase(await readCommand(replicator, store, push.parts!.config!));
  await store.update((tx) => {
    const image = complete(tx);
    checkNameCount(tx, name);
    const nowMs = store.clock.now();
    IMAGES.put(tx, {
      ...image,
      isDatabase,
      isPrepared: false,
      pushedAt: timestampOf(nowMs),
      keptUntil: timestampOf(nowMs + KEEP_MS),
    });
    NAMES.put(tx, { name, digest, isLimited: isLimited(tx, cause) });
  }, cause);
  return store.view((read) => describe(replicator, read, named(read, [digest])))[0]!;
}

/** Whether a push was made with a client certificate that lacks full rights. A read-only one does not get this far. */
function isLimited(read: StoreReader, cause: Cause | undefined): boolean {
  if (cause?.author?.kind !== "certificate") return false;
  const all = clientCertificates(read.all("cluster")[0]?.spec?.annotations?.labels);
  return all.find(({ name }) => name === cause.author!.name)?.isReadOnly ?? true;
}

function missingDigests(replicator: BlobReplicator, read: StoreReader, push: ImagePush): readonly string[] {
  const holders = answeringHolders(replicator, read);
  const digests = new Set(blobsOf(push).map(({ digest }) => digest));
  return [...digests].filter((digest) => !holders.some(({ inventory }) => inventory!.digests.has(digest)));
}

function checkNameCount(read: StoreReader, name: string): void {
  if (NAMES.get(read, name) || NAMES.all(read).length < MAX_NAMES) return;
  throw resourceExhausted(
    `the cluster has reached its limit of ${MAX_NAMES} image names; remove some with "tsctl image rm"`,
  );
}

/** Gives up the oldest of too many pushes that never ended. @throws StatusError (RESOURCE_EXHAUSTED) */
function makeRoom(tx: RecordWriter): void {
  const images = IMAGES.all(tx);
  const unfinished = images.filter(({ pushedAt }) => !pushedAt).sort((a, b) => compareTimes(a.keptUntil, b.keptUntil));
  if (unfinished.length >= MAX_UNFINISHED) IMAGES.remove(tx, unfinished[0]!.digest);
  else if (images.length >= MAX_IMAGES) {
    throw resourceExhausted(
      `the cluster has reached its limit of ${MAX_IMAGES} images; remove some with "tsctl image rm"`,
    );
  }
}

function removeName(tx: RecordWriter, name: string): void {
  const image = findImage(tx, name);
  if (!image) throw notFound(`the cluster has no image ${name}`);
  // Only the images of steps are stored without a digest.
  const isThisName = (one: string) => !clusterDigest(one) && storedName(one) === name;
  const user = tx.all("service").find(({ spec }) => referencesOf(spec).some(isThisName));
  if (user)
    throw failedPrecondition(
      `image ${name} is in use by a pre-start step of service ${serviceName(user)}; to remove the image, first change that step or remove the service`,
    );
  NAMES.remove(tx, name);
  if (!image.isPrepared) IMAGES.put(tx, { ...image, keptUntil: undefined });
}

function named(read: StoreReader, names: readonly string[]): readonly StoredImage[] {
  return [
    ...new Set(names.flatMap((name) => (isImageId(name) ? IMAGES.get(read, name) : findImage(read, name)) ?? [])),
  ];
}

/** Describes those of the images that were pushed, the newest first. */
function describe(
  replicator: BlobReplicator,
  read: StoreReader,
  images: readonly StoredImage[],
): readonly ClusterImage[] {
  const pushed = images.filter(({ pushedAt }) => pushedAt).sort((a, b) => compareTimes(b.pushedAt, a.pushedAt));
  if (pushed.length === 0) return [];
  const { places, holders } = replicator.where(read);
  const where = {
    holders,
    places: places.filter(({ id, inventory }) => holders.includes(id) || inventory?.digests.size),
  };
  const services = servicesByImage(read);
  const allNames = NAMES.all(read).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  return pushed.map((image) => {
    const { digest, platform, pushedAt } = image;
    const names = allNames.filter((one) => one.digest === digest);
    return {
      digest,
      platform,
      pushedAt,
      ...replicator.copiesOf(image, where),
      names: names.map(({ name }) => name),
      limitedNames: names.filter(({ isLimited }) => isLimited).map(({ name }) => name),
      sizeBytes: bytesOf(blobsOf(image)),
      wantedCopies: holders.length,
      services: services.get(digest) ?? [],
    };
  });
}
