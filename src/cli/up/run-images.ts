/** Gives the services of `tsctl run` the images that exist already, and names the one of its task. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ClusterImagesService } from "../../api/generated/tswarm/v1/cluster_images.js";
import { shortReference } from "../../model/images/image-reference.js";
import type { Connection } from "../../operations/connection.js";
import { pushedName } from "../../operations/image/short-names.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { imageOf } from "../../stacks/deploy/built-names.js";
import { imageUses, readPulls } from "../../stacks/project/pulls.js";
import { findRunImage, type RunImage } from "../../stacks/project/run-images.js";

const ORIGINS: Readonly<Record<RunImage["origin"], string>> = {
  built: 'which "tsctl build" has built in this checkout',
  pulled: 'which "tsctl pull" has pulled',
  deployed: "which is deployed",
  pushed: "which was built earlier",
};

/**
 * @param rebuilds whether --build was given
 * @returns the images by the names of the services in the files
 * @throws ClientError
 */
export async function findRunImages(
  connection: Connection,
  whole: Stack,
  deployed: readonly Service[],
  { checkoutId, rebuilds }: { readonly checkoutId: string; readonly rebuilds: boolean },
): Promise<ReadonlyMap<string, RunImage>> {
  const pulls = await readPulls(connection, whole.name);
  const uses = imageUses(whole, deployed, []);
  const names = [
    ...uses.flatMap(({ builder }) => (builder && pushedName(imageOf(builder))) ?? []),
    ...Object.values(pulls).flatMap(({ next }) => next?.builtDigest ?? []),
  ];
  const kept = names.length > 0 ? (await connection.call(ClusterImagesService.list, { names })).images : [];
  const images = new Map<string, RunImage>();
  for (const use of uses.filter(({ service }) => !(rebuilds && service.build))) {
    const image = findRunImage(use, { uses, pulls, kept, checkoutId });
    if (image) images.set(use.service.name, image);
  }
  return images;
}

/** Overrides what `pull_policy` and the builds of other checkouts would give the service. */
export function withRunImage(service: StackService, found: RunImage | undefined): StackService {
  if (!found) return service;
  const { build: _, resolve: __, ...plain } = service;
  return { ...plain, pulled: found.image, ...(found.origin !== "deployed" && { resolve: "always" }) };
}

/** @param image the one that the task gets */
export function runImageText({ name, buildKey }: StackService, image: string, found: RunImage | undefined): string {
  const fact = `${name} uses the image ${shortReference(image)}`;
  if (!found) return fact;
  return `${fact}, ${ORIGINS[found.origin]}${buildKey ? "; to build your sources, add --build" : ""}`;
}
