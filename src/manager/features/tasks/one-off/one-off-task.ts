/** Builds a one-off task. It belongs to no service, so nothing counts it, replaces it or sends it traffic. Its command is never stored. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { TaskSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  HealthConfig,
  type Mount,
  Mount_Type as MountType,
  TaskState,
} from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { SOCKET_MARK_LABEL } from "../../../../model/docker/docker-socket.js";
import { ONE_OFFS } from "../../../../model/labels/node-labels.js";
import { EXISTING_VOLUMES_LABEL, ONE_OFF_LABEL } from "../../../../model/labels/task-label.js";
import { taskAnnotations } from "../../../../model/network/allow-list-labels.js";
import { ALLOW_TO_LABEL } from "../../../../model/network/allow-lists.js";
import { isProcessLabel, withoutLabelEntries } from "../../../../model/process/process-labels.js";
import { ALLOW_LABEL } from "../../../../model/rehearsal.js";
import { ownerName } from "../../../../model/sidecars.js";
import {
  hasProjectFiles,
  mountAt,
  PROJECT_FILES_LABEL,
  projectMounts,
} from "../../../../model/stacks/project-files.js";
import { JOINED_LABEL } from "../../../../model/volumes/joined-volumes.js";
import { PIN_LABEL } from "../../../../model/volumes/volume-directories.js";
import { PER_NODE, tasksAtOnce, VOLUME_SCOPE_LABEL } from "../../../../model/volumes/volume-use.js";
import { processRuntime, readWorkload } from "../../../../model/workload.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, serviceName } from "../../../calls/names.js";
import { newTask, specOf } from "../../../orchestrator/new-task.js";
import { hasPlugin } from "../../../scheduler/plugins.js";
import { oneOffMounts, projectRunMounts } from "./mounts.js";

export interface OneOffOptions {
  readonly id: string;
  readonly skipsEntrypoint: boolean;
  readonly nowMs: number;
  /** Set for a service of a Compose project. */
  readonly inProject?: { readonly sharesVolumes: boolean; readonly hasCommand?: boolean | undefined };
}

/** Of tswarm's service labels, only these apply. The others give a task routes, ports, backups or a group. */
const KEPT_LABELS: readonly string[] = [PIN_LABEL, ALLOW_LABEL, ALLOW_TO_LABEL, SOCKET_MARK_LABEL, JOINED_LABEL];
/** A process keeps its namespaces open with this, and the command is run in them. */
const WAIT = ["/bin/sh", "-c", "PATH=/usr/bin:/bin exec sleep infinity"];
/** The output goes to the caller alone: a console shows data that does not belong in a log. */
export const NO_LOG = { name: "none", options: {} };

/** @returns the task, and what its user should know of it @throws StatusError (FAILED_PRECONDITION) */
export function oneOffTask(
  read: StoreReader,
  service: Service,
  { id, skipsEntrypoint, nowMs, inProject }: OneOffOptions,
): { readonly task: Task; readonly notes: readonly string[] } {
  const name = serviceName(service);
  const plan = inProject
    ? projectRunMounts(read, service, inProject.sharesVolumes, inProject.hasCommand)
    : oneOffMounts(read, service);
  const { mounts, nodeId, existing, notes } = plan;
  checkNodes(read, nodeId);
  const spec = specOf(service);
  const { placement, resources } = spec;
  const labels = {
    ...plan.labels,
    [ONE_OFF_LABEL]: service.id,
    ...(existing.length > 0 && { [EXISTING_VOLUMES_LABEL]: existing.join() }),
  };
  const serviceLabels = Object.entries(taskAnnotations(service.spec?.annotations)?.labels ?? {}).filter(
    ([label]) => !label.startsWith("tswarm.") || KEPT_LABELS.includes(label),
  );
  const scope = service.spec?.annotations?.labels[VOLUME_SCOPE_LABEL];
  // Where each node has its own copy of a volume, the task must not pin one of them.
  if (inProject && (scope === PER_NODE || tasksAtOnce(service.spec) === undefined))
    serviceLabels.push([VOLUME_SCOPE_LABEL, PER_NODE]);
  const task: Task = {
    ...newTask(service, { id, slot: 0, nodeId, desiredState: TaskState.RUNNING }, nowMs),
    serviceId: "",
    specVersion: undefined,
    jobIteration: undefined,
    endpoint: undefined,
    annotations: { name: `${name}.run.${id}`, labels, indices: [] },
    serviceAnnotations: { name, labels: Object.fromEntries(serviceLabels), indices: [] },
    logDriver: NO_LOG,
    spec: {
      ...spec,
      runtime: oneOffRuntime(service, mounts, skipsEntrypoint),
      logDriver: NO_LOG,
      // It runs beside the service's tasks, for which there may be just enough room.
      resources: resources && { ...resources, reservations: undefined },
      placement: placement && { ...placement, maxReplicas: 0 },
      networks: spec.networks.map((network) => ({ ...network, aliases: [], addresses: [] })),
    },
  };
  return { task, notes };
}

function oneOffRuntime(service: Service, mounts: readonly Mount[], skipsEntrypoint: boolean): TaskSpec["runtime"] {
  const spec = specOf(service);
  const workload = readWorkload(spec);
  const refuse = (reason: string) => failedPrecondition(`service ${serviceName(service)} ${reason}`);
  if (workload.kind === "other") throw refuse("runs neither containers nor processes");
  // A network of its own would let it past the VPN or the firewall of that service.
  if (ownerName(spec))
    throw refuse(
      `runs in the network of service ${ownerName(spec)}, which a one-off task cannot share; to run a command in a running task, use "tsctl exec" instead`,
    );
  const common = { mounts, hostname: "", stopSignal: "", healthcheck: HealthConfig.fromPartial({ test: ["NONE"] }) };
  if (workload.kind === "process") {
    return processRuntime({ ...workload.spec, ...common, command: WAIT, env: withoutLabelEntries(workload.spec.env) });
  }
  // Proxies find containers by their labels, and must not find this one.
  const labels = Object.entries(workload.spec.labels).filter(
    ([label]) => label.startsWith("com.tswarm.") && !isProcessLabel(label),
  );
  if (hasProjectFiles(workload.spec)) {
    // The empty stand-in for a volume gets no files.
    const kept = projectMounts(workload.spec).filter(({ target }) => mountAt(mounts, target)?.type !== MountType.TMPFS);
    labels.push([PROJECT_FILES_LABEL, JSON.stringify(kept)]);
  }
  // An entrypoint of one empty word replaces that of the image with none.
  const command = skipsEntrypoint ? [""] : workload.spec.command;
  return {
    $case: "container",
    value: { ...workload.spec, ...common, labels: Object.fromEntries(labels), command, args: [] },
  };
}

/** Says what the scheduler would only call a missing plugin. @param nodeId empty for any node */
function checkNodes(read: StoreReader, nodeId: string): void {
  const nodes = read.all("node").filter(({ id }) => nodeId === "" || id === nodeId);
  if (nodes.some(({ description }) => hasPlugin(ONE_OFFS, description))) return;
  const refusal =
    nodes.length === 1
      ? `node ${hostnameOf(nodes[0])} does not support one-off tasks, because it`
      : "no node supports one-off tasks, because each node";
  throw failedPrecondition(
    `${refusal} is a Docker Swarm node; to learn how to move a node to tswarm, run "tsctl migrate --help"`,
  );
}
