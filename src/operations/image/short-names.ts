/** Decides when a name such as `app:1` stands for an image that the cluster keeps. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Platform } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type ClusterImage, ClusterImagesService } from "../../api/generated/tswarm/v1/cluster_images.js";
import { clusterImageName, clusterImagesOf, isClusterImage } from "../../model/images/cluster-images.js";
import { parseImage } from "../../model/images/image-reference.js";
import { refusalOf } from "../../model/status/sentence-facts.js";
import type { Connection } from "../connection.js";

/** One of the cluster's images, by its full name and digest. */
export interface PinnedImage {
  readonly image: string;
  readonly platforms: readonly Platform[];
}

export interface NameChoice {
  readonly found?: PinnedImage;
  /** What the user should know about the choice, in one line. */
  readonly note?: string;
}

/** Returns the name that a push of an image gives it; undefined for a reference with a digest, which means what it says. */
export function pushedName(text: string): string | undefined {
  const image = parseImage(text);
  const name = image && image.digest === undefined ? clusterImageName(image) : "";
  return isClusterImage(name) ? name : undefined;
}

export function pinned(name: string, { digest, platform }: ClusterImage): PinnedImage {
  return { image: `${name}@${digest}`, platforms: platform ? [platform] : [] };
}

/** Lists the cluster's images that these names may stand for. Docker's leader has none. @throws ClientError */
export async function findByNames(connection: Connection, texts: readonly string[]): Promise<readonly ClusterImage[]> {
  const names = [...new Set(texts.flatMap((text) => pushedName(text) ?? []))];
  if (names.length === 0) return [];
  try {
    return (await connection.call(ClusterImagesService.list, { names })).images;
  } catch (error) {
    if (refusalOf(error, "docker-leader")) return [];
    throw error;
  }
}

/**
 * Chooses the cluster's image for a name, if it has one. A name that a limited certificate has set counts only for a service that runs that repository
 * already: otherwise a pipeline could push `traefik:v3` and wait for an administrator to deploy it.
 * @param present the service's specification so far
 */
export function chooseByName(text: string, images: readonly ClusterImage[], present?: ServiceSpec): NameChoice {
  const name = pushedName(text);
  const image = images.find(({ names }) => names.includes(name ?? ""));
  if (name === undefined || !image) return {};
  const isOwn = clusterImagesOf(present).some((one) => parseImage(one)?.path === parseImage(name)?.path);
  if (image.limitedNames.includes(name) && !isOwn) {
    return {
      note: `the cluster's image ${name} is not used, because a client with limited access pushed it; to use that image, write its full name`,
    };
  }
  return { found: pinned(name, image), note: `${text} is the cluster's image ${name}` };
}
