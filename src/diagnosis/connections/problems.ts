/**
 * Finds why the connections of one service fail. Nodes are asked for this evidence only when somebody looks at
 * it, so these problems are in no notification. This module is pure.
 */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { RefusalHistory } from "../../api/generated/tswarm/v1/link.js";
import { ALLOW_FROM_LABEL, type TransportPort } from "../../model/network/allow-lists.js";
import { answersOnly } from "../../model/network/internal-tasks.js";
import { PROTOCOLS } from "../../model/ports/ports.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { ownerName } from "../../model/sidecars.js";
import { counted } from "../../model/text/format.js";
import { nameList } from "../../operations/name-list.js";
import { networkName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { ServiceCase } from "../facts.js";
import { namesFor } from "../network/service-names.js";
import { commandLine, updateService } from "../next-step.js";
import type { Problem, WordedProblem } from "../problem.js";
import { uses } from "../services/called-services.js";
import { isFailure } from "../services/slots.js";
import { withCommands } from "../stacks/stack-advice.js";
import { serviceSubject, tsctl } from "../wording.js";
import { type Call, callsOf, endText, isOnLoopback, listenersOf, totalOf, working } from "./calls.js";
import { checkCommand } from "./check-command.js";
import { destinationRefusal, recordOf } from "./destinations.js";
import { listed, onlyOnLoopback, takesFamily, whyRefused } from "./listeners.js";
import {
  callingAddresses,
  clientRefusal,
  hasClientList,
  type ListRefusal,
  listOwner,
  sandboxOwner,
  stepOwner,
} from "./lists.js";
import { type PeerFinder, peerFinder } from "./peers.js";
import { allRefusedCalls, refusedCalls, refusedLookUps } from "./refused-calls.js";
import { isProxied, namedPorts, proxyAdvice } from "./settings.js";
import { type SampledTask, type Survey, startedTasks } from "./survey.js";
import { type Fault, unknownNames } from "./unknown-names.js";

interface Evidence {
  readonly snapshot: ClusterSnapshot;
  readonly service: Service;
  /** The other services on its networks. */
  readonly neighbours: readonly Service[];
  readonly calls: readonly Call[];
  readonly histories: readonly RefusalHistory[];
  tasksOf(service: Service): readonly SampledTask[];
}

const MAX_PROBLEMS = 4;
/** A node reads its history before it listens, so that has only the earlier attempts of a call. */
const RECORDED_WITHIN_MS = 60_000;
/** Fewer refusals than this may be the probes of `net check`. */
const MIN_UNSEEN_REFUSALS = 10;
/** Beside connections that work, failures count from this number and share on. */
const SOME = { count: 3, share: 0.1 } as const;
/** Overflows that have ended count from this number on, and from this share of the accepted connections. */
const PAST_OVERFLOWS = { count: 10, share: 0.01 } as const;

export function connectionProblems(
  snapshot: ClusterSnapshot,
  services: readonly Service[],
  survey: Survey,
  nowMs: number,
): readonly WordedProblem[] {
  const peerOf = peerFinder(snapshot);
  const faults = services.flatMap((service) =>
    faultsOf({ snapshot, service, nowMs }, survey, peerOf).map((fault) => ({ service, fault })),
  );
  return problemsOf(snapshot, faults);
}

/**
 * Returns, for each service of the cluster, the names that its list refuses, and the call that it refuses most often.
 */
export function refusedCallProblems(
  snapshot: ClusterSnapshot,
  histories: readonly RefusalHistory[],
): readonly WordedProblem[] {
  return [...snapshot.services.values()].flatMap((service) => {
    const faults = [refusedLookUps(snapshot, service, histories), allRefusedCalls(snapshot, service, histories)];
    return problemsOf(
      snapshot,
      faults.flatMap((fault) => (fault ? { service, fault } : [])),
    );
  });
}

function problemsOf(
  snapshot: ClusterSnapshot,
  faults: readonly { readonly service: Service; readonly fault: Fault }[],
): readonly WordedProblem[] {
  // Both ends of a connection may show the same fault.
  const isSame = (a: Fault, b: Fault): boolean =>
    a.cause === b.cause && (a.between ?? commandLine(a.command)) === (b.between ?? commandLine(b.command));
  const problems = faults
    .filter(({ fault }, at) => faults.findIndex((other) => isSame(other.fault, fault)) === at)
    .slice(0, MAX_PROBLEMS)
    .map(
      ({ service, fault: { between: _, ...fault } }, at): Problem => ({
        ...fault,
        summary: stepOwner(snapshot, service) ? `in a pre-start step, ${fault.summary}` : fault.summary,
        cause: fault.cause + sharingNote(snapshot, service),
        key: `service/${service.id}/${fault.kind}/${at}`,
        severity: "warning",
        subject: serviceSubject(stepOwner(snapshot, service) ?? service),
        sinceMs: undefined,
      }),
    );
  return withCommands(snapshot, problems);
}

/** The kernel does not tell a service's sockets from those of its sidecars. */
function sharingNote({ services }: ClusterSnapshot, service: Service): string {
  const ownerOf = (one: Service): string => ownerName(one.spec?.task) ?? serviceName(one);
  const others = [...services.values()].filter((one) => one !== service && ownerOf(one) === ownerOf(service));
  return others.length > 0
    ? `; the connections may instead belong to ${nameList(others.map(serviceName))}, because these services share one network namespace`
    : "";
}

function faultsOf({ snapshot, service, nowMs }: ServiceCase, survey: Survey, peerOf: PeerFinder): readonly Fault[] {
  const tasksOf = ({ id }: Service): readonly SampledTask[] => survey.byService.get(id) ?? [];
  const neighbours = [...snapshot.services.values()].filter(
    (one) => one !== service && namesFor(service, one).length > 0,
  );
  const calls = callsOf(service, tasksOf(service), peerOf);
  const histories = survey.refusals ?? [];
  const evidence: Evidence = { snapshot, service, neighbours, calls, histories, tasksOf };
  const isSeen = (caller: Service, callee: Service): boolean =>
    calls.some(({ from, to }) => from.service === caller && to.service === callee);
  const pairs = neighbours.flatMap((other) => [[service, other] as const, [other, service] as const]);
  const refused = refusedCalls(snapshot, service, histories, tasksOf(service));
  // The history says more about a call than the seconds for which the nodes have listened.
  const others = calls.filter((call) => call.isIncoming || !refused.some(({ covers }) => covers(call)));
  return [
    overflow(evidence, service),
    withoutWayOut(evidence),
    throughProxy(evidence),
    ...others.filter((call) => !isKeptInside(call)).map((call) => failedCall(evidence, call)),
    ...pairs.map(([caller, callee]) => (isSeen(caller, callee) ? undefined : pastFailure(evidence, caller, callee))),
    ...unknownNames({ snapshot, service, nowMs }, neighbours),
    // These come last, since a list may be meant to refuse them.
    refusedLookUps(snapshot, service, histories),
    ...refused.map(({ covers: _, ...fault }) => fault),
  ].filter((fault) => fault !== undefined);
}

function overflow({ tasksOf, service }: Evidence, callee: Service): Fault | undefined {
  const tasks = tasksOf(callee);
  const total = totalOf(tasks, "overflows");
  const listeners = listenersOf(tasks).filter(({ protocol }) => protocol === "tcp");
  const isNow = totalOf(tasks, "overflows", "recent") > 0 || listeners.some(({ queued, backlog }) => queued > backlog);
  const isMany = total >= Math.max(PAST_OVERFLOWS.count, PAST_OVERFLOWS.share * totalOf(tasks, "accepted"));
  const worst = listeners.toSorted((a, b) => b.drops - a.drops)[0];
  if (!worst || total === 0 || !(isNow || isMany)) return undefined;
  const who = callee === service ? "it" : `service ${serviceName(callee)}, which it calls,`;
  return {
    kind: "backlog-overflow",
    summary: `${who} ${isNow ? "drops" : "has dropped"} connections to port ${worst.port}`,
    cause: `service ${serviceName(callee)} accepts connections too slowly: its backlog of ${worst.backlog} has overflowed ${counted(total, "time")} since its tasks started; give it more workers or replicas, or a larger backlog`,
    command: tsctl("top", serviceName(callee)),
  };
}

/** A task with a published port has a route to the outside even on internal networks, so its sandbox refuses such calls. */
function isKeptInside({ isIncoming, seenBy, to }: Call): boolean {
  return !isIncoming && answersOnly(seenBy.task) && (to.kind === "node" || to.kind === "outside");
}

function withoutWayOut({ snapshot, service, calls, tasksOf }: Evidence): Fault | undefined {
  const networks = serviceNetworks(service.spec).flatMap(({ target }) => snapshot.networks.get(target) ?? []);
  const refused = calls.filter(isKeptInside).reduce((sum, call) => sum + call.refused + call.unanswered, 0);
  const unrouted = totalOf(tasksOf(service), "unrouted") + refused;
  if (unrouted === 0 || networks.length === 0 || !networks.every(({ spec }) => spec?.internal)) return undefined;
  return {
    kind: "connection-lost",
    summary: "it cannot reach outside addresses",
    cause: `the service has tried ${counted(unrouted, "time")} to connect to an outside address, but is only on internal networks (${nameList(networks.map(networkName))}); if the service should reach outside addresses, add a network that is not internal`,
    command: updateService(serviceName(listOwner(snapshot, service) ?? service), "--network-add", "NETWORK"),
  };
}

function throughProxy({ service, neighbours, calls }: Evidence): Fault | undefined {
  const uncalled = neighbours.filter((one) => !calls.some(({ to }) => to.service === one));
  const name = uncalled.flatMap((one) => namesFor(service, one)).find((one) => isProxied(service, one));
  if (name === undefined || calls.every(({ isIncoming }) => isIncoming)) return undefined;
  return {
    kind: "connection-lost",
    summary: `its requests to ${name} may go to a proxy`,
    cause: `${proxyAdvice(name)}, and it has no connection to ${name}`,
    command: tsctl("service inspect --pretty", serviceName(service)),
  };
}

function failedCall(evidence: Evidence, call: Call): Fault | undefined {
  const { service, tasksOf, snapshot } = evidence;
  const { from, to, port, protocol, refused, unanswered, unreachable, stalled } = call;
  const failed = refused + unanswered + unreachable;
  const isFailing = failed > 0 && (working(call) === 0 || failed >= Math.max(SOME.count, SOME.share * working(call)));
  // Anybody may try any port from outside.
  if (!from.service || !(isFailing || stalled > 0)) return undefined;
  const end = endText(to.name, port, protocol);
  const refusal = to.service ? undefined : listRefusal(evidence, from.service, call);
  // A node refuses its own tasks by ICMP, which conntrack does not notice. So those attempts look unanswered.
  const guarded = unanswered > 0 ? guardedOnOwnNode(snapshot, call) : undefined;
  const isRefused = refused > 0 || (guarded !== undefined && refusal !== undefined);
  const lost = unreachable > 0 ? "find no route" : guarded ? "have failed" : "get no answer";
  const how = !isFailing ? "stall" : isRefused ? "are refused" : lost;
  const summary = `${working(call) > 0 ? "some " : ""}connections ${from.service === service ? "" : `from ${from.name} `}to ${end} ${how}`;
  const command = checkCommand(snapshot, call);
  const kind = isFailing && isRefused ? "connection-refused" : "connection-lost";
  const fault = (cause: string, next = command): Fault => ({
    kind,
    summary,
    cause,
    command: next,
    between: `${from.name} ${end}`,
    ...(kind === "connection-refused" && to.service && { calleeId: to.service.id }),
  });
  if (!isFailing) {
    return fault(
      "the connections open, but their data is not acknowledged; either the other side has vanished, or large packets are lost",
    );
  }
  if (to.kind === "localhost") return fault(onLocalhost(evidence, call));
  if (to.kind === "unused") {
    return fault(
      "that address is in the subnet of an overlay network, but no task has that address; either the subnet overlaps with that of an outside host, or the program has kept the address of an earlier task",
    );
  }
  if (!to.service) {
    if (refusal) return fault(`${refusal.found}; ${refusal.remedy}`);
    const onHost =
      to.kind === "node" ? "; a task cannot connect to a program that listens only on the host's 127.0.0.1" : "";
    if (refused > 0) return fault(`nothing listens there, or a firewall rejects them${onHost}`);
    if (unreachable > 0)
      return fault("the host or a router has no route to that address, or a firewall rejects the connections");
    if (guarded)
      return fault(
        `either the list ${ALLOW_FROM_LABEL} of ${serviceName(guarded)} has refused the connections in the last two minutes, or their packets are lost; the suggested command shows whether they still fail`,
      );
    return fault(
      working(call) > 0
        ? `${unanswered} got no answer in the last two minutes, while other connections worked; the suggested command shows whether they still fail`
        : "their first packet is never answered; either a firewall drops it, or that host is down",
    );
  }
  if (startedTasks(snapshot, to.service).length === 0)
    return fault(`${to.name} has no running task`, tsctl("why", to.name));
  const tasks = tasksOf(to.service);
  const wanted = { protocol, port, isIpv6: call.address.includes(":") };
  const deaf = tasks.filter(({ sample }) => whyRefused(to.service!, sample.listeners, wanted));
  if (refused > 0 && deaf.length > 0) {
    const share = deaf.length < tasks.length ? `in ${deaf.length} of ${tasks.length} tasks, ` : "";
    return fault(share + whyRefused(to.service, listenersOf(deaf), wanted));
  }
  if (tasks.length === 0)
    return fault(
      `the listening sockets of ${to.name} could not be read, so the cause is unknown; the suggested command tests the network path to that service`,
    );
  const full = unanswered > 0 ? overflow(evidence, to.service) : undefined;
  return (
    full ??
    fault(
      `the cause is unknown, since no fault was found in the listening sockets of ${to.name}; the suggested command tests the network path to that service`,
    )
  );
}

/** A task that calls a published port is a client with the address of its node. */
function listRefusal({ snapshot, histories }: Evidence, caller: Service, call: Call): ListRefusal | undefined {
  const { to, address, seenBy } = call;
  const port = { protocol: call.protocol, port: call.port } as TransportPort;
  if (to.kind === "container") return undefined;
  const [{ nodeId }, { gateways }] = [seenBy.task, seenBy.sample];
  const record = recordOf(histories, sandboxOwner(snapshot, caller), address, port, RECORDED_WITHIN_MS);
  const known = { name: record?.listedName, isRecorded: record !== undefined };
  const ofCaller = destinationRefusal(snapshot, caller, { address, port, nodeId, gateways, ...known });
  const node = snapshot.nodes.get(nodeId);
  if (ofCaller || to.kind !== "node" || !node) return ofCaller;
  const [client] = callingAddresses(node, address.includes(":"));
  const callee = publisherOf(snapshot, port);
  return client && callee ? clientRefusal(callee, port, client) : undefined;
}

/** Returns the service that is called at the caller's own node, if it has or has just had a list of clients. */
function guardedOnOwnNode(
  snapshot: ClusterSnapshot,
  { to, address, seenBy, protocol, port }: Call,
): Service | undefined {
  const node = snapshot.nodes.get(seenBy.task.nodeId);
  if (to.kind !== "node" || !node) return undefined;
  if (![...seenBy.sample.gateways, ...callingAddresses(node, address.includes(":"))].includes(address))
    return undefined;
  const called = { protocol, port } as TransportPort;
  const callee = publisherOf(snapshot, called);
  const isGuarded =
    callee && [callee.spec, callee.previousSpec].some((spec) => hasClientList({ ...callee, spec }, called));
  return isGuarded ? callee : undefined;
}

function publisherOf({ services }: ClusterSnapshot, { protocol, port }: TransportPort): Service | undefined {
  return [...services.values()].find(({ endpoint }) =>
    endpoint?.ports.some((one) => one.publishedPort === port && one.protocol === PROTOCOLS[protocol]),
  );
}

function onLocalhost({ service, neighbours, tasksOf }: Evidence, { port, protocol, address }: Call): string {
  const on = (one: Service) => listenersOf(tasksOf(one)).filter((it) => it.port === port && it.protocol === protocol);
  const own = on(service);
  if (own.length > 0) {
    const isTaken = own.some((one) => takesFamily(one, address.includes(":")));
    return isTaken ? `it listens on ${listed(own)} now` : `it calls ${address}, but listens only on ${listed(own)}`;
  }
  const others = neighbours.filter((one) => on(one).length > 0).map(serviceName);
  const hint =
    others.length > 0 ? `; ${nameList(others)} listens on that port, so connect to that name instead of localhost` : "";
  return `localhost is the task itself, where nothing listens on port ${port}${hint}`;
}

/** Explains failures that were not seen while the nodes listened, by the counters of both sides and the caller's settings. */
function pastFailure(evidence: Evidence, caller: Service, callee: Service): Fault | undefined {
  const { snapshot, tasksOf } = evidence;
  const [from, to] = [serviceName(caller), serviceName(callee)];
  const [callers, callees] = [tasksOf(caller), tasksOf(callee)];
  const all = listenersOf(callees);
  const listeners = all.filter(({ protocol }) => protocol === "tcp");
  const failed = totalOf(callers, "failedAttempts");
  const isCrashing = (snapshot.tasksByService.get(caller.id) ?? []).some(
    (task) => isFailure(task) && task.specVersion?.index === caller.specVersion?.index,
  );
  if (listeners.length === 0 || (failed === 0 && !(isCrashing && totalOf(callers, "opened") === 0))) return undefined;
  const fault = (cause: string, port: number, host = to): Fault => ({
    kind: "connection-refused",
    summary: `${caller === evidence.service ? "it" : from} cannot connect to ${to}`,
    cause,
    command: tsctl("net check", from, endText(host, port)),
  });
  // A socket that ends with unread data sends a reset too, and so does one that refuses the task's own calls.
  const refusals = totalOf(callees, "sentResets") - totalOf(callees, "resets") - totalOf(callees, "failedAttempts");
  const named = namedPorts(caller).filter(({ host }) => namesFor(caller, callee).includes(host));
  for (const { host, port, place } of refusals > 0 ? named : []) {
    const isDatagram = all.some((one) => one.port === port && one.protocol !== "tcp");
    const cause = !isDatagram && whyRefused(callee, all, { protocol: "tcp", port, isIpv6: false });
    if (cause) return fault(`the ${place} of ${from} names port ${port} of ${to}, but ${cause}`, port, host);
  }
  const isUsed = uses(snapshot, caller, callee);
  const areMany = refusals >= MIN_UNSEEN_REFUSALS;
  if (refusals <= 0 || !(isUsed || (areMany && failed >= MIN_UNSEEN_REFUSALS && evidence.neighbours.length === 1))) {
    return isUsed && caller === evidence.service ? overflow(evidence, callee) : undefined;
  }
  if (listeners.every(isOnLoopback)) return fault(onlyOnLoopback(callee, listeners), listeners[0]!.port);
  const hasNeverWorked = totalOf(callees, "accepted") === 0 || totalOf(callers, "opened") === failed;
  if (!hasNeverWorked || named.length > 0 || !areMany) return undefined;
  return {
    ...fault(
      `${to} has refused ${counted(refusals, "connection")}, and has accepted none from ${from}; it listens on ${listed(listeners)}; the suggested command shows which port ${from} calls`,
      0,
    ),
    command: tsctl("net inspect --watch", from),
  };
}
