/** Picks the problems of `tsctl why` that bear on whether the subject can be reached. The module is pure. */
import { connectionProblems } from "../../../diagnosis/connections/problems.js";
import { findProblems } from "../../../diagnosis/find-problems.js";
import { routesOf } from "../../../diagnosis/ingress/routes.js";
import { rulesOf } from "../../../diagnosis/kinds.js";
import { driftProblems, withDrift } from "../../../diagnosis/network/drift-problems.js";
import { commandLine } from "../../../diagnosis/next-step.js";
import { nodeDiagnosis } from "../../../diagnosis/nodes/node-problems.js";
import { causeWithOutput, type Problem, type ProblemKind, problemsOf } from "../../../diagnosis/problem.js";
import { tsctl } from "../../../diagnosis/wording.js";
import type { Level } from "../../../model/findings/finding.js";
import { serviceName } from "../../../operations/objects.js";
import { isReached } from "../path/hops.js";
import { type Evidence, isEnteredFromOutside } from "./evidence.js";
import type { Fault } from "./fault.js";

/** The step of a connection that each problem of a node breaks. */
const STEPS: Partial<Record<ProblemKind, string>> = {
  "node-down": "node",
  "node-silent": "node",
  "node-path": "tunnel",
  "node-family": "tunnel",
  "tunnel-firewall": "tunnel",
  "tunnel-tcp": "tunnel",
  mtu: "tunnel",
  "packet-loss": "tunnel",
  "node-proxy": "proxy",
  "node-route": "route",
  "node-firewall": "firewall",
  "port-closed": "firewall",
  "node-conntrack": "kernel",
  "node-neighbours": "kernel",
};

/** The problems of a service that concern its callers, besides those of its tasks and routes. */
const OF_CALLERS: readonly ProblemKind[] = ["two-primaries", "ambiguous-name"];

/** @param nodeIds the nodes that connections to the subject may pass */
export function problemFaults(evidence: Evidence, nodeIds: ReadonlySet<string>): readonly Fault[] {
  const { snapshot, services, survey, observations, nowMs } = evidence;
  const firewalls = observations.map(({ result, ...node }) => ({
    ...node,
    result: result && { ...result, items: result.items.filter(({ kind }) => kind === "firewall") },
  }));
  const known = findProblems(snapshot, nowMs)
    .flatMap((problem) => (STEPS[problem.kind] && problem.parts) || problem)
    .map((problem) => ({ ...problem, command: commandLine(problem.command) }));
  const judged = withDrift(known, driftProblems(snapshot, {}, firewalls, firewalls)).flatMap((problem) => {
    const level = STEPS[problem.kind] ? levelOnNode(evidence, problem, nodeIds) : levelInService(evidence, problem);
    return level ? { problem, fault: problemFault(evidence, withoutOthers(evidence, problem), level) } : [];
  });
  const alike = Map.groupBy(judged, ({ problem, fault }) =>
    problem.subject.kind === "node" ? `${problem.kind} ${fault.level} ${fault.message}` : problem.key,
  );
  return [
    ...[...alike.values()].map((some) => ({ ...some[0]!.fault, nodeIds: some.flatMap(({ fault }) => fault.nodeIds) })),
    ...connectionProblems(snapshot, services, survey, nowMs)
      // These only lead to the overview's own table of refusals.
      .filter(({ command, subject }) => command !== tsctl("net inspect", subject.name))
      .map((one) => problemFault(evidence, one, services.some(({ id }) => id === one.calleeId) ? "error" : "warning")),
  ];
}

/** `why` adds to the outage of a node all services that suffer from it, of which most may not be the subject. */
function withoutOthers({ snapshot, services, nowMs }: Evidence, problem: Problem): Problem {
  const node = snapshot.nodes.get(problem.subject.id);
  const isOwn = (problem.affected ?? []).every(({ id }) => services.some((one) => one.id === id));
  if (!node || isOwn || !rulesOf(problem).isOutage) return problem;
  const { summary, cause } = nodeDiagnosis(snapshot, nowMs)(node).find(({ key }) => key === problem.key) ?? problem;
  return { ...problem, summary, cause };
}

function problemFault({ services }: Evidence, problem: Problem, level: Level): Fault {
  const { kind, subject, summary, command } = problem;
  const own = services.find(({ id }) => id === subject.id);
  return {
    subject: STEPS[kind] ?? (own && isOfTasks(problem) ? "backend" : "service"),
    code: kind,
    level,
    message: summary,
    cause: causeWithOutput(problem),
    advice: { command: commandLine(command) },
    nodeIds: subject.kind === "node" ? [subject.id] : [],
    service: own ? serviceName(own) : "",
  };
}

/** `why` calls some of these warnings, since it does not know who calls. Here they mean that some connections fail. */
function levelOnNode(evidence: Evidence, problem: Problem, nodeIds: ReadonlySet<string>): Level | undefined {
  const { kind, subject, affected = [], severity, isPast } = problem;
  const isOnTheWay = nodeIds.has(subject.id);
  switch (STEPS[kind]) {
    case "node":
      return kind === "node-down" && isOnTheWay ? "error" : "unknown";
    case "tunnel": {
      const hasBothEnds = isOnTheWay ? nodeIds.size > 1 : affected.filter(({ id }) => nodeIds.has(id)).length > 1;
      return hasBothEnds ? "error" : undefined;
    }
    case "proxy":
      return enteredServiceIds(evidence).some((id) => routesOf(evidence.snapshot).byService.has(id))
        ? "error"
        : undefined;
    case "kernel":
      return isOnTheWay ? (isPast ? "warning" : severity) : undefined;
    default: {
      // Routes and forwarding rules concern only what enters or leaves the cluster.
      const entered = enteredServiceIds(evidence);
      const isHit = kind === "node-firewall" ? entered.length > 0 : affected.some(({ id }) => entered.includes(id));
      const isOutdated = STEPS[kind] === "firewall" && passesNow(evidence, subject.id);
      return isHit && isOnTheWay && !isOutdated ? "error" : undefined;
    }
  }
}

/** A node's report on its firewall may be older than the last change, while the steps have just read the rules. */
function passesNow({ snapshot, services, ports }: Evidence, nodeId: string): boolean {
  const { byService } = routesOf(snapshot);
  return services.every(({ id }) => {
    const ways = ports.get(id)?.flatMap((port) => port.ways.filter(({ node }) => node.id === nodeId));
    return !byService.has(id) && ways?.every(({ steps }) => isReached(steps));
  });
}

function levelInService(evidence: Evidence, problem: Problem): Level | undefined {
  const { snapshot, subject, services } = evidence;
  if (problem.kind === "rule-failed") return "unknown";
  if (![subject, ...services].some(({ id }) => problemsOf([problem], id).length > 0)) return undefined;
  const isEntered = isEnteredFromOutside(snapshot, subject);
  if (problem.kind === "tasks-silent") return isEntered ? "error" : "warning";
  if (problem.kind === "ingress-off") return isEntered ? "error" : undefined;
  const { area, isOutage } = rulesOf(problem);
  if (area === "ingress") return isEntered ? problem.severity : undefined;
  return isOutage || isOfTasks(problem) || OF_CALLERS.includes(problem.kind) ? problem.severity : undefined;
}

function isOfTasks(problem: Problem): boolean {
  return rulesOf(problem).group === "tasks" || problem.taskId !== undefined || problem.kind === "no-primary";
}

/** Returns the ids of the services whose published ports or routes belong to the subject. */
function enteredServiceIds({ snapshot, subject, services }: Evidence): readonly string[] {
  if (!isEnteredFromOutside(snapshot, subject)) return [];
  const { byService } = routesOf(snapshot);
  return services.flatMap(({ id, endpoint }) => (endpoint?.ports.length || byService.has(id) ? id : []));
}
