/** Resolves an image's name to its digest. The node's engine asks the registry, with its certificates, mirrors and proxies; without one this server does. */

import { ClusterImagesService } from "../../../api/generated/tswarm/v1/cluster_images.js";
import { CLUSTER_DOMAIN } from "../../../model/images/cluster-images.js";
import { parseImage } from "../../../model/images/image-reference.js";
import type { Connection } from "../../../operations/connection.js";
import type { ImageFacts } from "../../../operations/image/image-facts.js";
import { lookUpImage, RELAYED_HEADER } from "../../../operations/image/look-up.js";
import { ApiError } from "../../route.js";
import { lookUpOnce } from "../client-look-ups.js";
import type { Handlers } from "../handlers.js";
import { credentialsOf } from "../registry-auth.js";
import { noteResolved } from "../volume-warnings.js";

/** The timeout of a lookup. It allows for several round trips to a registry, and bounds how long an unreachable one delays `docker service create`. */
const TIMEOUT_MS = 10_000;
/** The OCI media types of a multi-platform image and of a single-platform one. */
const INDEX = "application/vnd.oci.image.index.v1+json";
const MANIFEST = "application/vnd.oci.image.manifest.v1+json";

export const distributionHandlers: Handlers = {
  "GET /distribution/{image}/json": async (cluster, call) => {
    const image = parseImage(call.params.image!);
    if (image === undefined) throw new ApiError(400, "invalid reference format");
    const inRegistry = () =>
      lookUpImage(image, {
        credentials: credentialsOf(call.headers),
        engineSocket: call.headers[RELAYED_HEADER] === undefined ? cluster.engineSocket : undefined,
        timeoutMs: TIMEOUT_MS,
        isRelayed: true,
      }).catch((error: Error) => {
        throw new ApiError(500, error.message);
      });
    const { digest, platforms } = await lookUpOnce(call, image, () =>
      image.domain === CLUSTER_DOMAIN ? findInCluster(cluster.manager(), call.params.image!) : inRegistry(),
    );
    noteResolved(digest);
    return {
      status: 200,
      body: {
        Descriptor: { mediaType: platforms.length > 1 ? INDEX : MANIFEST, digest, size: 0 },
        Platforms: platforms.map(({ architecture, os }) => ({ architecture, os })),
      },
    };
  },
};

/** The cluster's own images are in its records, and no registry is asked for them. */
async function findInCluster(manager: Connection, name: string): Promise<ImageFacts> {
  const [image] = (await manager.call(ClusterImagesService.list, { names: [name] })).images;
  if (!image) throw new ApiError(404, `the cluster has no image ${name}; push the image with "tsctl image push"`);
  return { digest: image.digest, platforms: [image.platform!] };
}
