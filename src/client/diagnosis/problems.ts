/** Finds what is wrong in a cluster. A cause that many objects suffer from is one problem. This module is pure. */

import { getOrAdd } from "../../async/get-or-add.js";
import { labelsAt } from "../../model/labels/label-faults.js";
import type { ClusterSnapshot } from "../cluster-snapshot.js";
import { nameList } from "../name-list.js";
import { byName, networkName } from "../objects.js";
import { anonymousProblems } from "./anonymous-problems.js";
import { backupProblems } from "./backup-problems.js";
import { budgetProblems } from "./budget-problems.js";
import { emptyVolumeProblems } from "./empty-volume-problems.js";
import { imageProblems } from "./image-problems.js";
import { ingressProblems } from "./ingress-problems.js";
import { labelProblems, nodeLabelProblems, serviceLabelProblems } from "./label-problems.js";
import { moveProblems } from "./move-problems.js";
import { type NodeFault, type NodeProblem, nodeDiagnosis } from "./node-problems.js";
import { notificationProblems } from "./notification-problems.js";
import { foldIntoOutages } from "./outage-effects.js";
import type { Problem, Subject } from "./problem.js";
import { quorumProblems } from "./quorum-problems.js";
import { rehearsalProblems } from "./rehearsal-problems.js";
import { reportedProblems } from "./reports/checks.js";
import { foldEffects } from "./reports/fold.js";
import { routeProblems } from "./route-problems.js";
import { routesOf } from "./routes.js";
import { restoredScheduleProblems } from "./schedule-problems.js";
import { diagnoseService, type ServiceProblem, stepOwnerId } from "./service-problems.js";
import { spreadProblems } from "./spread-problems.js";
import { isLeaderless, leaderlessProblems } from "./without-leader.js";
import { CLUSTER, MAX_ALIKE } from "./wording.js";

/** The limit on the services whose fault a problem spells out. */
const MAX_EFFECTS = 3;
/** The faults of a node that keep its tasks from running. */
const OUTAGES: readonly NodeFault[] = ["down", "silent", "engine"];
const OF_MANY_NODES: Readonly<Record<NodeFault, string>> = {
  down: "are down",
  silent: "are not responding",
  engine: "run no containers",
  manager: "have unreachable managers",
  path: "have blocked tunnels",
  family: "have tunnels of another address family",
  disk: "have full disks",
  balancer: "do not use the cluster's load balancer",
  subnet: "have routes into a subnet of the cluster",
  clone: "are each claimed by two hosts",
  proxy: "have problems with their proxies",
};

/** Returns the problems, the worst first. Some appear and end with the passing of time alone. */
export function findProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  if (isLeaderless(snapshot)) return leaderlessProblems(snapshot);
  const ofNodes = [...snapshot.nodes.values()].flatMap(nodeDiagnosis(snapshot, nowMs));
  const outages = new Set(ofNodes.flatMap(({ fault, problem }) => (OUTAGES.includes(fault) ? problem.subject.id : [])));
  const own: Problem[] = [];
  const victims = new Map<string, ServiceProblem[]>();
  for (const service of snapshot.services.values()) {
    // The fault of a pre-start step is that of its service.
    if (service.pendingDelete || stepOwnerId(service) !== undefined) continue;
    const the = { snapshot, service, nowMs };
    const diagnosis = diagnoseService(the);
    own.push(
      ...routeProblems(the, diagnosis),
      ...serviceLabelProblems(service),
      ...anonymousProblems(snapshot, service),
      ...spreadProblems(the),
      ...budgetProblems(the),
    );
    for (const found of diagnosis.problems) {
      const { blames } = found;
      if (blames && (blames.kind === "network" || outages.has(blames.id)))
        getOrAdd(victims, blames.id, () => []).push(found);
      else own.push(found.problem);
    }
  }
  const withEffects = ofNodes.map(({ fault, problem }) => {
    const hurt = OUTAGES.includes(fault) ? victims.get(problem.subject.id) : undefined;
    return { fault, problem: hurt ? withVictims(problem, hurt) : problem, hasVictims: hurt !== undefined };
  });
  const problems = [
    ...quorumProblems(snapshot),
    ...withEffects.flatMap(({ problem, hasVictims }) => (hasVictims ? problem : [])),
    ...joinAlike(withEffects.filter(({ hasVictims }) => !hasVictims)),
    ...[...snapshot.networks.values()].flatMap((network) => {
      const hurt = victims.get(network.id);
      const subject: Subject = { kind: "network", id: network.id, name: networkName(network) };
      const ofLabels = labelProblems(subject, labelsAt("network", network.spec?.annotations?.labels));
      return hurt ? [networkProblem(subject, hurt), ...ofLabels] : ofLabels;
    }),
    ...[...snapshot.nodes.values()].flatMap(nodeLabelProblems),
    ...moveProblems(snapshot, nowMs),
    ...backupProblems(snapshot, nowMs),
    ...emptyVolumeProblems(snapshot),
    ...restoredScheduleProblems(snapshot),
    ...imageProblems(snapshot),
    ...notificationProblems(snapshot),
    ...rehearsalProblems(snapshot),
    ...ingressProblems(snapshot, routesOf(snapshot).all, nowMs),
    ...foldEffects(reportedProblems(snapshot, nowMs), own),
  ];
  return worstFirst(foldIntoOutages(snapshot, problems));
}

/** Returns the problems that an object has or suffers from. */
export function problemsOf(problems: readonly Problem[], id: string): readonly Problem[] {
  return problems.filter(({ subject, affected }) => subject.id === id || affected?.some((one) => one.id === id));
}

const KIND_ORDER: readonly Subject["kind"][] = ["cluster", "node", "network", "volume", "service", "host"];

/** Sorts errors before warnings, and what others depend on before services. */
export function worstFirst(problems: readonly Problem[]): readonly Problem[] {
  const rank = ({ severity, subject }: Problem) =>
    (severity === "error" ? 0 : KIND_ORDER.length) + KIND_ORDER.indexOf(subject.kind);
  return [...problems].sort(
    (a, b) => rank(a) - rank(b) || byName(a.subject.name, b.subject.name) || byName(a.key, b.key),
  );
}

/** Adds to a problem what it does to services. */
function withVictims(problem: Problem, victims: readonly ServiceProblem[]): Problem {
  const byService = new Map(victims.map((victim) => [victim.problem.subject.id, victim]));
  const sorted = [...byService.values()].sort((a, b) => byName(a.problem.subject.name, b.problem.subject.name));
  const affected = sorted.map((victim) => victim.problem.subject);
  const effects = sorted
    .slice(0, MAX_EFFECTS)
    .map((one) => `service ${one.problem.subject.name} ${one.blames?.effect}`);
  const names = nameList(affected.map(({ name }) => name));
  return {
    ...problem,
    severity: victims.some((victim) => victim.problem.severity === "error") ? "error" : problem.severity,
    affected,
    summary: `${problem.summary}, and ${names} ${affected.length === 1 ? "lacks" : "lack"} replicas`,
    cause: [problem.cause, ...effects].join("; "),
  };
}

function networkProblem(subject: Subject, victims: readonly ServiceProblem[]): Problem {
  const { cause, command, severity, sinceMs } = victims[0]!.problem;
  const summary = "the network has no free addresses";
  return withVictims(
    { key: `network/${subject.id}/addresses`, severity, subject, summary, cause, command, sinceMs },
    victims,
  );
}

/** Makes one problem of the same fault on many nodes, with the cause and the command of the worst. */
function joinAlike(ofNodes: readonly NodeProblem[]): readonly Problem[] {
  const byFault = new Map<NodeFault, Problem[]>();
  for (const { fault, problem } of ofNodes) getOrAdd(byFault, fault, () => []).push(problem);
  return [...byFault].flatMap(([fault, problems]) => {
    if (problems.length <= MAX_ALIKE) return problems;
    const first = worstFirst(problems)[0]!;
    const nodes = problems.map(({ subject }) => subject);
    const affected = new Map([...nodes, ...problems.flatMap((one) => one.affected ?? [])].map((one) => [one.id, one]));
    return {
      ...first,
      key: `cluster/${fault}`,
      subject: CLUSTER,
      affected: [...affected.values()],
      summary: `${nodes.length} nodes ${OF_MANY_NODES[fault]}: ${nameList(nodes.map(({ name }) => name))}`,
      cause: `${first.subject.name}: ${first.cause}`,
    };
  });
}
