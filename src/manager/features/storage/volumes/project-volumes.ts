/** Finds the volumes that are folders of Compose projects, which are deleted only by name, also after `tsctl down`. */
import { PATHS_CONFIG_SUFFIX, pathsConfigName, volumeName } from "../../../../model/stacks/project-volumes.js";
import { recordIn } from "../../../../model/stacks/record-config.js";
import type { StoreReader } from "../../../../store/tables.js";
import { PINS } from "./records.js";

export function projectVolumes(read: StoreReader): readonly string[] {
  // The config of a stack with a long name has a hash in its place.
  const stacks = new Map(
    PINS.all(read)
      .flatMap(({ name }) => [...name.matchAll(/_(?:dir|home)(?:--|$)/g)].map(({ index }) => name.slice(0, index)))
      .map((stack) => [pathsConfigName(stack), stack]),
  );
  return read.all("config").flatMap((config) => {
    const name = config.spec?.annotations?.name ?? "";
    if (!name.endsWith(PATHS_CONFIG_SUFFIX)) return [];
    const stack = stacks.get(name) ?? name.slice(0, -PATHS_CONFIG_SUFFIX.length);
    return recordIn(config)?.paths?.paths.map((path) => volumeName(stack, path.name)) ?? [];
  });
}
