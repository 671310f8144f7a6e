/** Decides which of a node's stores has a volume, or is to have it. Pure. */
import { LOCAL_DRIVER, type VolumeDraft, VolumeError } from "./contract.js";

export type VolumeStoreKind = "folder" | "engine";

export interface StoreFacts {
  /** Whether the node has an engine, even one that does not answer at present. */
  readonly hasEngine: boolean;
  /** Returns whether there is a volume of this name in the node's own folder. */
  readonly isInFolder: (name: string) => boolean;
}

/**
 * Chooses the store of a volume. A name refers to one volume of the node: one in its own folder takes precedence, whatever the engine has.
 * @param isForTask whether the volume is removed with a task if it has no name
 * @throws VolumeError when there can be no such volume on this node
 */
export function chooseVolumeStore(
  draft: VolumeDraft,
  { hasEngine, isInFolder }: StoreFacts,
  isForTask = false,
): VolumeStoreKind {
  const { name, driver, options } = draft;
  const isLocal = driver === "" || driver === LOCAL_DRIVER;
  if (name !== "" && isInFolder(name)) {
    if (isLocal) return "folder";
    throw new VolumeError(
      `create ${name}: the node already has a volume of this name with the driver ${LOCAL_DRIVER}; to use the driver ${driver}, choose another name`,
      "refused",
    );
  }
  const isPlain = isLocal && Object.keys(options).length === 0;
  if (isPlain && ((name === "" && isForTask) || !hasEngine)) return "folder";
  if (hasEngine) return "engine";
  const what = isLocal ? `volume options (${Object.keys(options).join(", ")})` : `the volume driver ${driver}`;
  throw new VolumeError(
    `create ${name || "volume"}: ${what} need${isLocal ? "" : "s"} a Docker Engine, and this node has none; install Docker on the node, or use a local volume without options`,
    "refused",
  );
}
