/** Reads which published ports of a stack have a listener, for the baseline and for the judge. The module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { CheckTaskResponse } from "../../api/generated/tswarm/v1/address_check.js";
import type { Baseline_Port } from "../../api/generated/tswarm/v1/deployments.js";
import { isSilentAt, publishedTcpPorts, servesPorts } from "../../model/ports/awaited-ports.js";
import { portNoteOf } from "../../model/status/task-facts.js";
import type { TaskListeners } from "../../model/verdict/facts.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { serviceName } from "../../operations/objects.js";

/** What nodes have just answered, by the ids of their tasks. */
export type FreshAnswers = ReadonlyMap<string, CheckTaskResponse>;

export function publishingTasks({ tasks, downNodes }: ServiceView): readonly Task[] {
  return tasks.filter((task) => servesPorts(task) && !downNodes?.has(task.nodeId));
}

export function listenersOf(view: ServiceView, fresh: FreshAnswers | undefined): readonly TaskListeners[] {
  return publishingTasks(view).map((task) => ({ task, note: fresh?.get(task.id)?.ports ?? portNoteOf(task) }));
}

export function portsWithListener(view: ServiceView, fresh: FreshAnswers | undefined): readonly Baseline_Port[] {
  const found = listenersOf(view, fresh).flatMap(({ task, note }) =>
    publishedTcpPorts(task).map((port) => ({ port, note })),
  );
  const byPort = Map.groupBy(found, ({ port }) => `${port.publishedPort} ${port.targetPort}`);
  return [...byPort.values()].flatMap((ofPort) => {
    const { publishedPort, targetPort } = ofPort[0]!.port;
    const served = ofPort.filter(({ note }) => !isSilentAt(note, targetPort));
    if (served.length === 0) return [];
    const listening = [...new Set(served.flatMap(({ note }) => note?.listening ?? []))];
    const isOnAllTasks = served.length === ofPort.length;
    return { service: serviceName(view.service), publishedPort, targetPort, isOnAllTasks, listening };
  });
}
