/** Places an owner's task where its sidecars fit too, and a sidecar's task beside it. */

import type { Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { Placement, TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { SANDBOX_OF_LABEL } from "../../../../model/labels/task-label.js";
import { ownerName } from "../../../../model/sidecars.js";
import { type Objection, type Refusal, writeObjection } from "../../../../model/status/refusal.js";
import { volumeUses } from "../../../../model/volumes/volume-use.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import { newTask } from "../../../orchestrator/new-task.js";
import type { Companions, RankingView } from "../../../scheduler/companions.js";
import { formerEntry } from "../../../scheduler/former-node.js";
import type { NodeEntry } from "../../../scheduler/node-entry.js";
import { rulesOf } from "../../../scheduler/pending-group.js";
import { placeOne, placeOnItsNode } from "../../../scheduler/placement.js";
import { requirementsOf } from "../../../scheduler/requirements.js";
import type { PlacementView, VolumeDecision } from "../../../scheduler/volume-binding.js";
import { ANY_NODE } from "../../../scheduler/volume-tasks.js";
import { replicasOf, sidecarsOf, tasksBeside } from "../../../task-rules/shared-sandboxes.js";
import { PINS } from "../../storage/volumes/records.js";
import { allowsNode, type VolumeDemand, volumeDemand } from "../../storage/volumes/task-demand.js";
import { VolumePlacement } from "../../storage/volumes/volume-placement.js";
import { chooseOwnerTask } from "./owners.js";

export const COMPANIONS: Companions = {
  includes: (read, { spec }) => ownerName(spec?.task) !== undefined || sidecarsOf(read, spec?.annotations).length > 0,
  concerns: (read, task) =>
    ownerName(task.spec) !== undefined || (task.nodeId === "" && sidecarsOf(read, task.serviceAnnotations).length > 0),
  place(read, view, task, awaitsSurveys) {
    const demand = volumeDemand(read, task, awaitsSurveys);
    if (demand.waits !== undefined) return new VolumePlacement(read, view).place(task, demand);
    return (ownerName(task.spec) === undefined ? placeOwner : placeSidecar)(read, view, task, demand);
  },
  claim(read, task, nodeId): Readonly<Record<string, string>> | undefined {
    if (ownerName(task.spec) === undefined) return {};
    const owner = chooseOwnerTask(read, task);
    return "id" in owner && owner.nodeId === nodeId ? { [SANDBOX_OF_LABEL]: owner.id } : undefined;
  },
};

function placeSidecar(read: StoreReader, view: PlacementView, task: Task, demand: VolumeDemand): VolumeDecision {
  const keys = [ANY_NODE, ownerName(task.spec)!, ...keysOf(task)];
  const owner = chooseOwnerTask(read, task);
  if (!("id" in owner)) return { kind: "waits", refusal: owner, keys };
  const placement = new VolumePlacement(read, view);
  const entry = view.state.entry(owner.nodeId)!;
  const objection = refusalOn(placement, task, demand, entry);
  const node = nodeNameOf(read, owner.nodeId);
  const refusal: Refusal = { kind: "misfit", owner: ownerName(task.spec)!, node, objection };
  return (objection === undefined && placement.on(task, entry)) || { kind: "waits", refusal, keys };
}

function placeOwner(read: StoreReader, view: RankingView, task: Task, demand: VolumeDemand): VolumeDecision {
  const sidecars = plannedSidecars(read, task);
  const keys = [ANY_NODE, ...[task, ...sidecars].flatMap(keysOf)];
  // The end of the move decides on which node the sidecar needs its owner.
  const moving = sidecars
    .map((one) => volumeDemand(read, one, false))
    .find(({ volumes }) => volumes.some(({ pin }) => pin.isFrozen && pin.operation === undefined));
  if (moving) return { kind: "waits", refusal: moving.waits ? { kind: "hold", hold: moving.waits } : undefined, keys };
  const refusals = groupRefusals(read, view, task);
  if (![...refusals.values()].includes(undefined)) {
    const distinct = new Map([...refusals.values()].map((one) => [writeObjection(one!), one!]));
    const objections = [...distinct.keys()].sort().map((text) => distinct.get(text)!);
    return { kind: "waits", refusal: { kind: "no-node-with-sidecars", objections }, keys };
  }
  const unfit = [...refusals].flatMap(([id, refusal]) => (refusal === undefined ? [] : `node.id!=${id}`));
  const own = task.spec?.placement ?? Placement.fromPartial({});
  const narrowed = { ...task, spec: { ...task.spec!, placement: { ...own, constraints: unfit } } };
  const byVolumes = new VolumePlacement(read, view).place(narrowed, demand);
  if (byVolumes.kind !== "anywhere") return byVolumes;
  const wanted = requirementsOf(narrowed, view.strategy, view.features);
  const rules = rulesOf(task);
  const former = formerEntry(read, view, task);
  const back = former && placeOnItsNode(task, view.state, wanted, rules, former.id);
  const decision = back?.entry ? back : placeOne(task, view.state, view.rankingOf(wanted, rules), rules);
  return decision.entry ? { kind: "placed", decision } : { kind: "waits", refusal: decision.refusal, keys };
}

/** Returns for each node why it does not take an owner's task with all its sidecars, or undefined. What they hold now counts as free. */
export function groupRefusals(
  read: StoreReader,
  view: PlacementView,
  owner: Task,
): ReadonlyMap<string, Objection | undefined> {
  const { state } = view;
  const placement = new VolumePlacement(read, view);
  const sidecars = plannedSidecars(read, owner);
  const group = [owner, ...sidecars].map((task) => ({ task, demand: volumeDemand(read, task, false) }));
  const present = [owner, ...sidecars.flatMap(({ serviceId }) => tasksBeside(read, owner, serviceId))];
  const held = present
    .map(({ id }) => ({ id, reservation: state.place(id) }))
    .filter((one) => one.reservation?.entry.node);
  const tryOn = (entry: NodeEntry): Objection | undefined => {
    for (const { task, demand } of group) {
      const refusal = refusalOn(placement, task, demand, entry);
      if (refusal !== undefined) return { ...refusal, service: task.serviceAnnotations?.name };
      placement.on(task, entry);
    }
    return undefined;
  };
  const refusals = new Map<string, Objection | undefined>();
  for (const { id } of held) state.forget(id);
  for (const entry of [...state.entries()].filter(({ node }) => node)) {
    refusals.set(entry.id, tryOn(entry));
    for (const { task } of group) state.forget(task.id);
  }
  for (const { id, reservation } of held) state.restore(id, reservation!);
  return refusals;
}

/** Returns tasks such as the sidecars will run beside an owner's task. */
function plannedSidecars(read: StoreReader, { slot, serviceAnnotations }: Task): readonly Task[] {
  return sidecarsOf(read, serviceAnnotations)
    .filter((service) => slot <= (replicasOf(service) ?? 0))
    .map((service) => newTask(service, { id: service.id, slot, nodeId: "", desiredState: TaskState.RUNNING }, 0));
}

function refusalOn(
  placement: VolumePlacement,
  task: Task,
  demand: VolumeDemand,
  entry: NodeEntry,
): Objection | undefined {
  const { waits: _, ...lasting } = demand;
  if (allowsNode(lasting, entry.id)) return placement.refusalOn(task, entry);
  return { kind: "volume", volume: (demand.only?.pin ?? demand.startingEmpty?.[0])?.name ?? demand.rivals![0]!.volume };
}

function keysOf(task: Task): readonly string[] {
  return [task.serviceId, ...volumeUses(task).map(({ name }) => PINS.idOf(name))];
}
