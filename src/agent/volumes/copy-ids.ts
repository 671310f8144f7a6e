/** Tells a volume's directory from others of the same name, on this host or another. */
import { stat } from "node:fs/promises";
import { LOCAL_DRIVER, type Volume } from "./contract.js";

/** Returns the ids by name. A volume has none if its data is elsewhere, or its file system has no times of creation. */
export async function copyIds(volumes: readonly Volume[]): Promise<ReadonlyMap<string, string>> {
  const ids = new Map<string, string>();
  for (const { name, driver, options, mountpoint } of volumes) {
    if (driver !== LOCAL_DRIVER || Object.keys(options).length > 0) continue;
    const found = await stat(mountpoint, { bigint: true }).catch(() => undefined);
    if (found?.birthtimeNs) ids.set(name, `${found.ino}@${found.birthtimeNs}`);
  }
  return ids;
}
