/** Tells that a cluster is a rehearsal, which explains why its tasks reach nothing outside. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ALLOW_LABEL, confinementObstacle, rehearsalOf } from "../../model/rehearsal.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Cause, ServiceCase } from "../facts.js";
import { updateService } from "../next-step.js";
import { type NextStep, type Problem, problemAbout } from "../problem.js";
import { CLUSTER } from "../wording.js";

export function rehearsalProblem({ tasks }: ClusterSnapshot): Problem | undefined {
  const task = [...tasks.values()].find((one) => rehearsalOf(one) !== undefined);
  if (!task) return undefined;
  return {
    ...problemAbout("rehearsal", CLUSTER, "rehearsal"),
    severity: "warning",
    summary: "this cluster is a rehearsal",
    cause:
      "a rehearsal is a test copy of a cluster, which sends no notifications and orders no certificates; its tasks can connect to outside hosts only if you allow that for their service",
    command: allowCommand(rehearsalOf(task)!, "SERVICE"),
  };
}

/** Explains a pending task that cannot be confined. */
export function rehearsalCause({ service }: ServiceCase, task: Task): Cause | undefined {
  const obstacle = confinementObstacle(task);
  if (obstacle === undefined) return undefined;
  const text = `this cluster is a rehearsal (a test copy), and a rehearsal does not allow ${obstacle}; the suggested command allows that, but the service can then use production's secrets on outside systems`;
  return { text, command: allowCommand(rehearsalOf(task)!, serviceName(service)) };
}

function allowCommand(clusterId: string, service: string): NextStep {
  return updateService(service, "--label-add", `${ALLOW_LABEL}=${clusterId}`);
}
