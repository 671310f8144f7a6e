/** Says beforehand what a specification means for volumes. It tries the specification out on an overlay of the store, which it leaves as it is. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  AT_MOST_ONE_LABEL,
  atMostOneSetting,
  PER_NODE,
  tasksAtOnce,
  VOLUME_SCOPE_LABEL,
  type VolumeUse,
  volumeBinding,
} from "../../model/volume-use.js";
import { readWorkload } from "../../model/workload.js";
import { Overlay } from "../../store/overlay.js";
import type { StoreReader } from "../../store/tables.js";
import { placementView } from "../scheduler/plan-placement.js";
import { VolumePlacement } from "../scheduler/volume-placement.js";
import { isOnNode } from "../task-life.js";
import { missingLabels } from "./definition-check.js";
import { plannedTasks } from "./move-start.js";
import { planPin } from "./pin-plan.js";
import { nodeNameOf, PINS, type RecordWriter } from "./records.js";
import { isExclusive, startsFirst, writtenPins } from "./slot-rules.js";
import type { Survey } from "./survey.js";
import { roleOf, volumeDemand } from "./task-demand.js";
import { isTiedTo, type SlotUses, slotsOf } from "./users.js";

/** A service with a volume per slot can have the same warning for each; the first few say enough. */
const MAX_WARNINGS = 10;

export interface Proposal {
  /** The service as it would be. */
  readonly service: Service;
  readonly stored: Service | undefined;
  readonly survey: Survey;
  readonly nowMs: number;
}

export function serviceWarnings(proposal: Proposal, read: StoreReader): readonly string[] {
  const { service, stored } = proposal;
  const trial = trialStore(read);
  trial.update("service", service);
  const slots = slotsOf(service, read);
  const warnings = new Set<string>();
  const isActive = tasksAtOnce(service.spec) !== 0;
  for (const { slot, uses } of isActive ? slots : []) {
    for (const use of uses) for (const text of tryOut(use, slot, proposal, trial)) warnings.add(text);
  }
  for (const text of [
    ...(isActive ? waitReasons(slots, proposal, trial) : []),
    ...orderWarnings(service, trial),
    ...droppedVolumes(slots, stored, read),
    ...anonymousTargets(service).flatMap((target) =>
      anonymousTargets(stored).includes(target)
        ? []
        : [`the volume at ${target} has no name, so it is deleted with its task: give it a name to keep the data`],
    ),
  ]) {
    warnings.add(text);
  }
  const more = warnings.size > MAX_WARNINGS ? [`${warnings.size - MAX_WARNINGS} more warnings about volumes`] : [];
  return [...[...warnings].slice(0, MAX_WARNINGS), ...more];
}

function trialStore(read: StoreReader): RecordWriter {
  const overlay = new Overlay(read);
  return {
    get: (kind, id) => overlay.get(kind, id),
    all: (kind) => overlay.all(kind),
    find: (kind, index, key) => overlay.find(kind, index, key),
    create: (kind, object) => overlay.put(kind, object),
    update: (kind, object) => overlay.put(kind, object),
    remove: (kind, id) => overlay.remove(kind, id),
  };
}

/** Decides on a volume's pin as the keeper will. @returns what the user would not expect of it */
function tryOut(use: VolumeUse, slot: number, proposal: Proposal, trial: RecordWriter): readonly string[] {
  const { service, stored } = proposal;
  const { name } = use;
  const survey = proposal.survey(name);
  const before = PINS.get(trial, name);
  if (roleOf(use, before, service) === "unknown") {
    const askers = [{ service, use, slot, isWaiting: true }];
    PINS.put(trial, planPin({ name, pin: before, askers, survey, isPatient: false }, trial));
  }
  const pin = PINS.get(trial, name);
  const warnings: string[] = [];
  const [copy] = survey.found.values();
  const earlier = stored && slotsOf(stored, trial)[0]?.uses.find((one) => one.name === name);
  const labels = copy ? missingLabels(use, copy).filter((key) => earlier?.labels[key] !== use.labels[key]) : [];
  if (labels.length > 0)
    warnings.push(`volume ${name} exists, and keeps its labels: ${labels.join(", ")} will not be set`);
  const holder = pin?.nodeId ? nodeNameOf(trial, pin.nodeId, pin.nodeName) : undefined;
  if (!isTiedTo(use, service, trial)) {
    const wasTied = stored && earlier ? isTiedTo(earlier, stored, trial) : true;
    if (holder && wasTied && use.kind !== "remote") {
      warnings.push(
        `volume ${name} is on node ${holder}, and this service is not pinned to it: tasks on other nodes use separate copies, which start empty`,
      );
    }
    return warnings;
  }
  if (holder && volumeBinding(use, service.spec) === "shared") {
    warnings.push(
      `volume ${name} is on node ${holder}, so all tasks of this service run there: the label ${VOLUME_SCOPE_LABEL}=${PER_NODE} gives each node a copy of its own`,
    );
  }
  const isAbsent =
    pin && !survey.found.has(pin.nodeId) && !survey.silent.has(pin.nodeId) && trial.get("node", pin.nodeId);
  if (isAbsent && pin.hasData) {
    warnings.push(
      `volume ${name} is missing on node ${holder}, so no task can start: restore it, or start empty with "tsctl volume release ${name}"`,
    );
  }
  if (before?.hasData && pin?.nodeId !== before.nodeId) {
    warnings.push(
      `volume ${name} was removed from node ${before.nodeName}: ${holder ? `the copy on node ${holder} is used` : "it starts empty"}`,
    );
  } else if (
    !before?.serviceIds.includes(service.id) &&
    !holder &&
    pin?.copies.length === 0 &&
    survey.silent.size > 0
  ) {
    const nodes = [...survey.silent].slice(0, 3).map((id) => nodeNameOf(trial, id));
    warnings.push(
      `volume ${name} starts empty, but node ${nodes.join(", ")} does not say whether it has a volume of that name`,
    );
  }
  return warnings;
}

/** Lists why tasks would wait, once those that the service has now have made room. */
function waitReasons(slots: readonly SlotUses[], { service, nowMs }: Proposal, trial: RecordWriter): readonly string[] {
  const tasks = plannedTasks(slots, trial).filter(
    ({ slot }) => slots.length === 1 || slot <= (tasksAtOnce(service.spec) ?? 0),
  );
  for (const task of trial.find("task", "service", service.id).filter(isOnNode)) {
    trial.update("task", { ...task, status: { ...task.status!, state: TaskState.SHUTDOWN } });
  }
  const demands = tasks.map((task) => ({ task, demand: volumeDemand(trial, task, false) }));
  const bound = demands.filter(({ demand }) => demand.waits !== undefined || demand.only || demand.released);
  if (bound.length === 0) return [];
  const { state, strategy } = placementView(trial, nowMs);
  const placement = new VolumePlacement(state, strategy, trial);
  return bound.flatMap(({ task, demand }) => {
    const outcome = placement.place(task, demand);
    return outcome.kind === "waits" && outcome.reason !== "" ? [`a new task would wait: ${outcome.reason}`] : [];
  });
}

function orderWarnings(service: Service, read: StoreReader): readonly string[] {
  if (!startsFirst(service) || !isExclusive(read, service, 1)) return [];
  if (atMostOneSetting(service.spec))
    return [`start-first acts as stop-first, because of the label ${AT_MOST_ONE_LABEL}`];
  const name = writtenPins(read, service, 1)[0]?.name;
  return [
    `start-first acts as stop-first, so that two tasks never write to volume ${name} at once: the label ${AT_MOST_ONE_LABEL}=false allows that`,
  ];
}

function droppedVolumes(slots: readonly SlotUses[], stored: Service | undefined, read: StoreReader): readonly string[] {
  const kept = new Set(slots.flatMap(({ uses }) => uses.map(({ name }) => name)));
  return (stored ? slotsOf(stored, read) : []).flatMap(({ uses }) =>
    uses.flatMap(({ name }) => {
      const pin = PINS.get(read, name);
      if (kept.has(name) || !pin?.hasData) return [];
      return [
        `volume ${name} is no longer mounted: its data stays on node ${nodeNameOf(read, pin.nodeId, pin.nodeName)}`,
      ];
    }),
  );
}

function anonymousTargets(service: Service | undefined): readonly string[] {
  const { mounts } = readWorkload(service?.spec?.task).settings;
  return mounts.filter(({ type, source }) => type === MountType.VOLUME && source === "").map(({ target }) => target);
}
