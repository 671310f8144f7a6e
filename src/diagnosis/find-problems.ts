/** The entry point of the diagnosis: runs all rules on a snapshot, and joins problems with one cause. It is pure. */

import { getOrAdd } from "../async/get-or-add.js";
import { nameList } from "../operations/name-list.js";
import { byName } from "../operations/objects.js";
import type { ClusterSnapshot } from "../operations/snapshot/cluster-snapshot.js";
import { isHeld } from "./cluster/recovery-holds.js";
import { isLeaderless, leaderlessProblems } from "./cluster/without-leader.js";
import type { ServiceProblem } from "./facts.js";
import { rulesOf } from "./kinds.js";
import { nodeDiagnosis } from "./nodes/node-problems.js";
import { isDroppedManager } from "./nodes/recovered-nodes.js";
import { withSilences } from "./notifying/silenced.js";
import { foldIntoOutages } from "./outage-effects.js";
import { type Problem, problemAbout, type Subject, type WordedProblem } from "./problem.js";
import { foldEffects } from "./reported-effects.js";
import { RuleRunner } from "./rule-runner.js";
import { diagnoseService, stepOwnerId } from "./services/service-problems.js";
import { withCommands } from "./stacks/stack-advice.js";
import { joinProblems, MAX_ALIKE, MAX_EFFECTS, networkSubject, nodeSubject, serviceSubject } from "./wording.js";

/** Returns the problems, the worst first. Some appear and end with the passing of time alone. */
export function findProblems(snapshot: ClusterSnapshot, nowMs: number): readonly WordedProblem[] {
  if (isLeaderless(snapshot)) return withCommands(snapshot, leaderlessProblems(snapshot));
  const rules = new RuleRunner(snapshot, nowMs);
  const diagnoseNode = rules.attempt("nodes", () => nodeDiagnosis(snapshot, nowMs));
  const ofNodes = [...snapshot.nodes.values()].flatMap(
    (node) => rules.attempt("node", () => diagnoseNode?.(node), nodeSubject(node)) ?? [],
  );
  const isOutage = (problem: Problem) => rulesOf(problem).isOutage === true;
  const { own, effects } = serviceProblems(rules, new Set(ofNodes.filter(isOutage).map(({ subject }) => subject.id)));
  const affectsServices = (problem: Problem) => isOutage(problem) && effects.has(problem.subject.id);
  // The advice for other nodes would do harm on a dropped manager.
  const isAlone = (problem: Problem) => isDroppedManager(snapshot, problem.subject.id);
  const withoutEffects = ofNodes.filter((problem) => !affectsServices(problem));
  const reported = rules.inReports();
  const problems = [
    ...ofNodes.filter(affectsServices).map((problem) => withServiceEffects(problem, effects.get(problem.subject.id)!)),
    ...withoutEffects.filter(isAlone),
    ...joinAlike(withoutEffects.filter((problem) => !isAlone(problem))),
    ...[...snapshot.networks.values()].flatMap((network) =>
      effects.has(network.id) ? networkProblem(networkSubject(network), effects.get(network.id)!) : [],
    ),
    ...rules.inCluster().filter(({ kind, subject }) => kind !== "network-filling" || !effects.has(subject.id)),
    ...foldEffects(reported, own),
  ];
  const folded = rules.attempt("outages", () => foldIntoOutages(snapshot, problems)) ?? problems;
  return worstFirst(withSilences(snapshot, withCommands(snapshot, [...folded, ...rules.failures]), nowMs));
}

/** @param outages the ids of the nodes that run no tasks @returns the services' own problems, and the others by the id of the node or network to blame */
function serviceProblems(rules: RuleRunner, outages: ReadonlySet<string>) {
  const { snapshot, nowMs } = rules;
  const own: Problem[] = [];
  const effects = new Map<string, ServiceProblem[]>();
  for (const service of snapshot.services.values()) {
    // The fault of a pre-start step is that of its service.
    if (service.pendingDelete || stepOwnerId(service) !== undefined) continue;
    // The managers do not know what runs of it.
    if (isHeld(snapshot, service.id)) continue;
    const serviceCase = { snapshot, service, nowMs };
    const diagnosis = rules.attempt("service", () => diagnoseService(serviceCase), serviceSubject(service));
    if (!diagnosis) continue;
    own.push(...rules.inService(serviceCase, diagnosis));
    for (const found of diagnosis.problems) {
      const { blames } = found;
      if (blames && (blames.kind === "network" || outages.has(blames.id)))
        getOrAdd(effects, blames.id, () => []).push(found);
      else own.push(found.problem);
    }
  }
  return { own, effects };
}

const KIND_ORDER: readonly Subject["kind"][] = ["cluster", "node", "network", "volume", "stack", "service", "host"];

/** Sorts errors before warnings, and what others depend on before services. */
export function worstFirst<One extends Problem>(problems: readonly One[]): readonly One[] {
  const rank = ({ severity, subject }: Problem) =>
    (severity === "error" ? 0 : KIND_ORDER.length) + KIND_ORDER.indexOf(subject.kind);
  return [...problems].sort(
    (a, b) => rank(a) - rank(b) || byName(a.subject.name, b.subject.name) || byName(a.key, b.key),
  );
}

/** Adds to a problem what it does to services. */
function withServiceEffects(problem: Problem, effects: readonly ServiceProblem[]): Problem {
  const byService = new Map(effects.map((one) => [one.problem.subject.id, one]));
  const sorted = [...byService.values()].sort((a, b) => byName(a.problem.subject.name, b.problem.subject.name));
  const affected = sorted.map((one) => one.problem.subject);
  const texts = sorted.slice(0, MAX_EFFECTS).map((one) => `service ${one.problem.subject.name} ${one.blames?.effect}`);
  const names = nameList(affected.map(({ name }) => name));
  return {
    ...problem,
    severity: effects.some((one) => one.problem.severity === "error") ? "error" : problem.severity,
    affected: [...affected, ...(problem.affected ?? []).filter(({ id }) => !byService.has(id))],
    summary: `${problem.summary}, and ${names} ${affected.length === 1 ? "is" : "are"} missing replicas`,
    cause: [problem.cause, ...texts].join("; "),
  };
}

function networkProblem(subject: Subject, effects: readonly ServiceProblem[]): Problem {
  const { cause, command, severity, sinceMs } = effects[0]!.problem;
  const about = problemAbout("network-full", subject, "addresses");
  const summary = "the network has no free addresses";
  return withServiceEffects({ ...about, severity, summary, cause, command, sinceMs }, effects);
}

/** Makes one problem of the same fault on many nodes, with the cause and the command of the worst. */
export function joinAlike(ofNodes: readonly Problem[]): readonly Problem[] {
  return [...Map.groupBy(ofNodes, ({ kind }) => kind)].flatMap(([kind, problems]) => {
    if (problems.length <= MAX_ALIKE) return problems;
    const first = worstFirst(problems)[0]!;
    const key = `cluster/${kind.slice("node-".length)}`;
    return joinProblems(problems, key, `nodes ${rulesOf(first).ofManyNodes}`, first);
  });
}
