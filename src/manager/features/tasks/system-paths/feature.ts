/** A container with `systempaths=unconfined`. */
import { unmasksSystemPaths } from "../../../../model/privileges/system-paths.js";
import { containerOf } from "../../../../model/workload.js";
import type { Feature } from "../../../feature.js";

export const SYSTEM_PATHS: Feature = {
  use: {
    capability: "system-paths",
    // An older agent would leave the masks on /proc and /sys.
    byTask: ({ spec }) => unmasksSystemPaths(containerOf(spec)?.labels),
    ofTask: { what: "systempaths=unconfined", remedy: "remove it from security_opt" },
  },
};
