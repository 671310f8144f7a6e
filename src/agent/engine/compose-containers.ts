/** Reads the containers that `docker compose` has made, and keeps them from starting. All functions throw EngineError. */
import type { BridgeNetwork, ProjectContainer } from "../../api/generated/tswarm/v1/compose_projects.js";
import { TASK_LABEL } from "../../model/labels/spec-labels.js";
import type { EngineClient } from "./engine-client.js";
import { ignoreGone } from "./engine-error.js";

const COMPOSE = "com.docker.compose";
/** Marks a container that only keeps Compose from starting a service. Its value is the id of the node. */
export const PLACEHOLDER_LABEL = "com.tswarm.placeholder";
/**
 * A network that does not exist. The engine lets a stopped container join any name, as it may be that of a swarm's
 * network, and quotes the name when the start fails. Containers store it, so it must not change.
 */
export const BLOCKING_NETWORK = "tswarm-runs-this-service-now--use-tsctl-or-run-tsctl-down-first";

export type ListedContainer = Pick<
  ProjectContainer,
  "id" | "name" | "service" | "isOneOff" | "directory" | "isRunning"
>;

interface Listed {
  readonly Id: string;
  readonly State: string;
  readonly Names: readonly string[] | null;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, { readonly IPAddress?: string }>> | null };
}

interface ListedNetwork {
  readonly Name: string;
  readonly Driver: string;
  readonly Labels?: Listed["Labels"];
  readonly IPAM?: { readonly Config?: readonly { readonly Subnet?: string; readonly Gateway?: string }[] | null };
}

export interface ContainerDetails {
  /** The id of the image. */
  readonly Image: string;
  readonly State: { readonly Status: string; readonly Health?: { readonly Status: string } };
  readonly Config: {
    readonly Hostname: string;
    readonly Image: string;
    readonly Env: readonly string[] | null;
    readonly StopTimeout?: number;
  };
  readonly HostConfig: { readonly RestartPolicy: { readonly Name: string; readonly MaximumRetryCount: number } };
  readonly NetworkSettings: { readonly Networks: Readonly<Record<string, object>> | null };
  readonly Mounts:
    | readonly {
        readonly Type: string;
        readonly Name?: string;
        readonly Source: string;
        readonly Destination: string;
        readonly RW: boolean;
      }[]
    | null;
}

/** An image that Compose has built gives the labels of project and service to all its containers, but not `oneoff`. */
export async function listContainers(client: EngineClient, project: string): Promise<readonly ListedContainer[]> {
  const filters = JSON.stringify({ label: [`${COMPOSE}.project=${project}`, `${COMPOSE}.oneoff`] });
  const listed = await client.json<readonly Listed[]>({ path: "/containers/json", query: { all: "1", filters } });
  return listed.filter(({ Labels }) => !Labels?.[TASK_LABEL] && !Labels?.[PLACEHOLDER_LABEL]).map(containerOf);
}

export function inspectContainer(client: EngineClient, id: string): Promise<ContainerDetails | undefined> {
  return client.json<ContainerDetails>({ path: `/containers/${id}/json` }).catch(ignoreGone);
}

/** Makes each start of a stopped container fail. A container that has started or is being removed stays as it is. */
export async function blockStart(client: EngineClient, id: string): Promise<void> {
  try {
    await client.json({ method: "POST", path: `/networks/${BLOCKING_NETWORK}/connect`, body: { Container: id } });
  } catch (error) {
    const state = (await inspectContainer(client, id))?.State.Status;
    if (state === "exited" || state === "created") throw error;
  }
}

/** Undoes {@link blockStart}, if that was called. */
export async function allowStart(client: EngineClient, id: string): Promise<void> {
  const body = { Container: id, Force: true };
  try {
    await client.json({ method: "POST", path: `/networks/${BLOCKING_NETWORK}/disconnect`, body });
  } catch (error) {
    // No status of its own tells that the container was not connected.
    if ((await inspectContainer(client, id))?.NetworkSettings.Networks?.[BLOCKING_NETWORK]) throw error;
  }
}

/** Lists the running containers on the networks that Compose has made for a project. */
export async function listNetworkUsers(client: EngineClient, project: string): Promise<readonly ListedContainer[]> {
  const query = { filters: JSON.stringify({ label: [`${COMPOSE}.project=${project}`] }) };
  const networks = await client.json<readonly { readonly Id: string }[] | null>({ path: "/networks", query });
  if (!networks?.length) return [];
  const filters = JSON.stringify({ network: networks.map(({ Id }) => Id) });
  return (await client.json<readonly Listed[]>({ path: "/containers/json", query: { filters } })).map(containerOf);
}

export async function listBridges(client: EngineClient): Promise<BridgeNetwork[]> {
  const [networks, running] = await Promise.all([
    client.json<readonly ListedNetwork[] | null>({ path: "/networks" }),
    client.json<readonly Listed[]>({ path: "/containers/json" }),
  ]);
  const standalone = running.filter(({ Labels }) => !Labels?.[TASK_LABEL]);
  return (networks ?? [])
    .filter(({ Driver }) => Driver === "bridge")
    .map(({ Name: name, IPAM, Labels }) => ({
      name,
      project: Labels?.[`${COMPOSE}.project`] ?? "",
      subnets: (IPAM?.Config ?? []).map(({ Subnet = "", Gateway = "" }) => ({ subnet: Subnet, gateway: Gateway })),
      members: standalone.flatMap((one) => {
        const { IPAddress: address } = one.NetworkSettings?.Networks?.[name] ?? {};
        const project = one.Labels?.[`${COMPOSE}.project`] ?? "";
        return address === undefined ? [] : { name: containerOf(one).name, project, address };
      }),
    }));
}

function containerOf({ Id, State, Names, Labels }: Listed): ListedContainer {
  return {
    id: Id,
    // A link adds a name such as /web/db.
    name: Names?.find((name) => name.lastIndexOf("/") === 0)?.slice(1) ?? Id.slice(0, 12),
    service: Labels?.[`${COMPOSE}.service`] ?? "",
    isOneOff: Labels?.[`${COMPOSE}.oneoff`] === "True",
    directory: Labels?.[`${COMPOSE}.project.working_dir`] ?? "",
    isRunning: ["running", "paused", "restarting"].includes(State),
  };
}
