/** `systempaths=unconfined` lifts the masks from /proc and /sys. SwarmKit has no field for it, so it is a label. */
import { SYSTEM_PATHS_LABEL } from "../labels/spec-labels.js";

export function unmasksSystemPaths(labels: Readonly<Record<string, string>> | undefined): boolean {
  return labels?.[SYSTEM_PATHS_LABEL] === "unconfined";
}
