/** Keeps a task of `tsctl run` and another task from writing the same files at once. It only reads the store. */
import { posix } from "node:path";
import { Service, type Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { projectRunOf, type RunAccess } from "../../../../model/labels/task-label.js";
import { placeOf, projectMounts } from "../../../../model/stacks/project-files.js";
import { serverVolumes } from "../../../../model/volumes/database-servers.js";
import { serverMounts } from "../../../../model/volumes/server-mounts.js";
import { cleanPath, directoryOf, overlaps } from "../../../../model/volumes/volume-directories.js";
import { type VolumeUser, volumeUses } from "../../../../model/volumes/volume-use.js";
import { containerOf, readWorkload } from "../../../../model/workload.js";
import type { StoreReader } from "../../../../store/tables.js";
import { isOnNode } from "../../../task-rules/task-life.js";

/** A mount of a named volume, of a pinned directory or of a server's data. */
export interface DataMount {
  readonly mount: Mount;
  readonly volume: string;
  /** The mounted part, as a path of the host or one that begins with the volume's name. */
  readonly path: string;
  readonly isServer: boolean;
  readonly isShared: boolean;
  /** For a server that only `tswarm.at-most-one` makes one: its service. It shares with the commands of others. */
  readonly soleOf?: string | undefined;
  readonly service?: string | undefined;
}

/** Another task that writes where a task wants to. */
export interface DataWriter {
  readonly task: Task;
  readonly data: DataMount;
}

const ONE_REPLICA = ServiceSpec.fromPartial({ mode: { $case: "replicated", value: { replicas: 1 } } });

/** Returns a task's service. A project's one-off task stands for one of its own, so that its volumes get pins too. */
export function serviceOf(read: StoreReader, task: Task): Service | undefined {
  if (!projectRunOf(task)) return read.get("service", task.serviceId);
  const spec = { ...ONE_REPLICA, annotations: task.serviceAnnotations, task: task.spec };
  return { ...Service.fromPartial({ id: task.id }), spec };
}

/** @param access undefined for the task of a service */
export function dataMounts(user: VolumeUser, access: RunAccess | undefined, service?: Service): readonly DataMount[] {
  const [served, uses] = [serverVolumes(user, service), volumeUses(user)];
  const container = containerOf(user.spec);
  const parts = container ? projectMounts(container) : [];
  return readWorkload(user.spec).settings.mounts.flatMap((mount) => {
    const isHere = ({ target }: { readonly target: string }): boolean => target === mount.target;
    const volume = (uses.find(isHere) ?? served.find(isHere))?.name;
    if (volume === undefined) return [];
    const part = mount.type === MountType.BIND ? parts.find(isHere) : undefined;
    const subpath = part ? placeOf(part, mount).subpath : (mount.volumeOptions?.subpath ?? "");
    const path = cleanPath(posix.join(directoryOf(volume) ?? volume, subpath));
    const isServer = access === "server" || served.some(isHere);
    const name = user.serviceAnnotations?.name;
    const soleOf = access === undefined && serverMounts(user.spec, undefined).length === 0 ? name : undefined;
    return { mount, volume, path, isServer, isShared: access === "shared", soleOf, service: name };
  });
}

/** Lists those of some tasks that write the files of a mount, and beside which it must not be written. */
export function writersOf(read: StoreReader, own: DataMount, tasks: readonly Task[]): readonly DataWriter[] {
  const admits = (one: DataMount, run: DataMount): boolean =>
    run.isShared && !run.isServer && (!one.isServer || (one.soleOf !== undefined && one.soleOf !== run.service));
  const excludes = (other: DataMount): boolean => !admits(own, other) && !admits(other, own);
  return tasks.flatMap((task) =>
    writtenBy(read, task)
      .filter((data) => overlaps(data.path, own.path) && excludes(data))
      .map((data) => ({ task, data })),
  );
}

/** Finds a task that has to end before this one starts, where one of the two is a project's one-off task. */
export function writerBefore(read: StoreReader, task: Task): DataWriter | undefined {
  const candidates = projectRunOf(task) ? read.all("task") : read.find("task", "service", "").filter(projectRunOf);
  // A task that is created for one node, as those of a global service are, uses that node's copy.
  const others = candidates.filter(
    (other) => other.id !== task.id && isOnNode(other) && (task.nodeId === "" || task.nodeId === other.nodeId),
  );
  return others.length === 0 ? undefined : writtenBy(read, task).flatMap((own) => writersOf(read, own, others))[0];
}

function writtenBy(read: StoreReader, task: Task): readonly DataMount[] {
  return dataMounts(task, projectRunOf(task), read.get("service", task.serviceId)).filter(
    ({ mount }) => !mount.readonly,
  );
}
