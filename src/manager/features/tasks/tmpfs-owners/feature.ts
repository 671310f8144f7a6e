/** A tmpfs that belongs to another user than root. */
import { OWNED_TMPFS } from "../../../../model/docker/docker-limits.js";
import { hasOwnedTmpfs } from "../../../../model/tmpfs-options.js";
import { readWorkload } from "../../../../model/workload.js";
import type { Feature } from "../../../feature.js";

export const TMPFS_OWNERS: Feature = {
  use: {
    byService: ({ spec }) => hasOwnedTmpfs(readWorkload(spec?.task).settings.mounts) && OWNED_TMPFS,
  },
};
