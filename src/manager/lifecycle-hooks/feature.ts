/** Commands that run inside of each task after its start and before its stop. The manager checks them, and the agents run them. */
import { LIFECYCLE_HOOK } from "../../model/docker-limits.js";
import {
  HOOK_KEYS,
  HOOK_LABEL,
  HOOK_LABELS,
  HookError,
  hasHooks,
  hookText,
  readHooks,
} from "../../model/lifecycle-hooks.js";
import { containerOf } from "../../model/workload.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { CHOSEN, type ServiceWrite } from "../control/hooks.js";
import type { Feature } from "../feature.js";
import { orInvalid } from "../refusals.js";

export const LIFECYCLE_HOOKS: Feature = {
  labels: HOOK_LABELS,
  use: { capability: "lifecycle-hooks", byService: ({ spec }) => hasHooks(spec?.task) && LIFECYCLE_HOOK },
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
      throw invalidArgument(`${where}privileged is for containers, and this service runs a process`);
    }
  }
}
