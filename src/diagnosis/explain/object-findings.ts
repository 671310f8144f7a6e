/** Makes the section "What the cluster knows" of `tsctl why`, for a service, a task or a node. This module is pure. */

import type { Node, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeStatus_State as NodeState,
  PortConfig_Protocol as Protocol,
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { humanDuration, timestampMs } from "../../api/time.js";
import { type Phrase, say } from "../../model/findings/finding.js";
import { shortReference } from "../../model/images/image-reference.js";
import { ENGINE_LABEL } from "../../model/labels/node-labels.js";
import { EVICTED_LABEL } from "../../model/labels/task-label.js";
import { bareAddress } from "../../model/network/address.js";
import { addressesPrefix } from "../../model/ports/host-address.js";
import { openAddresses } from "../../model/ports/open-addresses.js";
import { portRanges, publishedText, targetText } from "../../model/ports/port-ranges.js";
import { readinessOf } from "../../model/readiness/readiness.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { withoutValues } from "../../model/secrets/hidden-values.js";
import { pathNotesOf } from "../../model/status/node-notes.js";
import { progressNoteOf } from "../../model/status/task-facts.js";
import { readUpdate } from "../../model/status/update-report.js";
import { describeUpdate } from "../../model/status/update-wording.js";
import { isWanted, stateOf } from "../../model/task-states.js";
import { counted, formatBytes, formatEnum } from "../../model/text/format.js";
import { isUnderWay } from "../../model/volumes/volume-needs.js";
import { containerOf } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { networkName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { heldBy } from "../../operations/volumes/volume-states.js";
import { whyHeldBack } from "../../operations/volumes/waiting-task.js";
import { quorumOf } from "../cluster/quorum-problems.js";
import { changedMs, engineProblem, errorText, isDown, nodeLabel, type ServiceCase } from "../facts.js";
import { checkFindings } from "../ingress/check-answers.js";
import { nodeProxyFindings, routeFindings } from "../ingress/ingress-findings.js";
import { routesOf } from "../ingress/routes.js";
import { clientAddressFindings } from "../network/client-addresses.js";
import { isWithNode, silenceText } from "../nodes/silent-nodes.js";
import { currentPortNote } from "../services/current-port-note.js";
import { isFailure, type Slot } from "../services/slots.js";
import { limitFindings } from "../services/task-limits.js";
import { backupFindings } from "../volumes/backup-problems.js";
import { hostOf, readable, shownTaskName } from "../wording.js";
import { FINDING_SOURCES, type FindingSource, findingOf, type SourceFinding, wrongFirst } from "./explanation.js";

/** The limit on the lines of one source, which keeps the page of a large service short. */
const MAX_LINES = 4;
/** For how long a finished update is worth a line. */
const UPDATE_SHOWN_MS = 3_600_000;

export function serviceFindings(serviceCase: ServiceCase, slots: readonly Slot[]): readonly SourceFinding[] {
  const { snapshot, service, nowMs } = serviceCase;
  const wanted = slots.flatMap(({ tasks }) => tasks.filter(isWanted));
  const nodes = [...new Set(wanted.flatMap((task) => (isPlaced(task) && snapshot.nodes.get(task.nodeId)) || []))];
  const hosts = nodes.filter((node) => !isDown(node)).map(({ id }) => hostOf(snapshot, id));
  const addresses = (service.endpoint?.virtualIps ?? []).flatMap(({ networkId, addr }) => {
    const network = snapshot.networks.get(networkId);
    return network && !network.spec?.ingress
      ? `virtual IP ${bareAddress(addr)} on network ${networkName(network)}`
      : [];
  });
  const addressesOf = openAddresses(service, wanted);
  const ports = portRanges(service.endpoint?.ports ?? [], addressesOf).map(
    (port) =>
      `${addressesPrefix(addressesOf(port))}${publishedText(port) || "*"}:${targetText(port)}/${formatEnum(Protocol, port.protocol)}`,
  );
  const allocated = [...addresses, ...(ports.length > 0 ? [`publishes ${nameList(ports)}`] : [])];
  const primaries = wanted
    .filter((task) => readinessOf(task) === "primary" && !isDown(snapshot.nodes.get(task.nodeId)))
    .map(
      (task) =>
        `${shownTaskName(snapshot, task)} on ${hostOf(snapshot, task.nodeId)}${silenceNote(snapshot, task, nowMs)}`,
    );
  const unwell = slots.flatMap(({ symptom, state, tasks }) => {
    const task = symptom?.task ?? (state === "missing" ? tasks[0] : undefined);
    return task ? taskFinding(snapshot, task, nowMs, symptom !== undefined) : [];
  });
  return sortAndLimit([
    ...updateFindings(serviceCase),
    ...ifAny("scheduler", "nodes", hosts.length > 0 && say`its tasks are on ${nameList(hosts)}`),
    ...ifAny("allocator", "endpoint", allocated.join("; ")),
    ...ifAny("agent", "primary", primaries.length > 0 && say`the primary check passes in ${nameList(primaries)}`),
    ...volumeFindings(serviceCase),
    ...backupFindings(serviceCase),
    ...wrongFirst(unwell),
    ...checkFindings(snapshot, service.id),
    ...limitFindings(snapshot, wanted),
    ...engineFindings(snapshot, containerOf(service.spec?.task)?.image, nodes),
    ...clientAddressFindings(snapshot, service),
    ...routeFindings(snapshot, routesOf(snapshot).byService.get(service.id) ?? [], nowMs, service),
  ]);
}

/** @param slot the tasks of the same slot, the newest first */
export function taskFindings(
  snapshot: ClusterSnapshot,
  task: Task,
  slot: readonly Task[],
  nowMs: number,
  isWrong: boolean,
): readonly SourceFinding[] {
  const node = snapshot.nodes.get(task.nodeId);
  const host = hostOf(snapshot, task.nodeId);
  const [newest = task] = slot;
  const replacement = newest === task ? "" : `; its slot now has task ${newest.id}, which is ${stateText(newest)}`;
  const evicted = task.annotations?.labels[EVICTED_LABEL];
  const why = evicted ? ` (${readable(snapshot, evicted)})` : "";
  const desired = `its desired state is ${formatEnum(TaskState, task.desiredState)}`;
  const addresses = task.networks.flatMap(({ network, addresses: [address] }) =>
    network && address ? `address ${bareAddress(address)} on network ${networkName(network)}` : [],
  );
  const failures = slot.filter((other) => other !== task && isFailure(other));
  const hasTrouble = Boolean(task.status?.err || currentPortNote(snapshot, task) || whyHeldBack(task));
  return sortAndLimit([
    findingOf("orchestrator", "desired-state", say`${desired}${why}${replacement}`),
    ...ifAny("allocator", "addresses", stateOf(task) <= TaskState.RUNNING && addresses.join(", ")),
    taskFinding(snapshot, task, nowMs, isWrong && hasTrouble),
    ...(isWrong ? failures.map((other) => taskFinding(snapshot, other, nowMs, true)) : []),
    ...ifAny("agent", "node-down", isDown(node) && say`node ${host} is down, so this may be out of date`, true),
    ...checkFindings(snapshot, task.serviceId, task),
    ...limitFindings(snapshot, [task]),
    ...engineFindings(snapshot, containerOf(task.spec)?.image, node ? [node] : []),
  ]);
}

export function nodeFindings(snapshot: ClusterSnapshot, node: Node, nowMs: number): readonly SourceFinding[] {
  const tasks = (snapshot.tasksByNode.get(node.id) ?? []).filter(isWanted);
  const { state = NodeState.UNKNOWN, addr = "" } = node.status ?? {};
  const { engine, resources } = node.description ?? {};
  const reserved = (field: "nanoCpus" | "memoryBytes") =>
    tasks.reduce((sum, { spec }) => sum + (spec?.resources?.reservations?.[field] ?? 0), 0);
  const availability = node.spec?.availability ?? Availability.ACTIVE;
  const takes = availability === Availability.ACTIVE ? "" : ", so it gets no new tasks";
  const room = resources
    ? `; ${reserved("nanoCpus") / 1e9} of ${counted(resources.nanoCpus / 1e9, "CPU")} and ${formatBytes(reserved("memoryBytes"))} of ${formatBytes(resources.memoryBytes)} are reserved`
    : "";
  const volumes = snapshot.pins ? heldBy(node.id, snapshot.pins).map(({ name }) => name) : [];
  const facts = [
    formatEnum(NodeState, state),
    silenceText(node, nowMs),
    addr && `address ${addr}`,
    engine && `version ${engine.engineVersion}`,
  ];
  const { managers, unreachable } = quorumOf(snapshot);
  const role = node.managerStatus?.leader ? "the leader" : unreachable.includes(node) ? "unreachable" : "a follower";
  const raft = say`${role}; ${managers.length - unreachable.length} of ${counted(managers.length, "manager")} reachable`;
  const unwell = isDown(node) ? [] : tasks.filter((task) => task.status?.err || currentPortNote(snapshot, task));
  const problem = engineProblem(node);
  const engineText = problem ? `no containers: ${problem}` : (nodeLabel(node, ENGINE_LABEL) ?? "");
  return sortAndLimit([
    ...ifAny("scheduler", "room", say`its availability is ${formatEnum(Availability, availability)}${takes}${room}`),
    ...ifAny("volumes", "pins", volumes.length > 0 && say`it holds ${nameList(volumes)}`),
    findingOf("agent", "node", readable(snapshot, facts.filter(Boolean).join(", ")), state !== NodeState.READY),
    ...unwell.slice(0, MAX_LINES).map((task) => taskFinding(snapshot, task, nowMs, false)),
    ...ifAny("engine", "state", readable(snapshot, engineText)),
    ...pathNotesOf(node).flatMap((note) => ifAny("data plane", "tunnel", readable(snapshot, note), true)),
    ...nodeProxyFindings(snapshot, node.id),
    ...(node.managerStatus ? [findingOf("raft", "role", raft, unreachable.includes(node))] : []),
  ]);
}

/** Describes a task's state: "failed on host1 5 seconds ago". */
export function taskSummary(snapshot: ClusterSnapshot, task: Task, nowMs: number): string {
  const where = isPlaced(task) ? ` on ${hostOf(snapshot, task.nodeId)}` : "";
  const span = humanDuration(Math.max(0, nowMs - changedMs(task)));
  return `${stateText(task)}${where} ${stateOf(task) <= TaskState.RUNNING ? `for ${span}` : `${span} ago`}${silenceNote(snapshot, task, nowMs)}`;
}

function silenceNote({ nodes }: ClusterSnapshot, task: Task, nowMs: number): string {
  const silence = isWithNode(task) && silenceText(nodes.get(task.nodeId), nowMs);
  return silence ? ` (as last reported: the node has been ${silence})` : "";
}

/** Quotes a task's status, under the name of the part that has written it. */
function taskFinding(snapshot: ClusterSnapshot, task: Task, nowMs: number, isWrong: boolean): SourceFinding {
  const state = stateOf(task);
  const held = whyHeldBack(task);
  const note = currentPortNote(snapshot, task);
  const said = held
    ? readable(snapshot, held)
    : errorText(snapshot, task) ||
      (note && `nothing listens on ${note.silent.join(", ")}`) ||
      readable(snapshot, progressNoteOf(task));
  const source = held ? "orchestrator" : state === TaskState.NEW ? "allocator" : isPlaced(task) ? "agent" : "scheduler";
  const text = `${shownTaskName(snapshot, task)} ${taskSummary(snapshot, task, nowMs)}${said && `: ${said}`}`;
  return findingOf(held && state === TaskState.PENDING ? "scheduler" : source, "task", text, isWrong);
}

function updateFindings({ snapshot, service, nowMs }: ServiceCase): readonly SourceFinding[] {
  const { state = UpdateState.UNKNOWN, startedAt, completedAt } = service.updateStatus ?? {};
  const agoMs = Math.max(0, nowMs - timestampMs(completedAt ?? startedAt));
  if (state === UpdateState.UNKNOWN || isScheduled(service) || (completedAt && agoMs > UPDATE_SHOWN_MS)) return [];
  const quote = (text: string): string => withoutValues(text, service.spec?.task, serviceName(service));
  const said = readable(snapshot, describeUpdate(readUpdate(service.updateStatus), { quote }));
  const text = `${said || formatEnum(UpdateState, state)}${completedAt ? " " : "; it began "}${humanDuration(agoMs)} ago`;
  const isWrong = state === UpdateState.PAUSED || state === UpdateState.ROLLBACK_PAUSED;
  return [findingOf("orchestrator", "update", text, isWrong)];
}

function volumeFindings({ snapshot, service }: ServiceCase): readonly SourceFinding[] {
  const { pins = [], uses = [], moves = [] } = snapshot.pins ?? {};
  const names = new Set(uses.flatMap((use) => (use.serviceId === service.id && use.isPinned ? use.volume : [])));
  const held = pins.filter(({ name, nodeId }) => names.has(name) && nodeId !== "");
  const findings = held.map(({ name, nodeId, nodeName, moveId }): SourceFinding => {
    const node = snapshot.nodes.get(nodeId);
    const move = moves.find((one) => one.id === moveId && isUnderWay(one));
    const state = !node ? ", which was removed" : isDown(node) ? ", which is down" : "";
    const text = `${name} is on ${node ? hostOf(snapshot, nodeId) : nodeName}${state}`;
    return findingOf(
      "volumes",
      "pin",
      move ? say`${text}, and moves to ${move.toNodeName}` : text,
      !node || isDown(node),
    );
  });
  return wrongFirst(findings);
}

function engineFindings(
  snapshot: ClusterSnapshot,
  image: string | undefined,
  nodes: readonly Node[],
): readonly SourceFinding[] {
  if (image === undefined) return [];
  const engines = [...new Set(nodes.flatMap((node) => nodeLabel(node, ENGINE_LABEL) ?? []))];
  const where = engines.length > 0 ? ` on ${nameList(engines)}` : "";
  return [
    findingOf("engine", "image", readable(snapshot, `image ${shortReference(image)}${where}`)),
    ...nodes.flatMap((node) => {
      const problem = engineProblem(node);
      return ifAny("engine", "state", problem && readable(snapshot, `${hostOf(snapshot, node.id)}: ${problem}`), true);
    }),
  ];
}

/** Sorts findings by their sources, and cuts each source short. */
export function sortAndLimit(findings: readonly SourceFinding[]): readonly SourceFinding[] {
  return FINDING_SOURCES.flatMap((source) => {
    const own = findings.filter((finding) => finding.subject === source);
    if (own.length <= MAX_LINES) return own;
    const rest = own.slice(MAX_LINES - 1);
    const isWrong = rest.some(({ level }) => level === "error");
    return [...own.slice(0, MAX_LINES - 1), findingOf(source, "more", say`and ${rest.length} more`, isWrong)];
  });
}

function isPlaced(task: Task): boolean {
  return task.nodeId !== "" && stateOf(task) >= TaskState.ASSIGNED;
}

function stateText(task: Task): string {
  return formatEnum(TaskState, stateOf(task));
}

/** @returns nothing without a message */
function ifAny(source: FindingSource, code: string, message: Phrase | false | undefined, isWrong = false) {
  return message ? [findingOf(source, code, message, isWrong)] : [];
}
