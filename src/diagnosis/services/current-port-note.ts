import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_Protocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { askedTarget, lacksTarget, portNumbers } from "../../model/ingress/http-targets.js";
import { isRangeTarget } from "../../model/ports/port-ranges.js";
import { portNoteOf } from "../../model/status/task-facts.js";
import type { PortNote } from "../../model/status/task-report.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";

/** Reads a task's note without the ports of routes that were removed. The task is not replaced for that, so its node goes on reporting them. */
export function currentPortNote({ services }: ClusterSnapshot, task: Task): PortNote | undefined {
  const note = withoutRanges(task, portNoteOf(task));
  if (!note) return undefined;
  const wanted = serviceRouting(services.get(task.serviceId)?.spec)?.target;
  if (lacksTarget(task, wanted)) return note;
  const published = (task.endpoint?.ports ?? []).filter(({ protocol }) => protocol === Protocol.TCP);
  const used = [...portNumbers(wanted), ...published.map(({ targetPort }) => targetPort)];
  const unused = portNumbers(askedTarget(task)).filter((port) => !used.includes(port));
  const isUsed = (name: string) => !unused.some((port) => name === `${port}/tcp`);
  const silent = note.silent.filter(isUsed);
  return silent.length > 0 ? { ...note, silent, loopback: note.loopback.filter(isUsed) } : undefined;
}

/** A status that an earlier release has stored also names the unbound ports of ranges. */
function withoutRanges(task: Task, note: PortNote | undefined): PortNote | undefined {
  if (!note) return undefined;
  const routed = portNumbers(askedTarget(task)).map((port) => `${port}/tcp`);
  const counts = (name: string) => {
    const protocol = name.includes("/udp") ? Protocol.UDP : Protocol.TCP;
    return routed.includes(name) || !isRangeTarget(task.endpoint?.ports ?? [], protocol, Number.parseInt(name, 10));
  };
  const silent = note.silent.filter(counts);
  return silent.length > 0 ? { ...note, silent, loopback: note.loopback.filter(counts) } : undefined;
}
