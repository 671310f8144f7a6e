/**
 * Remembers what `tsctl pull` and `tsctl build` have got for the next `up`, and when tags were last looked up. Under
 * Compose, the tags of the one engine do that.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterImage } from "../../api/generated/tswarm/v1/cluster_images.js";
import type { PullRecord, StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { isClusterImage } from "../../model/images/cluster-images.js";
import { PULL_LABEL } from "../../model/labels/spec-labels.js";
import { containerOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { chooseByName, type PinnedImage } from "../../operations/image/short-names.js";
import { changeStackRecord, readStackRecord } from "../../operations/stack-record.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { builderOf, imageOf } from "../deploy/built-names.js";
import { type RegistryImage, registryImages } from "../deploy/image-copies.js";
import { unchangedImage } from "../deploy/images.js";

export type { PullRecord };

/** By the full names of services. */
export type PullChanges = ReadonlyMap<string, (record: PullRecord) => PullRecord>;

/** A service with a container, and where its image comes from. */
export interface ImageUse {
  readonly service: StackService;
  /** The image as the file names it. */
  readonly text: string;
  /** The policy that nodes apply. */
  readonly policy: string | undefined;
  readonly present: Service | undefined;
  /** The image that the service has, unless the file names another by now. */
  readonly running: PinnedImage | undefined;
  /** The service that builds this image. */
  readonly builder: StackService | undefined;
  /** Set if the service runs a copy of `--keep-images`. */
  readonly copied: RegistryImage | undefined;
  readonly isOfCluster: boolean;
}

/** @param kept what the cluster has under the names of the images */
export function imageUses(stack: Stack, live: readonly Service[], kept: readonly ClusterImage[]): readonly ImageUse[] {
  const copies = registryImages({ stack, images: new Map() }, live).filter(({ copy }) => copy);
  return stack.services.filter(imageOf).map((service) => {
    const text = imageOf(service);
    const present = live.find((one) => nameOf(one) === nameOf(service));
    const running = unchangedImage(service.spec, present?.spec);
    const builder = builderOf(stack, text);
    const copied = copies.find((one) => one.service === service && one.text === text);
    const isPushed = running ? isClusterImage(running.image) : chooseByName(text, kept, present?.spec).found;
    const isOfCluster = builder?.buildKey === "alone" || isClusterImage(text) || Boolean(isPushed && !copied);
    const policy = containerOf(service.spec.task)!.labels[PULL_LABEL];
    return { service, text, policy, present, running, builder, copied, isOfCluster };
  });
}

/** @throws ClientError */
export async function readPulls(connection: Connection, stack: string): Promise<StackRecord["pulls"]> {
  return (await readStackRecord(connection, stack)).record.pulls;
}

export function withPullChanges(record: StackRecord, changes: PullChanges): StackRecord {
  const pulls = new Map(Object.entries(record.pulls));
  for (const [name, change] of changes) pulls.set(name, change(pulls.get(name) ?? {}));
  const left = [...pulls].filter(([, { lookedUpMs, next }]) => lookedUpMs ?? next);
  return { ...record, pulls: Object.fromEntries(left) };
}

/** @throws ClientError */
export async function changePulls(connection: Connection, stack: string, changes: PullChanges): Promise<void> {
  if (changes.size > 0) await changeStackRecord(connection, stack, (record) => withPullChanges(record, changes));
}
