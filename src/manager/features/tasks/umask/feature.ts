/** A container with a umask, which runs only on engines that apply it. */
import type { TaskSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { harmful } from "../../../../model/docker/docker-limits.js";
import { containerLabel } from "../../../../model/labels/label.js";
import { ENGINE_LABEL } from "../../../../model/labels/node-labels.js";
import { UMASK_LABEL } from "../../../../model/labels/spec-labels.js";
import { ACCESS_DEFAULTS_LEVEL, isBeforeRelease } from "../../../../model/nodes/levels.js";
import { parseUmask, UMASK_SINCE, umaskOf } from "../../../../model/umask.js";
import { containerOf } from "../../../../model/workload.js";
import type { Feature } from "../../../feature.js";
import type { NeededPlugin } from "../../../scheduler/plugins.js";

const WHAT = "a umask";

const NEW_ENGINE: NeededPlugin = {
  type: "Feature",
  name: "umask",
  isOn(description) {
    const version = description?.engine?.labels[ENGINE_LABEL]?.replace(/^docker /, "");
    // A node without an engine is refused for that reason.
    return version === undefined || !isBeforeRelease(version, UMASK_SINCE.engine);
  },
  advice: `a umask needs a node of tswarm with Docker Engine ${UMASK_SINCE.engine} or later; upgrade the engine, or run "umask" in the container's command instead`,
};

export const UMASK: Feature = {
  labels: [
    containerLabel(UMASK_LABEL, `the umask of its processes; needs Docker Engine ${UMASK_SINCE.engine}`, {
      form: "an octal number such as 027",
      parse: (text) => parseUmask(text) !== undefined,
    }),
  ],
  newSettings: [{ level: ACCESS_DEFAULTS_LEVEL, what: WHAT, isUsedBy: (spec) => hasUmask(spec?.task) }],
  use: {
    byService: ({ spec }) => hasUmask(spec?.task) && harmful("node", WHAT, "Docker's nodes start the task without it"),
  },
  plugin: ({ spec }) => hasUmask(spec) && NEW_ENGINE,
};

function hasUmask(task: TaskSpec | undefined): boolean {
  return umaskOf(containerOf(task)?.labels) !== undefined;
}
