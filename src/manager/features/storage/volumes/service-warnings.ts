/** Warns before a service is written of what that means for its volumes, by trying it on a copy of the store. */

import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType, TaskState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { ForeseenWait, PlannedPins, VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { hostnamesText } from "../../../../model/network/load-balancing.js";
import { writeHold } from "../../../../model/status/refusal.js";
import { IMAGE_VOLUME_LABEL } from "../../../../model/volumes/image-volumes.js";
import { missingAdvice } from "../../../../model/volumes/lost-data-advice.js";
import {
  PER_NODE,
  slotUser,
  tasksAtOnce,
  VOLUME_SCOPE_LABEL,
  type VolumeUse,
  volumeBinding,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import { readWorkload } from "../../../../model/workload.js";
import { Overlay } from "../../../../store/overlay.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import type { RecordWriter } from "../../../resource-records.js";
import type { NodeNeeds } from "../../../scheduler/plugins.js";
import { isOnNode, isWanted } from "../../../task-rules/task-life.js";
import { restorable } from "../backups/restorable.js";
import { missingLabels } from "./definition-check.js";
import { leftWarnings, type SpecChange } from "./left-data-warnings.js";
import { plannedTasks } from "./move-start.js";
import type { VolumeSurvey } from "./node-survey.js";
import { planPin } from "./pin-plan.js";
import { prunedFrom } from "./pruned-volumes.js";
import { newPin, PINS, pinnedTo } from "./records.js";
import { followedVolumes, followVolumes } from "./scale-up.js";
import { roleOf, volumeDemand } from "./task-demand.js";
import { trialPlacement } from "./volume-placement.js";
import { isTiedTo, type SlotUses, slotsOf } from "./volume-users.js";
import { writerWarnings } from "./writer-warnings.js";

/** A service with a volume per slot can have the same warning for each; the first few say enough. */
const MAX_WARNINGS = 10;
/** The limit on nodes that a warning names, which keeps it on one line. */
const MAX_NODES = 3;

export interface Proposal extends SpecChange {
  readonly nowMs: number;
  readonly features: NodeNeeds;
  readonly pins?: PlannedPins | undefined;
}

/** A line for the user. Deployments act on those that say that a task would wait or start without its data, so these carry their kind. */
export type VolumeWarning = string | ForeseenWait;

export function warningText(one: VolumeWarning): string {
  return typeof one === "string" ? one : one.warning;
}

export function serviceWarnings(proposal: Proposal, read: StoreReader): readonly VolumeWarning[] {
  const { service, stored } = proposal;
  const trial = new Overlay(read);
  trial.update("service", service);
  followVolumes(trial, service, followedVolumes({ spec: service.spec!, stored }, proposal.survey, read));
  const isActive = tasksAtOnce(service.spec) !== 0;
  const slots = isActive ? slotsOf(service, read) : [];
  const found = [
    ...slots.flatMap(({ slot, uses }) => uses.flatMap((use) => tryOut(use, slot, proposal, trial))),
    ...(isActive ? waitReasons(slots, proposal, trial) : []),
    ...writerWarnings(service, stored, trial),
    ...leftWarnings(proposal, read),
    ...anonymousTargets(service)
      .filter((target) => !anonymousTargets(stored).includes(target))
      .map(
        (target) =>
          `the volume at ${target} has no name, so it is deleted with its task; give the volume a name to keep the data`,
      ),
  ];
  const warnings = [...new Map(found.map((one) => [warningText(one), one])).values()];
  const more = warnings.length - MAX_WARNINGS;
  return more > 0 ? [...warnings.slice(0, MAX_WARNINGS), `${more} more warnings about volumes`] : warnings;
}

/** A volume of the proposed service, with its pin as it would be. */
interface TriedVolume {
  readonly use: VolumeUse;
  /** How the stored service mounts the volume; undefined when it does not. */
  readonly earlier: VolumeUse | undefined;
  readonly before: VolumePin | undefined;
  readonly pin: VolumePin;
  /** The name of the holder; undefined without one. */
  readonly holder: string | undefined;
  readonly survey: VolumeSurvey;
}

/** Decides on a volume's pin as the PinReconciler will. @returns what the user would not expect of it */
function tryOut(use: VolumeUse, slot: number, proposal: Proposal, trial: RecordWriter): readonly VolumeWarning[] {
  const { service, stored } = proposal;
  const { name } = use;
  const survey = proposal.survey(name);
  const planned = proposal.pins?.nodeIds[name] ?? "";
  const known = PINS.get(trial, name) ?? newPin(name);
  if (known.nodeId === "" && survey.found.has(planned))
    PINS.put(trial, { ...pinnedTo(known, trial, planned), hasData: true });
  const before = PINS.get(trial, name);
  if (roleOf(use, before, service) === "unknown") {
    const requesters = [{ service, use, slot, isWaiting: true }];
    PINS.put(trial, planPin({ name, pin: before, requesters, survey, isPatient: false }, trial));
  }
  const pin = PINS.get(trial, name) ?? newPin(name);
  const holder = pin.nodeId === "" ? undefined : nodeNameOf(trial, pin.nodeId, pin.nodeName);
  const earlier = stored && volumeUses(slotUser(stored.id, stored.spec, slot)).find((one) => one.name === name);
  const volume = { use, earlier, before, pin, holder, survey };
  return [
    labelWarning(volume),
    bindingWarning(volume, proposal, trial),
    isTiedTo(use, service, trial) ? dataWarning(volume, service, trial) : undefined,
    isTiedTo(use, service, trial) ? dockerWarning(volume, trial) : undefined,
  ].filter((text) => text !== undefined);
}

/** Warns that a volume is about to get its node although Docker's nodes, which cannot be asked, may have its data. */
function dockerWarning({ use, earlier, before, pin }: TriedVolume, read: StoreReader): string | undefined {
  const nodes = read.all("node").filter(({ id, description }) => id !== pin.nodeId && isDockerNode(description));
  if (earlier || before?.nodeId || nodes.length === 0) return undefined;
  return (
    `tswarm cannot check whether volume ${use.name} exists on ${hostnamesText(nodes)}, where Docker runs; ` +
    `if the data is there, run "tsctl volume pin ${use.name} --node NODE"`
  );
}

function labelWarning({ use, earlier, pin, survey }: TriedVolume): string | undefined {
  const [copy] = survey.found.has(pin.nodeId) ? [survey.found.get(pin.nodeId)] : survey.found.values();
  if (!copy) return undefined;
  const kept = `volume ${use.name} already exists, so the new labels are not applied to it`;
  if (earlier?.kind === "per-node" && use.kind === "local" && copy.labels[VOLUME_SCOPE_LABEL] === PER_NODE) {
    return `${kept}; the volume stays ${PER_NODE} until it is removed`;
  }
  const labels = missingLabels(use, copy).filter(
    // That label of a project's mount means nothing on the volume.
    (key) => key !== IMAGE_VOLUME_LABEL && earlier?.labels[key] !== use.labels[key],
  );
  return labels.length > 0 ? `${kept}: ${labels.join(", ")} will not be set` : undefined;
}

/** Warns when the tasks leave a pinned volume behind, or when several replicas are drawn to one. */
function bindingWarning(
  { use, earlier, before, holder }: TriedVolume,
  { service, stored }: Proposal,
  read: StoreReader,
): string | undefined {
  if (holder === undefined || use.kind === "remote") return undefined;
  const where = `volume ${use.name} is on node ${holder}`;
  if (isTiedTo(use, service, read)) {
    // A service that only keeps to the node that it has does nothing unexpected.
    const hasPin = stored && earlier && before?.serviceIds.includes(service.id);
    if (volumeBinding(use, service.spec) !== "shared" || hasPin) return undefined;
    return (
      `${where}, so all tasks of this service run there; ` +
      `to give each node its own copy, add the label ${VOLUME_SCOPE_LABEL}=${PER_NODE}`
    );
  }
  if (stored && earlier && !isTiedTo(earlier, stored, read)) return undefined;
  return `${where}, and this service is not pinned to that node; tasks on other nodes use separate copies, which start empty`;
}

/** Warns when the tasks may not find the data that the user expects. */
function dataWarning(volume: TriedVolume, service: Service, read: StoreReader): VolumeWarning | undefined {
  const { before, pin, holder, survey } = volume;
  const { name, nodeId } = pin;
  if (pin.hasData && !survey.found.has(nodeId) && !survey.silent.has(nodeId) && read.get("node", nodeId)) {
    const advice = missingAdvice(name, restorable(read, name)?.command);
    return { kind: "missing", warning: `volume ${name} is missing on node ${holder}, so no task can start: ${advice}` };
  }
  if (pin.copies.length > 0) return undefined;
  const start = holder ? `the copy on node ${holder} is used` : "the service will start with a new, empty volume";
  // A volume that is removed by name loses its pin at once, so nobody has asked for either of these.
  const gone = (fact: string): ForeseenWait => ({
    kind: "gone",
    warning: `volume ${name} ${fact}; ${start}`,
    volume: name,
  });
  if (before?.hasData && nodeId !== before.nodeId)
    return gone(`was removed earlier, and no longer exists on node ${before.nodeName}`);
  const prunedOn = before?.nodeId || holder ? undefined : prunedFrom(read, name);
  if (prunedOn !== undefined) return gone(`was deleted by a prune on node ${prunedOn}`);
  // Docker's nodes have a warning of their own.
  const silent = [...survey.silent].filter((id) => !isDockerNode(read.get("node", id)?.description));
  if (before?.nodeId || before?.serviceIds.includes(service.id) || silent.length === 0) return undefined;
  const nodes = silent.slice(0, MAX_NODES).map((id) => nodeNameOf(read, id));
  const [noun, have, where] =
    nodes.length > 1 ? ["nodes", "they have", "one of them"] : ["node", "it has", "that node"];
  return `${noun} ${nodes.join(", ")} did not report whether ${have} volume ${name}, so ${start}; if the volume has data on ${where}, the data stays there unused; to switch to that data when the node responds again, see "tsctl volume pin --help"`;
}

/** Lists why tasks would wait, once those that the service has now have made room. */
function waitReasons(
  slots: readonly SlotUses[],
  { service, nowMs, features }: Proposal,
  trial: RecordWriter,
): readonly ForeseenWait[] {
  const tasks = plannedTasks(slots, trial).filter(
    ({ slot }) => slots.length === 1 || slot <= (tasksAtOnce(service.spec) ?? 0),
  );
  for (const task of trial.find("task", "service", service.id).filter(isOnNode)) {
    trial.update("task", { ...task, status: { ...task.status!, state: TaskState.SHUTDOWN } });
  }
  const demands = tasks.map((task) => ({ task, demand: volumeDemand(trial, task, false) }));
  const bound = demands.filter(({ demand }) => demand.waits !== undefined || demand.only || demand.startingEmpty);
  if (bound.length === 0) return [];
  const { placement } = trialPlacement(trial, nowMs, features);
  return bound.flatMap(({ task, demand }) => {
    if (demand.rivals?.every((rival) => !isWanted(rival.task))) return [];
    const outcome = placement.place(task, demand);
    const hold = outcome.kind === "waits" ? outcome.refusal?.hold : undefined;
    return hold ? { warning: `a new task would wait: ${writeHold(hold)}`, kind: hold.kind, service: hold.service } : [];
  });
}

function anonymousTargets(service: Service | undefined): readonly string[] {
  const { mounts } = readWorkload(service?.spec?.task).settings;
  return mounts.filter(({ type, source }) => type === MountType.VOLUME && source === "").map(({ target }) => target);
}
