/** Route checks, and the requests that wait until a new task passes them. They need no label, unless the service has no route. */

import type { Node, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { harmful } from "../../../../model/docker/docker-limits.js";
import { baselineOf } from "../../../../model/ingress/baseline.js";
import { inheritedResult } from "../../../../model/ingress/check-history.js";
import { resultsLabel } from "../../../../model/ingress/check-results.js";
import { hostlessCheck } from "../../../../model/ingress/hostless-checks.js";
import { checkLabel, HTTP_CHECK_LABEL, hasHostlessCheck } from "../../../../model/ingress/http-routes.js";
import { taskTarget } from "../../../../model/ingress/http-targets.js";
import { isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { CHECK_RESULTS_LABEL } from "../../../../model/labels/task-label.js";
import { createdMs } from "../../../../model/task-states.js";
import type { StoreReader } from "../../../../store/tables.js";
import { serviceName } from "../../../calls/names.js";
import type { Feature } from "../../../feature.js";
import { isMadeByUpdate } from "../../../orchestrator/task-marks.js";
import { activeDeployment } from "../../stacks/deployments/records.js";
import { betweenTasksUntilMs, serviceState } from "../holds/between-tasks.js";
import { RequestHolds } from "../holds/request-holds.js";
import { routeTable } from "../route-table.js";
import { ingressSettings } from "../settings.js";
import { checkRequests } from "./requests.js";
import { STRICT_CHECKS } from "./strictness.js";

const UNCHECKED = harmful("node", `the label ${HTTP_CHECK_LABEL} without a host`, "Docker asks no task for a page");
const HOSTLESS_CHECKS = { type: "Feature", name: UNCHECKED.what } as const;

export const ROUTE_CHECKS: Feature = {
  leader({ store }) {
    const holds = new RequestHolds(store);
    return { holds, start: () => holds.start(), stop: async () => holds.stop() };
  },
  use: {
    byService({ spec }) {
      if (hasHostlessCheck(spec?.annotations?.labels)) return UNCHECKED;
      const label = checkLabel(spec?.annotations?.labels);
      return label !== undefined && harmful("node", `the label ${label}`, "Docker routes no HTTP requests to tasks");
    },
  },
  plugin: (task) =>
    taskTarget(task) !== undefined && hasHostlessCheck(task.serviceAnnotations?.labels) && HOSTLESS_CHECKS,
  tasks: { firstCheckResults, strictChecks: STRICT_CHECKS },
};

function firstCheckResults(read: StoreReader, task: Task, node: Node): Readonly<Record<string, string>> | undefined {
  const service = taskTarget(task) && read.get("service", task.serviceId);
  if (!service || !isTswarmAgent(node.description)) return undefined;
  if (!ingressSettings(read).isEnabled && !hostlessCheck(service.spec)) return undefined;
  // If another service holds a route, the node's first row corrects this.
  const { routes } = routeTable(read, [service]);
  const requests = checkRequests([service], routes, STRICT_CHECKS.servicesIn(read)).get(service.id) ?? [];
  const others = read.find("task", "service", service.id);
  const { baseline, restores } = activeDeployment(read, stackOf(service)) ?? {};
  const isBetweenTasks = isMadeByUpdate(task) || betweenTasksUntilMs(serviceState(read, service)) > createdMs(task);
  const label = resultsLabel(
    requests.map((request) => {
      const before = baselineOf(baseline, serviceName(service), request);
      // A rollback may return to a version that never had the page.
      const counted = before && restores ? { ...before, goodStatus: 0 } : before;
      return inheritedResult(request, task, others, counted, isBetweenTasks);
    }),
  );
  return label === undefined ? undefined : { [CHECK_RESULTS_LABEL]: label };
}
