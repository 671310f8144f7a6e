/** Finds hosts that lack memory, and services that leave too little CPU time to the others on a host. It is pure. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { HostResources } from "../../api/generated/tswarm/v1/resource_report.js";
import { NOTABLE_THROTTLED_PERCENT } from "../../model/nodes/usage-history.js";
import { isJob } from "../../model/service-spec.js";
import { resourceLimits } from "../../model/task-limits.js";
import { NANO } from "../../model/text/amount.js";
import { counted, formatBytes } from "../../model/text/format.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { reportsOf } from "../health-reports.js";
import { updateService } from "../next-step.js";
import { type Problem, problemAbout } from "../problem.js";
import { limitCommand } from "../services/memory-advice.js";
import { killedServices } from "../services/task-limits.js";
import { type MeasuredTask, measuredTasks, sumOf } from "../usage/limit-notes.js";
import { nodeArgument, nodeSubject, onHost, serviceSubject, shownTaskName, tsctl } from "../wording.js";

/** What the tasks of one service use on one host. */
interface ServiceUsage {
  readonly service: Service;
  readonly tasks: readonly MeasuredTask[];
  readonly cpus: number;
  readonly memoryBytes: number;
}

interface HostCase {
  readonly snapshot: ClusterSnapshot;
  readonly node: Node;
  readonly host: HostResources;
  readonly usages: readonly ServiceUsage[];
  readonly nowMs: number;
}

/** The share of a host's CPUs from which a service takes most of them, and the share that is suggested as its limit. */
const NOISY_SHARE = 0.6;
const SUGGESTED_SHARE = 0.5;

export function hostResourceProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  return reportsOf(snapshot).flatMap(([node, { resources }]) => {
    if (!resources?.host) return [];
    const byService = Map.groupBy(measuredTasks(snapshot, node.id, resources.tasks), ({ task }) =>
      snapshot.services.get(task.serviceId),
    );
    const usages = [...byService].flatMap(([service, tasks]) => {
      const cpus = sumOf(tasks, (one) => one.cpuPercent) / 100;
      return service ? { service, tasks, cpus, memoryBytes: sumOf(tasks, (one) => one.memoryBytes) } : [];
    });
    const hostCase = { snapshot, node, host: resources.host, usages, nowMs };
    return [memoryProblem(hostCase), neighbourProblem(hostCase)].filter((problem) => problem !== undefined);
  });
}

function memoryProblem({ snapshot, node, host, usages, nowMs }: HostCase): Problem | undefined {
  const { killing, memoryExhausted, memoryLow, memoryBytes, totalMemoryBytes } = host;
  const victims = usages.filter(({ tasks }) => killing && tasks.some((one) => one.oomKills > 0 && !one.killed));
  const [largest] = [...usages].sort((a, b) => b.memoryBytes - a.memoryBytes);
  const holder = largest && largest.memoryBytes > totalMemoryBytes / 2 ? largest : undefined;
  // The kernel kills the largest process. If that has freed most of the memory, its task had taken it.
  const consumer = holder ?? (victims.length === 1 && memoryBytes < totalMemoryBytes / 2 ? victims[0] : undefined);
  const isOut = killing !== undefined || memoryExhausted !== undefined;
  // A host may well be full of tasks that use what they were given.
  if (!isOut && !(memoryLow && holder?.tasks.some(exceedsReservation))) return undefined;
  const outsideBytes = memoryBytes - sumOf(usages, (one) => one.memoryBytes);
  const isOutside = !consumer && memoryExhausted && outsideBytes > memoryBytes / 2;
  const killed = victims.map(({ service }) => serviceSubject(service));
  const facts = [
    killing &&
      `the kernel has killed processes of ${nameList(killed.map(({ name }) => name)) || "tasks"} because the host ran out of memory, not because of their own memory limit`,
    `${formatBytes(totalMemoryBytes - memoryBytes)} of ${formatBytes(totalMemoryBytes)} are available now`,
    isOutside
      ? `${formatBytes(outsideBytes)} are used outside of tasks`
      : consumer
        ? consumerNote(snapshot, consumer, consumer === holder)
        : largest && `the largest service is ${serviceName(largest.service)}, with ${formatBytes(largest.memoryBytes)}`,
  ];
  const shortage = memoryExhausted ?? memoryLow;
  const unlimited = (snapshot.tasksByNode.get(node.id) ?? []).filter(
    ({ spec }) => !spec?.resources?.limits?.memoryBytes,
  );
  return {
    ...problemAbout("node-memory", nodeSubject(node), "memory"),
    severity: "warning",
    affected: consumer && !victims.includes(consumer) ? [serviceSubject(consumer.service), ...killed] : killed,
    explains: killedServices(unlimited, nowMs),
    summary: isOut ? "the host has run out of memory" : "the host is running out of memory",
    cause: facts.filter(Boolean).join("; "),
    command: isOutside
      ? onHost(node, "ps -eo rss,pid,comm --sort=rss")
      : ((consumer && limitCommand(consumer.service, totalMemoryBytes, consumer.tasks.length)) ??
        tsctl("top --sort memory --type node", nodeArgument(snapshot, node))),
    sinceMs: nowMs - Math.max(killing?.ageMs ?? 0, shortage?.ageMs ?? 0),
    isPast: !killing && shortage!.isPast,
  };
}

function exceedsReservation({ task, memoryBytes }: MeasuredTask): boolean {
  const { limits, reservations } = task.spec?.resources ?? {};
  return !limits?.memoryBytes && memoryBytes > (reservations?.memoryBytes ?? 0);
}

/** @param isHeld whether the tasks still have the memory */
function consumerNote(snapshot: ClusterSnapshot, { tasks, memoryBytes }: ServiceUsage, isHeld: boolean): string {
  const consumers = isHeld ? tasks : tasks.filter(({ oomKills }) => oomKills > 0);
  const names = nameList(consumers.map(({ task }) => shownTaskName(snapshot, task)));
  const limitBytes = resourceLimits(consumers[0]!.task.spec).memoryBytes;
  const limit = limitBytes > 0 ? `a limit of ${formatBytes(limitBytes)}` : "no memory limit";
  return `${isHeld ? `${formatBytes(memoryBytes)} are` : "most of the memory was"} taken by ${names}, with ${limit}`;
}

function neighbourProblem({ snapshot, node, host, usages, nowMs }: HostCase): Problem | undefined {
  const noisy = usages.find(({ cpus }) => cpus >= NOISY_SHARE * host.cpus);
  if (!host.cpuSaturated || !noisy) return undefined;
  const { service, tasks, cpus } = noisy;
  // A service that runs at its limit, or has reserved most of the host, uses what it was given.
  const reserved = sumOf(tasks, ({ task }) => task.spec?.resources?.reservations?.nanoCpus ?? 0) / NANO;
  if (reserved > SUGGESTED_SHARE * host.cpus || tasks.some((one) => one.throttledPercent >= NOTABLE_THROTTLED_PERCENT))
    return undefined;
  const starved = usages.filter(
    (one) => one !== noisy && !isJob(one.service.spec) && one.tasks.some((task) => task.starved),
  );
  if (starved.length === 0) return undefined;
  const victims = starved.map((one) => serviceSubject(one.service));
  const name = serviceName(service);
  const limit = Math.ceil((100 * SUGGESTED_SHARE * host.cpus) / tasks.length) / 100;
  const ages = starved.flatMap((one) => one.tasks.map((task) => task.starved?.ageMs ?? 0));
  return {
    ...problemAbout("node-cpu", nodeSubject(node), "cpu"),
    severity: "warning",
    affected: [serviceSubject(service), ...victims],
    summary: `service ${name} takes most of its CPU time`,
    cause: `the host's CPUs are fully used; the service ${name} uses ${cpus.toFixed(1)} of ${counted(host.cpus, "CPU")}, and tasks of ${nameList(victims.map((one) => one.name))} have to wait`,
    // An update would run a job again.
    command: isJob(service.spec)
      ? tsctl("top --type node", nodeArgument(snapshot, node))
      : updateService(name, "--limit-cpu", String(limit)),
    sinceMs: nowMs - ages.reduce((a, b) => Math.max(a, b)),
  };
}
