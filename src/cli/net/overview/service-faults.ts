/** Finds why the tasks of a service take no connections. The module is pure. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { isOnLoopback, listenersOf } from "../../../diagnosis/connections/calls.js";
import { onlyOnLoopback, whyRefused } from "../../../diagnosis/connections/listeners.js";
import type { SampledTask } from "../../../diagnosis/connections/survey.js";
import { routesOf } from "../../../diagnosis/ingress/routes.js";
import { diagnoseService } from "../../../diagnosis/services/service-problems.js";
import { shownTaskName } from "../../../diagnosis/wording.js";
import { type Phrase, say } from "../../../model/findings/finding.js";
import { runsWithTraffic } from "../../../model/readiness/readiness.js";
import { isJob } from "../../../model/service-spec.js";
import { nameList } from "../../../operations/name-list.js";
import { serviceName } from "../../../operations/objects.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import { BACKEND, run } from "../path/hops.js";
import { runningTasks } from "../path/plan.js";
import type { Evidence } from "./evidence.js";
import { type Fault, faultOf } from "./fault.js";

/** Whether no task serves, and none is asked for: the service is a job, or is scaled to 0. */
export function isMeantToRest({ snapshot, nowMs }: Evidence, service: Service): boolean {
  const running = runningTasks(snapshot, service);
  if (running.some(runsWithTraffic)) return false;
  return isJob(service.spec) || (running.length === 0 && diagnoseService({ snapshot, service, nowMs }).isComplete);
}

export function serviceFault(evidence: Evidence, service: Service): Fault | undefined {
  const { snapshot, subject, survey, nowMs } = evidence;
  const name = serviceName(service);
  const isAlone = subject.kind === "service";
  const running = runningTasks(snapshot, service);
  const serving = running.filter(runsWithTraffic);
  const isFollowed = (evidence.ports.get(service.id)?.length ?? 0) > 0;
  const isEntered = (service.endpoint?.ports.length ?? 0) > 0 || routesOf(snapshot).byService.has(service.id);
  if (serving.length === 0) {
    const { summary } = diagnoseService({ snapshot, service, nowMs });
    if (isMeantToRest(evidence, service)) return isAlone ? faultOf(BACKEND.note("no-task", summary), {}) : undefined;
    const finding = BACKEND.error("no-task", "no task gets traffic", run("why", name));
    return faultOf(finding, { service: name, cause: summary });
  }
  // The steps of a published port judge its listeners.
  if (isFollowed) return undefined;
  if (isAlone && !isEntered && serving.every(({ networks }) => networks.every(({ addresses }) => !addresses[0])))
    return faultOf(BACKEND.note("no-network", "it has no published port, and is on no overlay network"), {});
  const sampled = (survey.byService.get(service.id) ?? []).filter(({ task }) => serving.includes(task));
  if (isAlone && sampled.length > 0 && sampled.every(({ sample }) => sample.listeners.every(isOnLoopback))) {
    const inside = listenersOf(sampled);
    const cause = inside.length > 0 ? onlyOnLoopback(service, inside) : "";
    return faultOf(BACKEND.note("no-listener", "its tasks have no open port"), { cause });
  }
  return listenerFault(snapshot, service, sampled);
}

/**
 * A virtual IP has all ports, so only the other tasks show that one should listen. A task that has other open ports is
 * left alone, since programs choose some at random.
 */
function listenerFault(snapshot: ClusterSnapshot, service: Service, tasks: readonly SampledTask[]): Fault | undefined {
  const name = serviceName(service);
  const names = (some: readonly SampledTask[]): string =>
    nameList(some.map(({ task }) => shownTaskName(snapshot, task)));
  const fault = (code: string, found: Phrase, some: readonly SampledTask[], cause = ""): Fault => {
    const nodeIds = [...new Set(some.map(({ task }) => task.nodeId))];
    return faultOf(BACKEND.error(code, found, run("why", name)), { service: name, cause, nodeIds });
  };
  const openOf = ({ sample }: SampledTask) =>
    sample.listeners.filter((one) => one.protocol === "tcp" && !isOnLoopback(one));
  const closed = tasks.filter((one) => openOf(one).length === 0);
  const [usual] = tasks.flatMap(openOf);
  if (usual && closed.length > 0) {
    const cause = whyRefused(service, listenersOf(closed), { protocol: "tcp", port: usual.port, isIpv6: false });
    return fault("not-listening", say`port ${usual.port}/tcp is closed in ${names(closed)}`, closed, cause);
  }
  const full = tasks.filter((one) => openOf(one).some(({ queued, backlog }) => queued > backlog));
  if (full.length === 0) return undefined;
  return fault("backlog", say`${names(full)} ${full.length > 1 ? "accept" : "accepts"} connections too slowly`, full);
}
