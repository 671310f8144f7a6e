/** Finds the services that look up another service's name in DNS, and get no task's address. This module is pure. */
import type { Network, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { MissedName } from "../../api/generated/tswarm/v1/network_report.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { nodeLocalDriver } from "../../model/network/node-local-networks.js";
import { DNS_STARTING_TASKS_LABEL, publishesStartingTasks } from "../../model/network/service-traffic.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { hasEnded, stateOf } from "../../model/task-states.js";
import { byName, networkName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { stepOwner } from "../connections/lists.js";
import { completionRefusal } from "../connections/unresolved.js";
import { changedMs, type ServiceCase } from "../facts.js";
import { commandLine, scaleService, updateService } from "../next-step.js";
import { type Problem, problemAbout } from "../problem.js";
import { diagnoseService, stepOwnerId } from "../services/service-problems.js";
import { hasRuns } from "../services/slots.js";
import { serviceSubject, tsctl } from "../wording.js";
import { missedNamesOf } from "./service-names.js";

/** A service that has a name on a network, or would have it if it had a network. Other names are never shown. */
interface Holder {
  readonly service: Service;
  readonly name: string;
  readonly network: Network | undefined;
}

type Advice = Pick<Problem, "cause" | "command">;

/** A task that keeps running must have asked this often, for this long, and this recently. */
const RETRIES = { count: 3, spanMs: 20_000, withinMs: 90_000 } as const;
/** A query may explain a failure that follows within this time. */
const BEFORE_FAILURE_MS = 120_000;
/** The distance of a service that merely has the same short name in another stack. */
const UNRELATED = 5;

export function missedNameProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  const missed = missedNamesOf(snapshot);
  if (missed.length === 0) return [];
  const holders = holdersByName(snapshot);
  const problems = new Map<string, Problem>();
  for (const miss of missed.toSorted((a, b) => byName(a.name, b.name))) {
    const asker = snapshot.services.get(miss.serviceId);
    const service = asker && snapshot.services.get(stepOwnerId(asker) ?? asker.id);
    const candidates = holders.get(miss.name.replace(/^tasks\./, ""));
    if (!service || service.pendingDelete || !candidates || problems.has(service.id)) continue;
    const problem = problemOf({ snapshot, service, nowMs }, miss, candidates);
    if (problem) problems.set(service.id, problem);
  }
  return [...problems.values()];
}

/** By the id of a service, the ids of those on its networks that it has just looked up while they had no task. */
export function missedServices(snapshot: ClusterSnapshot): ReadonlyMap<string, readonly string[]> {
  const holders = holdersByName(snapshot);
  const missed = new Map<string, string[]>();
  for (const { serviceId, name, lastAgeMs } of missedNamesOf(snapshot)) {
    const asker = snapshot.services.get(serviceId);
    if (!asker || lastAgeMs > BEFORE_FAILURE_MS) continue;
    const near = holders.get(name.replace(/^tasks\./, ""))?.filter((one) => distance(asker, one) === 0) ?? [];
    for (const { service } of near) if (service !== asker) getOrAdd(missed, serviceId, () => []).push(service.id);
  }
  return missed;
}

/**
 * Explains one query, however rare it is.
 * @returns undefined if no service has the name, or only that of another stack while the asker's list may be the cause;
 * no problem if nothing is wrong with the service that has it
 */
export function explainMiss(serviceCase: ServiceCase, miss: MissedName): readonly Problem[] | undefined {
  const { snapshot } = serviceCase;
  const service = stepOwner(snapshot, serviceCase.service) ?? serviceCase.service;
  const candidates = holdersByName(snapshot).get(miss.name.replace(/^tasks\./, ""));
  if (!candidates) return undefined;
  const problem = problemOf({ ...serviceCase, service }, miss, candidates, true);
  if (problem) return [problem];
  const isUnrelated = candidates.every((one) => distance(service, one) === UNRELATED);
  return isUnrelated && completionRefusal(snapshot, service, miss.name) ? undefined : [];
}

function problemOf(
  serviceCase: ServiceCase,
  miss: MissedName,
  candidates: readonly Holder[],
  isOnceEnough = false,
): Problem | undefined {
  const { snapshot, service, nowMs } = serviceCase;
  const least = Math.min(...candidates.map((one) => distance(service, one)));
  const closest = candidates.filter((one) => distance(service, one) === least);
  const holder = closest.find((one) => !isStopped(one.service)) ?? closest[0]!;
  if (least === UNRELATED && closest.some((one) => one.service !== holder.service)) return undefined;
  const isOwn = least === 0 && holder.service === service;
  const advice = isOwn
    ? peersAdvice(serviceCase, miss)
    : least === 0
      ? scaleAdvice(holder)
      : networkAdvice(serviceCase, holder);
  // Discovery, as by Prometheus, asks for the tasks of a stopped service for ever.
  const mayBeOptional = least === UNRELATED || (least === 0 && !isOwn && miss.name.startsWith("tasks."));
  const isLasting = (isOnceEnough && !isOwn) || isRetried(snapshot, miss);
  if (!advice || !((!mayBeOptional && isLasting) || precedesFailure(serviceCase, miss))) return undefined;
  const ofHolder = `service ${serviceName(holder.service)} ${advice.cause}`;
  const problem: Problem = {
    ...problemAbout("missed-name", serviceSubject(service), "missed-name"),
    severity: "warning",
    explains: [service.id],
    summary: isOwn ? "its tasks cannot find each other" : `it cannot reach ${serviceName(holder.service)}`,
    cause: `service ${serviceName(service)} cannot resolve the name ${miss.name}, because ${ofHolder}`,
    command: advice.command,
    sinceMs: nowMs - miss.firstAgeMs,
  };
  const ofList = least > 0 ? completionRefusal(snapshot, service, miss.name) : undefined;
  if (!ofList) return problem;
  const listNote = `${ofList.found}; ${ofList.remedy}`;
  if (least < UNRELATED) return ofList.command ? { ...problem, cause: `${problem.cause}; also, ${listNote}` } : problem;
  return {
    ...problem,
    summary: `the name ${miss.name} is not found`,
    cause: `${listNote}; in another stack, ${ofHolder}`,
    command: tsctl("service inspect --pretty", serviceName(service)),
  };
}

function isRetried({ tasks }: ClusterSnapshot, { taskId, count, firstAgeMs, lastAgeMs }: MissedName): boolean {
  const task = tasks.get(taskId);
  const isLasting = count >= RETRIES.count && firstAgeMs - lastAgeMs >= RETRIES.spanMs;
  return task !== undefined && !hasEnded(task) && isLasting && lastAgeMs < RETRIES.withinMs;
}

function precedesFailure(serviceCase: ServiceCase, { taskId, lastAgeMs }: MissedName): boolean {
  const { tasks } = serviceCase.snapshot;
  const asked = tasks.get(taskId);
  return diagnoseService(serviceCase).problems.some(({ problem }) => {
    const failed = tasks.get(problem.taskId ?? "");
    if (!failed || !asked || failed.specVersion?.index !== asked.specVersion?.index) return false;
    return serviceCase.nowMs - lastAgeMs >= changedMs(failed) - BEFORE_FAILURE_MS;
  });
}

function holdersByName(snapshot: ClusterSnapshot): ReadonlyMap<string, readonly Holder[]> {
  const holders = new Map<string, Holder[]>();
  const add = (key: string, holder: Holder) => getOrAdd(holders, key.toLowerCase(), () => []).push(holder);
  for (const service of snapshot.services.values()) {
    if (service.pendingDelete || hasRuns(service)) continue;
    const full = serviceName(service);
    const prefix = `${stackOf(service) ?? ""}_`;
    const attachments = serviceNetworks(service.spec);
    const short = full.startsWith(prefix) ? [full.slice(prefix.length)] : [];
    for (const { target, aliases } of attachments.length > 0 ? attachments : [{ target: "", aliases: short }]) {
      const network = snapshot.networks.get(target);
      for (const name of [full, ...aliases]) {
        add(name, { service, name, network });
        if (network) add(`${name}.${networkName(network)}`, { service, name, network });
      }
    }
  }
  return holders;
}

/** Says how unlikely it is that a service means this holder of a name; 0 if they share the network. */
function distance(asker: Service, { service, name, network }: Holder): number {
  if (serviceNetworks(asker.spec).some(({ target }) => target === network?.id)) return 0;
  const isForeign = (object: Service | Network) => ![undefined, stackOf(asker)].includes(stackOf(object));
  if (stackOf(service) === stackOf(asker)) return stackOf(network ?? service) === stackOf(asker) ? 1 : 2;
  if (!isForeign(network ?? service)) return 3;
  return name === serviceName(service) ? 4 : UNRELATED;
}

/** Replicas that need each other to become healthy wait for ever, because `tasks.NAME` lists none of them. */
function peersAdvice({ snapshot, service }: ServiceCase, { name }: MissedName): Advice | undefined {
  const isAnyRunning = snapshot.tasksByService.get(service.id)?.some((task) => stateOf(task) === TaskState.RUNNING);
  if (!name.startsWith("tasks.") || isAnyRunning || publishesStartingTasks(service.spec)) return undefined;
  return {
    cause: `lists only running tasks under that name, and none is running; the label ${DNS_STARTING_TASKS_LABEL}=true also lists tasks that are starting`,
    command: updateService(serviceName(service), "--dns-starting-tasks"),
  };
}

function scaleAdvice({ service }: Holder): Advice | undefined {
  if (!isStopped(service)) return undefined;
  return { cause: "is scaled to 0", command: scaleService(serviceName(service), 1) };
}

function networkAdvice({ snapshot, service: asker }: ServiceCase, { service, name, network }: Holder): Advice {
  const attach = (one: Service, to: string) => updateService(serviceName(one), "--network-add", to);
  if (network && nodeLocalDriver(network)) {
    const cause = `is on the node-local network ${networkName(network)}, where service names do not resolve; use the node's address`;
    return { cause, command: tsctl("service ps", serviceName(service)) };
  }
  const note = stackOf(network ? asker : service) === undefined ? "" : " (add it in the Compose file too)";
  if (network) {
    const is = name === serviceName(service) ? "is" : `is called ${name}`;
    const cause = `${is} on network ${networkName(network)}, and ${serviceName(asker)} is not on that network${note}`;
    return { cause, command: attach(asker, networkName(network)) };
  }
  const ofAsker = serviceNetworks(asker.spec).flatMap(({ target }) => snapshot.networks.get(target) ?? []);
  const own = ofAsker.find((one) => stackOf(one) === stackOf(asker)) ?? ofAsker[0];
  const shared = own ? networkName(own) : `${serviceName(service)}-net`;
  const exists = [...snapshot.networks.values()].some((one) => networkName(one) === shared);
  const cause = `has no network, and names resolve only on a shared network${note}`;
  const first = attach(service, name === serviceName(service) ? shared : `${shared},alias=${name}`);
  const command = own || asker === service ? first : { ...attach(asker, shared), after: [first] };
  return { cause, command: exists ? command : `${tsctl("network create", shared)} && ${commandLine(command)}` };
}

function isStopped({ spec }: Service): boolean {
  return spec?.mode?.$case === "replicated" && spec.mode.value.replicas === 0;
}
