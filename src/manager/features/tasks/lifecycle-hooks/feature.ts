/** Commands that run inside of each task after its start and before its stop. The manager checks them, and the agents run them. */
import { harmful, LIFECYCLE_HOOK } from "../../../../model/docker/docker-limits.js";
import { PRE_STOP_FAILURE_LABEL, pausesOnPreStop } from "../../../../model/hooks/early-pre-stop.js";
import {
  HOOK_KEYS,
  HOOK_LABEL,
  HOOK_LABELS,
  HookError,
  hasHooks,
  hookText,
  readHooks,
} from "../../../../model/hooks/lifecycle-hooks.js";
import { oneOf, serviceLabel } from "../../../../model/labels/label.js";
import { containerOf } from "../../../../model/workload.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { orInvalid } from "../../../calls/refusals.js";
import { CHOSEN, type ServiceWrite } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";

const PAUSE = harmful(
  "manager",
  `the label ${PRE_STOP_FAILURE_LABEL}`,
  "Docker's managers stop a task even if its pre_stop hook has failed",
);

export const LIFECYCLE_HOOKS: Feature = {
  labels: [
    ...HOOK_LABELS,
    // src/manager/orchestrator/pre-stop-gate.ts applies this label.
    serviceLabel(
      PRE_STOP_FAILURE_LABEL,
      "whether an update stops a task whose pre_stop has failed, which is the default, or pauses",
      oneOf("continue", "pause"),
    ),
  ],
  use: {
    byService: ({ spec }) => [hasHooks(spec?.task) && LIFECYCLE_HOOK, pausesOnPreStop(spec?.annotations) && PAUSE],
  },
  admission: [{ paths: CHOSEN, check: checkHooks }],
};

/** @throws StatusError (INVALID_ARGUMENT) */
function checkHooks({ spec, stored }: ServiceWrite): void {
  for (const key of HOOK_KEYS) {
    const text = hookText(spec.task, key);
    if (text === undefined || text === hookText(stored?.spec?.task, key)) continue;
    const where = `label ${HOOK_LABEL[key]}: `;
    const hooks = orInvalid(HookError, () => readHooks(text), where);
    if (!containerOf(spec.task) && hooks.some(({ privileged }) => privileged)) {
      throw invalidArgument(
        `${where}a hook cannot be privileged, because this service runs a process instead of a container; remove "privileged" from the hook`,
      );
    }
  }
}
