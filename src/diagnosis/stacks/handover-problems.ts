/** Finds an old service that a deployment stopped to hand its ports or volumes over, and never removed. It is pure. */

import { timestampMs } from "../../api/time.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import type { ServiceCase } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { serviceSubject, tsctl } from "../wording.js";
import { isBeingDeployed, wayBackNotes, wayBackOf } from "./stacks.js";

export function handoverProblem({ snapshot, service }: ServiceCase): Problem | undefined {
  const stack = stackOf(service) ?? "";
  if (!isStopped(service.spec) || isBeingDeployed(snapshot, stack)) return undefined;
  const wayBack = wayBackOf(snapshot, stack);
  const advice = `if that deployment has failed or was interrupted, deploy again with --prune${wayBack?.refusal ? "" : ", or roll the stack back"}`;
  return {
    ...problemAbout("handover-unfinished", serviceSubject(service), "handover"),
    severity: "warning",
    summary: "a deployment stopped this service to replace it with another service, and has not finished",
    cause: [advice, ...wayBackNotes(stack, wayBack)].join("; "),
    command: tsctl(wayBack?.services.length ? "stack rollback" : "stack history", stack),
    sinceMs: timestampMs(service.meta?.updatedAt),
  };
}
