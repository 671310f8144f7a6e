/** Refuses settings that a specification can hold, but that no node would apply. Earlier releases stored them, so only new ones are refused. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  EndpointSpec_ResolutionMode as Mode,
  type ServiceSpec,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  Mount_Type as MountType,
  PortConfig_PublishMode as PublishMode,
  Privileges_SeccompOpts_SeccompMode as SeccompMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { socketProblems } from "../../../model/docker-socket.js";
import { algorithmOf } from "../../../model/load-balancing.js";
import { predefinedNetwork } from "../../../model/node-local-networks.js";
import { SANDBOX_SYSCTLS, sysctlPath } from "../../../model/sandbox-sysctls.js";
import { containerOf } from "../../../model/workload.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../store/tables.js";
import { spreadLabels } from "../../scheduler/label-tree.js";

/**
 * Validates that every setting takes effect.
 * @param stored the service as it is, which may keep what it has and be rolled back; undefined for a new one
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkEffect(spec: ServiceSpec, stored: Service | undefined, read: StoreReader): void {
  const problems = problemsOf(spec, read);
  if (problems.length === 0) return;
  const known = [stored?.spec, stored?.previousSpec].flatMap((one) => (one ? problemsOf(one, read) : []));
  const fresh = problems.find((problem) => !known.includes(problem));
  if (fresh !== undefined) throw invalidArgument(fresh);
}

/** Lists the settings that have no effect, each in one line. */
export function problemsOf(spec: ServiceSpec, read: StoreReader): readonly string[] {
  return [...ofNetworks(spec, read), ...ofAlgorithm(spec), ...ofTask(spec), ...socketProblems(spec)];
}

function* ofNetworks({ task, networks: older, endpoint }: ServiceSpec, read: StoreReader): Iterable<string> {
  const attachments = task?.networks.length ? task.networks : older;
  const ports = endpoint?.ports ?? [];
  let local: string | undefined;
  // A port in ingress mode puts the tasks on the ingress network, which is never internal.
  let isCutOff = attachments.length > 0 && ports.every(({ publishMode }) => publishMode === PublishMode.HOST);
  for (const { target, aliases, addresses, driverAttachmentOpts } of attachments) {
    const network = read.get("network", target) ?? read.find("network", "name", nameKey(target))[0];
    const of = `TaskSpec: network ${network?.spec?.annotations?.name ?? target}`;
    const predefined = predefinedNetwork(network);
    local ??= predefined;
    if (!network?.spec?.internal) isCutOff = false;
    for (const alias of predefined ? aliases : [])
      yield `${of} has no service discovery, so the alias ${alias} has no effect`;
    for (const address of addresses) yield `${of}: the static address ${address} is not supported: use an alias`;
    for (const option of Object.keys(driverAttachmentOpts)) {
      yield `${of}: the driver option ${option} has no effect in this version of tswarm: remove it`;
    }
  }
  if (local === undefined) yield* ofSysctls(containerOf(task)?.sysctls ?? {});
  for (const { publishMode, publishedPort, targetPort } of ports) {
    if (publishMode !== PublishMode.HOST) continue;
    if (local === "host" && publishedPort !== 0 && publishedPort !== targetPort) {
      yield `EndpointSpec: on network host, port ${targetPort} cannot be published as ${publishedPort}: the container listens on the node's own ports`;
    }
    if (local === undefined && publishedPort === 0) {
      yield `EndpointSpec: port ${targetPort} in host mode needs a published port: one is assigned automatically only on network bridge`;
    }
    if (isCutOff) {
      yield `EndpointSpec: port ${targetPort} cannot be published in host mode: all networks of the service are internal: add one that is not, or use ingress mode`;
    }
  }
}

function* ofAlgorithm(spec: ServiceSpec): Iterable<string> {
  const algorithm = algorithmOf(spec);
  if (algorithm === "round-robin" || spec.endpoint?.mode !== Mode.DNSRR) return;
  yield `EndpointSpec: the algorithm ${algorithm} has no effect in endpoint mode dnsrr, where clients choose a task: use vip, or round-robin`;
}

function* ofSysctls(sysctls: Readonly<Record<string, string>>): Iterable<string> {
  for (const [name, value] of Object.entries(sysctls)) {
    const needed = SANDBOX_SYSCTLS[sysctlPath(name)];
    if (needed === undefined || needed === value.trim()) continue;
    yield `ContainerSpec: sysctl "${name}" cannot be changed: nodes keep it at ${needed} for overlay networks and published ports`;
  }
}

function* ofTask({ task }: ServiceSpec): Iterable<string> {
  for (const preference of task?.placement?.preferences ?? []) {
    const text = preference.Preference?.value.spreadDescriptor ?? "";
    // Tasks are spread over the nodes themselves in any case.
    if (spreadLabels([preference]).length > 0 || /^node\.(?:id|hostname)$/i.test(text)) continue;
    yield `TaskSpec: the placement preference ${JSON.stringify(text)} does not name a label: use node.labels.NAME or engine.labels.NAME`;
  }
  if (task?.resources?.limits?.generic.length) yield "TaskSpec: generic resources can be reserved, but not limited";
  const container = containerOf(task);
  if (!container) return;
  const { swapBytes = -1, limits } = task?.resources ?? {};
  if (swapBytes >= 0 && !limits?.memoryBytes) yield "ContainerSpec: a swap limit needs a memory limit";
  const { seccomp } = container.privileges ?? {};
  if (seccomp && seccomp.profile.length > 0 && seccomp.mode !== SeccompMode.CUSTOM) {
    yield "ContainerSpec: a seccomp profile needs the seccomp mode custom";
  }
  for (const { type, target, tmpfsOptions } of container.mounts) {
    const isSet = tmpfsOptions && (tmpfsOptions.sizeBytes !== 0 || tmpfsOptions.mode !== 0);
    if (isSet && type !== MountType.TMPFS)
      yield `ContainerSpec: mount ${target}: tmpfs options are allowed only on a tmpfs mount`;
  }
}
