/** Checks the cluster's images in a service that is written, and gives its tasks their platform. */
import type { ServiceSpec, TaskSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { fitsPlatform } from "../../../../model/constraint.js";
import { clusterDigest, clusterImagesOf } from "../../../../model/images/cluster-images.js";
import { shortReference } from "../../../../model/images/image-reference.js";
import { hasChosenPlatforms } from "../../../../model/labels/spec-labels.js";
import { containerOf } from "../../../../model/workload.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { findImage } from "./records.js";

/** Returns the refusal of the first image that a change adds and the cluster lacks. */
export function missingImage(
  read: StoreReader,
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
): string | undefined {
  const known = clusterImagesOf(before);
  const missing = clusterImagesOf(spec).find((image) => !known.includes(image) && !findImage(read, image));
  return missing === undefined ? undefined : noSuchImage(missing);
}

export function noSuchImage(missing: string): string {
  const what = clusterDigest(missing) ? "digest" : "name";
  return (
    `the cluster has no image ${shortReference(missing)}; ` +
    `check the image's ${what} with "tsctl image ls --cluster", or push the image with "tsctl image push"`
  );
}

/** @throws StatusError (INVALID_ARGUMENT) */
export function refuseMissingImage({ spec, stored }: ServiceWrite, read: StoreReader): void {
  const refusal = missingImage(read, spec, stored?.spec);
  if (refusal) throw invalidArgument(refusal);
}

/** Limits a task that runs one of the cluster's images to the nodes of that image's platform. */
export function withPlatform(read: StoreReader, task: TaskSpec): TaskSpec {
  const platform = findImage(read, containerOf(task)?.image ?? "")?.platform;
  if (!platform) return task;
  const placement = { constraints: [], preferences: [], maxReplicas: 0, ...task.placement, platforms: [platform] };
  return { ...task, placement };
}

/** @throws StatusError (INVALID_ARGUMENT) when the user has chosen only other platforms */
export function withImagePlatform(read: StoreReader, spec: ServiceSpec): ServiceSpec {
  const task = spec.task && withPlatform(read, spec.task);
  if (!task || task === spec.task) return spec;
  const platform = task.placement!.platforms[0]!;
  const chosen = hasChosenPlatforms(spec) ? (spec.task!.placement?.platforms ?? []) : [];
  if (chosen.length > 0 && !chosen.some((one) => fitsPlatform(one, platform))) {
    const image = shortReference(containerOf(task)!.image);
    throw invalidArgument(
      `image ${image} is for ${platform.os}/${platform.architecture}, which is not the service's platform; ` +
        "change the service's platform, or push an image that is built for it",
    );
  }
  return { ...spec, task };
}
