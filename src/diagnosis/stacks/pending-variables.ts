/** Finds the projects whose stored variables have changed since their last `up`. This module is pure. */
import { timestampMs } from "../../api/time.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { namedSubject, tsctl } from "../wording.js";
import { isBeingDeployed, servicesOfStack } from "./stacks.js";

export function pendingVariables(snapshot: ClusterSnapshot): readonly Problem[] {
  return (snapshot.variables ?? []).flatMap(({ project, variables }): Problem | [] => {
    const pending = variables.filter(({ isPending }) => isPending);
    if (pending.length === 0 || servicesOfStack(snapshot, project).length === 0) return [];
    if (isBeingDeployed(snapshot, project)) return [];
    const names = nameList(pending.map(({ name }) => name));
    const review = tsctl("env ls -p", project);
    return {
      ...problemAbout("variables-pending", namedSubject("stack", project), "variables"),
      severity: "warning",
      summary: `the change of ${pending.length === 1 ? "variable" : "variables"} ${names} has not been deployed yet`,
      cause: `"tsctl env" only stores a change, and running tasks keep their old values; first review the variables with "${review}"; then deploy them with "${tsctl("up -p", project)}" in the project's folder`,
      command: review,
      sinceMs: Math.min(...pending.map(({ time }) => timestampMs(time))),
    };
  });
}
