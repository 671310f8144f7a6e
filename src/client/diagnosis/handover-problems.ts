/** Finds a service that a deployment has stopped for its successor, and then left behind. This module is pure. */
import { timestampMs } from "../../api/time.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { isStopped } from "../../model/stopped-service.js";
import type { ServiceCase } from "./facts.js";
import type { Problem } from "./problem.js";
import { serviceSubject, tsctl } from "./wording.js";

export function handoverProblems({ service }: ServiceCase): readonly Problem[] {
  if (!isStopped(service.spec)) return [];
  return [
    {
      kind: "handover-unfinished",
      key: `service/${service.id}/handover`,
      severity: "warning",
      subject: serviceSubject(service),
      summary: "a deployment has stopped it for its successor, and has not finished",
      cause: "if that deployment has failed or was interrupted, deploy again with --prune, or roll the stack back",
      command: tsctl("stack history", service.spec?.annotations?.labels[STACK_LABEL] ?? ""),
      sinceMs: timestampMs(service.meta?.updatedAt),
    },
  ];
}
