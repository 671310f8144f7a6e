/** Resolves an image's name to its digest at the registry, so that all nodes run the same image. */

import { lookUpImage } from "../../../client/image/look-up.js";
import { parseImage } from "../../../model/image-reference.js";
import { ApiError } from "../../route.js";
import type { Handlers } from "../handlers.js";
import { credentialsOf } from "../registry-auth.js";
import { noteResolved } from "../volume-warnings.js";

/** The timeout of a lookup. It allows for several round trips to a registry, and bounds how long an unreachable one delays `docker service create`. */
const TIMEOUT_MS = 15_000;
/** The OCI media types of a multi-platform image and of a single-platform one. */
const INDEX = "application/vnd.oci.image.index.v1+json";
const MANIFEST = "application/vnd.oci.image.manifest.v1+json";

export const distributionHandlers: Handlers = {
  "GET /distribution/{image}/json": async (_cluster, call) => {
    const image = parseImage(call.params.image!);
    if (image === undefined) throw new ApiError(400, "invalid reference format");
    try {
      // The engine of this host is not asked: behind this API there may be none, or this API itself.
      const { digest, platforms } = await lookUpImage(image, {
        credentials: credentialsOf(call.headers),
        engineSocket: undefined,
        timeoutMs: TIMEOUT_MS,
      });
      noteResolved(digest);
      return {
        status: 200,
        body: {
          Descriptor: { mediaType: platforms.length > 1 ? INDEX : MANIFEST, digest, size: 0 },
          Platforms: platforms.map(({ architecture, os }) => ({ architecture, os })),
        },
      };
    } catch (error) {
      throw new ApiError(500, (error as Error).message);
    }
  },
};
