/** Images that the cluster keeps itself, so that no registry is needed. docs/design/runtimes.md explains the design. */
import { ClusterImagesService, ImageContentService } from "../../../../api/generated/tswarm/v1/cluster_images.js";
import { CLUSTER_IMAGE } from "../../../../model/docker/docker-limits.js";
import type { Feature } from "../../../feature.js";
import { refuseMissingImage, withImagePlatform } from "./admission.js";
import { BlobReplicator } from "./blob-replicator.js";
import { imageEvents } from "./image-events.js";
import { referencesOf } from "./image-uses.js";
import { imagesService } from "./images-service.js";
import { NAMES } from "./records.js";
import { contentService, uploadHandler } from "./transfers.js";

export const CLUSTER_IMAGES: Feature<BlobReplicator> = {
  use: {
    byService: ({ spec }) => referencesOf(spec).length > 0 && CLUSTER_IMAGE,
  },
  admission: [
    {
      paths: ["create", "update"],
      prepare: async ({ context, spec }) => ({ spec: context.store.view((read) => withImagePlatform(read, spec)) }),
    },
    // An image that nothing needs yet may be removed while a write is prepared.
    { paths: ["create", "update"], verify: refuseMissingImage },
  ],
  leader: (context) => new BlobReplicator(context),
  imageNames: (read) => NAMES.all(read),
  events: imageEvents,
  rpcs: [
    {
      definition: ClusterImagesService,
      callers: "users",
      reads: ["list"],
      purpose: "keeping images in the cluster",
      onLeader: (replicator, context) => ({
        ...imagesService(replicator, context),
        upload: uploadHandler(replicator, context),
      }),
    },
    { definition: ImageContentService, callers: "nodes", onLeader: contentService },
  ],
};
