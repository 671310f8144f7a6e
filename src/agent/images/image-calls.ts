/** Implements tswarm.v1.ImageAccess on a node, and asks the managers through tswarm.v1.ImageNeeds. */

import { type Client, type ServiceError, status } from "@grpc/grpc-js";
import { ImageAccessService, ImageNeedsService, type NodeImage } from "../../api/generated/tswarm/v1/images.js";
import { timestampOf } from "../../api/time.js";
import { plainConnectionError } from "../../log/connection-error.js";
import { callUnary } from "../../rpc/client-call.js";
import { unavailable } from "../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import { EngineAbsentError, EngineError } from "../engine/engine-error.js";
import type { AssessedImage } from "./image-states.js";
import type { ImageCleanUp, NodeImages } from "./node-images.js";

/** The time limit of a call. It covers an election, because a manager waits for a leader before it answers. */
const TIMEOUT_MS = 15_000;

/** Returns the handlers. @param images undefined on a node that runs no containers */
export function imageAccess(images: NodeImages | undefined): readonly CallHandler[] {
  return [
    unaryHandler(ImageAccessService.list, async () => {
      const survey = await images?.survey().catch(withoutEngine);
      return { images: survey?.images.map(toNodeImage) ?? [], problem: survey?.problem ?? "" };
    }),
    unaryHandler(ImageAccessService.prune, async ({ dryRun }) => {
      const removal = await images?.prune(dryRun).catch(withoutEngine);
      return { removed: removal?.removed.map(toNodeImage) ?? [], problems: removal?.problems ?? [] };
    }),
  ];
}

/** Returns the function that asks the managers. @param connect returns a connection to a manager, or throws */
export function namedImagesCall(
  connect: () => { readonly client: Client; readonly release: () => void },
): ImageCleanUp["listNamed"] {
  return async (keys) => {
    const { client, release } = connect();
    try {
      return (await callUnary(client, ImageNeedsService.listNamed, { keys }, { timeoutMs: TIMEOUT_MS })).images;
    } catch (error) {
      const { code, details, message } = error as ServiceError;
      throw new Error(
        code === status.UNIMPLEMENTED
          ? "a manager runs Docker Swarm, which cannot say which images the cluster needs"
          : plainConnectionError(details || message),
      );
    } finally {
      release();
    }
  };
}

/** A node without an engine has no images. @throws StatusError for an engine that does not answer */
function withoutEngine(error: unknown): undefined {
  if (error instanceof EngineAbsentError) return undefined;
  throw error instanceof EngineError ? unavailable(error.message) : error;
}

function toNodeImage({ id, shownNames: names, sizeBytes, usedMs, state, services }: AssessedImage): NodeImage {
  return { id, names, sizeBytes, state, services, lastUsedAt: usedMs === undefined ? undefined : timestampOf(usedMs) };
}
