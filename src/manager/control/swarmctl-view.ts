/**
 * Shows objects as SwarmKit's swarmctl needs them, and reads its changes. It panics on a task or service without a container, and on a network without
 * a driver's state. Pure.
 */
import type { Network, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec, type ServiceSpec, type TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { restoreRuntime, shownContainer } from "../../model/process/process-container.js";
import { containerOf } from "../../model/workload.js";
import { invalidArgument } from "../../rpc/status-error.js";

/** The flags of `swarmctl service update` that set something which only a container has. */
const CONTAINER_FLAGS: Readonly<Record<string, (container: ContainerSpec) => boolean>> = {
  "--tty": ({ tty }) => tty,
  "--open-stdin": ({ openStdin }) => openStdin,
  "--init": ({ init }) => init !== undefined,
  "--oom-score-adj": ({ oomScoreAdj }) => oomScoreAdj !== 0,
};

export function shownTask(task: Task): Task {
  return { ...task, spec: task.spec && withContainer(task.spec) };
}

export function shownService(service: Service): Service {
  const { spec } = service;
  return spec?.task ? { ...service, spec: { ...spec, task: withContainer(spec.task) } } : service;
}

/** A network has no driver's state until the leader has allocated it. */
export function shownNetwork(network: Network): Network {
  return { ...network, driverState: network.driverState ?? { name: "", options: {} } };
}

/**
 * Returns the specification that swarmctl means when it sends back a changed one: a process stays a process, unless it was given an image.
 * @throws StatusError (INVALID_ARGUMENT) for a setting that a process cannot have
 */
export function meantSpec(sent: ServiceSpec, stored: Service | undefined): ServiceSpec {
  const container = containerOf(sent.task);
  if (!sent.task || !container) return sent;
  const task = restoreRuntime(sent.task, stored?.spec?.task);
  if (containerOf(task)) return sent;
  const flag = Object.keys(CONTAINER_FLAGS).find((name) => CONTAINER_FLAGS[name]!(container));
  if (flag)
    throw invalidArgument(`${flag} is only for containers, and service ${sent.annotations?.name} runs processes`);
  return { ...sent, task };
}

function withContainer(task: TaskSpec): TaskSpec {
  return { ...task, runtime: { $case: "container", value: shownContainer(task) ?? ContainerSpec.fromPartial({}) } };
}
