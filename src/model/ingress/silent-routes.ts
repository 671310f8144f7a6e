/** Tells from a task's note which of its routed ports accept no connections, and words the wait of an update for them. The module is pure. */
import type { Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { HttpTarget } from "../../api/generated/tswarm/v1/ingress.js";
import { readinessOf } from "../readiness/readiness.js";
import { portNoteOf } from "../status/task-facts.js";
import { NO_CONNECTIONS, readUpdate } from "../status/update-report.js";
import { lacksTarget, portNumbers, taskTarget } from "./http-targets.js";

/** @param wanted the service's target. A task that has all of its ports is not judged by those of routes that are gone */
export function silentRoutedPorts(task: Task, wanted: HttpTarget | undefined): readonly number[] {
  // A standby gets no requests, and may open its ports only when it becomes the primary.
  const note = wanted && readinessOf(task) !== "standby" ? portNoteOf(task) : undefined;
  const own = note && taskTarget(task);
  if (!own) return [];
  return portNumbers(lacksTarget(task, wanted) ? own : wanted).filter((port) => note.silent.includes(`${port}/tcp`));
}

/** Completes "the task …"; undefined when its routed ports accept connections, or it does not run. */
export function silentRouteText(task: Task, wanted: HttpTarget | undefined): string | undefined {
  const text = silentPortsText(task, wanted);
  return text && `${NO_CONNECTIONS} ${text}`;
}

/** Names those ports, and what the task does instead. */
export function silentPortsText(task: Task, wanted: HttpTarget | undefined): string | undefined {
  const ports = silentRoutedPorts(task, wanted);
  if (ports.length === 0) return undefined;
  const { listening, loopback } = portNoteOf(task)!;
  const isAmong = (bound: readonly string[]) => ports.some((port) => bound.includes(`${port}/tcp`));
  const text = ports.join(", ");
  if (isAmong(loopback) || isAmong(listening)) return `${text}: it has to listen on 0.0.0.0`;
  return listening.length > 0 ? `${text}, only on ${listening.join(", ")}` : `${text} yet`;
}

export function waitsForRoute({ updateStatus }: Service): boolean {
  return readUpdate(updateStatus).wait?.kind === "route";
}
