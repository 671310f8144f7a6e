/** Names and manifests of the images that the cluster keeps itself. */
import { createHash } from "node:crypto";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Blob, ImageParts } from "../../api/generated/tswarm/v1/cluster_images.js";
import { stepsOf } from "../hooks/pre-start.js";
import { containerOf } from "../workload.js";
import { familiarName, type ImageReference, parseImage, withDefaultTag } from "./image-reference.js";
import { namedImages } from "./service-images.js";

/** The domain in the names of these images. No public name server knows `.internal`, so no engine can get another image for such a name. */
export const CLUSTER_DOMAIN = "tswarm.internal";
export const MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json";

export function isClusterImage(image: string): boolean {
  return image.startsWith(`${CLUSTER_DOMAIN}/`) && parseImage(image) !== undefined;
}

/** Returns the name that an image has in the cluster: "tswarm.internal/app:latest" for `app`. A digest is left out. */
export function clusterImageName({ digest: _, ...image }: ImageReference): string {
  const path = image.domain === CLUSTER_DOMAIN ? image.path : familiarName(image).toLowerCase().replace(":", "-");
  return `${CLUSTER_DOMAIN}/${path}:${withDefaultTag(image).tag}`;
}

/** Returns an image's manifest. Specifications store its digest, so the same parts must give the same bytes in every release. */
export function manifestOf({ config, layers }: ImageParts): Buffer {
  const descriptor = (mediaType: string, { digest, sizeBytes }: Blob) => ({
    mediaType,
    digest,
    size: Number(sizeBytes),
  });
  const manifest = {
    schemaVersion: 2,
    mediaType: MANIFEST_TYPE,
    config: descriptor("application/vnd.oci.image.config.v1+json", config!),
    layers: layers.map((layer) => descriptor("application/vnd.oci.image.layer.v1.tar", layer)),
  };
  return Buffer.from(JSON.stringify(manifest));
}

export function manifestDigest(parts: ImageParts): string {
  return `sha256:${createHash("sha256").update(manifestOf(parts)).digest("hex")}`;
}

/** Returns the digest of a reference to one of the cluster's images; undefined for any other image, and for a name alone. */
export function clusterDigest(image: string): string | undefined {
  return isClusterImage(image) ? parseImage(image)!.digest : undefined;
}

/** Lists the cluster's images that a task runs or mounts. */
export function clusterImagesOfTask(task: TaskSpec | undefined): readonly string[] {
  const container = containerOf(task);
  return container ? namedImages(container).filter(isClusterImage) : [];
}

/** Lists the cluster's images that a service's tasks and pre-start steps run or mount. */
export function clusterImagesOf(spec: ServiceSpec | undefined): readonly string[] {
  const ofSteps = stepsOf(spec).flatMap(({ image }) => image ?? []);
  return [...clusterImagesOfTask(spec?.task), ...ofSteps.filter(isClusterImage)];
}
