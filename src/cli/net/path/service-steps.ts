/** Judges the way to a service or a task: its virtual IP, each backend, the tunnels and the listeners. The module is pure. */

import { isIP } from "node:net";
import type { Network, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ConnectResult_Outcome as Outcome } from "../../../api/generated/tswarm/v1/connection_check.js";
import { isDown } from "../../../diagnosis/facts.js";
import { mtuCommand } from "../../../diagnosis/network/lost-packets.js";
import { LOST_TCP, lostTcpRemedy } from "../../../diagnosis/network/lost-tcp-wording.js";
import { hostOf, placedTaskName, shownTaskName } from "../../../diagnosis/wording.js";
import { encryptionOf } from "../../../model/encryption/network-encryption.js";
import { type Finding, type Phrase, say } from "../../../model/findings/finding.js";
import { MTU_OPTION } from "../../../model/network/mtu-settings.js";
import { illnessOf, readinessOf, runsWithTraffic } from "../../../model/readiness/readiness.js";
import { taskWithSafeError } from "../../../model/secrets/viewer-forms.js";
import { wantedTasks } from "../../../model/service-spec.js";
import { nameList } from "../../../operations/name-list.js";
import { networkName, serviceName } from "../../../operations/objects.js";
import { lossFindings, measuredLosses } from "../check/losses.js";
import { callerStep } from "./caller-step.js";
import { type Evidence, isConnected, isLost } from "./evidence.js";
import { BACKEND, type Hop, isFailed, LISTENER, NETWORK, run, TUNNEL, tried, VIRTUAL_IP } from "./hops.js";
import { listenerStep, publishedPort } from "./listener-step.js";
import { administersNetwork, fullTable, reportOf, silenceCause } from "./lost-steps.js";
import { addressesOn, type Backend, type Place, runningTasks, triedBackends } from "./plan.js";

/** Clients try the other family when one fails, so one that works is enough. */
export function serviceSteps(evidence: Evidence): readonly Finding[] {
  const { virtualIps, backends } = evidence.target;
  const places = [...virtualIps, ...backends];
  const networks = nameList([...new Set(places.map(({ network }) => networkName(network)))]);
  const shared = NETWORK.ok("shared", say`both are on ${networks}`);
  const ways = [4, 6]
    .filter((family) => places.some(({ address }) => isIP(address) === family))
    .map((family) => ({ family, steps: stepsOver(evidence, family) }));
  const working = ways.find(({ steps }) => !steps.some(isFailed));
  if (!working) return [shared, ...ways[0]!.steps];
  const broken = ways.flatMap(({ family, steps }) => {
    const fault = steps.find(isFailed);
    if (!fault) return [];
    const message = say`clients that choose IPv${family} fail: ${fault.message}`;
    return { ...fault, level: "warning" as const, message };
  });
  return [shared, ...working.steps, ...broken];
}

function stepsOver(evidence: Evidence, family: number): readonly Finding[] {
  const { snapshot, target, results } = evidence;
  const isOfFamily = ({ address }: Place) => isIP(address) === family;
  const virtualIps = target.virtualIps.filter(isOfFamily);
  const backends = triedBackends(target).filter(isOfFamily);
  const outcome = (hop: Hop, what: Phrase, address: string) =>
    results.has(address) ? tried(hop, what, results.get(address)!) : [];
  const balanced = virtualIps.flatMap(({ address }) => outcome(VIRTUAL_IP, address, address));
  const brokenIp = virtualIps.find(({ address }) => results.has(address) && !isConnected(results.get(address)));
  if (brokenIp?.network.spec?.ingress) {
    const found = "the address is on the ingress network, which carries only published ports";
    return [
      NETWORK.error("on-ingress", found, "attach both services to another network, and connect by the service's name"),
    ];
  }
  const [unsent] = [...virtualIps, ...backends].flatMap(({ address }) => callerStep(evidence, address) ?? []);
  if (unsent) return [unsent];
  const none = backends.length === 0 && withoutBackends(evidence, target.services[0]!, virtualIps[0]!.network);
  if (none) return [...balanced, none];
  const omitted = target.backends.filter(isOfFamily).length - backends.length;
  const steps = [
    ...backends.flatMap(({ task, address }) =>
      outcome(BACKEND, say`${placedTaskName(snapshot, task)}, ${address}`, address),
    ),
    ...(omitted > 0 ? [BACKEND.warning("not-tried", say`${omitted} more are not tried`)] : []),
    ...tunnelSteps(evidence, backends),
    ...listenerSteps(evidence, backends),
  ];
  return brokenIp && !steps.some(isFailed) ? [...steps, balancerStep(evidence, brokenIp)] : [...balanced, ...steps];
}

/** Says why no task of a service gets traffic. @returns undefined if one does */
export function withoutBackends(evidence: Evidence, service: Service, network: Network): Finding | undefined {
  const { snapshot } = evidence;
  const name = serviceName(service);
  const running = runningTasks(snapshot, service);
  const none = (code: string, found: Phrase) => BACKEND.error(code, found, run("why", name));
  if (running.some(runsWithTraffic)) return undefined;
  if (running.length === 0) {
    if (wantedTasks(service.spec!) !== 0) return none("no-task", say`${name} has no running task`);
    return BACKEND.error("scaled-to-0", say`${name} is scaled to 0`, run("service scale", `${name}=1`));
  }
  const task = running.find((one) => readinessOf(one) === "unhealthy") ?? running[0]!;
  const shown = shownTaskName(snapshot, task);
  const start = say`no task of ${name} gets traffic: ${shown} is`;
  if (readinessOf(task) === "standby") return none("standby", say`${start} a standby, and no task is the primary`);
  const illness = illnessOf(taskWithSafeError(task));
  if (readinessOf(task) === "unhealthy")
    return none("unhealthy", say`${start} unhealthy${illness ? `: ${illness}` : ""}`);
  const listener = listenerStep(evidence, task, addressesOn(task, network)[0] ?? "");
  if (listener?.level === "error")
    return { ...listener, message: say`${start} still starting, and ${listener.message}` };
  return none("starting", say`${start} still starting, and has not passed its checks`);
}

function tunnelSteps(evidence: Evidence, backends: readonly Backend[]): readonly Finding[] {
  const { task, results } = evidence;
  const remote = backends.filter((one) => results.has(one.address) && one.task.nodeId !== task?.nodeId);
  return [...Map.groupBy(remote, (one) => one.task.nodeId)].map(([id, some]) => tunnelStep(evidence, id, some));
}

/** One backend that answers shows that the tunnel to its node works. */
function tunnelStep(evidence: Evidence, nodeId: string, backends: readonly Backend[]): Finding {
  const { snapshot, results, lostBack, dataPathPort } = evidence;
  const caller = evidence.task!;
  const [from, to] = [hostOf(snapshot, caller.nodeId), hostOf(snapshot, nodeId)];
  const way = say`from ${from} to ${to}`;
  const { network, task } = backends[0]!;
  const encryption = encryptionOf(network.spec?.driverConfig?.options);
  const outcomes = backends.map(({ address }) => results.get(address)!);
  const isOneWay = outcomes.every(isLost) && backends.some((one) => lostBack.has(one.task.id));
  const loss = lossFindings(measuredLosses([...snapshot.nodes.values()], snapshot.reports)).find((one) =>
    [one.from, one.to].every((end) => end === from || end === to),
  );
  if (outcomes.some((one) => !isLost(one) || one.answersOtherPort) && !isOneWay) {
    if (loss) return TUNNEL.warning("loss", say`${way}: ${loss.message}`, loss.advice);
    const lostBytes = Math.min(...outcomes.filter(isConnected).map((one) => one.lostBytes));
    return lostBytes > 0 && Number.isFinite(lostBytes) ? blackHole(evidence, way, lostBytes) : TUNNEL.ok("open", way);
  }
  if (isDown(snapshot.nodes.get(nodeId))) return TUNNEL.error("node-down", say`node ${to} is down`, run("why", to));
  const known = fullTable(evidence, TUNNEL, task);
  if (known) return known;
  if (loss) return TUNNEL.error("loss", say`${way}: ${loss.message}`, loss.advice);
  const filtering = [caller, task].find(administersNetwork);
  const doubt = filtering ? `, unless ${shownTaskName(snapshot, filtering)} drops the packets by rules of its own` : "";
  if (outcomes.some(({ answersEcho }) => answersEcho)) {
    const [node, peer] = isOneWay ? [to, from] : [from, to];
    const linkName = reportOf(evidence, isOneWay ? nodeId : caller.nodeId)?.tcpLosses[0]?.linkName;
    const remedy = lostTcpRemedy({ node, linkName, dataPathPort, isEncrypted: encryption !== undefined });
    return TUNNEL.error("tcp-lost", say`from ${node} to ${peer}: ${LOST_TCP}${doubt}`, remedy);
  }
  const subject = { kind: "tunnel", network: networkName(network), ...(encryption && { encryption }) } as const;
  const { code, message, advice } = silenceCause(evidence, subject, caller.nodeId, nodeId);
  return TUNNEL.error(code, say`${way}: ${message}${doubt}`, advice);
}

export function blackHole({ snapshot }: Pick<Evidence, "snapshot">, way: Phrase, bytes: number): Finding {
  const found = say`${way}: packets of ${bytes} bytes are lost, but small ones pass, so connections open and then hang`;
  const command = mtuCommand(snapshot);
  const general = say`lower the MTU of the hosts' links, or create the network with --opt ${MTU_OPTION}=BYTES`;
  return TUNNEL.error("black-hole", found, command ? say`lower the MTU: ${command}` : general);
}

/** Returns one step if all is well, and otherwise those of the backends that have something to say. */
function listenerSteps(evidence: Evidence, backends: readonly Backend[]): readonly Finding[] {
  const steps = backends.flatMap((backend) => backendListener(evidence, backend) ?? []);
  const notable = steps.filter(({ level }) => level !== "ok");
  if (notable.length > 0 || steps.length < 2) return notable.length > 0 ? notable : steps;
  return [LISTENER.ok("listening", say`${steps.length} tasks listen on port ${evidence.to.port}`)];
}

function backendListener(evidence: Evidence, { task, address, network }: Backend): Finding | undefined {
  const { snapshot, to, results, samples, overflowing } = evidence;
  const result = results.get(address);
  const listener = listenerStep(evidence, task, address);
  const name = shownTaskName(snapshot, task);
  const unknown = say`its sockets are unknown: ${String(samples.get(task.id)?.error)}`;
  if (isConnected(result))
    return listener ?? LISTENER.warning("unread", say`${name} accepts the connection; ${unknown}`);
  if (!result || (listener && isFailed(listener))) return listener;
  const rules = say`look at the packet filter in the network namespaces of ${name} and of the caller`;
  if (result.outcome === Outcome.REFUSED) {
    if (listener)
      return LISTENER.error("rejected", say`${name} listens on port ${to.port}, but the connection is rejected`, rules);
    const found = say`${name} refuses port ${to.port}; ${unknown}`;
    const advice = "check the port, and that the program listens on all addresses";
    return publishedPort(evidence, task) ?? LISTENER.error("refused", found, advice);
  }
  if (overflowing.has(task.id)) {
    const advice = "add workers or replicas, or raise its backlog";
    return LISTENER.error("overflows", say`the backlog of ${name} overflows`, advice);
  }
  const full = fullTable(evidence, LISTENER, task);
  if (full) return full;
  if (result.answersOtherPort) {
    const why = listener ? "a rule drops its packets" : "a rule drops its packets, or its backlog is full";
    return LISTENER.error("dropped", say`${name} answers on other ports, but not on ${to.port}: ${why}`, rules);
  }
  const subject = { kind: "virtual", network: networkName(network), name } as const;
  const { code, message, advice } = silenceCause(evidence, subject, evidence.task!.nodeId, task.nodeId);
  return LISTENER.error(code, say`${name} does not answer on other ports either; ${message}`, advice || rules);
}

function balancerStep(evidence: Evidence, { address, network }: Place): Finding {
  const name = serviceName(evidence.target.services[0]!);
  const { nodeId } = evidence.task!;
  const { advice } = silenceCause(evidence, { kind: "virtual", network: networkName(network), name }, nodeId, nodeId);
  const found = say`the tasks of ${name} answer, but the load balancer on ${hostOf(evidence.snapshot, nodeId)} does not forward ${address} to them`;
  return fullTable(evidence, VIRTUAL_IP) ?? VIRTUAL_IP.error("not-balanced", found, advice || run("net inspect", name));
}
