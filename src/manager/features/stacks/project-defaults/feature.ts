/** Guards the projects of `tsctl up` that have the new defaults, which a Docker leader would carry out wrongly. */
import { harmful } from "../../../../model/docker/docker-limits.js";
import { internalLabel } from "../../../../model/labels/label.js";
import {
  DEFAULTS_KEY,
  DEFAULTS_LABEL,
  hasNewDefaults,
  NEW_DEFAULTS,
} from "../../../../model/stacks/project-defaults.js";
import type { Feature } from "../../../feature.js";

export const PROJECT_DEFAULTS: Feature = {
  labels: [internalLabel(DEFAULTS_LABEL, "service")],
  use: {
    byService: ({ spec }) =>
      hasNewDefaults(spec) && harmful("manager", `${DEFAULTS_KEY}: ${NEW_DEFAULTS}`, "Docker verifies no release"),
  },
};
