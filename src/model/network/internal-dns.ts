/**
 * Decides whether a node asks name servers for a task that has no way out. New internal networks get a mark, and tasks
 * get the cluster's setting with their addresses, so neither an upgrade nor the setting changes a task that runs. The
 * module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Annotations, PortConfig_PublishMode } from "../../api/generated/docker/swarmkit/v1/types.js";
import { internalLabel, type Label, oneOf } from "../labels/label.js";
import { answersOnly } from "./internal-tasks.js";

/** The cluster's setting, and its copy on a task. */
export const INTERNAL_DNS_LABEL = "tswarm.internal-dns";
/** Marks an internal network that is closed while the setting is "auto". */
export const CLOSED_DNS_LABEL = "tswarm.dns-closed-by-default";

export const INTERNAL_DNS_CHOICES = ["auto", "closed", "open"] as const;
export type InternalDns = (typeof INTERNAL_DNS_CHOICES)[number];

export const INTERNAL_DNS_LABELS: readonly Label[] = [
  {
    name: INTERNAL_DNS_LABEL,
    places: ["cluster"],
    description: "whether new tasks that have only internal networks can look up outside names",
    ...oneOf(...INTERNAL_DNS_CHOICES),
  },
  internalLabel(CLOSED_DNS_LABEL, "network"),
];

type Labelled = Pick<Task, "annotations">;

/** Reads the setting of a cluster's specification or of a task. */
export function internalDnsOf(object: Labelled | undefined): InternalDns {
  return INTERNAL_DNS_CHOICES.find((one) => one === object?.annotations?.labels[INTERNAL_DNS_LABEL]) ?? "auto";
}

/** Keeps the setting when a program that does not know it replaces all labels of the cluster. */
export function withKeptInternalDns(spec: ClusterSpec, before: ClusterSpec | undefined): ClusterSpec {
  return spec.annotations?.labels[INTERNAL_DNS_LABEL] === undefined ? withSetting(spec, before) : spec;
}

/** Returns a new network with its mark. */
export function withDnsMark(spec: NetworkSpec): NetworkSpec {
  return spec.internal ? withLabel(spec, CLOSED_DNS_LABEL, "true") : spec;
}

/** Returns a network as it was asked for. Clients compare its labels with their files, and some replace it if they differ. */
export function withoutDnsMark(spec: NetworkSpec): NetworkSpec {
  if (!spec.annotations) return spec;
  const { [CLOSED_DNS_LABEL]: _, ...labels } = spec.annotations.labels;
  return { ...spec, annotations: { ...spec.annotations, labels } };
}

/** Returns a task that has its networks with the cluster's setting, if that concerns it. */
export function withInternalDns(task: Task, cluster: ClusterSpec | undefined): Task {
  return hasOnly(task, ({ internal }) => internal) ? withSetting(task, cluster) : task;
}

/** Returns whether none of a task's networks lets its node ask name servers for it. */
export function hasClosedDns(task: Task): boolean {
  const setting = internalDnsOf(task);
  const isClosed = ({ internal, annotations }: NetworkSpec) =>
    internal && (setting === "closed" || annotations?.labels[CLOSED_DNS_LABEL] !== undefined);
  return setting !== "open" && hasOnly(task, isClosed);
}

/** The ingress network counts only for a task that a published port lets out. Routes never do. */
function hasOnly(task: Task, fits: (network: NetworkSpec) => boolean): boolean {
  const publishes = task.endpoint?.ports.some(({ publishMode }) => publishMode === PortConfig_PublishMode.INGRESS);
  const leadsOut = publishes && !answersOnly(task);
  const own = task.networks.flatMap(({ network }) => network?.spec ?? []).filter(({ ingress }) => leadsOut || !ingress);
  return own.length > 0 && own.every(fits);
}

function withSetting<Target extends Labelled>(target: Target, cluster: ClusterSpec | undefined): Target {
  const setting = internalDnsOf(cluster);
  return setting === "auto" ? target : withLabel(target, INTERNAL_DNS_LABEL, setting);
}

function withLabel<Target extends Labelled>(target: Target, name: string, value: string): Target {
  const labels = { ...target.annotations?.labels, [name]: value };
  return { ...target, annotations: Annotations.fromPartial({ ...target.annotations, labels }) };
}
