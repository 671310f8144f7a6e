/** Says why a task waits for its volume, and what helps. Each text is one line. */

import type { Node, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import {
  VolumeCopy_Kind as CopyKind,
  VolumePin_Doubt as Doubt,
  type VolumeCopy,
  type VolumePin,
} from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { timestampMs, utcText } from "../../../../api/time.js";
import { PRE_START_OF_LABEL } from "../../../../model/hooks/pre-start.js";
import { ENGINE_PROBLEM_LABEL } from "../../../../model/labels/node-labels.js";
import { projectRunOf } from "../../../../model/labels/task-label.js";
import { isOutdated } from "../../../../model/nodes/node-state.js";
import { retireCommand } from "../../../../model/nodes/node-ties.js";
import { lackOfNode } from "../../../../model/privileges/node-lack.js";
import { type Hold, type Objection, writeHold, writeObjection } from "../../../../model/status/refusal.js";
import { engineProblemKind } from "../../../../model/status/sentence-facts.js";
import { formatBytes } from "../../../../model/text/format.js";
import { directoryOf, directoryVolumeName } from "../../../../model/volumes/volume-directories.js";
import { AT_MOST_ONE_LABEL } from "../../../../model/volumes/volume-use.js";
import { leavingAdvice } from "../../../../model/volumes/written-directories.js";
import { containerOf } from "../../../../model/workload.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, nodeNameOf } from "../../../calls/names.js";
import { recoveryOf } from "../../../recovery-holds.js";
import { isWanted } from "../../../task-rules/task-life.js";
import { TARGETS } from "../backups/records.js";
import type { DirectoryTie } from "./directory-ties.js";
import type { DataWriter } from "./one-off-writers.js";
import type { RivalServer } from "./one-writer.js";
import { MOVES } from "./records.js";

/** The limit on copies that a text lists, which keeps a task's status short. */
const MAX_LISTED = 8;

/** Unpinning abandons data, so every text offers it only on the condition that the data is lost. */
const unpinning = (name: string) => `start empty with "tsctl volume release ${name}"`;
const moving = (name: string) =>
  directoryOf(name) === undefined
    ? `"tsctl volume move ${name} --to NODE"`
    : `"tsctl backup create ${name}" and then "tsctl backup restore ${name} --to NODE"`;
const removingNode = (node: string) => `if that host is permanently down, run "tsctl node rm --force ${node}"`;
const unplacedVolume = (volume: string, text: string): Hold => ({ kind: "volume", volume, text });
const choosing = (name: string) => `"tsctl volume pin ${name} --node NODE"`;

/**
 * Explains why a task cannot run on the node that has its volume.
 * @param node undefined when it was removed
 * @param refusal why a node that takes tasks does not take this one
 * @param hasTarget whether there is a backup target. Its repository may have backups that the cluster does not know of
 */
export function strandedReason(
  name: string,
  nodeName: string,
  node: Node | undefined,
  refusal: Objection | undefined,
  hasTarget = false,
  task?: Task,
): Hold {
  const restoring = hasTarget ? `restore a backup with "tsctl backup restore ${name}", or ` : "";
  const ifLost = `if the host is lost for good, ${restoring}${unpinning(name)}`;
  const where = { volume: name, node: hostnameOf(node) || nodeName };
  if (!node) {
    const text = `if its host has joined again, run ${choosing(name)}; ${ifLost}`;
    return { kind: "node-removed", ...where, text };
  }
  const which = (text: string): Hold => ({ kind: "stranded", ...where, text });
  const moves = `move the volume with ${moving(name)}`;
  if (node.status?.state !== NodeState.READY) {
    const state = node.status?.state === NodeState.DOWN ? "is down" : "is not responding";
    const retiring = `if the host is lost for good, restore its backups with "${retireCommand(where.node)}", or ${unpinning(name)}`;
    return which(
      `${state}: the task starts when the node is back; you can then ${moves}; ${hasTarget ? retiring : ifLost}`,
    );
  }
  const orActivate = `${moves}, or let the task start there with "tsctl node update --availability active ${where.node}"`;
  if (node.spec?.availability === Availability.DRAIN) return which(`is drained: ${orActivate}`);
  if (node.spec?.availability === Availability.PAUSE) return which(`is paused: ${orActivate}`);
  if (isOutdated(node)) return which(`gets no new tasks until it is upgraded: run "tsctl upgrade", or ${moves}`);
  const engine = node.description?.engine?.labels[ENGINE_PROBLEM_LABEL];
  // A move needs the engine too.
  if (engine && engineProblemKind(node) !== "unproven" && refusal?.kind === "plugins")
    return which(`runs no containers: ${engine}`);
  const lack = refusal?.kind === "plugins" && lackOfNode(containerOf(task?.spec), node.description);
  if (lack) return which(`${lack.fact}: ${lack.remedy}, or ${moves}`);
  return which(`cannot run the task (${refusal ? writeObjection(refusal) : ""}): fix that, or ${moves}`);
}

/** Explains why a task cannot run on the node of a directory that its service has written to. @param obstacle of a node that takes tasks */
export function tieReason(read: StoreReader, { path, nodeId, nodeName }: DirectoryTie, obstacle: string): Hold {
  const node = read.get("node", nodeId);
  const name = hostnameOf(node) || nodeName;
  const volume = directoryVolumeName(path);
  const which = (text: string): Hold => ({ kind: "directory", volume: path, node: name, text });
  const ifLost = `if the host is lost for good, ${unpinning(volume)}`;
  if (!node) return which(`was removed: if another node has the files, run ${choosing(volume)}; ${ifLost}`);
  if (node.status?.state !== NodeState.READY) {
    const state = node.status?.state === NodeState.DOWN ? "is down" : "is not responding";
    return which(`${state}: the task starts when the node is back; ${ifLost}`);
  }
  if (node.spec?.availability === Availability.ACTIVE) return which(`${obstacle}: ${leavingAdvice(path)}`);
  const state = node.spec?.availability === Availability.DRAIN ? "is drained" : "is paused";
  return which(`${state}: the task starts when the node is active again; ${leavingAdvice(path)}`);
}

/** Lists the copies of a volume among which the operator has to choose. */
export function undecidedReason({ name, copies }: VolumePin): Hold {
  const known = copies.filter(({ kind }) => kind !== CopyKind.UNKNOWN);
  const what = known.length > 1 ? "has several copies" : "may be on a node that is not responding";
  const choice = known.length > 0 ? `choose one with ${choosing(name)}` : "the task starts once that node responds";
  const ifLost = known.length > 0 ? "" : `; if the host is lost for good, ${unpinning(name)}`;
  return unplacedVolume(name, `${what}: ${copiesText(copies)}; ${choice}${ifLost}`);
}

export function copiesText(copies: readonly VolumeCopy[]): string {
  const more = copies.length > MAX_LISTED ? [`${copies.length - MAX_LISTED} more`] : [];
  return [...copies.slice(0, MAX_LISTED).map(copyText), ...more].join(", ");
}

function copyText({ nodeName, kind, usage }: VolumeCopy): string {
  if (kind === CopyKind.UNKNOWN) return `${nodeName} (no response)`;
  if (!usage) return nodeName;
  return `${nodeName} (${formatBytes(usage.sizeBytes)}, last changed ${utcText(timestampMs(usage.changedAt))})`;
}

export function remoteReason({ name, copies }: VolumePin): Hold {
  const nodes = copiesText(
    copies.flatMap((copy) => (copy.kind === CopyKind.REMOTE ? [{ ...copy, usage: undefined }] : [])),
  );
  return unplacedVolume(
    name,
    `is defined only on ${nodes}, where the task cannot run; ` +
      "create the volume on another node, or give the mount its driver options",
  );
}

export function emptyStartReason({ name, copies }: VolumePin): Hold {
  const but = (text: string): Hold => unplacedVolume(name, `must start empty, but ${text}`);
  if (copies.length === 0) return but("no node can run the task; check the service's constraints and reservations");
  const remedy =
    directoryOf(name) === undefined
      ? `mount a volume of another name, or use a copy with ${choosing(name)}`
      : `move ${directoryOf(name)} aside on one node and create it again empty, or use a copy with ${choosing(name)}`;
  return but(`every node that can run the task has an old copy; ${remedy}; the copies are on ${copiesText(copies)}`);
}

/** Nothing can be copied from a node that is down, so its volume has to be restored. */
export function splitReason(one: VolumePin, other: VolumePin, read: StoreReader): Hold {
  const isDown = ({ nodeId }: VolumePin): boolean => read.get("node", nodeId)?.status?.state === NodeState.DOWN;
  const lost = [one, other].find(isDown);
  const node = lost && nodeNameOf(read, lost.nodeId);
  const text = node
    ? `node ${node} is down; once the node is back, bring the volumes together with ${moving(lost.name)}; ` +
      `if the node is lost for good, run "${retireCommand(node)}"`
    : `bring them together with ${moving(other.name)}`;
  return { kind: "split", volume: one.name, otherVolume: other.name, text };
}

/** Explains the wait for the move, the backup or the restore that has stopped the volume's tasks. */
export function frozenReason({ name: volume, operation, moveId }: VolumePin, read: StoreReader): Hold {
  if (operation) return { kind: operation === "backup" ? "backup" : "restore", volume };
  return { kind: "moving", volume, target: MOVES.get(read, moveId)?.toNodeName ?? "" };
}

export function formerTaskReason(taskId: string, nodeName: string): Hold {
  return { kind: "namesake", taskId, node: nodeName, text: removingNode(nodeName) };
}

export function writerReason(name: string, taskId: string, nodeName: string): Hold {
  const text = `if that node is lost for good, ${unpinning(name)}`;
  return { kind: "writer", volume: name, node: nodeName, taskId, text };
}

/** Explains a wait between a project's one-off task and another; empty for the moments in which a task stops. */
export function runWriterReason(read: StoreReader, { task, data }: DataWriter): Hold | "" {
  const node = nodeNameOf(read, task.nodeId);
  const isUp = read.get("node", task.nodeId)?.status?.state === NodeState.READY;
  if (isUp && !isWanted(task)) return "";
  const writes = projectRunOf(task)
    ? 'it is a command of "tsctl run"'
    : "that task has just started writing to the volume";
  const text = isUp ? writes : removingNode(node);
  return { kind: "writer", volume: directoryOf(data.volume) ?? data.volume, node, taskId: task.id, text };
}

export function rivalReason(read: StoreReader, waiting: Task, rival: RivalServer): Hold {
  const { task, volume, nodeId } = rival;
  return {
    kind: "rival",
    volume: directoryOf(volume) ?? volume,
    service: task.serviceAnnotations?.name ?? "",
    node: nodeNameOf(read, nodeId),
    taskId: task.id,
    remedy: rivalRemedy(read, waiting, rival),
  };
}

function rivalRemedy(read: StoreReader, waiting: Task, { task, nodeId }: RivalServer): string | undefined {
  if (read.get("node", nodeId)?.status?.state === NodeState.DOWN) return removingNode(nodeNameOf(read, nodeId));
  if (!isWanted(task)) return undefined;
  if (waiting.serviceAnnotations?.labels[PRE_START_OF_LABEL] === task.serviceId) {
    return "a pre-start step runs while the old task still uses the volume; change the step so that it does not start the database server";
  }
  return task.serviceId === waiting.serviceId
    ? "run fewer replicas, or give each its own volume with {{.Task.Slot}} in the name"
    : "remove one of the two services; " +
        `if one of them is not a database server, give it the label ${AT_MOST_ONE_LABEL}=false instead`;
}

/** Says why a volume must not be used, backed up or moved yet: its manager was restored, and the copy may be another. */
export function doubtHold(pin: VolumePin | undefined, read: StoreReader): Hold | undefined {
  if (pin?.recoveryDoubt) return recoveryHold(pin, read);
  const node = pin?.doubt ? read.get("node", pin.nodeId) : undefined;
  if (!pin || !node) return undefined;
  const { name } = pin;
  const host = hostnameOf(node);
  const where = { volume: name, node: host };
  if (pin.doubt === Doubt.UNCHECKED) {
    return { kind: "unchecked", ...where, text: 'if that lasts, run "tsctl doctor" there' };
  }
  const restoring = TARGETS.all(read).length > 0 ? `restore a backup with "tsctl backup restore ${name}", or ` : "";
  const text = `keep this copy with "tsctl volume pin ${name} --node ${host}"; if its data is not wanted, ${restoring}${unpinning(name)}`;
  return { kind: "leftover", ...where, text };
}

function recoveryHold({ name, nodeName, recoveryDoubt }: VolumePin, read: StoreReader): Hold {
  const awaited = recoveryOf(read)?.awaitedNodeIds ?? [];
  const node = awaited.length === 1 ? `node ${nodeNameOf(read, awaited[0]!)}` : "another node";
  const text = recoveryDoubt?.nodeId
    ? `has a newer copy on node ${nodeNameOf(read, recoveryDoubt.nodeId)} than on ${nodeName}; for details, run "tsctl why"`
    : `waits for ${node}, which may have a newer copy of the data; the cluster was recovered from an older state, and that node has not connected since; for details, run "tsctl why"`;
  return { kind: "volume", volume: name, text };
}

export function doubtReason(pin: VolumePin | undefined, read: StoreReader): string | undefined {
  const hold = doubtHold(pin, read);
  return hold && writeHold(hold);
}
