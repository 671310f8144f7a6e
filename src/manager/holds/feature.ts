/** A migration's hold (src/model/volumes/volume-hold.ts) is no version of a service: a rollback leads past it, to the user's last version. */
import { PREVIOUS_SPECS_KIND } from "../../model/volumes/volume-hold.js";
import type { Feature } from "../feature.js";
import { afterHoldChange, restorePreviousSpecs, rollbackSpec } from "./previous-specs.js";

export const HOLDS: Feature = {
  hiddenKinds: PREVIOUS_SPECS_KIND,
  admission: [
    { paths: ["update"], apply: (service, { stored }) => afterHoldChange(stored!, service) },
    {
      paths: ["rollback"],
      prepare: async ({ spec, stored, context }) => ({
        spec: context.store.view((read) => rollbackSpec(spec, stored!, read)),
      }),
    },
  ],
  leader: ({ store }) => ({ adopt: () => restorePreviousSpecs(store) }),
};
