/**
 * Clients write the same task in many ways: a default is left out, spelled out or written as zero, and `docker service update` sorts lists. This
 * module gives each meaning one form, in which specifications are compared. The form is never stored. The module is pure.
 */

import { isDeepStrictEqual } from "node:util";
import type { ContainerSpec, EndpointSpec, ServiceSpec, TaskSpec } from "../api/generated/docker/swarmkit/v1/specs.js";
import { HealthConfig, type Mount } from "../api/generated/docker/swarmkit/v1/types.js";
import type { Duration } from "../api/generated/google/protobuf/duration.js";
import { isBackupLabel, mountBackupLabels } from "./backups/labels.js";
import { DEFAULT_RESTART, DEFAULT_STOP_GRACE } from "./policy-defaults.js";
import { containerOf, processRuntime, readWorkload } from "./workload.js";

const meanings = new WeakMap<TaskSpec, TaskSpec>();

/** Returns the form that all specifications of the same tasks have. */
export function meaningOf(task: TaskSpec): TaskSpec {
  let meaning = meanings.get(task);
  if (!meaning) {
    const restart = task.restart ?? DEFAULT_RESTART;
    meaning = {
      ...task,
      runtime: runtimeMeaning(task),
      resources: resourcesMeaning(task),
      restart: { ...restart, delay: restart.delay ?? DEFAULT_RESTART.delay, window: unlessZero(restart.window) },
      placement: unlessEmpty(task.placement),
      logDriver: unlessEmpty(task.logDriver),
    };
    meanings.set(task, meaning);
  }
  return meaning;
}

export function isSameTask(a: TaskSpec | undefined, b: TaskSpec | undefined): boolean {
  return a === b || (a !== undefined && b !== undefined && isDeepStrictEqual(meaningOf(a), meaningOf(b)));
}

export function isSameEndpoint(a: EndpointSpec | undefined, b: EndpointSpec | undefined): boolean {
  return isDeepStrictEqual(unlessEmpty(a), unlessEmpty(b));
}

/**
 * Returns a specification in which each part of the task that means what it did is written as it was stored. Docker's managers compare forms, and
 * would replace the tasks otherwise.
 */
export function withStoredForm(spec: ServiceSpec, stored: ServiceSpec | undefined): ServiceSpec {
  if (!spec.task || !stored?.task) return spec;
  if (!isDeepStrictEqual(mountBackupLabels(spec.task), mountBackupLabels(stored.task))) return spec;
  const now = meaningOf(spec.task);
  const before = meaningOf(stored.task);
  const task = keepingSame(spec.task, stored.task, now, before);
  const container = containerOf(task);
  const known = containerOf(stored.task);
  // New credentials alone replace no task under Docker either.
  const value = container && known && keepingSame(container, known, containerOf(now)!, containerOf(before)!);
  return {
    ...spec,
    task: value ? { ...task, runtime: { $case: "container", value } } : task,
    endpoint: isSameEndpoint(spec.endpoint, stored.endpoint) ? stored.endpoint : spec.endpoint,
  };
}

function keepingSame<M extends object>(message: M, stored: M, meaning: M, storedMeaning: M): M {
  const keys = Object.keys({ ...message, ...stored }) as (keyof M)[];
  const same = keys.filter((key) => isDeepStrictEqual(meaning[key], storedMeaning[key]));
  return { ...message, ...Object.fromEntries(same.map((key) => [key, stored[key]])) };
}

/** As {@link meaningOf}, for a container. */
export function containerMeaning(container: ContainerSpec): ContainerSpec {
  const { privileges, dnsConfig } = container;
  return {
    ...container,
    ...sharedMeaning(container),
    dnsConfig: unlessEmpty(dnsConfig),
    privileges: unlessEmpty(privileges && { ...privileges, selinuxContext: unlessEmpty(privileges.selinuxContext) }),
  };
}

function runtimeMeaning(task: TaskSpec): TaskSpec["runtime"] {
  const workload = readWorkload(task);
  if (workload.kind === "container") return { $case: "container", value: containerMeaning(workload.spec) };
  if (workload.kind !== "process") return task.runtime;
  const { spec } = workload;
  // A process gets its mounts in the given order, which matters when one lies within another.
  const isNested = spec.mounts.some((outer) => spec.mounts.some(({ target }) => target.startsWith(`${outer.target}/`)));
  return processRuntime({
    ...spec,
    ...sharedMeaning(spec),
    ...(isNested ? { mounts: spec.mounts.map(mountMeaning) } : {}),
  });
}

type Shared = Pick<ContainerSpec, "stopGracePeriod" | "healthcheck" | "mounts" | "ulimits">;

function sharedMeaning({ stopGracePeriod, healthcheck, mounts, ulimits }: Shared): Shared {
  const { interval, timeout, startPeriod, startInterval, ...health } = healthcheck ?? HealthConfig.fromPartial({});
  return {
    stopGracePeriod: stopGracePeriod ?? DEFAULT_STOP_GRACE,
    healthcheck: unlessEmpty({
      ...health,
      interval: unlessZero(interval),
      timeout: unlessZero(timeout),
      startPeriod: unlessZero(startPeriod),
      startInterval: unlessZero(startInterval),
    }),
    // The engine makes mounts from the outermost to the innermost, whatever their order is.
    mounts: sortedBy(mounts.map(mountMeaning), ({ target }) => target),
    ulimits: sortedBy(ulimits, ({ name }) => name.toLowerCase()),
  };
}

function mountMeaning({ volumeOptions: volume, tmpfsOptions: tmpfs, ...mount }: Mount): Mount {
  // Docker's daemon keeps a list of tmpfs options as JSON, also an empty one.
  const options = tmpfs?.options.replace(/^(null|\[\])$/, "") ?? "";
  // The leader reads the labels of backups from the service. They mean nothing to a task.
  const labels = Object.entries(volume?.labels ?? {}).filter(([key]) => !isBackupLabel(key));
  return {
    ...mount,
    volumeOptions: unlessEmpty(
      volume && { ...volume, labels: Object.fromEntries(labels), driverConfig: unlessEmpty(volume.driverConfig) },
    ),
    tmpfsOptions: unlessEmpty(tmpfs && { ...tmpfs, options }),
  };
}

function resourcesMeaning({ resources }: TaskSpec): TaskSpec["resources"] {
  const { limits, reservations, swapBytes, memorySwappiness } = resources ?? {};
  return {
    limits: unlessEmpty(limits),
    reservations: unlessEmpty(reservations),
    swapBytes,
    memorySwappiness: memorySwappiness === -1 ? undefined : memorySwappiness,
  };
}

function unlessZero(duration: Duration | undefined): Duration | undefined {
  return duration?.seconds || duration?.nanos ? duration : undefined;
}

/** Returns a message unless all of its fields are zero or empty. */
function unlessEmpty<M extends object>(message: M | undefined): M | undefined {
  const isSet = (value: unknown) => (typeof value === "object" && value ? Object.keys(value).length > 0 : !!value);
  return message && Object.values(message).some(isSet) ? message : undefined;
}

function sortedBy<T>(items: readonly T[], keyOf: (item: T) => string): readonly T[] {
  return [...items].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : Number(keyOf(a) > keyOf(b))));
}
