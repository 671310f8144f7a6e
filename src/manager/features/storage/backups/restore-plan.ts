/** Checks that a volume can be restored, chooses the node, and lists what the operator has to agree to. It reads the store and changes nothing. */

import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Snapshot } from "../../../../api/generated/tswarm/v1/restic.js";
import { type DumpLoader, VolumeRestore } from "../../../../api/generated/tswarm/v1/restores.js";
import type { VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { timestampMs, timestampOf } from "../../../../api/time.js";
import { migrateCommand } from "../../../../model/backups/lost-schema-migrations.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { acceptsTasks, isDown, isOutdated } from "../../../../model/nodes/node-state.js";
import { BEFORE_RESTORE } from "../../../../model/volumes/volume-needs.js";
import { type VolumeDefinition, volumeKind } from "../../../../model/volumes/volume-use.js";
import { failedPrecondition, notFound, resourceExhausted } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, nodeNameOf, serviceName } from "../../../calls/names.js";
import type { NodeEntry } from "../../../scheduler/node-entry.js";
import type { NodeNeeds } from "../../../scheduler/plugins.js";
import { isWanted } from "../../../task-rules/task-life.js";
import { plannedTasks, stayingUser, tiedNames } from "../volumes/move-start.js";
import type { VolumeSurvey } from "../volumes/node-survey.js";
import { isReachable, mayBeWriting } from "../volumes/pin-changes.js";
import { oldCopyNameOf, PINS } from "../volumes/records.js";
import { siblingNodes } from "../volumes/sibling-nodes.js";
import { checkUnlocked } from "../volumes/volume-lock.js";
import { trialPlacement } from "../volumes/volume-placement.js";
import { allSlots, liveUsers, type SlotUses, withSandboxSlots } from "../volumes/volume-users.js";
import { loaderSlot } from "./dump-loader.js";
import { tieWarnings, withoutLostTie } from "./lost-ties.js";
import { makerWarnings } from "./maker-identity.js";
import { isRestoring, RESTORES, recordOf } from "./records.js";
import { budgetMembersOf, memberWarnings } from "./restore-budget-members.js";
import { isDamaged } from "./restore-choice.js";
import { migratedBetween, runningSchemaMigrations } from "./restore-schema-migrations.js";

/** Each restore keeps a disk and a link busy, so more at once would finish no sooner. */
const MAX_RESTORES = 16;

export interface RestoreOrder {
  /** The volume whose backup it is. */
  readonly source: string;
  /** The volume that gets the data. */
  readonly volume: string;
  readonly target: string;
  readonly snapshot: Snapshot;
  /** Absent unless the backup is a dump that is loaded. */
  readonly loader?: DumpLoader | undefined;
  /** Whether a volume other than the source may exist already. */
  readonly replaces?: boolean | undefined;
  /** Whether the other members of its application may go on running. */
  readonly isAlone?: boolean | undefined;
  /** Whether a load may leave far less than the size of its dump. */
  readonly acceptsSize?: boolean | undefined;
  /** The node whose retirement the restore is a part of. That also lifts the ties to it. */
  readonly retiredNodeId?: string | undefined;
  /** Empty to have one chosen. */
  readonly nodeId: string;
  /** What the nodes have said about the volume that gets the data. */
  readonly survey: VolumeSurvey;
  readonly nowMs: number;
  readonly features: NodeNeeds;
}

export interface RestorePlan {
  /** It has no id yet. */
  readonly restore: VolumeRestore;
  readonly risks: readonly string[];
  readonly warnings: readonly string[];
}

/** @throws StatusError */
export function planRestore(order: RestoreOrder, read: StoreReader): RestorePlan {
  const { source, volume, target, snapshot, loader, survey, nowMs } = order;
  checkUnlocked(read, volume);
  if (RESTORES.all(read).filter(isRestoring).length >= MAX_RESTORES) {
    throw resourceExhausted(`${MAX_RESTORES} restores are already in progress: try again when a restore has finished`);
  }
  const pin = PINS.get(read, volume);
  const current = currentNodeIds(pin, survey);
  if (order.retiredNodeId) checkLostWith(order.retiredNodeId, volume, pin, read);
  const slots = allSlots(read).filter(({ uses }) => uses.some(({ name }) => name === volume));
  const mounts = slots.flatMap(({ uses }) => uses.filter(({ name }) => name === volume));
  if (source !== volume && !order.replaces) checkNew(order, pin, read);
  checkPlain(volume, [...mounts, ...survey.found.values()]);
  const tied = withSandboxSlots(
    slots.filter((slot) => tiedNames(slot, read).includes(volume)),
    read,
  );
  const fromNodeId = current.length === 1 ? current[0]! : "";
  const neighbours = neighboursOf(volume, tied, read);
  const node = chooseNode(order, { fromNodeId, slots: tied, neighbours }, read);
  const problem = whyNoSwitch(read, volume, node, current);
  if (problem !== undefined) throw failedPrecondition(problem);
  const lostNodeIds = current.filter((nodeId) => !isReachable(read, nodeId));
  const members = budgetMembersOf(read, volume);
  // A budget member that has lost its copy is being repaired, and the others need not stop for that.
  const isLost = !current.some((id) => !lostNodeIds.includes(id) && (survey.found.has(id) || survey.silent.has(id)));
  const restore = VolumeRestore.fromPartial({
    volume,
    source,
    target,
    snapshot,
    fromNodeId,
    lostNodeIds,
    nodeId: node.id,
    nodeName: hostnameOf(node),
    labels: (survey.found.get(fromNodeId) ?? mounts[0])?.labels ?? {},
    loader,
    needsStoppedMembers: (members.peers.length > 0 && !isLost && !order.isAlone) || undefined,
    acceptsSize: order.acceptsSize,
    oldCopyName: oldCopyNameOf(volume, BEFORE_RESTORE, nowMs),
    since: timestampOf(nowMs),
    serviceIds: [...new Set(slots.map(({ service }) => service.id))],
  });
  const warnings = neighbours
    .filter(({ nodeId }) => nodeId !== node.id && nodeId !== order.retiredNodeId)
    .map((other) => splitWarning(other, node, read));
  if (!order.retiredNodeId) warnings.push(...tieWarnings(tied, read));
  warnings.unshift(...makerWarnings(read, target, snapshot));
  if (!order.isAlone) warnings.push(...memberWarnings(read, members, isLost));
  if (order.acceptsSize && !loader) warnings.push("--accept-size has no effect, because no dump is loaded");
  if (isDamaged(snapshot, recordOf(read, { volume: source, target }))) {
    warnings.push(`the last check found backup ${snapshot.id} damaged, so its restore will probably fail`);
  }
  if (snapshot.wasKilled)
    warnings.push(
      `a task was killed during backup ${snapshot.id}, so the files are in the same state as after a crash`,
    );
  const migrated = new Set([
    ...migratedBetween(read, volume, timestampMs(snapshot.time), nowMs),
    ...runningSchemaMigrations(read, volume),
  ]);
  if (migrated.size > 0) {
    warnings.push(
      `backup ${snapshot.id} is older than the migration of ${[...migrated].join(", ")}; ` +
        `to migrate again after the restore, run "${migrateCommand([...migrated])}"`,
    );
  }
  return { restore, risks: current.flatMap((nodeId) => riskOn(nodeId, order, read) ?? []), warnings };
}

/**
 * Says why the users of a volume must not be stopped: they would not stay stopped, or would not start again.
 * @param node gets the volume
 * @param copyNodeIds the nodes that have copies of it
 */
export function whyNoSwitch(
  read: StoreReader,
  volume: string,
  node: Node,
  copyNodeIds: readonly string[],
): string | undefined {
  const stopsTasks = liveUsers(read, node.id, [volume]).some(isWanted);
  if (stopsTasks && isOutdated(node)) {
    return `node ${hostnameOf(node)} gets no new tasks until it is upgraded, so stopped tasks would not start again; run "tsctl upgrade", or choose another node with --to`;
  }
  if (stopsTasks && node.spec?.availability === Availability.PAUSE) {
    return (
      `node ${hostnameOf(node)} is paused, so stopped tasks would not start again; ` +
      "make the node active, or choose another node with --to"
    );
  }
  return [...copyNodeIds, node.id].map((nodeId) => stayingUser(read, nodeId, [volume])).find(Boolean);
}

/** Lists the nodes whose copy is the volume, or may be. */
function currentNodeIds(pin: VolumePin | undefined, { found }: VolumeSurvey): readonly string[] {
  if (pin?.nodeId) return [pin.nodeId];
  if (pin?.isReleased) return [];
  return [...new Set([...(pin?.copies ?? []).map(({ nodeId }) => nodeId), ...found.keys()])];
}

/** A node that has come back has newer data than any backup. */
function checkLostWith(nodeId: string, volume: string, pin: VolumePin | undefined, read: StoreReader): void {
  const name = nodeNameOf(read, nodeId);
  if (!isDown(read.get("node", nodeId))) throw failedPrecondition(`node ${name} is no longer down`);
  if (pin?.nodeId !== nodeId) throw failedPrecondition(`volume ${volume} is no longer pinned to node ${name}`);
  const newerNodeId = pin.recoveryDoubt?.nodeId;
  if (!newerNodeId || !read.get("node", newerNodeId)) return;
  const other = nodeNameOf(read, newerNodeId);
  throw failedPrecondition(
    `the backup is not restored, because node ${other} has a newer copy of volume ${volume}; to use that copy, run "tsctl volume pin ${volume} --node ${other}"`,
  );
}

function checkNew({ volume, survey }: RestoreOrder, pin: VolumePin | undefined, read: StoreReader): void {
  const [nodeId] = [...survey.found.keys(), ...currentNodeIds(pin, survey)];
  if (nodeId === undefined) return;
  throw failedPrecondition(
    `volume ${volume} already exists on node ${nodeNameOf(read, nodeId, pin?.nodeName)}; ` +
      "choose another name for --as, or add --replace",
  );
}

function checkPlain(volume: string, definitions: readonly VolumeDefinition[]): void {
  const isPlain = (one: VolumeDefinition) => volumeKind(one) === "local" && Object.keys(one.options).length === 0;
  if (definitions.every(isPlain)) return;
  throw failedPrecondition(
    `volume ${volume} is remote (such as NFS), is separate on each node, or has driver options, so it cannot be restored in place; ` +
      "restore into a new volume with --as NAME, and copy the files from there",
  );
}

/** Lists the other pinned volumes that the volume's tasks need on the same node. */
function neighboursOf(volume: string, slots: readonly SlotUses[], read: StoreReader): readonly VolumePin[] {
  const names = slots.flatMap((slot) => tiedNames(slot, read)).filter((name) => name !== volume);
  return [...new Set(names)].flatMap((name) => PINS.get(read, name) ?? []).filter(({ nodeId }) => nodeId !== "");
}

interface NodeConstraints {
  readonly fromNodeId: string;
  readonly slots: readonly SlotUses[];
  readonly neighbours: readonly VolumePin[];
}

function chooseNode(order: RestoreOrder, { fromNodeId, slots, neighbours }: NodeConstraints, read: StoreReader): Node {
  const { source, volume, nodeId, loader, survey, nowMs } = order;
  const { state, placement } = trialPlacement(read, nowMs, order.features);
  // A new volume has no users yet, but its node has to run the service that loads the dump.
  const loading = source !== volume && loader ? [loaderSlot(read, loader)] : [];
  const needed = [...slots, ...loading];
  const tasks = plannedTasks(needed, read).map((task) => withoutLostTie(task, read));
  const refusal = (entry: NodeEntry): string | undefined => {
    const node = entry.node!;
    if (!isReachable(read, node.id)) return "is not ready";
    if (isDockerNode(node.description)) return "runs Docker";
    // Skip the trial placement on the current node: the running tasks would count against their own replacements.
    if (node.id === fromNodeId && survey.found.has(node.id)) return undefined;
    if (!acceptsTasks(node)) return isOutdated(node) ? 'needs "tsctl upgrade" first' : "is drained or paused";
    const isHolder = node.id === (loading.length > 0 ? PINS.get(read, source)?.nodeId : fromNodeId);
    const refused = isHolder ? -1 : tasks.findIndex((task) => !placement.on(task, entry));
    if (refused < 0) return undefined;
    return `cannot run service ${serviceName(needed[refused]!.service)} (${placement.refusalText(tasks[refused]!, entry)})`;
  };
  const all = [...state.entries()].filter(({ id, node }) => node && (nodeId === "" || id === nodeId));
  if (all.length === 0) throw notFound(`node ${nodeId} not found`);
  // Prefer the nodes of the service's other volumes, so that volumes that are restored one by one end up together.
  const preferred = [fromNodeId, ...neighbours.map((pin) => pin.nodeId), PINS.get(read, source)?.nodeId];
  const rank = ({ id }: NodeEntry) => (preferred.includes(id) ? preferred.indexOf(id) : preferred.length);
  const siblings = nodeId === "" ? siblingNodes(slots, read) : undefined;
  // A sibling is no obstacle on the nodes that this slot uses already.
  const own = [fromNodeId, ...neighbours.map((pin) => pin.nodeId)];
  const problems: string[] = [];
  let hint = "";
  for (const entry of all.sort((a, b) => rank(a) - rank(b) || a.tasks - b.tasks || a.rank - b.rank)) {
    const sibling = own.includes(entry.id) ? undefined : siblings?.get(entry.id);
    const problem = sibling === undefined ? refusal(entry) : `has ${sibling}`;
    if (problem === undefined) return entry.node!;
    if (sibling !== undefined) hint = "; add a node, or let two members share a node by naming it with --to";
    if (problems.length < 3) problems.push(`node ${hostnameOf(entry.node)} ${problem}`);
  }
  throw failedPrecondition(`volume ${volume} cannot be restored: ${problems.join("; ")}${hint}`);
}

/** Says what the operator must confirm about a node's copy. A removed node, or one without a copy, needs nothing. */
function riskOn(nodeId: string, { volume, survey }: RestoreOrder, read: StoreReader): string | undefined {
  const node = read.get("node", nodeId);
  if (!node) return undefined;
  if (!isReachable(read, node.id)) return mayBeWriting(hostnameOf(node), volume);
  if (!survey.found.has(nodeId) && !survey.silent.has(nodeId)) return undefined;
  return (
    `the backup replaces volume ${volume} on node ${hostnameOf(node)}, and its tasks restart; ` +
    "the present data is kept as a separate copy"
  );
}

function splitWarning({ name, nodeId, nodeName }: VolumePin, node: Node, read: StoreReader): string {
  const command = `tsctl ${isReachable(read, nodeId) ? "volume move" : "backup restore"} ${name} --to ${hostnameOf(node)}`;
  return (
    `the tasks cannot start without volume ${name}, which is on node ${nodeNameOf(read, nodeId, nodeName)}; ` +
    `to bring that volume to the same node, run "${command}"`
  );
}
