/**
 * The settings that let tasks connect to IPv6 addresses outside of the cluster. The manager decides once for each task and notes the result on it, so
 * neither an upgrade nor a new setting changes a task that runs. The module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, NetworkSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { containerLabel, internalLabel, type Label, oneOf } from "../labels/label.js";
import { TASK_EGRESS_LABEL } from "../labels/task-label.js";
import { containerOf } from "../workload.js";
import { isLanNetwork } from "./lan-networks.js";
import { sysctlPath } from "./sandbox-sysctls.js";

/** A new cluster begins with "true". */
export const IPV6_EGRESS_LABEL = "tswarm.default-ipv6-egress";
export const CONTAINER_EGRESS_LABEL = "com.tswarm.ipv6-egress";
/** Marks a network with IPv6 that was created after the upgrade of a cluster which has no setting. */
export const NEW_NETWORK_LABEL = "tswarm.ipv6-egress-by-default";

export const IPV6_EGRESS_LABELS: readonly Label[] = [
  {
    name: IPV6_EGRESS_LABEL,
    places: ["cluster"],
    description: "whether new tasks on networks with IPv6, or on hosts without IPv4, can connect to IPv6 addresses",
    ...oneOf("true", "false"),
  },
  containerLabel(
    CONTAINER_EGRESS_LABEL,
    "whether it can connect to IPv6 addresses, whatever the cluster's setting is",
    {
      ...oneOf("true", "false"),
      restrictsAccess: true,
    },
  ),
  internalLabel(NEW_NETWORK_LABEL, "network"),
];

/** On which hosts a task has the way out. */
export type Ipv6Egress = "all-hosts" | "hosts-without-ipv4";

/** @returns undefined for a cluster that an earlier release or Docker has created, until the setting is given */
export function egressSettingOf(cluster: ClusterSpec | undefined): boolean | undefined {
  return readBoolean(cluster?.annotations?.labels[IPV6_EGRESS_LABEL]);
}

export function askedEgress(task: TaskSpec | undefined): boolean | undefined {
  return readBoolean(containerOf(task)?.labels[CONTAINER_EGRESS_LABEL]);
}

/** Returns the specification with the cluster's setting where it has none. Programs replace all labels of a cluster, and nobody has told them of this one. */
export function withKeptEgress(spec: ClusterSpec, before: ClusterSpec | undefined): ClusterSpec {
  const { annotations } = spec;
  const setting = egressSettingOf(before);
  if (!annotations || setting === undefined) return spec;
  return {
    ...spec,
    annotations: { ...annotations, labels: { [IPV6_EGRESS_LABEL]: String(setting), ...annotations.labels } },
  };
}

/** Returns a new network with the mark that it needs in this cluster. */
export function withEgressMark(spec: NetworkSpec, cluster: ClusterSpec | undefined): NetworkSpec {
  const { annotations } = spec;
  if (!annotations || !leadsOutByIpv6(spec) || egressSettingOf(cluster) !== undefined) return spec;
  return { ...spec, annotations: { ...annotations, labels: { ...annotations.labels, [NEW_NETWORK_LABEL]: "true" } } };
}

/** Returns a task that has its networks with the decision about it. */
export function withEgressDecision(task: Task, cluster: ClusterSpec | undefined): Task {
  const egress = decide(task, egressSettingOf(cluster));
  if (!egress) return task;
  const labels = { ...task.annotations?.labels, [TASK_EGRESS_LABEL]: egress };
  return { ...task, annotations: { name: "", indices: [], ...task.annotations, labels } };
}

export function ipv6EgressOf({ annotations }: Task): Ipv6Egress | undefined {
  const text = annotations?.labels[TASK_EGRESS_LABEL];
  return text === "all-hosts" || text === "hosts-without-ipv4" ? text : undefined;
}

function decide({ spec, networks }: Task, setting: boolean | undefined): Ipv6Egress | undefined {
  const asked = askedEgress(spec);
  if (asked !== undefined) return asked ? "all-hosts" : undefined;
  if (setting === false || disablesIpv6(spec)) return undefined;
  const opens = (network: NetworkSpec | undefined) =>
    leadsOutByIpv6(network) && (setting || network?.annotations?.labels[NEW_NETWORK_LABEL] !== undefined);
  if (networks.some(({ network }) => opens(network?.spec))) return "all-hosts";
  return setting ? "hosts-without-ipv4" : undefined;
}

function leadsOutByIpv6(network: NetworkSpec | undefined): boolean {
  return network?.ipv6Enabled === true && !network.internal && !isLanNetwork(network);
}

/** The usual way to keep a VPN client from leaking. */
function disablesIpv6(task: TaskSpec | undefined): boolean {
  return Object.entries(containerOf(task)?.sysctls ?? {}).some(
    ([name, value]) => sysctlPath(name) === "net/ipv6/conf/all/disable_ipv6" && value.trim() !== "0",
  );
}

function readBoolean(text: string | undefined): boolean | undefined {
  return text === "true" || text === "false" ? text === "true" : undefined;
}
