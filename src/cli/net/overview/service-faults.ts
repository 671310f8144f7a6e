/** Finds why the tasks of a service take no connections. The module is pure. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { isOnLoopback, listenersOf } from "../../../diagnosis/connections/calls.js";
import { onlyOnLoopback, whyRefused } from "../../../diagnosis/connections/listeners.js";
import type { SampledTask } from "../../../diagnosis/connections/survey.js";
import { routesOf } from "../../../diagnosis/ingress/routes.js";
import { diagnoseService } from "../../../diagnosis/services/service-problems.js";
import { shownTaskName } from "../../../diagnosis/wording.js";
import { type Finding, type Phrase, say } from "../../../model/findings/finding.js";
import { transportPort } from "../../../model/network/list-ports.js";
import { runsWithTraffic } from "../../../model/readiness/readiness.js";
import { isJob } from "../../../model/service-spec.js";
import { nameList } from "../../../operations/name-list.js";
import { serviceName } from "../../../operations/objects.js";
import { BACKEND, run } from "../path/hops.js";
import { runningTasks } from "../path/plan.js";
import type { Evidence } from "./evidence.js";
import { type Fault, faultOf } from "./fault.js";

export function serviceFault(evidence: Evidence, service: Service): Fault | undefined {
  const { snapshot, subject, survey, nowMs } = evidence;
  const name = serviceName(service);
  const isAlone = subject.kind === "service";
  const why = run("why", name);
  const fault = (finding: Finding, cause: Phrase = "", tasks: readonly SampledTask[] = []): Fault =>
    faultOf(finding, { service: name, cause, nodeIds: [...new Set(tasks.map(({ task }) => task.nodeId))] });
  const names = (some: readonly SampledTask[]): string =>
    nameList(some.map(({ task }) => shownTaskName(snapshot, task)));
  const running = runningTasks(snapshot, service);
  const serving = running.filter(runsWithTraffic);
  const ports = evidence.ports.get(service.id) ?? [];
  const isEntered = (service.endpoint?.ports.length ?? 0) > 0 || routesOf(snapshot).byService.has(service.id);
  if (serving.length === 0) {
    const { summary, isComplete } = diagnoseService({ snapshot, service, nowMs });
    const isMeant = isJob(service.spec) || (isComplete && running.length === 0);
    if (!isMeant || ports.length > 0) return fault(BACKEND.error("no-task", "no task gets traffic", why), summary);
    return isAlone ? fault(BACKEND.note("no-task", summary)) : undefined;
  }
  if (isAlone && !isEntered && serving.every(({ networks }) => networks.every(({ addresses }) => !addresses[0]))) {
    return fault(BACKEND.note("no-network", "it has no published port, and is on no overlay network"));
  }
  const sampled = (survey.byService.get(service.id) ?? []).filter(({ task }) => serving.includes(task));
  for (const { port } of ports) {
    const wanted = { protocol: transportPort(port).protocol, port: port.targetPort, isIpv6: false };
    // Programs bind the ports of a range as they need them, and the nodes do not list the sockets of SCTP.
    if (port.count > 1 || wanted.protocol === "sctp") continue;
    const deaf = sampled.filter(({ sample }) => whyRefused(service, sample.listeners, wanted));
    if (deaf.length === 0) continue;
    const found = say`port ${port.targetPort}/${wanted.protocol} is closed in ${names(deaf)}`;
    return fault(
      BACKEND.error("not-listening", found, why),
      whyRefused(service, deaf[0]!.sample.listeners, wanted),
      deaf,
    );
  }
  // A virtual IP has all ports, so only the other tasks show that one should listen.
  const closed = sampled.filter(({ sample }) => sample.listeners.every(isOnLoopback));
  if (closed.length === 0 || ports.length > 0) return undefined;
  const inside = listenersOf(closed);
  const cause = inside.length > 0 ? onlyOnLoopback(service, inside) : "";
  if (sampled.some((one) => !closed.includes(one) && one.sample.listeners.some(({ protocol }) => protocol === "tcp"))) {
    return fault(BACKEND.error("not-listening", say`no port is open in ${names(closed)}`, why), cause, closed);
  }
  const isWorker = isAlone && closed.length === sampled.length;
  return isWorker ? fault(BACKEND.note("no-listener", "its tasks have no open port"), cause) : undefined;
}
