/** Serves the calls by which a takeover finds, stops and restores the containers of `docker compose` on this node. */
import {
  ComposeProjectsService,
  type FindProjectResponse,
  type ProjectContainer,
} from "../../api/generated/tswarm/v1/compose_projects.js";
import { hostAccessRefusal } from "../../model/privileges/host-access.js";
import { takeoverTag } from "../../model/stacks/takeover-tag.js";
import { failedPrecondition, unavailable } from "../../rpc/status-error.js";
import { type CallHandler, type CallMethod, unaryHandler } from "../calls/call-handler.js";
import {
  inspectContainer,
  type ListedContainer,
  listBridges,
  listContainers,
  listNetworkUsers,
} from "../engine/compose-containers.js";
import type { EngineClient } from "../engine/engine-client.js";
import { EngineError } from "../engine/engine-error.js";
import { EngineImages } from "../images/engine-images.js";
import type { ComposeProjects } from "../volumes/compose-projects.js";
import { mountedFiles } from "./mounted-files.js";

const DEFAULT_STOP_SECONDS = 10;

/** Calls `stop`, and saves what the containers have outside of their mounts. */
export type AroundStop = (containerIds: readonly string[], stop: () => Promise<void>) => Promise<void>;

/** @param projects undefined on a node without an engine */
export function projectAccess(
  projects: ComposeProjects | undefined,
  noHostAccess: boolean,
  aroundStop: AroundStop,
): readonly CallHandler[] {
  if (!projects) return [];
  const { client } = projects;
  const handler = <Request, Response>(
    method: CallMethod<Request, Response>,
    answer: (request: Request) => Promise<Response>,
  ): CallHandler =>
    unaryHandler(method, async (request) => {
      if (noHostAccess) throw failedPrecondition(hostAccessRefusal("a takeover from docker compose"));
      return answer(request).catch((error: unknown) => {
        if (!(error instanceof EngineError)) throw error;
        throw (error.isTemporary ? unavailable : failedPrecondition)(error.message);
      });
    });
  return [
    handler(ComposeProjectsService.find, ({ project }) => find(client, project)),
    handler(ComposeProjectsService.tagImages, async ({ project, containers }) => {
      for (const one of (await find(client, project)).containers) {
        if (containers.some(({ id }) => id === one.id))
          await new EngineImages(client).tag(one.imageId, takeoverTag(one));
      }
      return {};
    }),
    handler(ComposeProjectsService.stop, async (request) => {
      await aroundStop(
        request.containers.map(({ id }) => id),
        () => projects.stop(request),
      );
      return {};
    }),
    handler(ComposeProjectsService.restore, (request) => projects.restore(request).then(() => ({}))),
  ];
}

async function find(client: EngineClient, project: string): Promise<FindProjectResponse> {
  const listed = await listContainers(client, project);
  const described = await Promise.all(listed.map((container) => describe(client, container)));
  const users = listed.length > 0 ? await listNetworkUsers(client, project) : [];
  const containers = described.filter((one) => one !== undefined);
  return {
    containers,
    surroundings: { mounted: await mountedFiles(containers), bridges: await listBridges(client) },
    neighbours: users.flatMap(({ id, name }) => (listed.some((one) => one.id === id) ? [] : name)),
  };
}

async function describe(client: EngineClient, container: ListedContainer): Promise<ProjectContainer | undefined> {
  const details = await inspectContainer(client, container.id);
  if (!details) return undefined;
  const { Config, HostConfig, Mounts } = details;
  const { Name: policy, MaximumRetryCount: retries } = HostConfig.RestartPolicy;
  const image = await new EngineImages(client).find(details.Image);
  return {
    ...container,
    restart: retries > 0 ? `${policy}:${retries}` : policy || "no",
    stopSeconds: Math.max(0, Config.StopTimeout ?? DEFAULT_STOP_SECONDS),
    image: Config.Image,
    imageId: image?.id ?? "",
    imageNames: image?.names ?? [],
    mounts: (Mounts ?? [])
      .filter(({ Type }) => Type === "volume" || Type === "bind")
      .map(({ Name, Source, Destination, RW }) => ({ source: Name || Source, target: Destination, isWritable: RW })),
    env: Config.Env ?? [],
    hostname: Config.Hostname,
  };
}
