/** Adds to a snapshot the cluster's own images that services name, also in their previous specifications. */
import type { ClusterImage } from "../../api/generated/tswarm/v1/cluster_images.js";
import { clusterImagesOf } from "../../model/images/cluster-images.js";
import { findUsedImages } from "../../operations/image/kept-images.js";
import { concernedServices, type Source, whole } from "./source.js";

/** The leader is asked only while there is such an image. */
export const IMAGES: Source<readonly ClusterImage[]> = {
  ask: async ({ connection, services, timeoutMs }) => findUsedImages(connection, await services, timeoutMs),
  forViewer: whole,
  gap: (snapshot, target) =>
    !snapshot.images &&
    concernedServices(snapshot, target).some(({ spec }) => clusterImagesOf(spec).length > 0) && {
      source: "images",
      reason: "the leader has not reported on the cluster's images",
    },
  outdatedBy: () => [],
  // Copies come and go without a write.
  intervalMs: () => 5000,
};
