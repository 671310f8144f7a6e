/** Removes from the cluster's objects what a viewer must not see. Names stay, so that views can say that there is a value. This module is pure. */
import type { Config, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec, ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Annotations, Driver, Mount } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { NodeVolume } from "../../api/generated/tswarm/v1/volumes.js";
import { type ClusterSnapshot, snapshotOf } from "../../client/cluster-snapshot.js";
import { getOrAdd } from "../../collections/get-or-add.js";
import { withoutValues } from "../../model/hidden-values.js";
import { PRE_START_LABEL, PreStartError, readPreStart, writePreStart } from "../../model/pre-start.js";
import { volumeKind } from "../../model/volume-use.js";
import { processRuntime, readWorkload } from "../../model/workload.js";

export const HIDDEN = "(hidden)";

type Values = Readonly<Record<string, string>>;

const snapshots = new WeakMap<ClusterSnapshot, ClusterSnapshot>();
const services = new WeakMap<Service, Service>();
const tasks = new WeakMap<Task, Task>();

export function viewerSnapshot(snapshot: ClusterSnapshot): ClusterSnapshot {
  return getOrAdd(snapshots, snapshot, () =>
    snapshotOf({
      nodes: snapshot.nodes.values(),
      services: [...snapshot.services.values()].map(viewerService),
      tasks: [...snapshot.tasks.values()].map(viewerTask),
      networks: snapshot.networks.values(),
      pins: snapshot.pins,
      ingress: snapshot.ingress,
      schedules: snapshot.schedules.values(),
      // No view shows the settings of targets.
      backups: snapshot.backups && { ...snapshot.backups, targets: [] },
    }),
  );
}

export function viewerService(service: Service): Service {
  const { spec, previousSpec, updateStatus } = service;
  const cleaned = (text: string) =>
    viewerError(viewerError(text, spec?.task, spec?.annotations), previousSpec?.task, spec?.annotations);
  return getOrAdd(services, service, () => ({
    ...service,
    spec: spec && viewerSpec(spec),
    previousSpec: previousSpec && viewerSpec(previousSpec),
    updateStatus: updateStatus && { ...updateStatus, message: cleaned(updateStatus.message) },
  }));
}

export function viewerTask(task: Task): Task {
  return getOrAdd(tasks, task, () => ({
    ...task,
    spec: task.spec && viewerTaskSpec(task.spec),
    serviceAnnotations: viewerAnnotations(task.serviceAnnotations),
    logDriver: viewerDriver(task.logDriver),
    status: task.status && { ...task.status, err: viewerError(task.status.err, task.spec, task.serviceAnnotations) },
  }));
}

export function viewerSpec(spec: ServiceSpec): ServiceSpec {
  return { ...spec, annotations: viewerAnnotations(spec.annotations), task: spec.task && viewerTaskSpec(spec.task) };
}

export function viewerConfig(config: Config): Config {
  return { ...config, spec: config.spec && { ...config.spec, data: Buffer.alloc(0) } };
}

export function viewerVolume(volume: NodeVolume): NodeVolume {
  return { ...volume, options: viewerVolumeOptions(volume.options) };
}

/** An engine quotes the options of a mount that fails, and a health check may print a variable. */
function viewerError(text: string, spec: TaskSpec | undefined, service: Annotations | undefined): string {
  return text === "" ? text : withoutValues(text, spec, service?.name);
}

function viewerTaskSpec(spec: TaskSpec): TaskSpec {
  return { ...spec, runtime: viewerRuntime(spec), logDriver: viewerDriver(spec.logDriver) };
}

function viewerRuntime(spec: TaskSpec): TaskSpec["runtime"] {
  const workload = readWorkload(spec);
  if (workload.kind === "container") return { $case: "container", value: viewerSettings(workload.spec) };
  if (workload.kind === "process") return processRuntime(viewerSettings(workload.spec));
  const { runtime } = spec;
  // A payload that cannot be read may hold anything, as that of a Docker plugin holds its environment.
  return runtime?.$case === "generic" ? { ...runtime, value: { ...runtime.value, payload: undefined } } : runtime;
}

function viewerSettings<Spec extends Pick<ContainerSpec, "env" | "mounts">>(spec: Spec): Spec {
  return {
    ...spec,
    env: spec.env.map((text) => text.replace(/=.*/s, `=${HIDDEN}`)),
    mounts: spec.mounts.map(viewerMount),
  };
}

function viewerMount(mount: Mount): Mount {
  const driver = mount.volumeOptions?.driverConfig;
  if (!driver) return mount;
  const driverConfig = { ...driver, options: viewerVolumeOptions(driver.options) };
  return { ...mount, volumeOptions: { ...mount.volumeOptions!, driverConfig } };
}

/** Whether a volume's data is on its node is read from its options, so the result still says that much. */
function viewerVolumeOptions(options: Values): Values {
  const kind = volumeKind({ driver: "", options, labels: {} });
  if (kind === "local") return hidden(options);
  return { ...hidden(options), ...(kind === "remote" ? { o: `addr=${HIDDEN}` } : { type: "tmpfs" }) };
}

/** The options of a log driver may hold its credentials. */
function viewerDriver(driver: Driver | undefined): Driver | undefined {
  return driver && { ...driver, options: hidden(driver.options) };
}

/** The label with the pre-start steps holds their environment. */
function viewerAnnotations(annotations: Annotations | undefined): Annotations | undefined {
  const steps = annotations?.labels[PRE_START_LABEL];
  if (steps === undefined) return annotations;
  return { ...annotations!, labels: { ...annotations!.labels, [PRE_START_LABEL]: viewerSteps(steps) } };
}

function viewerSteps(text: string): string {
  try {
    return writePreStart(
      readPreStart(text).map((step) => (step.environment ? { ...step, environment: hidden(step.environment) } : step)),
    );
  } catch (error) {
    if (error instanceof PreStartError) return "";
    throw error;
  }
}

function hidden(values: Values): Values {
  return Object.fromEntries(Object.keys(values).map((name) => [name, HIDDEN]));
}
