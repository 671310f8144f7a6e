/** Decides how a one-off task gets the volumes of its service, so that it is no second writer. The functions read the store and nothing else. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { Mount, Mount_Type as MountType } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { IMAGE_VOLUME_DRIVER } from "../../../../model/labels/spec-labels.js";
import { OUTDATED_LABEL, PROJECT_RUN_LABEL, type RunAccess, taskLabel } from "../../../../model/labels/task-label.js";
import { acceptsTasks } from "../../../../model/nodes/node-state.js";
import { partsOf, projectMounts } from "../../../../model/stacks/project-files.js";
import { serverVolumes } from "../../../../model/volumes/database-servers.js";
import { ownVolumesOf, withVolumes } from "../../../../model/volumes/replica-volumes.js";
import { serverMounts } from "../../../../model/volumes/server-mounts.js";
import { directoryOf, hostPathOf } from "../../../../model/volumes/volume-directories.js";
import {
  atMostOneSetting,
  slotUser,
  tasksAtOnce,
  type VolumeUse,
  volumeBinding,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import { containerOf, readWorkload } from "../../../../model/workload.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import { createdMs } from "../../../orchestrator/slot.js";
import { hasEnded, isWanted } from "../../../task-rules/task-life.js";
import { tiesOf } from "../../storage/volumes/directory-ties.js";
import { dataMounts, writersOf } from "../../storage/volumes/one-off-writers.js";
import { replicaUser } from "../../storage/volumes/own-volumes.js";
import { PINS } from "../../storage/volumes/records.js";
import { isTiedTo } from "../../storage/volumes/volume-users.js";

export interface OneOffMounts {
  readonly mounts: Mount[];
  /** The node that has the data; empty when any node will do. */
  nodeId: string;
  /** The volumes that the node must not create. */
  readonly existing: string[];
  /** A line for each mount that differs from the service's. */
  readonly notes: string[];
  /** The further labels of the task. */
  readonly labels: Record<string, string>;
}

/** @throws StatusError (FAILED_PRECONDITION) if the task could not have the data of a volume */
export function oneOffMounts(read: StoreReader, service: Service): OneOffMounts {
  const replica = replicaUser(read, service, 1);
  const uses = volumeUses(replica);
  const started = startedTasks(read, service);
  const plan: OneOffMounts = { mounts: [], nodeId: tiedNode(read, service), existing: [], notes: [], labels: {} };
  const mounts = withVolumes(readWorkload(service.spec?.task).settings.mounts, ownVolumesOf(replica));
  const served = serverMounts(service.spec?.task, service.spec?.annotations).map(({ mount }) => mount);
  for (const mount of mounts) {
    const use = uses.find(({ target }) => target === mount.target);
    if (use?.kind === "remote") addRemote(plan, mount, use, service);
    else if (use) addLocal(plan, mount, use, holderOf(read, service, use, started), read);
    else if (mount.type === MountType.BIND && served.includes(mount))
      addReadOnly(plan, mount, `directory ${mount.source}`);
    else addOther(plan, mount);
  }
  // Only a node that has run the service is known to have its directories.
  if (mounts.some(({ type, source }) => type === MountType.BIND || source.includes("{{"))) {
    plan.nodeId ||= started.find(({ nodeId }) => isAvailable(read, nodeId))?.nodeId ?? "";
  }
  return plan;
}

/**
 * In a project, a volume is writable unless another task writes there. The scheduler finds the node that has it.
 * @param hasCommand whether the task is no second copy of the service's program, so that it may write beside it
 */
export function projectRunMounts(
  read: StoreReader,
  service: Service,
  sharesVolumes: boolean,
  hasCommand = false,
): OneOffMounts {
  const plan = planProjectRun(read, service, sharesVolumes);
  if (sharesVolumes || !hasCommand || plan.labels[OUTDATED_LABEL] === undefined) return plan;
  const shared = planProjectRun(read, service, true);
  // Only --write-volumes lets the project's newer files reach a service that runs.
  shared.labels[OUTDATED_LABEL] = "";
  shared.notes.push(...outdatedNotes(read, service));
  return shared;
}

/** Names the mounts in which the command does not find the files that it was sent with. */
function outdatedNotes(read: StoreReader, { id, spec }: Service): readonly string[] {
  const [own, deployed] = [containerOf(spec?.task), containerOf(read.get("service", id)?.spec?.task)];
  if (!own || !deployed) return [];
  return projectMounts(own).flatMap(({ target, follow }) => {
    const idsIn = ({ secrets }: typeof own): string => String(partsOf(follow!, secrets).map((one) => one.secretId));
    if (follow === undefined || idsIn(own) === idsIn(deployed)) return [];
    return (
      `${target} has the deployed files, which differ from your local files; ` +
      'to use your files, deploy them with "tsctl up", or add --write-volumes'
    );
  });
}

function planProjectRun(read: StoreReader, service: Service, sharesVolumes: boolean): OneOffMounts {
  const user = slotUser(service.id, service.spec, 1);
  const uses = volumeUses(user);
  const access: RunAccess = serverVolumes(user).length > 0 ? "server" : sharesVolumes ? "shared" : "alone";
  const plan: OneOffMounts = {
    mounts: [],
    nodeId: tiedNode(read, service),
    existing: [],
    notes: [],
    labels: { [PROJECT_RUN_LABEL]: access },
  };
  // A task that is about to start counts too, or a service that is just restarting would have to wait.
  const others = read.all("task").filter((task) => isWanted(task) && !hasEnded(task));
  const data = dataMounts(user, access);
  const { mounts } = readWorkload(service.spec?.task).settings;
  for (const mount of mounts) {
    const own = data.find((one) => one.mount === mount);
    const use = uses.find(({ target }) => target === mount.target);
    const writers = own ? writersOf(read, own, others) : [];
    plan.mounts.push({ ...(use ? named(mount, use) : mount), readonly: mount.readonly || writers.length > 0 });
    if (writers.length === 0) continue;
    // The project's newer files must not reach a service that runs.
    plan.labels[OUTDATED_LABEL] = "";
    const [server] = writersOf(read, { ...own!, isShared: !own!.isServer }, others);
    const remedy = server ? "a database takes one writer" : "--write-volumes lets both write";
    if (!mount.readonly)
      plan.notes.push(
        `${mount.target} is read-only while ${taskLabel((server ?? writers[0]!).task)} writes there: ${remedy}`,
      );
  }
  const isPinned = uses.some((use) => volumeBinding(use, service.spec) === "pinned");
  if (!isPinned && (uses.length > 0 || mounts.some(({ type }) => type === MountType.BIND)))
    plan.nodeId ||= startedTasks(read, service).find(({ nodeId }) => isAvailable(read, nodeId))?.nodeId ?? "";
  return plan;
}

/** Finds the node with the directories that a service stays with. @returns "" without any @throws StatusError if it takes no tasks */
function tiedNode(read: StoreReader, service: Service): string {
  const [tie] = tiesOf(read, service);
  if (tie)
    requireAvailable(
      read,
      tie.nodeId,
      `directory ${tie.path} is on node ${nodeNameOf(read, tie.nodeId, tie.nodeName)}`,
    );
  return tie?.nodeId ?? "";
}

function requireAvailable(read: StoreReader, nodeId: string, place: string): void {
  if (!isAvailable(read, nodeId))
    throw failedPrecondition(`${place}, which takes no tasks; to see why, run "tsctl node ls"`);
}

/** Lists the service's tasks that have run, the preferred one first. */
function startedTasks(read: StoreReader, service: Service): readonly Task[] {
  const rank = ({ nodeId }: Task): number => Number(!isAvailable(read, nodeId));
  return read
    .find("task", "service", service.id)
    .filter(({ status, nodeId }) => status?.runtimeStatus && read.get("node", nodeId))
    .sort((a, b) => rank(a) - rank(b) || a.desiredState - b.desiredState || createdMs(b) - createdMs(a));
}

function isAvailable(read: StoreReader, nodeId: string): boolean {
  const node = read.get("node", nodeId);
  return node !== undefined && acceptsTasks(node);
}

/** Finds the node that has a volume's data. @param started the service's tasks that have run, the preferred one first */
function holderOf(read: StoreReader, service: Service, use: VolumeUse, started: readonly Task[]): string | undefined {
  const pin = PINS.get(read, use.name);
  if (pin?.nodeId && pin.hasData && isTiedTo(use, service, read)) return pin.nodeId;
  return started.find((task) => volumeUses(task).some(({ name }) => name === use.name))?.nodeId;
}

function addLocal(plan: OneOffMounts, mount: Mount, use: VolumeUse, nodeId: string | undefined, read: StoreReader) {
  if (nodeId === undefined) return addEmpty(plan, mount, `no node has data of ${describe(use)}`);
  if (PINS.get(read, use.name)?.isFrozen)
    throw failedPrecondition(`${describe(use)} is being copied or restored; try again when that has ended`);
  const place = `${describe(use)} is on node ${nodeNameOf(read, nodeId, PINS.get(read, use.name)?.nodeName)}`;
  requireAvailable(read, nodeId, place);
  if (plan.nodeId !== "" && plan.nodeId !== nodeId)
    throw failedPrecondition(`${place}, but the service's other volumes are on node ${nodeNameOf(read, plan.nodeId)}`);
  plan.nodeId = nodeId;
  plan.existing.push(use.name);
  addReadOnly(plan, named(mount, use), describe(use));
}

/** Storage that several tasks write at once already can have another writer. */
function addRemote(plan: OneOffMounts, mount: Mount, use: VolumeUse, { spec }: Service): void {
  const isShared = (tasksAtOnce(spec) ?? Infinity) > 1 && !use.isPerSlot && !atMostOneSetting(spec);
  const isServed = serverMounts(spec?.task, spec?.annotations).some((one) => one.mount === mount);
  if (isShared && !isServed) plan.mounts.push(mount);
  else addReadOnly(plan, named(mount, use), describe(use));
}

/** Adds a mount that no pin can hold: no volume, one without a name, or one that is named after its node or its task. */
function addOther(plan: OneOffMounts, mount: Mount): void {
  const { type, source, target, volumeOptions } = mount;
  if (type !== MountType.VOLUME || volumeOptions?.driverConfig?.name === IMAGE_VOLUME_DRIVER) plan.mounts.push(mount);
  else if (source.includes(".Task")) addEmpty(plan, mount, `volume ${source} belongs to another task`);
  else if (source !== "") addReadOnly(plan, mount, `volume ${source}`);
  else {
    plan.mounts.push(mount);
    plan.notes.push(`${target} is a new anonymous volume, which is removed with the task`);
  }
}

function addReadOnly(plan: OneOffMounts, mount: Mount, what: string): void {
  plan.mounts.push({ ...mount, readonly: true });
  if (!mount.readonly) plan.notes.push(`${mount.target} (${what}) is read-only; to write there, use "tsctl exec"`);
}

/** Without a mount in its place, what the command writes there would be lost unnoticed. */
function addEmpty(plan: OneOffMounts, { target }: Mount, reason: string): void {
  plan.mounts.push(Mount.fromPartial({ type: MountType.TMPFS, target, readonly: true }));
  plan.notes.push(`${target} is empty and read-only: ${reason}`);
}

/** Fills in a template as for the service's first slot. */
function named(mount: Mount, { name }: VolumeUse): Mount {
  const directory = directoryOf(name);
  if (directory === undefined) return { ...mount, source: name };
  return mount.type === MountType.BIND && hostPathOf(mount) !== directory ? { ...mount, source: directory } : mount;
}

function describe({ name }: VolumeUse): string {
  const directory = directoryOf(name);
  return directory === undefined ? `volume ${name}` : `directory ${directory}`;
}
