/** Checks that a volume can move, chooses what moves with it and where to, and records the move. */

import type { Node, Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { VolumeMove, type VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { timestampOf } from "../../../../api/time.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { acceptsTasks, isOutdated } from "../../../../model/nodes/node-state.js";
import { writeHold } from "../../../../model/status/refusal.js";
import { isRemoteOrPerNode } from "../../../../model/volumes/joined-volumes.js";
import { directoryOf, movingByRestore } from "../../../../model/volumes/volume-directories.js";
import { isUnderWay } from "../../../../model/volumes/volume-needs.js";
import { VOLUME_SCOPE_LABEL } from "../../../../model/volumes/volume-use.js";
import { leavingAdvice } from "../../../../model/volumes/written-directories.js";
import { failedPrecondition, notFound, resourceExhausted } from "../../../../rpc/status-error.js";
import { type StoreReader, slotKey } from "../../../../store/tables.js";
import { hostnameOf, nodeNameOf, serviceName } from "../../../calls/names.js";
import type { RecordWriter } from "../../../resource-records.js";
import type { NodeEntry } from "../../../scheduler/node-entry.js";
import { plannedNetworks, plannedTask } from "../../../scheduler/plan-placement.js";
import type { NodeNeeds } from "../../../scheduler/plugins.js";
import type { PlacementView } from "../../../scheduler/volume-binding.js";
import { isWanted } from "../../../task-rules/task-life.js";
import { tiesOf } from "./directory-ties.js";
import type { Survey } from "./node-survey.js";
import { MOVES, oldCopyNameOf, PINS } from "./records.js";
import { siblingNodes } from "./sibling-nodes.js";
import { checkUnlocked } from "./volume-lock.js";
import { trialPlacement, VolumePlacement } from "./volume-placement.js";
import { allSlots, followsVolumes, isTiedTo, liveUsers, type SlotUses, withSandboxSlots } from "./volume-users.js";
import { copiesText, doubtReason, undecidedReason } from "./wait-reasons.js";

/** Each move keeps a disk and a link busy, so more at once would finish no sooner. */
const MAX_MOVES = 16;
/** The limit on volumes that move together, which keeps a move within one entry of the log. */
const MAX_VOLUMES = 64;

/** The volumes that have to be on one node, and the slots that use them. */
export interface VolumeGroup {
  readonly names: readonly string[];
  readonly slots: readonly SlotUses[];
}

/** Collects the volumes that share a task or a sandbox with a volume, directly or through others, and are on the same node. */
export function volumeGroup(read: StoreReader, name: string): VolumeGroup {
  const holder = PINS.get(read, name)?.nodeId;
  const tied = allSlots(read).map((slot) => ({ slot, names: tiedNames(slot, read) }));
  const names = new Set([name]);
  const slots = new Map<string, SlotUses>();
  // A set's iterator also visits what is added meanwhile.
  for (const joined of names) {
    if (names.size > MAX_VOLUMES) break;
    for (const { slot, names: own } of tied) {
      if (!own.includes(joined)) continue;
      for (const one of withSandboxSlots([slot], read)) {
        slots.set(slotKey(one.service.id, one.slot), one);
        for (const other of tiedNames(one, read))
          if (holder && PINS.get(read, other)?.nodeId === holder) names.add(other);
      }
    }
  }
  return { names: [...names], slots: [...slots.values()] };
}

export function tiedNames({ service, uses }: SlotUses, read: StoreReader): readonly string[] {
  return uses.filter((use) => isTiedTo(use, service, read)).map(({ name }) => name);
}

/** Returns a sample task for each slot, to try out its placement. */
export function plannedTasks(slots: readonly SlotUses[], read: StoreReader): readonly Task[] {
  const samples = new Map<Service, Task>();
  for (const { service } of slots) {
    if (samples.has(service)) continue;
    const allocated = read.find("task", "service", service.id).findLast(({ networks }) => networks.length > 0);
    samples.set(service, {
      ...plannedTask(service),
      networks: allocated?.networks ?? plannedNetworks(read, service.spec),
    });
  }
  return slots.map(({ service, slot }) => ({ ...samples.get(service)!, id: `planned-${service.id}-${slot}`, slot }));
}

export interface MoveRequest {
  readonly id: string;
  readonly name: string;
  /** The target; empty to have one chosen. */
  readonly toNodeId: string;
  /** What the nodes have said about the volumes of the group. */
  readonly survey: Survey;
  readonly nowMs: number;
  readonly features: NodeNeeds;
  /** The nodes with their loads, if the caller has them already. */
  readonly view?: PlacementView;
}

/**
 * Records a move.
 * @returns the move, which may have been under way already; undefined when the target holds the volume
 * @throws StatusError
 */
export function startMove(tx: RecordWriter, request: MoveRequest): VolumeMove | undefined {
  const { id, name, toNodeId, nowMs } = request;
  const pin = movablePin(name, PINS.get(tx, name));
  const running = MOVES.get(tx, pin.moveId);
  if (running && (toNodeId === "" || toNodeId === running.toNodeId)) return running;
  if (pin.nodeId === toNodeId && !running) return undefined;
  const group = volumeGroup(tx, name);
  const from = checkSource(pin, group, tx);
  checkNoTie(tx, name, group, toNodeId);
  const to = chooseTarget(request, from, group, tx);
  const move = VolumeMove.fromPartial({
    id,
    volumes: group.names.map((one) => ({ name: one, oldCopyName: oldCopyNameOf(one, ".moved-", nowMs) })),
    fromNodeId: from.id,
    fromNodeName: hostnameOf(from),
    toNodeId: to.id,
    toNodeName: hostnameOf(to),
    since: timestampOf(nowMs),
    serviceIds: [...new Set(group.slots.map(({ service }) => service.id))].filter((serviceId) =>
      tx.find("task", "service", serviceId).some(isWanted),
    ),
  });
  MOVES.put(tx, move);
  for (const one of group.names) PINS.put(tx, { ...PINS.get(tx, one)!, moveId: id });
  return move;
}

/** Refuses to move a directory of a host, or a volume that has to stay with one. @throws StatusError */
export function checkNoDirectory(read: StoreReader, name: string, toNodeId: string): void {
  const { names } = volumeGroup(read, name);
  const directory = names.find((one) => directoryOf(one) !== undefined);
  if (directory === undefined || (toNodeId !== "" && PINS.get(read, name)?.nodeId === toNodeId)) return;
  const subject = directory === name ? "is" : `shares a task with ${directory}, which is`;
  const how = movingByRestore(directory, toNodeId === "" ? undefined : nodeNameOf(read, toNodeId));
  const rest = names.length > 1 ? "; then move or restore the other volumes" : "";
  const kind = PINS.get(read, directory)?.isFile ? "file" : "directory";
  throw failedPrecondition(`volume ${name} ${subject} a ${kind} of its host and cannot be moved; ${how}${rest}`);
}

/** Refuses to take a volume away from a directory that one of its services stays with. @throws StatusError */
function checkNoTie(read: StoreReader, name: string, { slots }: VolumeGroup, toNodeId: string): void {
  for (const { service } of slots) {
    const tie = tiesOf(read, service).find(({ nodeId }) => nodeId !== toNodeId);
    if (!tie) continue;
    throw failedPrecondition(
      `volume ${name} cannot move, because service ${serviceName(service)} stays with its files in ${tie.path} on node ${nodeNameOf(read, tie.nodeId, tie.nodeName)}; ${leavingAdvice(tie.path)}`,
    );
  }
}

function movablePin(name: string, pin: VolumePin | undefined): VolumePin {
  if (pin?.nodeId) return pin;
  if (!pin || pin.copies.length === 0) throw notFound(`no such volume: ${name}`);
  if (isRemoteOrPerNode(pin)) {
    throw failedPrecondition(
      `volume ${name} is remote (such as NFS) or separate on each node; such a volume does not tie tasks to a node, so there is nothing to move`,
    );
  }
  if (!pin.isReleased) throw failedPrecondition(writeHold(undecidedReason(pin)));
  throw failedPrecondition(
    `cannot move volume ${name}, because it is not pinned to a node; the volume was released, so tswarm cannot tell which copy to move; there are copies on ${copiesText(pin.copies)}; ` +
      `to choose a copy first, run "tsctl volume pin ${name} --node NODE"`,
  );
}

function checkSource({ name, nodeId, nodeName }: VolumePin, { names }: VolumeGroup, read: StoreReader): Node {
  for (const one of names) {
    const other = MOVES.get(read, PINS.get(read, one)!.moveId);
    if (other) {
      throw failedPrecondition(
        `volume ${one} is moving to node ${other.toNodeName}; wait for the move to finish; ` +
          `to cancel the move, run "tsctl volume move --cancel ${one}"`,
      );
    }
    checkUnlocked(read, one);
    const doubt = doubtReason(PINS.get(read, one), read);
    if (doubt) throw failedPrecondition(doubt);
  }
  if (names.length > MAX_VOLUMES) {
    throw failedPrecondition(
      `cannot move volume ${name}, because ${names.length} volumes would have to move together, and the limit is ${MAX_VOLUMES}; volumes that are used by the same task always move together`,
    );
  }
  if (MOVES.all(read).filter(isUnderWay).length >= MAX_MOVES) {
    throw resourceExhausted(`${MAX_MOVES} moves are already in progress; try again when a move has finished`);
  }
  const node = read.get("node", nodeId);
  if (node?.status?.state !== NodeState.READY) {
    throw failedPrecondition(
      `volume ${name} is on node ${nodeName}, which ${node ? "is not ready" : "was removed"}; ` +
        `the volume cannot be moved, because its data cannot be read from that node; ${node ? "try again when the node is ready" : "restore the volume from a backup, if you have one"}`,
    );
  }
  if (isDockerNode(node.description)) {
    throw failedPrecondition(
      `volume ${name} is on node ${nodeName}, which runs Docker; run "tsctl migrate host" there first`,
    );
  }
  const problem = stayingUser(read, nodeId, names);
  if (problem !== undefined) throw failedPrecondition(problem);
  return node;
}

/** Explains why a task would be left without its data by a move; undefined when all users follow. */
export function stayingUser(read: StoreReader, nodeId: string, names: readonly string[]): string | undefined {
  const task = liveUsers(read, nodeId, names).find((one) => !followsVolumes(one, names, read));
  if (!task) return undefined;
  const why = `it is global, has several replicas, or has the label ${VOLUME_SCOPE_LABEL}`;
  return (
    `service ${task.serviceAnnotations?.name} uses volume ${names[0]} and would not move with it (${why}); ` +
    "stop the service's task on that node first"
  );
}

function chooseTarget(request: MoveRequest, from: Node, group: VolumeGroup, read: StoreReader): Node {
  const { name, toNodeId, nowMs, view } = request;
  const { state, placement } = view
    ? { state: view.state, placement: new VolumePlacement(read, view) }
    : trialPlacement(read, nowMs, request.features);
  const tasks = plannedTasks(group.slots, read);
  const refusal = (entry: NodeEntry): string | undefined => {
    const problem = targetProblem(entry.node!, group, request.survey);
    if (problem !== undefined) return problem;
    const refused = tasks.find((task) => !placement.on(task, entry));
    const why =
      refused && `cannot run service ${refused.serviceAnnotations?.name} (${placement.refusalText(refused, entry)})`;
    for (const { id } of tasks) state.forget(id);
    return why;
  };
  if (toNodeId !== "") {
    const entry = state.entry(toNodeId);
    if (!entry?.node) throw notFound(`node ${toNodeId} not found`);
    const problem = refusal(entry);
    if (problem === undefined) return entry.node;
    throw failedPrecondition(`volume ${name} cannot move: node ${hostnameOf(entry.node)} ${problem}`);
  }
  const others = [...state.entries()].filter(({ id, node }) => node && id !== from.id);
  const siblings = siblingNodes(group.slots, read);
  const problems: string[] = [];
  const shared: string[] = [];
  // Prefer a node that has another volume of these tasks, since they can only start when all are on one node.
  const holders = group.slots.flatMap((slot) => tiedNames(slot, read)).map((one) => PINS.get(read, one)?.nodeId);
  const isHolder = ({ id }: NodeEntry) => Number(holders.includes(id));
  for (const entry of others.sort((a, b) => isHolder(b) - isHolder(a) || a.tasks - b.tasks || a.rank - b.rank)) {
    const sibling = siblings.get(entry.id);
    const problem = sibling === undefined ? refusal(entry) : `has ${sibling}`;
    if (problem === undefined) return entry.node!;
    const reasons = sibling === undefined ? problems : shared;
    if (reasons.length < 3) reasons.push(`node ${hostnameOf(entry.node)} ${problem}`);
  }
  if (shared.length > 0) {
    const text = `volume ${name} would share a node with another member of its service`;
    throw failedPrecondition(`${text} (${[...shared.sort(), ...problems].join("; ")})`, { kind: "sibling-node" });
  }
  throw failedPrecondition(`volume ${name} cannot move anywhere: ${problems.join("; ") || "there is no other node"}`);
}

function targetProblem(node: Node, { names }: VolumeGroup, survey: Survey): string | undefined {
  if (node.status?.state !== NodeState.READY) return "is not ready";
  if (!acceptsTasks(node)) return isOutdated(node) ? 'needs "tsctl upgrade" first' : "is drained or paused";
  if (isDockerNode(node.description)) return "runs Docker";
  const taken = names.find((name) => survey(name).found.has(node.id));
  if (taken === undefined) return undefined;
  return (
    `has another copy of ${taken}, which may be newer; a move never replaces a copy; ` +
    `to list the copies, run "tsctl volume ls --filter name=${taken}"`
  );
}
