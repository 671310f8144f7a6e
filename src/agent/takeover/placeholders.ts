/** Lists, creates and removes the placeholders of placeholder-plan.ts. All functions throw EngineError. */
import { TASK_LABEL } from "../../model/labels/spec-labels.js";
import { PROJECT_LABEL, SERVICE_LABEL } from "../../model/stacks/compose-labels.js";
import {
  allowStart,
  BLOCKING_NETWORK,
  type ContainerDetails,
  PLACEHOLDER_LABEL,
} from "../engine/compose-containers.js";
import { importEmptyImage } from "../engine/empty-image.js";
import type { EngineClient } from "../engine/engine-client.js";
import { isStatus } from "../engine/engine-error.js";
import type { ContainerUse } from "../volumes/standalone-containers.js";
import type { ComposeContainer, ComposeName } from "./placeholder-plan.js";

const IMAGE = "tswarm/placeholder:latest";
const ONE_OFF_LABEL = "com.docker.compose.oneoff";

type Listed = ContainerUse & Partial<Pick<ContainerDetails, "NetworkSettings">>;

/** Lists the containers of all Compose projects without those of `docker compose run`, and this node's placeholders. */
export async function listComposeContainers(
  client: EngineClient,
  nodeId: string,
): Promise<readonly ComposeContainer[]> {
  const query = { all: "1", filters: JSON.stringify({ label: [`${ONE_OFF_LABEL}=False`] }) };
  const listed = await client.json<readonly Listed[]>({ path: "/containers/json", query });
  return listed.flatMap(({ Id: id, Names, State, Labels, NetworkSettings }): ComposeContainer | [] => {
    const owner = Labels?.[PLACEHOLDER_LABEL];
    if (Labels?.[TASK_LABEL] || (owner ?? nodeId) !== nodeId) return [];
    return {
      id,
      name: Names?.find((name) => name.lastIndexOf("/") === 0)?.slice(1) ?? id,
      project: Labels?.[PROJECT_LABEL] ?? "",
      service: Labels?.[SERVICE_LABEL] ?? "",
      isRunning: State === "running",
      isPlaceholder: owner !== undefined,
      isBlocked: NetworkSettings?.Networks?.[BLOCKING_NETWORK] !== undefined,
    };
  });
}

export async function createPlaceholder(
  client: EngineClient,
  nodeId: string,
  { project, service, name }: ComposeName,
): Promise<void> {
  const body = {
    Image: IMAGE,
    // The engine quotes the program that it cannot find, and Compose prints that.
    Entrypoint: [`tswarm runs ${project} now, so use tsctl, or run 'tsctl down' before 'docker compose up'`],
    Labels: {
      [PLACEHOLDER_LABEL]: nodeId,
      [PROJECT_LABEL]: project,
      [SERVICE_LABEL]: service,
      [ONE_OFF_LABEL]: "False",
    },
    HostConfig: { NetworkMode: "none", LogConfig: { Type: "none" } },
  };
  const create = () => client.json({ method: "POST", path: "/containers/create", query: { name }, body });
  try {
    await create();
  } catch (error) {
    // Another container has the name, which stops Compose as well.
    if (isStatus(error, 409)) return;
    if (!isStatus(error, 404)) throw error;
    await importEmptyImage(client, IMAGE);
    await create();
  }
}

export async function removePlaceholder(client: EngineClient, { id }: ComposeContainer): Promise<void> {
  await client.json({ method: "DELETE", path: `/containers/${id}`, query: { force: "1" } }).catch((error: unknown) => {
    // Somebody else has removed it, or is removing it at this moment.
    if (!isStatus(error, 404, 409)) throw error;
  });
}

/** Gives the names and the old containers back to Compose when the node stops running tasks. */
export async function removePlaceholders(client: EngineClient, nodeId: string): Promise<void> {
  for (const one of await listComposeContainers(client, nodeId)) {
    if (one.isBlocked) await allowStart(client, one.id);
    if (one.isPlaceholder) await removePlaceholder(client, one);
  }
}
