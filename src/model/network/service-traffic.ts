/**
 * Reads the labels that say how traffic reaches a service's tasks while they start and stop. They are labels of the service, so a change applies to the
 * tasks that run and replaces none.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { durationMs } from "../../api/time.js";
import { hookLimitMs } from "../hooks/lifecycle-hooks.js";
import { readDuration } from "../text/duration.js";

export const DRAIN_TIMEOUT_LABEL = "tswarm.drain-timeout";
export const DNS_STARTING_TASKS_LABEL = "tswarm.dns.starting-tasks";

/** A client's pooled connection looks like a request in progress and costs each task all of this time, so it allows for slow requests and no more. */
export const DEFAULT_DRAIN_TIMEOUT_MS = 15_000;
/** One hour, which is also the longest deregistration delay of AWS's load balancers. */
const MAX_DRAIN_TIMEOUT_MS = 3_600_000;
/** What {@link parseDrainTimeout} accepts, for error messages. */
export const DRAIN_TIMEOUT_FORM = "a duration from 0 to 1h, such as 90s";

/** Parses the value of {@link DRAIN_TIMEOUT_LABEL}. @returns whole milliseconds; undefined for anything but {@link DRAIN_TIMEOUT_FORM} */
export function parseDrainTimeout(text: string): number | undefined {
  const ms = Math.ceil(durationMs(readDuration(text), Number.POSITIVE_INFINITY));
  return ms <= MAX_DRAIN_TIMEOUT_MS ? ms : undefined;
}

/** Returns a service's drain timeout. A label that cannot be parsed is ignored. */
export function drainTimeoutMs(service: ServiceSpec | undefined): number {
  return parseDrainTimeout(service?.annotations?.labels[DRAIN_TIMEOUT_LABEL] ?? "") ?? DEFAULT_DRAIN_TIMEOUT_MS;
}

/** Returns how long a task may wait for its hooks and connections before its stop signal. One without networks has no other task that could serve for it. */
export function drainAllowanceMs({ networks, spec }: Task, timeoutMs = DEFAULT_DRAIN_TIMEOUT_MS): number {
  return hookLimitMs(spec, "pre_stop") + (networks.length > 0 ? timeoutMs : 0);
}

export function publishesStartingTasks(service: ServiceSpec | undefined): boolean {
  return service?.annotations?.labels[DNS_STARTING_TASKS_LABEL] === "true";
}
