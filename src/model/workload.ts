/**
 * Reads what the tasks of a service run out of its TaskSpec, in one place for all callers. Never throws: a payload that cannot be read gives a
 * workload with a problem.
 */
import type {
  ContainerSpec,
  ContainerSpec_DNSConfig,
  ServiceSpec,
  TaskSpec,
} from "../api/generated/docker/swarmkit/v1/specs.js";
import type { Mount } from "../api/generated/docker/swarmkit/v1/types.js";
import { ProcessSpec } from "../api/generated/tswarm/v1/process.js";
import { getOrAdd } from "../async/get-or-add.js";

export type Workload = ProcessWorkload | ContainerWorkload | OtherWorkload;

/** A workload that is a command, run from the node's own files. */
export interface ProcessWorkload {
  readonly kind: "process";
  /** The name of the agent's runtime that runs the process. */
  readonly runtime: "process";
  readonly spec: ProcessSpec;
  readonly settings: WorkloadSettings;
}

/** A workload that is a container, run from an image. */
export interface ContainerWorkload {
  readonly kind: "container";
  readonly runtime: "container";
  readonly spec: ContainerSpec;
  readonly settings: WorkloadSettings;
}

/** A workload that is a network attachment, a plugin, another generic runtime, or one that cannot be read. */
export interface OtherWorkload {
  readonly kind: "other";
  /** The runtime's name: "attachment", or the kind of a generic runtime; empty where a task names none. */
  readonly runtime: string;
  /** The reason why a workload of a known kind cannot be read; no node can run it. */
  readonly problem?: string;
  /** The settings, which are all empty for this kind. */
  readonly settings: WorkloadSettings;
}

/** The settings that processes and containers have in common, by the names of ContainerSpec. */
export type WorkloadSettings = Pick<
  ContainerSpec,
  | "env"
  | "dir"
  | "user"
  | "groups"
  | "hostname"
  | "hosts"
  | "mounts"
  | "secrets"
  | "configs"
  | "stopSignal"
  | "stopGracePeriod"
  | "healthcheck"
  | "pidsLimit"
  | "capabilityAdd"
  | "capabilityDrop"
  | "ulimits"
> & { readonly dns: ContainerSpec_DNSConfig };

export const PROCESS_TYPE_URL = "type.googleapis.com/tswarm.v1.ProcessSpec";

const NO_DNS: ContainerSpec_DNSConfig = { nameservers: [], search: [], options: [] };
const NO_SETTINGS: WorkloadSettings = { ...ProcessSpec.fromPartial({}), dns: NO_DNS };
const NOTHING: OtherWorkload = { kind: "other", runtime: "", settings: NO_SETTINGS };

const workloads = new WeakMap<TaskSpec, Workload>();

export function readWorkload(task: TaskSpec | undefined): Workload {
  if (!task) return NOTHING;
  return getOrAdd(workloads, task, () => decode(task));
}

/** Returns only the name of the runtime, which needs no decoding of the payload. */
export function runtimeName(task: TaskSpec | undefined): string {
  if (task?.runtime?.$case === "generic") return task.runtime.value.kind;
  return task?.runtime?.$case ?? "";
}

/** Returns the container that a task runs; undefined when it runs something else. */
export function containerOf(task: TaskSpec | undefined): ContainerSpec | undefined {
  return task?.runtime?.$case === "container" ? task.runtime.value : undefined;
}

/** Returns the value of a container's label, or of the entry in a process's environment that stands for it. */
export function containerLabelOf(task: TaskSpec | undefined, name: string): string | undefined {
  const workload = readWorkload(task);
  if (workload.kind === "container") return workload.spec.labels[name];
  return workload.settings.env.find((text) => text.startsWith(`${name}=`))?.slice(name.length + 1);
}

/** Returns the runtime of a TaskSpec that runs the process. */
export function processRuntime(process: ProcessSpec): NonNullable<TaskSpec["runtime"]> {
  const value = Buffer.from(ProcessSpec.encode(process).finish());
  return { $case: "generic", value: { kind: "process", payload: { typeUrl: PROCESS_TYPE_URL, value } } };
}

function decode(task: TaskSpec): Workload {
  const { runtime } = task;
  const spec = containerOf(task);
  if (spec) {
    return { kind: "container", runtime: "container", spec, settings: { ...spec, dns: spec.dnsConfig ?? NO_DNS } };
  }
  const other: OtherWorkload = { kind: "other", runtime: runtimeName(task), settings: NO_SETTINGS };
  if (runtime?.$case !== "generic" || runtime.value.kind !== "process") return other;
  const { payload } = runtime.value;
  // A payload without a type is taken to be of the type that the runtime needs.
  if (!payload || (payload.typeUrl !== "" && payload.typeUrl !== PROCESS_TYPE_URL)) {
    const found = payload?.typeUrl ?? "none";
    return {
      ...other,
      problem: `the process runtime needs a payload of type ${PROCESS_TYPE_URL}, not ${found}; the API client that wrote the service must set that type`,
    };
  }
  try {
    const spec = ProcessSpec.decode(payload.value);
    const dns = { nameservers: spec.dnsNameservers, search: spec.dnsSearch, options: spec.dnsOptions };
    return { kind: "process", runtime: "process", spec, settings: { ...spec, dns } };
  } catch (error) {
    return { ...other, problem: `the payload of the process runtime is malformed: ${(error as Error).message}` };
  }
}

/** Whether a specification has a health check. One that only the image has is not known to the cluster. */
export function hasHealthCheck(spec: TaskSpec | undefined): boolean {
  const [form = "NONE"] = readWorkload(spec).settings.healthcheck?.test ?? [];
  return form !== "NONE";
}

export function mountsOf(spec: ServiceSpec | undefined): readonly Mount[] {
  return readWorkload(spec?.task).settings.mounts;
}
