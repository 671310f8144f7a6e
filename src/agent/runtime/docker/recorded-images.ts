/** Finds the build of a local image that a task's revision was deployed with, although its tag may stand for a later build by now. */
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { namedImages, recordedIds } from "../../../model/images/service-images.js";
import type { EngineClient } from "../../engine/engine-client.js";
import { ignoreGone } from "../../engine/engine-error.js";

export interface InspectedImage {
  readonly Id: string;
  readonly Created?: string;
  readonly RepoDigests?: readonly string[] | null;
  readonly Config?: { readonly Volumes?: object | null } | null;
}

/** @returns undefined when the engine has no image of this name or id @throws EngineError */
export async function inspectImage(client: EngineClient, name: string): Promise<InspectedImage | undefined> {
  return client.image<InspectedImage>(name).catch(ignoreGone);
}

/**
 * Returns the ids to use in place of tags. A tag is left out when it stands for a recorded build, or when the engine has none of them any more.
 * @throws EngineError
 */
export async function earlierBuilds(client: EngineClient, spec: ContainerSpec): Promise<ReadonlyMap<string, string>> {
  const builds = new Map<string, string>();
  for (const tag of namedImages(spec)) {
    const ids = recordedIds(spec, tag);
    if (ids.length === 0 || ids.includes((await inspectImage(client, tag))?.Id ?? "")) continue;
    for (const id of ids) if (!builds.has(tag) && (await inspectImage(client, id))) builds.set(tag, id);
  }
  return builds;
}
