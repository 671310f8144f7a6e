/**
 * A published TCP port that had a listener before a release must have one again. The nodes' lists of listeners tell,
 * since a bare connection harms some servers: MySQL, for one, blocks a host after too many. The module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_Protocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Baseline, Baseline_Port } from "../../api/generated/tswarm/v1/deployments.js";
import { AWAITED_PORTS_LABEL } from "../labels/task-label.js";
import { readinessOf } from "../readiness/readiness.js";
import { portNoteOf } from "../status/task-facts.js";
import type { PortNote } from "../status/task-report.js";
import { isRunningWanted } from "../task-states.js";
import { portRanges } from "./port-ranges.js";

export interface TcpPort {
  /** 0 for a port in host mode that the node chooses. */
  readonly publishedPort: number;
  readonly targetPort: number;
}

/** Leaves out ranges, whose ports a program binds as it needs them. */
export function publishedTcpPorts({ endpoint }: Task): readonly TcpPort[] {
  return portRanges(endpoint?.ports ?? []).filter(({ protocol, count }) => protocol === Protocol.TCP && count === 1);
}

/** A standby may open its ports only when it becomes the primary. */
export function servesPorts(task: Task): boolean {
  return isRunningWanted(task) && readinessOf(task) !== "standby" && publishedTcpPorts(task).length > 0;
}

export function isSilentAt(note: PortNote | undefined, targetPort: number): boolean {
  return note?.silent.includes(`${targetPort}/tcp`) ?? false;
}

/** A port keeps its baseline when one of its two numbers changes, when they are swapped, or when it passes to another service. */
export function portBaseline(
  baseline: Baseline | undefined,
  service: string,
  port: TcpPort,
): Baseline_Port | undefined {
  const ports = baseline?.ports ?? [];
  const own = ports.filter((one) => one.service === service);
  const atSamePort = ports.filter(({ publishedPort }) => publishedPort > 0 && publishedPort === port.publishedPort);
  return (
    own.find((one) => one.targetPort === port.targetPort) ??
    atSamePort.find((one) => one.service === service) ??
    atSamePort[0] ??
    own.find((one) => one.publishedPort === port.targetPort && one.targetPort === port.publishedPort)
  );
}

/** Returns the label with which a task that a release starts holds up its update until it listens. */
export function awaitedPortsLabel(
  task: Task,
  baseline: Baseline | undefined,
): Readonly<Record<string, string>> | undefined {
  const service = task.serviceAnnotations?.name ?? "";
  const awaited = publishedTcpPorts(task).filter((port) => portBaseline(baseline, service, port)?.isOnAllTasks);
  return awaited.length > 0 ? { [AWAITED_PORTS_LABEL]: awaited.map(({ targetPort }) => targetPort).join() } : undefined;
}

/** Returns the ports of that label on which the task does not listen. */
export function silentAwaitedPorts(task: Task): readonly number[] {
  const label = task.annotations?.labels[AWAITED_PORTS_LABEL];
  if (label === undefined || readinessOf(task) === "standby") return [];
  const note = portNoteOf(task);
  return label
    .split(",")
    .map(Number)
    .filter((port) => isSilentAt(note, port));
}

/** Completes "the task …". */
export function lostListenerText(task: Task, port: number): string {
  const { listening = [], loopback = [] } = portNoteOf(task) ?? {};
  if (loopback.includes(`${port}/tcp`))
    return `listens on port ${port} only at the loopback address, instead of 0.0.0.0`;
  return `does not listen on port ${port}${listening.length > 0 ? `, only on ${listening.join(", ")}` : ""}`;
}
