/** Builds a toolbox: a one-off task with an image of its own, in the network and process namespaces of a running task. */

import { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { HoldToolboxRequest } from "../../../../api/generated/tswarm/v1/one_off.js";
import { isClusterImage } from "../../../../model/images/cluster-images.js";
import { imageProblem, parseImage } from "../../../../model/images/image-reference.js";
import { isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { ONE_OFF_LABEL, TOOLBOX_OF_LABEL, taskLabel, toolboxTargetId } from "../../../../model/labels/task-label.js";
import { hostAccessOf } from "../../../../model/privileges/host-access.js";
import { ownerTaskId } from "../../../../model/sidecars.js";
import { containerOf } from "../../../../model/workload.js";
import { failedPrecondition, invalidArgument } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf } from "../../../calls/names.js";
import { existing } from "../../../calls/refusals.js";
import { hasEnded, stateOf, statusAt } from "../../../task-rules/task-life.js";
import { noSuchImage } from "../../images/cluster-images/admission.js";
import { findImage } from "../../images/cluster-images/records.js";
import { NO_LOG } from "./one-off-task.js";

/** When the host runs out of memory, the kernel kills the toolbox first. */
const OOM_SCORE_ADJUSTMENT = 1000;

/** The task is assigned at once: it needs no address, and a paused or drained node must take it. @throws StatusError */
export function toolboxTask(read: StoreReader, request: HoldToolboxRequest, id: string, nowMs: number): Task {
  const target = existing(read, "task", request.taskId);
  const container = checkTarget(read, target);
  const name = target.serviceAnnotations?.name ?? "";
  const serviceId = target.annotations?.labels[ONE_OFF_LABEL] ?? target.serviceId;
  const value = {
    ...imageOf(read, request, container),
    ...rightsOf(read, target, container),
    healthcheck: { test: ["NONE"] },
    // The engine has no init for a container that joins a PID namespace.
    init: false,
    oomScoreAdj: OOM_SCORE_ADJUSTMENT,
  };
  return Task.fromPartial({
    id,
    nodeId: target.nodeId,
    annotations: {
      name: `${name}.toolbox.${id}`,
      labels: { [ONE_OFF_LABEL]: serviceId, [TOOLBOX_OF_LABEL]: target.id },
    },
    serviceAnnotations: { name },
    status: statusAt(undefined, { state: TaskState.ASSIGNED, message: "assigned to the node of its target" }, nowMs),
    desiredState: TaskState.RUNNING,
    logDriver: NO_LOG,
    spec: { runtime: { $case: "container", value }, logDriver: NO_LOG },
  });
}

function checkTarget(read: StoreReader, target: Task): ContainerSpec {
  const refuse = (reason: string) => failedPrecondition(`task ${taskLabel(target)} ${reason}`);
  const container = containerOf(target.spec);
  if (!container) throw refuse("is not a container; omit --image to use the tools of its host");
  if (toolboxTargetId(target))
    throw refuse(
      "is itself a toolbox (a debugging container started with --image), so no toolbox can be attached to it; name a task of the service that you want to inspect",
    );
  if (stateOf(target) < TaskState.STARTING || hasEnded(target)) throw refuse("is not running");
  const node = read.get("node", target.nodeId);
  // Docker would run the image in namespaces of its own.
  if (isTswarmAgent(node?.description)) return container;
  throw failedPrecondition(
    `node ${hostnameOf(node)} does not support toolboxes, because it is a Docker Swarm node; to learn how to move a node to tswarm, run "tsctl migrate --help"`,
  );
}

/** As for a pre-start step, the service's credentials are used for an image from the same registry. */
function imageOf(
  read: StoreReader,
  { image, registryAuth }: HoldToolboxRequest,
  target: ContainerSpec,
): Pick<ContainerSpec, "image" | "pullOptions"> {
  const reference = parseImage(image);
  if (!reference) throw invalidArgument(`${JSON.stringify(image)} ${imageProblem(image)}`);
  if (isClusterImage(image)) {
    const stored = findImage(read, image);
    if (!stored) throw invalidArgument(noSuchImage(image));
    return { image: reference.digest ? image : `${image}@${stored.digest}`, pullOptions: undefined };
  }
  if (registryAuth !== "") return { image, pullOptions: { registryAuth } };
  return { image, pullOptions: reference.domain === parseImage(target.image)?.domain ? target.pullOptions : undefined };
}

/**
 * A toolbox has the engine's default capabilities, which every node allows. Where the target reaches its host, such as
 * by a bind mount or its network, they could do more there than the target may, so the toolbox gets the target's.
 */
function rightsOf(read: StoreReader, target: Task, container: ContainerSpec): Partial<ContainerSpec> {
  const owner = read.get("task", ownerTaskId(target) ?? "") ?? target;
  if (hostAccessOf(target) === undefined && hostAccessOf(owner) === undefined) return {};
  const { capabilityAdd, capabilityDrop, privileges } = container;
  return { capabilityAdd, capabilityDrop, privileges };
}
