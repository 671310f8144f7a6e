/** Implements tswarm.v1.ImageLookUp with the node's Docker Engine. */

import { text } from "node:stream/consumers";
import {
  type AskRegistryRequest,
  type AskRegistryResponse,
  type FindLocalRequest,
  type FindLocalResponse,
  ImageLookUpService,
  type FindLocalResponse_Image as LocalImage,
} from "../../../api/generated/tswarm/v1/image_look_up.js";
import { isClusterImage } from "../../../model/images/cluster-images.js";
import {
  type ImageReference,
  normalizedName,
  normalizedText,
  parseImage,
} from "../../../model/images/image-reference.js";
import { DENIAL } from "../../../model/images/registry-logins.js";
import { isImageId } from "../../../model/images/service-images.js";
import { NODE_LABEL } from "../../../model/labels/spec-labels.js";
import type { OnProgress } from "../../../model/status/task-report.js";
import { invalidArgument, unavailable } from "../../../rpc/status-error.js";
import { type CallHandler, streamHandler, unaryHandler } from "../../calls/call-handler.js";
import type { EngineClient } from "../../engine/engine-client.js";
import { EngineError } from "../../engine/engine-error.js";
import type { ImageStore } from "../../images/image-store.js";
import { imagesOf } from "./container-task.js";
import { earlierBuilds, inspectImage } from "./recorded-images.js";

const MAX_PROBLEM_LENGTH = 500;
const SERVICE_LABEL = "com.docker.swarm.service.id";

interface ListedContainer {
  /** The name that the container was created with; the image's id once that name stands for another image. */
  readonly Image: string;
  readonly ImageID: string;
  readonly Labels: Readonly<Record<string, string>>;
}

export function imageLookUp(client: EngineClient, images: ImageStore): readonly CallHandler[] {
  return [
    unaryHandler(ImageLookUpService.askRegistry, (request) => askRegistry(client, images, request)),
    unaryHandler(ImageLookUpService.findLocal, (request) =>
      findLocal(client, images, request).catch((error: unknown) => {
        throw error instanceof EngineError ? unavailable(error.message) : error;
      }),
    ),
  ];
}

/** Creates the handler by which the leader has images pulled for a task that does not exist yet. */
export function imageFetch(client: EngineClient, images: Pick<ImageStore, "ensure">): CallHandler {
  return streamHandler(ImageLookUpService.fetch, async ({ requests, send, over }) => {
    // When the caller has left, `over` ends the pull.
    const progress: OnProgress = (activity, amount) =>
      void send({ text: amount ? `${activity}: ${amount}` : activity }).catch(() => {});
    for await (const { container } of requests) {
      if (!container) throw invalidArgument("invalid argument: container spec is missing");
      try {
        const builds = await earlierBuilds(client, container);
        for (const one of imagesOf(container)) if (!builds.has(one.image)) await images.ensure(one, over, progress);
        return;
      } catch (error) {
        throw error instanceof EngineError ? unavailable(error.message) : error;
      }
    }
  });
}

async function askRegistry(
  client: EngineClient,
  images: ImageStore,
  { image, registryAuth, timeoutMs }: AskRegistryRequest,
): Promise<AskRegistryResponse> {
  if (isClusterImage(image))
    return {
      digest: "",
      problem: "cannot look up this image in a registry, because the image is stored in the cluster itself",
      isDenied: true,
    };
  const path = `/distribution/${normalizedText(referenceOf(image))}/json`;
  const signal = AbortSignal.timeout(timeoutMs);
  // A stream has a connection of its own, so that a registry that hangs takes none from the tasks.
  const ask = (auth: string) =>
    client.stream({ path, headers: auth === "" ? {} : { "x-registry-auth": auth }, signal });
  try {
    const answer = await images.withLogin(image, registryAuth, ask);
    const { Descriptor } = JSON.parse(await text(answer)) as { readonly Descriptor: { readonly digest: string } };
    return { digest: Descriptor.digest, problem: "", isDenied: false };
  } catch (error) {
    const problem = (error as Error).message.replace(/\s+/g, " ").trim().slice(0, MAX_PROBLEM_LENGTH);
    return { digest: "", problem, isDenied: DENIAL.test(problem) };
  }
}

async function findLocal(
  client: EngineClient,
  images: ImageStore,
  { nodeId, image, pinnedImage }: FindLocalRequest,
): Promise<FindLocalResponse> {
  const repository = normalizedName(referenceOf(image));
  const describe = async (reference: string, name: string | undefined): Promise<LocalImage | undefined> => {
    const found = name === undefined ? undefined : await inspectImage(client, name);
    if (!found) return undefined;
    const digests = (found.RepoDigests ?? []).flatMap((one) => parseImage(one) ?? []);
    const hasDigest = digests.some((one) => normalizedName(one) === repository);
    const createdMs = Math.max(0, Date.parse(found.Created ?? "") || 0);
    const volumes = { paths: Object.keys(found.Config?.Volumes ?? {}) };
    return { reference, id: found.Id, createdMs, hasDigest, volumes };
  };
  const tagged = await describe(image, image);
  const reference = pinnedImage || (await images.lastPinned(image));
  const pinned = reference === undefined ? undefined : await describe(reference, await images.find(reference));
  return { tagged, pinned, outdatedServiceIds: tagged ? await outdatedServices(client, nodeId, tagged.id) : [] };
}

/** Lists the services with a running container whose image has lost its name, and is not this one. */
async function outdatedServices(client: EngineClient, nodeId: string, imageId: string): Promise<readonly string[]> {
  const filters = JSON.stringify({ label: [`${NODE_LABEL}=${nodeId}`, SERVICE_LABEL] });
  const containers = await client.json<readonly ListedContainer[]>({ path: "/containers/json", query: { filters } });
  const outdated = containers.filter(({ Image, ImageID }) => isImageId(Image) && ImageID !== imageId);
  return [...new Set(outdated.map(({ Labels }) => Labels[SERVICE_LABEL]!))];
}

function referenceOf(image: string): ImageReference {
  const reference = parseImage(image);
  if (!reference) throw invalidArgument(`${JSON.stringify(image)} is not a valid image name`);
  return reference;
}
