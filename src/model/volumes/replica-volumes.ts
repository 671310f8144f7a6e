/**
 * Says which anonymous volumes belong to a replica, and not to one of its tasks: those of a project, and a database's
 * data directory. No specification has them. The module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { isOneOff, KEEPS_VOLUMES_LABEL, OWN_VOLUMES_LABEL } from "../labels/task-label.js";
import { isJob } from "../service-spec.js";
import { hasComposeMeaning } from "../stacks/compose-meaning.js";
import { isMapping, jsonOf } from "../text/decode.js";
import { containerOf, readWorkload } from "../workload.js";
import { databaseAt, dataDirectoryOf, resemblesDatabase } from "./database-programs.js";
import { isDisposable, isOfImage, namesAnonymous, RENEWAL } from "./image-volumes.js";
import { programOf } from "./server-mounts.js";
import { cleanPath, isWithin } from "./volume-directories.js";
import { isPerNode } from "./volume-scope.js";

/** The names of a replica's own volumes, by their targets. */
export type OwnVolumes = Readonly<Record<string, string>>;

/** A task, or what a service says of its tasks. */
export type Replica = Pick<Task, "spec" | "serviceAnnotations"> & Partial<Pick<Task, "annotations" | "jobIteration">>;

/** PostgreSQL's image up to version 17 has a VOLUME below this path, which hides a mount here. */
const ABOVE_POSTGRES = "/var/lib/postgresql";
const NONE: OwnVolumes = {};
const databases = new WeakMap<TaskSpec, boolean>();
const lookalikes = new WeakMap<TaskSpec, boolean>();

export function replicaOf(spec: ServiceSpec | undefined): Replica {
  return {
    spec: spec?.task,
    serviceAnnotations: spec?.annotations,
    ...(isJob(spec) && { jobIteration: { index: 0 } }),
  };
}

/** Whether any anonymous volumes may pass from a task to the next one. It is cheap enough to ask for every task. */
export function keepsVolumes(replica: Replica): boolean {
  return isOfProject(replica) || mayKeepDatabase(replica);
}

/** Whether the rule was in force when a task got its node. It then stays so for the replica's later tasks. */
export function hasBegunKeeping(task: Task | undefined): boolean {
  return task?.annotations?.labels[KEEPS_VOLUMES_LABEL] !== undefined;
}

/** Whether a container runs a database whose data directory has no mount with a name. */
export function keepsDatabase(replica: Replica): boolean {
  const { spec } = replica;
  if (!spec || !mayKeep(replica)) return false;
  return getOrAdd(databases, spec, () => {
    const directory = dataDirectoryOf(programOf(spec));
    if (directory === undefined || isDisposable(directory)) return false;
    return !readWorkload(spec).settings.mounts.some((mount) => {
      const target = cleanPath(mount.target);
      return !isAnonymous(mount) && target !== ABOVE_POSTGRES && isWithin(directory, target);
    });
  });
}

/** Whether the anonymous volume at a path belongs to the replica. */
export function keepsPath(replica: Replica, path: string): boolean {
  if (isDisposable(path) || hasOtherUse(replica.spec, path)) return false;
  return isOfProject(replica) || isDatabasePath(replica, path);
}

export function isDatabasePath(replica: Replica, path: string): boolean {
  return mayKeepDatabase(replica) && databaseAt(programOf(replica.spec!), path) !== undefined;
}

/**
 * Whether somebody has chosen a mount for a path. A volume that `tsctl up` has named for a new service is no choice, and
 * must not hide the one that a replica has had before `down`.
 */
export function hasOtherUse(spec: TaskSpec | undefined, path: string): boolean {
  const mount = mountAt(readWorkload(spec).settings.mounts, path);
  if (!mount || isAnonymous(mount)) return false;
  return !isOfImage(mount) || RENEWAL.test(mount.source) || namesAnonymous(mount.source);
}

export function ownVolumesOf({ annotations }: Partial<Pick<Task, "annotations">>): OwnVolumes {
  const text = annotations?.labels[OWN_VOLUMES_LABEL];
  const volumes = text === undefined ? undefined : jsonOf(text);
  return isMapping(volumes) ? (volumes as OwnVolumes) : NONE;
}

/** Mounts volumes by their names, in place of whatever the mounts have at their targets. */
export function withVolumes(mounts: readonly Mount[], volumes: OwnVolumes): Mount[] {
  return [
    ...mounts.filter(({ target }) => !Object.hasOwn(volumes, cleanPath(target))),
    ...Object.entries(volumes).map(([target, source]) =>
      Mount.fromPartial({ ...mountAt(mounts, target), type: MountType.VOLUME, source, target }),
    ),
  ];
}

/** Returns the volumes that a project's further replica has where the specification names those of the first one. */
export function volumesBesideFirst({ spec, serviceAnnotations: service }: Replica, slot: number): OwnVolumes {
  if (slot <= 1 || !hasComposeMeaning(service?.labels)) return NONE;
  const ofFirst = `${service!.name}.1--`;
  const mounts = readWorkload(spec).settings.mounts.filter(
    ({ type, source }) => type === MountType.VOLUME && source.startsWith(ofFirst),
  );
  return Object.fromEntries(
    mounts.map(({ target, source }) => [
      cleanPath(target),
      `${service!.name}.${slot}--${source.slice(ofFirst.length)}`,
    ]),
  );
}

/** An image that is built from a database's is recognized only once its node has found the VOLUME. */
function mayKeepDatabase(replica: Replica): boolean {
  const { spec } = replica;
  if (!spec || !mayKeep(replica)) return false;
  return keepsDatabase(replica) || getOrAdd(lookalikes, spec, () => resemblesDatabase(programOf(spec)));
}

function isOfProject(replica: Replica): boolean {
  return hasComposeMeaning(replica.serviceAnnotations?.labels) && mayKeep(replica);
}

/** The files of a job and of a one-off task are meant to end with it, and so are those of a cache. */
function mayKeep(replica: Replica): boolean {
  if (replica.jobIteration !== undefined || isOneOff(replica)) return false;
  return containerOf(replica.spec) !== undefined && !isPerNode(replica.serviceAnnotations?.labels);
}

function isAnonymous({ type, source, volumeOptions }: Mount): boolean {
  const { driverConfig, labels } = volumeOptions ?? {};
  const isPlain = ["", "local"].includes(driverConfig?.name ?? "") && !driverConfig?.options.type;
  return type === MountType.VOLUME && source === "" && isPlain && !isPerNode(labels);
}

function mountAt(mounts: readonly Mount[], path: string): Mount | undefined {
  return mounts.find(({ target }) => cleanPath(target) === path);
}
