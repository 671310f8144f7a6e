/** Finds the tasks whose containers are frozen by `docker pause`, and so still count as running. It is pure. */
import { hasEnded } from "../../model/task-states.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { reportsOf } from "../health-reports.js";
import { type Problem, problemAbout } from "../problem.js";
import { hostOf, onHost, serviceSubject, shownTaskName } from "../wording.js";

/** The id comes from a node, and goes into a command that two shells read. */
const CONTAINER_ID = /^[0-9a-f]{12}/;

export function frozenProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const frozen = reportsOf(snapshot).flatMap(([node, { frozenTasks }]) =>
    (frozenTasks?.ids ?? []).flatMap((id) => {
      const task = snapshot.tasks.get(id);
      return task?.nodeId === node.id && !hasEnded(task) ? { node, task } : [];
    }),
  );
  return [...Map.groupBy(frozen, ({ task }) => task.serviceId)].flatMap(([serviceId, own]): Problem | [] => {
    const service = snapshot.services.get(serviceId);
    const { node, task } = own[0]!;
    const [containerId] = CONTAINER_ID.exec(task.status?.runtimeStatus?.value.containerId ?? "") ?? [];
    if (!service || !containerId) return [];
    return {
      ...problemAbout("task-frozen", serviceSubject(service), "frozen"),
      severity: "warning",
      summary: own.length > 1 ? `${own.length} tasks are frozen` : "a task is frozen",
      cause: `the container of ${shownTaskName(snapshot, task)} on ${hostOf(snapshot, node.id)} is paused; the task counts as running, but answers nothing`,
      command: onHost(node, `docker unpause ${containerId}`),
    };
  });
}
