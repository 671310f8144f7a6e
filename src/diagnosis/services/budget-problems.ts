/**
 * Finds the tasks that stay on a drained node, because stopping one more would exceed tswarm.max-unavailable. This
 * module is pure.
 */
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { BUDGET_LABEL, GROUP_LABEL, groupOf, hasBudget } from "../../model/budgets/budget-labels.js";
import { serviceName } from "../../operations/objects.js";
import { membersOn } from "../../operations/services/budgets.js";
import type { ServiceCase } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { hostOf, serviceSubject, shownTaskName, tsctl } from "../wording.js";

export function budgetProblems({ snapshot, service }: ServiceCase): readonly Problem[] {
  if (!hasBudget(service.spec)) return [];
  const others = groupOf(service.spec) === undefined ? "" : ` and of services with the same label ${GROUP_LABEL}`;
  const members = `the tasks of ${serviceName(service)}${others}`;
  const drained = [...snapshot.nodes.values()].filter(({ spec }) => spec?.availability === Availability.DRAIN);
  return drained.flatMap(({ id }): Problem | [] => {
    const budgetMember = membersOn(id, snapshot).find(({ task, wait }) => task.serviceId === service.id && wait);
    if (!budgetMember) return [];
    const host = hostOf(snapshot, id);
    return {
      ...problemAbout("budget-wait", serviceSubject(service), `budget/${id}`),
      severity: "warning",
      summary: `${shownTaskName(snapshot, budgetMember.task)} still runs on the drained node ${host}, so do not shut that node down`,
      cause: `the drain waits, so that enough members (${members}) stay available; ${budgetMember.wait}; the label ${BUDGET_LABEL} sets that limit; the drain continues by itself when enough members are running and healthy`,
      command: tsctl("service ps", serviceName(service)),
    };
  });
}
