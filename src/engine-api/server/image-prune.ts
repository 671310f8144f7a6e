/**
 * Keeps `docker image prune --all` from removing an image that a service or a kept release names by a tag alone. It may
 * have been built on this node, whereas one that is named by its digest can be pulled again.
 */
import { LocalImageNeedsService } from "../../api/generated/tswarm/v1/images.js";
import { imageKey } from "../../model/images/image-key.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { ApiError } from "../route.js";
import { filtersOf } from "../swarm/filters.js";
import { bodyOf } from "./backends.js";
import type { EngineProxy } from "./engine-proxy.js";
import { type ServerRoute, TO_ENGINE } from "./server-call.js";

const FILTERS = ["dangling", "until", "label", "label!"];
const PRUNE_TIMEOUT_MS = 60 * 60 * 1000;

/** @param node the daemon of this node, which asks the leader */
export function imagePruneRoute(engine: EngineProxy, node: () => Connection): ServerRoute {
  return {
    method: "POST",
    path: "/images/prune",
    async handle(call) {
      const dangling = filtersOf(call, FILTERS).get("dangling");
      if (!dangling.includes("false") && !dangling.includes("0")) return TO_ENGINE;
      const holders: string[] = [];
      try {
        for (const tag of await neededTags(engine, node())) holders.push(await hold(engine, tag));
        const answer = await engine.request({ method: "POST", url: call.url, timeoutMs: PRUNE_TIMEOUT_MS });
        return { status: 200, body: bodyOf(answer) };
      } finally {
        for (const id of holders) await engine.request({ method: "DELETE", url: `/containers/${id}?v=1` });
      }
    },
  };
}

/** @throws ApiError when the cluster does not answer: any of the images may be needed then */
async function neededTags(engine: EngineProxy, node: Connection): Promise<readonly string[]> {
  const listed = await engine.request({ method: "GET", url: "/images/json" });
  const tags = bodyOf<{ readonly RepoTags: readonly string[] | null }[]>(listed).flatMap((one) => one.RepoTags ?? []);
  try {
    const { images } = await node.call(LocalImageNeedsService.listNamed, { keys: tags.map(imageKey) });
    const needed = new Set(images.map(({ key }) => key));
    return tags.filter((tag) => needed.has(imageKey(tag)));
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    throw new ApiError(
      503,
      `no image was pruned, because tswarm cannot find out which images the services still need: ${error.message}`,
    );
  }
}

/** The engine's prune has no filter by names, but spares the image of a container that never starts. @returns its id */
async function hold(engine: EngineProxy, image: string): Promise<string> {
  const body = JSON.stringify({ Image: image, Entrypoint: ["kept-by-tswarm"], HostConfig: { NetworkMode: "none" } });
  const request = { method: "POST", url: "/containers/create", headers: { "content-type": "application/json" }, body };
  const answer = await engine.request(request);
  try {
    return bodyOf<{ readonly Id: string }>(answer).Id;
  } catch (error) {
    // People prune when the disk is full, and then no container can be created.
    const reason = (error as Error).message;
    throw new ApiError(
      answer.status,
      `no image was pruned, because the prune could delete ${image}, which a service needs; the placeholder container that protects the image could not be created: ${reason}; ` +
        'to prune the images that no service needs, run "tsctl image prune"',
    );
  }
}
