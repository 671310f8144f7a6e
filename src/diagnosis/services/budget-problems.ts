/**
 * Finds the tasks that stay on a drained node, because stopping one more would exceed tswarm.max-unavailable. This
 * module is pure.
 */
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { BUDGET_LABEL, GROUP_LABEL, groupOf, hasBudget } from "../../model/budgets/budget-labels.js";
import { MAY_BE_AWAY } from "../../model/status/update-report.js";
import { serviceName } from "../../operations/objects.js";
import { membersOn } from "../../operations/services/budgets.js";
import type { ServiceCase } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { hostOf, serviceSubject, shownTaskName, tsctl } from "../wording.js";

/** The end of the reason for a wait. Stored statuses have those words, so they are changed only here. */
const LIMIT = new RegExp(`, and only (\\d+) member(s?) ${MAY_BE_AWAY}$`);

export function budgetProblems({ snapshot, service }: ServiceCase): readonly Problem[] {
  if (!hasBudget(service.spec)) return [];
  const others = groupOf(service.spec) === undefined ? "" : ` and of services with the same label ${GROUP_LABEL}`;
  const plainLimit = `; the label ${BUDGET_LABEL} allows only $1 task$2 of ${serviceName(service)}${others} to be down at a time`;
  const drained = [...snapshot.nodes.values()].filter(({ spec }) => spec?.availability === Availability.DRAIN);
  return drained.flatMap(({ id }): Problem | [] => {
    const budgetMember = membersOn(id, snapshot).find(({ task, wait }) => task.serviceId === service.id && wait);
    if (!budgetMember?.wait) return [];
    const host = hostOf(snapshot, id);
    return {
      ...problemAbout("budget-wait", serviceSubject(service), `budget/${id}`),
      severity: "warning",
      summary: `${shownTaskName(snapshot, budgetMember.task)} still runs on the drained node ${host}, so do not shut that node down`,
      cause: `the drain waits, because ${budgetMember.wait.replace(LIMIT, plainLimit)}; the drain continues by itself when enough tasks are running and healthy`,
      command: tsctl("service ps", serviceName(service)),
    };
  });
}
