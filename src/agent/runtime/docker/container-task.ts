/** Reads a task of the runtime "container" into plain data. */

import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { RestartPolicy_RestartCondition as Restart } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { parseImage } from "../../../model/images/image-reference.js";
import { namedImages } from "../../../model/images/service-images.js";
import { NODE_LABEL, PULL_LABEL, TASK_LABEL, TASK_NAME_LABEL } from "../../../model/labels/spec-labels.js";
import { HOSTNAME_LABEL, taskLabel, taskName, toolboxTargetId } from "../../../model/labels/task-label.js";
import { isLanNetwork } from "../../../model/network/lan-networks.js";
import { networkOfNode, nodeLocalDriver, predefinedNetwork } from "../../../model/network/node-local-networks.js";
import { readHostPrivileges } from "../../../model/privileges/host-privileges.js";
import { SECRETS_FOLDER } from "../../../model/process/process-rules.js";
import { keptHostname } from "../../../model/stacks/kept-hostname.js";
import { isProjectPart, projectFilesProblem } from "../../../model/stacks/project-files.js";
import { resourceLimits, stopGraceMs } from "../../../model/task-limits.js";
import { containerOf } from "../../../model/workload.js";
import type { ImageRequest } from "../../images/image-store.js";
import { type PayloadFile, TaskError } from "../contract.js";
import { readPayloadFiles } from "../process/payload-files.js";
import { readSecretVariables, type SecretVariable } from "../secret-values.js";
import type { ContainerNetwork } from "./container-config.js";

export interface ContainerTask {
  readonly task: Task;
  readonly spec: ContainerSpec;
  /** The name by which messages refer to the task, such as "web.1". */
  readonly label: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly network: ContainerNetwork;
  /** The container's own image, and those that it mounts. */
  readonly images: readonly ImageRequest[];
  readonly payloads: readonly PayloadFile[];
  readonly secretVariables?: readonly SecretVariable[];
  readonly stopSignal: string;
  readonly stopGraceMs: number;
  readonly memoryLimitBytes: number;
}

export const SERVICE_ID_LABEL = "com.docker.swarm.service.id";

const POLICIES: readonly ImageRequest["policy"][] = ["always", "missing", "never"];
/** The folders of files without an absolute path. As in Docker, such a config is in the root folder. */
const FOLDERS = { secret: SECRETS_FOLDER, config: "/" };

/** Reads and checks a task. @throws TaskError when its specification can never run */
export function readContainerTask(task: Task, nodeId: string): ContainerTask {
  const label = taskLabel(task);
  const fail = (reason: string): never => {
    throw new TaskError(`${label}: ${reason}`, true);
  };
  if (!/^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$/.test(task.id)) fail(`invalid task ID ${JSON.stringify(task.id)}`);
  const spec = containerOf(task.spec) ?? fail("not a task of runtime container");
  if (spec.image === "") fail("the service has no image");
  const { problem } = readHostPrivileges(spec.labels);
  if (problem !== undefined) fail(problem);
  const unsupported = networkProblem(task) ?? projectFilesProblem(spec);
  if (unsupported !== undefined) fail(unsupported);
  // Other configs are for the engine itself, which accepts them on Windows only.
  const fileConfigs = spec.configs.filter(({ target }) => target?.$case !== "runtime");
  const fileSecrets = spec.secrets.filter((one) => !isProjectPart(one));
  const name = taskName(task);
  const hostname = keptHostname(task);
  return {
    task,
    spec,
    label,
    name,
    labels: {
      "com.docker.swarm.task": "",
      [TASK_LABEL]: task.id,
      [TASK_NAME_LABEL]: name,
      "com.docker.swarm.node.id": task.nodeId,
      [SERVICE_ID_LABEL]: task.serviceId,
      "com.docker.swarm.service.name": task.serviceAnnotations?.name ?? "",
      [NODE_LABEL]: nodeId,
      ...(hostname && { [HOSTNAME_LABEL]: hostname }),
    },
    network: toolboxTargetId(task) ? "target" : (networkOfNode(task) ?? "sandbox"),
    images: imagesOf(spec),
    payloads: readPayloadFiles(fileSecrets, fileConfigs, fail, FOLDERS),
    secretVariables: readSecretVariables(task, fail),
    stopSignal: spec.stopSignal,
    stopGraceMs: Math.max(0, stopGraceMs(task.spec)),
    memoryLimitBytes: resourceLimits(task.spec).memoryBytes,
  };
}

/** Whether the task's exit status is its result: it belongs to a job, or is never restarted. */
export function runsOnce({ jobIteration, spec }: Task): boolean {
  return jobIteration !== undefined || spec?.restart?.condition === Restart.NONE;
}

/** Names a use of networks that only Docker's nodes support, and that Docker's scheduler sends here all the same. */
function networkProblem({ networks }: Task): string | undefined {
  const local = networks.find(({ network }) => nodeLocalDriver(network) && !isLanNetwork(network?.spec))?.network;
  if (!local) return undefined;
  const name = local.spec?.annotations?.name;
  if (!predefinedNetwork(local))
    return `network ${name} has the driver ${nodeLocalDriver(local)}, which tswarm does not support`;
  return networks.length > 1
    ? `a task on network ${name} cannot also join other networks, or publish ports in ingress mode`
    : undefined;
}

/** Lists the images to pull. Credentials are passed on only for images from the registry that they belong to. */
export function imagesOf(spec: ContainerSpec): ImageRequest[] {
  const { image, labels, pullOptions } = spec;
  const policy = POLICIES.find((one) => one === labels[PULL_LABEL]) ?? "missing";
  const domain = parseImage(image)?.domain;
  return namedImages(spec).map((one) => ({
    image: one,
    auth: parseImage(one)?.domain === domain ? (pullOptions?.registryAuth ?? "") : "",
    policy,
  }));
}
