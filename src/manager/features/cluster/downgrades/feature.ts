/** Tells `tsctl upgrade` which settings in use an older release would ignore. */
import { DowngradesService } from "../../../../api/generated/tswarm/v1/downgrades.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature } from "../../../feature.js";

export const DOWNGRADES: Feature = {
  rpcs: [
    {
      definition: DowngradesService,
      callers: "users",
      reads: ["check"],
      onLeader: (_, context) =>
        unaryService(DowngradesService, context, {
          check: async () => ({ settings: [] }),
        }),
    },
  ],
};
