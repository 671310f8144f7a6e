/** Finds the engine's containers that are no tasks of this node, and use certain volumes or ports. */
import { isDeepStrictEqual } from "node:util";
import { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Annotations, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { StandaloneContainer, StandaloneContainer_Mount } from "../../api/generated/tswarm/v1/volumes.js";
import { databaseAt } from "../../model/volumes/database-programs.js";
import { serverMounts } from "../../model/volumes/server-mounts.js";
import { programDigest } from "../../model/volumes/standalone-containers.js";
import { directoryVolumeName } from "../../model/volumes/volume-directories.js";
import { AT_MOST_ONE_LABEL } from "../../model/volumes/volume-use.js";
import type { EngineClient } from "../engine/engine-client.js";
import { ignoreGone } from "../engine/engine-error.js";

/** An entry of the engine's list of containers. */
export interface ContainerUse {
  readonly Id: string;
  readonly State?: string;
  readonly Names?: readonly string[] | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Mounts?: readonly MountPoint[] | null;
  readonly Ports?: readonly { readonly IP?: string; readonly PublicPort?: number; readonly Type: string }[] | null;
}

interface MountPoint {
  readonly Type: string;
  readonly Name?: string;
  readonly Source?: string;
  readonly Destination: string;
  readonly RW?: boolean;
}

interface Command {
  readonly Entrypoint?: readonly string[] | null;
  readonly Cmd?: readonly string[] | null;
}

interface Details {
  readonly Name: string;
  /** The id of the image. */
  readonly Image: string;
  readonly State: { readonly Running: boolean };
  readonly Config: Command & { readonly Image: string; readonly Env?: readonly string[] | null };
  readonly HostConfig: {
    readonly RestartPolicy?: { readonly Name: string };
    readonly Mounts?:
      | readonly { readonly Target: string; readonly VolumeOptions?: { readonly Subpath?: string } }[]
      | null;
  };
}

export interface UseQuestion {
  readonly volumes: readonly string[];
  /** Such as "5432/tcp". */
  readonly ports: readonly string[];
}

/** With this label, every program has a name. */
const AS_SERVER = Annotations.fromPartial({ labels: { [AT_MOST_ONE_LABEL]: "true" } });

/**
 * @param devices the directories that volumes with o=bind show, by the volumes' names
 * @returns undefined for a container that uses nothing of the question, or that only a person would start again
 * @throws EngineError
 */
export async function describeStandalone(
  client: EngineClient,
  { Id, Labels, Mounts, Ports }: ContainerUse,
  question: UseQuestion,
  devices: ReadonlyMap<string, string | undefined>,
): Promise<StandaloneContainer | undefined> {
  const ports = (Ports ?? [])
    .map(({ IP = "", PublicPort, Type }) => ({ port: `${PublicPort}/${Type}`, address: IP }))
    .filter(({ port }) => question.ports.includes(port));
  const written = (Mounts ?? []).flatMap(({ Name = "", Source = "", Destination: target, RW }) =>
    [Name, directoryVolumeName(devices.get(Name) ?? Source)]
      .filter((volume) => RW && question.volumes.includes(volume))
      .map((volume) => ({ volume, target })),
  );
  if (ports.length + written.length === 0) return undefined;
  const details = await client.json<Details>({ path: `/containers/${Id}/json` }).catch(ignoreGone);
  if (!details || (!details.State.Running && details.HostConfig.RestartPolicy?.Name !== "always")) return undefined;
  const image = await client
    .json<{ readonly Config?: Command }>({ path: `/images/${details.Image}/json` })
    .catch(ignoreGone);
  return {
    name: details.Name.replace(/^\//, ""),
    project: Labels?.["com.docker.compose.project"] ?? "",
    isRunning: details.State.Running,
    mounts: written.map(({ volume, target }) => ({ volume, ...serverAt(target, details, image?.Config ?? {}) })),
    ports,
  };
}

/** Reads a container as the service that would run it, whose specification leaves out what the image says. */
function serverAt(
  target: string,
  { Config, HostConfig }: Details,
  ofImage: Command,
): Omit<StandaloneContainer_Mount, "volume"> {
  const own = (key: keyof Command) => (isDeepStrictEqual(Config[key], ofImage[key]) ? [] : (Config[key] ?? []));
  const program = { image: Config.Image, env: Config.Env ?? [] };
  const value = {
    ...program,
    command: own("Entrypoint"),
    args: own("Cmd"),
    mounts: [{ type: MountType.VOLUME, target }],
  };
  const [server] = serverMounts(TaskSpec.fromPartial({ runtime: { $case: "container", value } }), AS_SERVER);
  const words = [...(Config.Entrypoint ?? []), ...(Config.Cmd ?? [])];
  const database = server?.database ?? databaseAt({ ...program, words }, target);
  return {
    subpath: HostConfig.Mounts?.find(({ Target }) => Target === target)?.VolumeOptions?.Subpath ?? "",
    programs: (server?.programs ?? []).concat(database ?? []).map(programDigest),
    isDatabase: database !== undefined,
  };
}
