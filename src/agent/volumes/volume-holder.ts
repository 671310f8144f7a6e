/**
 * Holds volumes of the engine for a task that is not a container. Only for containers does the engine create a volume, mount it
 * where its driver or options require that, and prevent its removal. So it gets a container that mounts the volumes for the task,
 * sleeps, and is removed with the task.
 */
import { existsSync } from "node:fs";
import { NODE_LABEL, TASK_NAME_LABEL } from "../../model/labels/spec-labels.js";
import { importEmptyImage, PROGRAM_FOLDERS } from "../engine/empty-image.js";
import type { EngineClient } from "../engine/engine-client.js";
import { EngineError, isStatus } from "../engine/engine-error.js";
import type { VolumeDraft, VolumeUser } from "./contract.js";

const TASK_LABEL = "com.tswarm.volumes-of";
/** The image is created when it is needed, from an empty archive. */
const IMAGE = "tswarm/volumes:latest";
const NOBODY = "65534:65534";

interface HolderDetails {
  readonly Mounts: readonly { readonly Destination: string; readonly Source: string }[];
}

/** Returns the id of the task whose volumes a container holds; undefined for any other container. */
export function heldTaskId(labels: Readonly<Record<string, string>>): string | undefined {
  return labels[TASK_LABEL];
}

/** Mounts the volumes. @returns where they are on the host, in the same order. @throws EngineError */
export async function holdVolumes(
  client: EngineClient,
  nodeId: string,
  { taskId, name }: VolumeUser,
  drafts: readonly VolumeDraft[],
): Promise<readonly string[]> {
  const [found] = await holders(client, taskId);
  const labels = { [NODE_LABEL]: nodeId, [TASK_LABEL]: taskId, [TASK_NAME_LABEL]: name };
  const id = found ?? (await createHolder(client, `${name}.volumes`, holderConfig(labels, drafts)));
  await client.json({ method: "POST", path: `/containers/${id}/start` });
  const { Mounts: mounts } = await client.json<HolderDetails>({ path: `/containers/${id}/json` });
  return drafts.map((draft, at) => {
    const source = mounts.find(({ Destination }) => Destination === targetOf(at))?.Source;
    if (source) return source;
    throw new EngineError(
      `the driver of volume ${draft.name} did not report a mount point, so the volume cannot be mounted in the task; check the volume driver on this node`,
      500,
    );
  });
}

/** Removes the task's container, and with it the volumes without a name. @throws EngineError */
export async function releaseVolumes(client: EngineClient, taskId: string): Promise<void> {
  for (const id of await holders(client, taskId)) {
    try {
      await client.json({ method: "DELETE", path: `/containers/${id}`, query: { v: "1", force: "1" } });
    } catch (error) {
      // Somebody else has removed the container, or is removing it at this moment.
      if (!isStatus(error, 404, 409)) throw error;
    }
  }
}

/** Stops the task's container, which then keeps the volumes as any stopped container does. @throws EngineError */
export async function stopHolder(client: EngineClient, taskId: string): Promise<void> {
  for (const id of await holders(client, taskId)) await client.json({ method: "POST", path: `/containers/${id}/stop` });
}

async function holders(client: EngineClient, taskId: string): Promise<readonly string[]> {
  const filters = JSON.stringify({ label: [`${TASK_LABEL}=${taskId}`] });
  const found = await client.json<readonly { readonly Id: string }[]>({
    path: "/containers/json",
    query: { all: "1", filters },
  });
  return found.map(({ Id }) => Id);
}

/** Creates a container, and the image for it. @returns its id @throws EngineError */
export async function createHolder(client: EngineClient, name: string, body: object): Promise<string> {
  const request = { method: "POST", path: "/containers/create", query: { name }, body } as const;
  const attempt = async () => (await client.json<{ readonly Id: string }>(request)).Id;
  try {
    return await attempt();
  } catch (error) {
    if (!isStatus(error, 404) || !/no such image/i.test((error as Error).message)) throw error;
  }
  await importEmptyImage(client, IMAGE);
  return attempt();
}

/** Describes a container that only sleeps, with the volumes mounted. */
export function holderConfig(
  containerLabels: Readonly<Record<string, string>>,
  drafts: readonly VolumeDraft[],
): object {
  const programs = PROGRAM_FOLDERS.filter(existsSync);
  return {
    Image: IMAGE,
    Entrypoint: ["/bin/sleep", "infinity"],
    User: NOBODY,
    StopSignal: "SIGKILL",
    Labels: containerLabels,
    HostConfig: {
      NetworkMode: "none",
      ReadonlyRootfs: true,
      CapDrop: ["ALL"],
      SecurityOpt: ["no-new-privileges"],
      LogConfig: { Type: "none" },
      // An engine that stops ends its containers. The task keeps running and needs its volumes, so this container starts again with the engine.
      RestartPolicy: { Name: "unless-stopped" },
      Mounts: [
        ...programs.map((path) => ({ Type: "bind", Source: path, Target: path, ReadOnly: true })),
        ...drafts.map(({ name, driver, options, labels }, at) => ({
          Type: "volume",
          Source: name,
          Target: targetOf(at),
          VolumeOptions: { NoCopy: true, Labels: labels, DriverConfig: { Name: driver, Options: options } },
        })),
      ],
    },
  };
}

function targetOf(at: number): string {
  return `/volumes/${at}`;
}
