/**
 * Passes anonymous volumes from one container to another, which mounts them by their names. An engine removes a volume only with the container that
 * it was created for, and only if no other container mounts it. So the others list such volumes in a label, and the last one removes them.
 */
import { ANONYMOUS_NAME } from "../../model/volumes/unpinned-data.js";
import type { AnonymousVolume } from "../runtime/contract.js";
import type { EngineClient } from "./engine-client.js";
import { ignoreGone, isStatus } from "./engine-error.js";

/** The names of the anonymous volumes that a container got from another one, separated by commas. */
const INHERITED_LABEL = "com.tswarm.inherited-volumes";

export interface EngineAnonymousVolume extends AnonymousVolume {
  readonly name: string;
}

export interface MountedContainer {
  readonly Image?: string;
  readonly Config: { readonly Labels?: Readonly<Record<string, string>> | null };
  readonly HostConfig?: { readonly Mounts?: readonly { readonly Source?: string }[] | null };
  readonly Mounts?: readonly { readonly Name?: string; readonly Source: string; readonly Destination: string }[] | null;
}

/** Lists the anonymous volumes of a container, its own and inherited ones; none when it no longer exists. @throws EngineError */
export async function anonymousVolumesOf(client: EngineClient, id: string): Promise<readonly EngineAnonymousVolume[]> {
  const container = await inspectMounts(client, id);
  return container ? anonymousVolumes(container) : [];
}

/** Returns the label of a container that mounts these volumes of another one. */
export function inheritedLabel(volumes: readonly EngineAnonymousVolume[]): Readonly<Record<string, string>> {
  return volumes.length === 0 ? {} : { [INHERITED_LABEL]: volumes.map(({ name }) => name).join() };
}

/** Removes the anonymous volumes of a removed container, except those that another container mounts. @throws EngineError */
export async function removeUnused(client: EngineClient, volumes: readonly EngineAnonymousVolume[]): Promise<void> {
  for (const { name } of volumes) {
    await client.json({ method: "DELETE", path: `/volumes/${name}` }).catch((error: unknown) => {
      if (!isStatus(error, 404, 409)) throw error;
    });
  }
}

/**
 * Keeps the anonymous volumes of an ended task whose container has to be removed early. They pass to a container that is never started, and that
 * counts as the task's from then on.
 * @param except the volume for whose sake the container is removed
 * @throws EngineError
 */
export async function keepAnonymousVolumes(client: EngineClient, id: string, except?: string): Promise<void> {
  const container = await inspectMounts(client, id);
  const volumes = container ? anonymousVolumes(container).filter(({ name }) => name !== except) : [];
  if (!container || volumes.length === 0) return;
  const mounts = volumes.map(({ name, target }) => ({ Type: "volume", Source: name, Target: target }));
  const body = {
    Image: container.Image,
    Entrypoint: ["true"],
    Labels: { ...container.Config.Labels, ...inheritedLabel(volumes) },
    HostConfig: { NetworkMode: "none", Mounts: mounts },
  };
  await client.json({ method: "POST", path: "/containers/create", body });
}

/** Returns undefined when the container no longer exists. @throws EngineError */
export function inspectMounts(client: EngineClient, id: string): Promise<MountedContainer | undefined> {
  return client.json<MountedContainer>({ path: `/containers/${id}/json` }).catch(ignoreGone);
}

/** Lists the anonymous volumes of an inspected container. This function is pure. */
export function anonymousVolumes({ Config, HostConfig, Mounts }: MountedContainer): readonly EngineAnonymousVolume[] {
  const inherited = Config.Labels?.[INHERITED_LABEL]?.split(",") ?? [];
  const isNamed = (name: string) => HostConfig?.Mounts?.some(({ Source }) => Source === name);
  return (Mounts ?? []).flatMap(({ Name: name = "", Source: path, Destination: target }) =>
    ANONYMOUS_NAME.test(name) && (inherited.includes(name) || !isNamed(name)) ? { name, path, target } : [],
  );
}
