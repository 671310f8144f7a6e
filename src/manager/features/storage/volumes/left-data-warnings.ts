/** Warns before a service is changed of files that its tasks would no longer mount. */

import { isDeepStrictEqual } from "node:util";
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { nodeMatches } from "../../../../model/constraint.js";
import { firstFew } from "../../../../model/text/format.js";
import { directoryOf, PIN_LABEL } from "../../../../model/volumes/volume-directories.js";
import {
  tasksAtOnce,
  usesVolume,
  type VolumeUse,
  volumeBinding,
  volumeKind,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import { readWorkload } from "../../../../model/workload.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import { readConstraints } from "../../../scheduler/requirements.js";
import { isWanted } from "../../../task-rules/task-life.js";
import type { Survey } from "./node-survey.js";
import { replicaUser } from "./own-volumes.js";
import { PINS } from "./records.js";
import { allSlots, isTiedTo, slotsOf, usesOf, volumeNamesOf } from "./volume-users.js";

/** The limit on nodes that a warning names, which keeps it on one line. */
const MAX_NODES = 5;

export interface SpecChange {
  /** The service as it would be. */
  readonly service: Service;
  readonly stored: Service | undefined;
  /** It must include {@link earlierVolumes}, and say which copies hold files. */
  readonly survey: Survey;
}

/** Lists the volumes of the stored service, or else the unused ones of a removed service of this name. */
export function earlierVolumes({ service, stored }: Omit<SpecChange, "survey">, read: StoreReader): readonly string[] {
  if (stored) return volumeNamesOf(stored, read);
  const pins = PINS.all(read).filter(({ spreadServices }) => spreadServices.includes(serviceName(service)));
  const named = new Set(pins.length > 0 ? allSlots(read).flatMap(({ uses }) => uses.map(({ name }) => name)) : []);
  return pins.map(({ name }) => name).filter((name) => !named.has(name));
}

export function leftWarnings(change: SpecChange, read: StoreReader): readonly string[] {
  const { service, stored, survey } = change;
  const kept = new Map(usesOf(service, read).map((use) => [use.name, use]));
  if (!stored) {
    if ([...kept.keys()].every((name) => survey(name).found.size > 0)) return [];
    return earlierVolumes(change, read).flatMap((name) => {
      const nodeIds = kept.has(name) ? [] : nodesWithFiles(name, survey, read);
      if (nodeIds.length === 0) return [];
      return `this service does not mount volume ${name}, which an earlier service of the same name used; the data in that volume stays on ${nodesText(nodeIds, read)}`;
    });
  }
  return [
    ...usesOf(stored, read).flatMap((use) => {
      const next = kept.get(use.name);
      return (next ? strayWarning(use, next, stored, change, read) : droppedWarning(use, change, read)) ?? [];
    }),
    ...slotWarnings(stored, change, read),
  ];
}

function droppedWarning(
  use: VolumeUse,
  { service, stored, survey }: SpecChange,
  read: StoreReader,
): string | undefined {
  const { name, target } = use;
  const isRelabelled = service.spec?.annotations?.labels[PIN_LABEL] !== stored?.spec?.annotations?.labels[PIN_LABEL];
  if (isRelabelled && isDeepStrictEqual(mountAt(service, target), mountAt(stored, target))) {
    const path = PINS.get(read, name)?.hasData ? directoryOf(name) : undefined;
    return (
      path &&
      `without the label ${PIN_LABEL}, ${path} is not pinned; a task that starts on another node will not find the data`
    );
  }
  const nodeIds = volumeBinding(use, stored?.spec) === "free" ? [] : nodesWithFiles(name, survey, read);
  if (nodeIds.length === 0) return undefined;
  return `this change unmounts ${directoryOf(name) ?? `volume ${name}`}; its data stays on ${nodesText(nodeIds, read)}`;
}

/** Warns when replicas have had a copy on each node, and some of those nodes lose their tasks. */
function strayWarning(
  earlier: VolumeUse,
  use: VolumeUse,
  stored: Service,
  { service, survey }: SpecChange,
  read: StoreReader,
): string | undefined {
  const { name } = use;
  const [before, after] = [tasksAtOnce(stored.spec), tasksAtOnce(service.spec)];
  if (!after || volumeBinding(use, service.spec) === "free") return undefined;
  if (before !== 0 && isTiedTo(earlier, stored, read)) return undefined;
  const nodeIds = nodesWithFiles(name, survey, read);
  const holder = isTiedTo(use, service, read) ? PINS.get(read, name)?.nodeId : undefined;
  const advice = "the copies are not merged";
  const busy = new Set(read.find("task", "service", stored.id).flatMap((task) => (isWanted(task) ? task.nodeId : [])));
  const left = nodeIds.filter((id) => (holder ? id !== holder : busy.has(id) && !suits(service, id, read)));
  if (left.length > 0) {
    const used = holder ? `only the copy on ${nodesText([holder], read)} stays in use, and ` : "";
    const path = directoryOf(name);
    return `${path ? `the folder ${path}` : `volume ${name}`} has files on ${nodesText(left, read)}, where no task will use them; ${used}${advice}; if you need those files, copy them by hand`;
  }
  const inUse = before === 0 ? nodeIds : nodeIds.filter((id) => busy.has(id));
  if (holder || after === before || inUse.length <= after) return undefined;
  return (
    `volume ${name} has a copy with files on each of ${nodesText(inUse, read)}, and only ${after} will stay in use; ` +
    `${advice}`
  );
}

/** Warns of the slots' own volumes when the slots are scaled away. Scaling to 0 only stops the service. */
function slotWarnings(stored: Service, { service, survey }: SpecChange, read: StoreReader): readonly string[] {
  const [before = 0, after = 0] = [tasksAtOnce(stored.spec), tasksAtOnce(service.spec)];
  if (after === 0 || service.spec?.mode?.$case !== "replicated") return [];
  const removed = slotsOf(stored, read).filter(({ slot }) => slot > after && (slot <= before || before === 0));
  return removed.flatMap(({ slot }) =>
    volumeUses(replicaUser(read, service, slot)).flatMap((use) => {
      const isOwn = use.isPerSlot && volumeBinding(use, service.spec) === "pinned" && PINS.get(read, use.name);
      const nodeIds = isOwn ? nodesWithFiles(use.name, survey, read) : [];
      if (nodeIds.length === 0) return [];
      return (
        `volume ${use.name} is no longer used by a replica; ` +
        `its data stays on ${nodesText(nodeIds, read)}, and is used again when the service has ${slot} replicas`
      );
    }),
  );
}

/** A copy that its node has not looked into counts if a task is known to have run on it. */
export function nodesWithFiles(name: string, survey: Survey, read: StoreReader): readonly string[] {
  const { found, silent } = survey(name);
  const pin = PINS.get(read, name);
  const hasRun = (nodeId: string) =>
    (pin?.hasData === true && pin.nodeId === nodeId) ||
    read.find("task", "node", nodeId).some((task) => usesVolume(task, name));
  const listed = [...found].filter(([id, copy]) => volumeKind(copy) === "local" && (copy.hasFiles ?? hasRun(id)));
  return [...listed.map(([id]) => id), ...[...silent].filter((id) => !found.has(id) && hasRun(id))];
}

function suits({ spec }: Service, nodeId: string, read: StoreReader): boolean {
  const node = read.get("node", nodeId);
  const constraints = readConstraints(spec?.task?.placement?.constraints ?? []);
  return !node || !constraints || nodeMatches(constraints, node);
}

export function nodesText(nodeIds: readonly string[], read: StoreReader): string {
  const names = nodeIds.map((id) => nodeNameOf(read, id)).sort();
  return `${names.length === 1 ? "node" : "nodes"} ${firstFew(names, MAX_NODES)}`;
}

function mountAt(service: Service | undefined, target: string) {
  return readWorkload(service?.spec?.task).settings.mounts.find((mount) => mount.target === target);
}
