/** Derives the task that loads a dump from one of its service. It runs beside that one, and must touch nothing of it. The module is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  Annotations,
  HealthConfig,
  Mount,
  Mount_Type as MountType,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { ISOLATED_LABEL, taskLabel } from "../../model/labels/task-label.js";
import { inRehearsal, rehearsalOf } from "../../model/rehearsal.js";
import { stopGraceMs } from "../../model/task-limits.js";
import { ownVolumesOf, withVolumes } from "../../model/volumes/replica-volumes.js";
import { directoryOf, isWithin } from "../../model/volumes/volume-directories.js";
import { volumeUses } from "../../model/volumes/volume-use.js";
import { processRuntime, readWorkload } from "../../model/workload.js";
import { isVolume } from "../volumes/mounted-volume.js";

/** After a load, a database has more to write than at any other stop. */
const MIN_STOP_GRACE_MS = 120_000;

export interface LoadPlace {
  /** The volume whose dump it is. */
  readonly volume: string;
  /** The volume that takes its place. */
  readonly staging: string;
  /** The file in it that is mounted, if the volume is a single file. */
  readonly file?: string | undefined;
  /** Those of the task's volumes that the node has. */
  readonly present: ReadonlySet<string>;
  /** The folders in which the service's processes on the node have unix sockets. */
  readonly socketFolders: readonly string[];
}

export interface LoadTask {
  readonly task: Task;
  /** The targets of the mounts that have an empty volume in place of their own. */
  readonly standIns: readonly string[];
}

export function loadTask(original: Task, id: string, place: LoadPlace): LoadTask {
  const { volume, staging, present, socketFolders } = place;
  const workload = readWorkload(original.spec);
  const uses = volumeUses(original);
  const standIns: string[] = [];
  const mounts = withVolumes(workload.settings.mounts, ownVolumesOf(original)).flatMap((mount): readonly Mount[] => {
    const { type, source, target, readonly } = mount;
    const name = uses.find((use) => use.target === target)?.name;
    if (name === volume) return [stagingMount(mount, staging, place.file)];
    if (name !== undefined || (isVolume(mount) && source !== "")) {
      // Mounting a volume that the node lacks would create it there.
      if (readonly && name !== undefined && present.has(name)) return [mount];
      if (!readonly) standIns.push(target);
      return [Mount.fromPartial({ type: MountType.VOLUME, target })];
    }
    if (type !== MountType.BIND) return [mount];
    // A socket leads out of the sandbox, even through a read-only mount.
    return source.endsWith(".sock") ? [] : [{ ...mount, readonly: true }];
  });
  // A process sees the host's files, so it would take the place of the live sockets, or its client would find them.
  const shared = socketFolders.filter(
    (folder) => !mounts.some(({ type, target }) => type !== MountType.BIND && isWithin(folder, target)),
  );
  mounts.push(...shared.map((target) => Mount.fromPartial({ type: MountType.TMPFS, target })));
  const graceMs = Math.max(stopGraceMs(original.spec), MIN_STOP_GRACE_MS);
  const settings = { mounts, stopGracePeriod: { seconds: Math.ceil(graceMs / 1000), nanos: 0 } };
  let runtime = original.spec?.runtime;
  if (workload.kind === "process") runtime = processRuntime({ ...workload.spec, ...settings });
  if (workload.kind === "container") {
    // Proxies find containers by their labels.
    const labels = Object.entries(workload.spec.labels).filter(([key]) => key.startsWith("com.tswarm."));
    runtime = { $case: "container", value: { ...workload.spec, ...settings, labels: Object.fromEntries(labels) } };
  }
  const annotations = Annotations.fromPartial({
    name: `${taskLabel(original)}.load-${id}`,
    labels: { [ISOLATED_LABEL]: "true" },
  });
  const spec = { ...original.spec!, runtime, networks: [] };
  const task = { ...original, id, annotations, spec, networks: [], endpoint: undefined };
  return { task: inRehearsal(task, rehearsalOf(original)), standIns };
}

/** Replaces the program of a task with one that only waits, so that a command in it has the files to itself. */
export function withoutProgram(task: Task): Task {
  const workload = readWorkload(task.spec);
  const idle = {
    command: ["sh", "-c", "while sleep 3600; do :; done"],
    healthcheck: HealthConfig.fromPartial({ test: ["NONE"] }),
  };
  let runtime = task.spec?.runtime;
  if (workload.kind === "process") runtime = processRuntime({ ...workload.spec, ...idle });
  if (workload.kind === "container") runtime = { $case: "container", value: { ...workload.spec, ...idle, args: [] } };
  return { ...task, spec: { ...task.spec!, runtime } };
}

function stagingMount(mount: Mount, staging: string, file: string | undefined): Mount {
  const path = directoryOf(staging);
  if (path !== undefined) {
    return { ...mount, type: MountType.BIND, source: file ? `${path}/${file}` : path, volumeOptions: undefined };
  }
  if (file) {
    const volumeOptions = { nocopy: true, subpath: file };
    return Mount.fromPartial({ type: MountType.VOLUME, source: staging, target: mount.target, volumeOptions });
  }
  const volumeOptions = mount.volumeOptions && { ...mount.volumeOptions, labels: {}, driverConfig: undefined };
  return { ...mount, type: MountType.VOLUME, source: staging, volumeOptions, bindOptions: undefined };
}
