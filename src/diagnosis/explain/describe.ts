/** Describes a service, task, node, host name or stack for `tsctl why NAME`, from a snapshot alone. It is pure. */

import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeStatus_State as NodeState,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { certificateState } from "../../model/ingress/host-certificate.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { counted, formatEnum } from "../../model/text/format.js";
import { isUpdating } from "../../model/updates/last-converged.js";
import { NotFoundError } from "../../operations/failure.js";
import { createdMs } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isHeld } from "../cluster/recovery-holds.js";
import { describeLeaderless, isLeaderless } from "../cluster/without-leader.js";
import { changedMs, isDown } from "../facts.js";
import { findProblems, joinAlike } from "../find-problems.js";
import { routeProblems } from "../ingress/route-problems.js";
import { parseSite, routesOf, routesOfSite, servicesOf } from "../ingress/routes.js";
import { rulesOf } from "../kinds.js";
import { isAboutNetworkOf } from "../network/filling-networks.js";
import { missedServices } from "../network/missed-names.js";
import { nodeDiagnosis } from "../nodes/node-problems.js";
import { isWithNode } from "../nodes/silent-nodes.js";
import { isNodeDown } from "../outage-effects.js";
import { type Problem, problemsOf } from "../problem.js";
import { foldEffects } from "../reported-effects.js";
import { RuleRunner } from "../rule-runner.js";
import { failureCause } from "../services/failure-causes.js";
import { diagnoseService } from "../services/service-problems.js";
import { isFailure } from "../services/slots.js";
import { withCommands } from "../stacks/stack-advice.js";
import { MAX_ALIKE, nodeSubject, serviceSubject, shownTaskName, tsctl } from "../wording.js";
import { describeHost, routeWayProblems } from "./describe-host.js";
import { describeStack } from "./describe-stack.js";
import type { Description, WordedDescription } from "./description.js";
import { type Target, wordedFinding } from "./explanation.js";
import { nodeFindings, serviceFindings, taskFindings, taskSummary } from "./object-findings.js";

/** @throws NotFoundError */
export function describe(snapshot: ClusterSnapshot, target: Target, nowMs: number): WordedDescription {
  const { problems, findings, ...rest } = descriptionOf(snapshot, target, nowMs);
  return { ...rest, problems: withCommands(snapshot, problems), findings: findings.map(wordedFinding) };
}

function descriptionOf(snapshot: ClusterSnapshot, { kind, id }: Target, nowMs: number): Description {
  const found = <T>(object: T | undefined): T => {
    if (object === undefined) throw new NotFoundError(`no such ${kind}: ${id}`);
    return object;
  };
  const rules = new RuleRunner(snapshot, nowMs);
  const description = {
    service: () => describeService(rules, found(snapshot.services.get(id))),
    task: () => describeTask(snapshot, found(snapshot.tasks.get(id)), nowMs),
    node: () => describeNode(rules, found(snapshot.nodes.get(id))),
    host: () => describeHost(snapshot, id, nowMs),
    stack: () => describeStack(snapshot, id, nowMs),
  }[kind]();
  if (isLeaderless(snapshot)) return describeLeaderless(snapshot, description);
  if (kind === "stack") return description;
  const reported = rules.inReports().filter(concerns(snapshot, { kind, id }));
  const own = foldEffects(reported, description.problems);
  const missesOthers = own.length > 0 && rules.attempt("outages", () => missedServices(snapshot).has(id));
  const outages = missesOthers ? problemsOf(findProblems(snapshot, nowMs).filter(isNodeDown), id) : [];
  const rest = own.filter(({ key }) => !outages.some((one) => one.key === key));
  return { ...description, problems: [...outages, ...rest, ...rules.failures] };
}

/** Returns whether a problem that a node has reported belongs on the page of an object. */
function concerns(snapshot: ClusterSnapshot, { kind, id }: Target): (problem: Problem) => boolean {
  const isOf = (problem: Problem, one: string) =>
    problemsOf([problem], one).length > 0 || !!problem.explains?.includes(one);
  if (kind === "host") {
    const services = servicesOf(routesOfSite(routesOf(snapshot), parseSite(id)!));
    return (problem) => services.some((service) => isOf(problem, service.id));
  }
  const task = kind === "task" ? snapshot.tasks.get(id) : undefined;
  if (!task) return (problem) => isOf(problem, id);
  return (problem) =>
    isOf(problem, task.serviceId) && (problem.subject.kind !== "node" || problem.subject.id === task.nodeId);
}

/** Those of the ingress are left out, because they concern a service only through its own routes. */
function clusterProblemsOf(rules: RuleRunner, id: string): readonly Problem[] {
  const found = rules.inCluster().filter((problem) => rulesOf(problem).area !== "ingress");
  return found.flatMap((problem) =>
    isAboutNetworkOf(rules.snapshot, problem, id)
      ? problem
      : problemsOf(problem.parts ?? [problem], id).slice(0, MAX_ALIKE),
  );
}

function describeService(rules: RuleRunner, service: Service): Description {
  const { snapshot, nowMs } = rules;
  const { id } = service;
  const serviceCase = { snapshot, service, nowMs };
  const diagnosis = diagnoseService(serviceCase);
  const { slots, isComplete } = diagnosis;
  // The managers do not know what runs of a service that is held.
  const { summary, problems } = isHeld(snapshot, id)
    ? {
        summary:
          "it is held since the cluster was recovered, so the managers do not change its tasks until you release the service",
        problems: [],
      }
    : diagnosis;
  const { byService, certificates } = routesOf(snapshot);
  const routes = byService.get(id) ?? [];
  const awaitsCertificate = routes
    .flatMap(({ host }) => certificates.get(host) ?? [])
    .some((certificate) => certificateState(certificate, nowMs) === "missing");
  const running = slots.flatMap(({ state, tasks }) => (state === "running" ? tasks.filter(isNetworked) : []));
  // Every node passes the connections to a published port on through its tunnels, as proxies do with requests.
  const isPublished = service.endpoint?.ports.some((port) => port.publishMode === PublishMode.INGRESS);
  const isInMesh = running.length > 0 && (isPublished || routes.length > 0);
  const ofNodes = [...snapshot.nodes.values()].flatMap(nodeDiagnosis(snapshot, nowMs));
  const paths = ofNodes.filter(({ kind }) => kind === "node-path");
  const hosts = new Set(slots.flatMap(({ tasks }) => tasks.filter(isWanted)).map(({ nodeId }) => nodeId));
  const silent = ofNodes.filter(({ kind, subject }) => kind === "node-silent" && hosts.has(subject.id));
  const waitsOn = problems.map(({ blames }) => blames?.id);
  return {
    subject: { ...serviceSubject(service), kind: "service" },
    summary,
    problems: [
      ...problems.map(({ problem }) => problem),
      ...rules.inService(serviceCase, diagnosis),
      ...silent.slice(0, MAX_ALIKE),
      ...routeWayProblems(snapshot, routes, nowMs),
      ...clusterProblemsOf(rules, id).filter(
        ({ kind, subject }) => kind !== "network-filling" || !waitsOn.includes(subject.id),
      ),
      ...(isInMesh ? paths.slice(0, MAX_PATHS) : problemsOf(paths, id).slice(0, MAX_PATHS)),
      ...(isPublished && running.length > 0 ? joinAlike(ofNodes.filter(isNodeDown).map(asEntrance)) : []),
    ],
    findings: serviceFindings(serviceCase, slots),
    isChanging: !isComplete || isUpdating(service) || awaitsCertificate,
    driftScope: running.length > 0 ? { serviceId: id } : undefined,
    historyOf: { serviceId: id },
  };
}

/** Says what a node that is down means for the ports of the routing mesh, which work on the other nodes. */
function asEntrance(problem: Problem): Problem {
  return {
    ...problem,
    severity: "warning",
    summary: `${problem.summary}, so published ports may not answer there`,
    cause: `${problem.cause}; until the node is back, it is not told of new tasks or of changes to allow lists`,
  };
}

/** The limit on the broken paths on the page of a service. */
const MAX_PATHS = 3;

function describeTask(snapshot: ClusterSnapshot, task: Task, nowMs: number): Description {
  const { id, serviceId, nodeId } = task;
  const service = snapshot.services.get(serviceId);
  const node = snapshot.nodes.get(nodeId);
  const summary = taskSummary(snapshot, task, nowMs);
  const slot = (snapshot.tasksByService.get(serviceId) ?? [])
    .filter((other) => other.slot === task.slot && (task.slot > 0 || other.nodeId === nodeId))
    .sort((a, b) => createdMs(b) - createdMs(a));
  const problems: Problem[] = [];
  if (service) {
    const serviceCase = { snapshot, service, nowMs };
    const diagnosis = diagnoseService(serviceCase, task);
    const ofSlot = diagnosis.problems.map(({ problem }) => problem);
    const slots = diagnosis.slots.filter(({ tasks }) => isWanted(task) && tasks.includes(task));
    problems.push(...routeProblems(serviceCase, { ...diagnosis, slots }).filter(({ pastTaskId }) => pastTaskId));
    if (isWanted(task) || slot[0] === task) problems.push(...ofSlot);
    else if (isFailure(task)) {
      const { text: cause, output, command } = failureCause(serviceCase, task);
      // A failure from which the slot has recovered calls for no change.
      const help =
        ofSlot.length > 0
          ? ({ severity: "error", command } as const)
          : ({ severity: "warning", command: tsctl("service logs", id) } as const);
      problems.push({
        kind: "tasks-failing",
        key: `task/${id}`,
        subject: serviceSubject(service),
        summary,
        cause,
        output,
        ...help,
        sinceMs: changedMs(task),
        taskId: id,
      });
    }
  }
  const ofNode = node ? nodeDiagnosis(snapshot, nowMs)(node) : [];
  if (isNetworked(task)) problems.push(...ofNode.filter(({ kind }) => kind === "node-path"));
  const lacksNodeReport = isDown(node)
    ? stateOf(task) <= TaskState.RUNNING
    : node?.status?.state !== NodeState.READY && isWithNode(task);
  if (lacksNodeReport && problems.length === 0) problems.push(...ofNode);
  return {
    subject: { kind: "task", id, name: shownTaskName(snapshot, task) },
    summary,
    problems,
    findings: taskFindings(snapshot, task, slot, nowMs, problems.length > 0),
    isChanging: isWanted(task)
      ? stateOf(task) < TaskState.RUNNING
      : stateOf(task) <= TaskState.RUNNING && node !== undefined,
    driftScope: service && isNetworked(task) && !isDown(node) ? { serviceId, nodeId } : undefined,
    historyOf: service ? { serviceId } : { nodeId },
  };
}

function describeNode(rules: RuleRunner, node: Node): Description {
  const { snapshot, nowMs } = rules;
  const { id } = node;
  const state = node.status?.state ?? NodeState.UNKNOWN;
  const running = (snapshot.tasksByNode.get(id) ?? []).filter((task) => stateOf(task) === TaskState.RUNNING);
  // The cluster's list knows what a problem does to services, but joins those that many nodes have.
  const listed = new Map(findProblems(snapshot, nowMs).map((problem) => [problem.key, problem]));
  const own = nodeDiagnosis(snapshot, nowMs)(node).map((problem) => listed.get(problem.key) ?? problem);
  return {
    subject: { ...nodeSubject(node), kind: "node" },
    summary:
      state === NodeState.READY
        ? `ready, with ${counted(running.length, "running task")}`
        : formatEnum(NodeState, state),
    problems: [...own, ...clusterProblemsOf(rules, id)],
    findings: nodeFindings(snapshot, node, nowMs),
    isChanging: state !== NodeState.READY || !running.every(isWanted),
    driftScope: state === NodeState.READY ? { nodeId: id } : undefined,
    historyOf: { nodeId: id },
  };
}

function isNetworked(task: Task): boolean {
  return isWanted(task) && stateOf(task) === TaskState.RUNNING && task.networks.length > 0;
}
