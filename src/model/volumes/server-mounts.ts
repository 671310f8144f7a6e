/** Reads which mounts of a service hold the data of a server, which no second one may write. The module is pure. */
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Annotations, Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { hasBudget } from "../budgets/budget-labels.js";
import { normalizedName, parseImage } from "../images/image-reference.js";
import { readWorkload } from "../workload.js";
import { databaseAt, mayServeAt, type Program } from "./database-programs.js";
import { isPinnedDirectory } from "./volume-directories.js";

export const AT_MOST_ONE_LABEL = "tswarm.at-most-one";

export interface ServerMount {
  readonly mount: Mount;
  /** The well-known database; undefined for any other program, which excludes only others of the same program. */
  readonly database: string | undefined;
  /** Two servers exclude each other when they have one of these names in common. */
  readonly programs: readonly string[];
}

const NONE: readonly ServerMount[] = [];
const recognized = new WeakMap<TaskSpec, readonly ServerMount[]>();

/**
 * Lists the mounts with a server's data. It is cheap enough to ask for every task.
 * @param own the volumes that a replica has beyond its specification, by their targets
 */
export function serverMounts(
  spec: TaskSpec | undefined,
  service: Annotations | undefined,
  own: Readonly<Record<string, string>> = {},
): readonly ServerMount[] {
  const named = namedServerMounts(spec, service);
  const added = Object.entries(own).filter(([path]) => !named.some(({ mount }) => mount.target === path));
  if (!spec || added.length === 0 || service?.labels[AT_MOST_ONE_LABEL] === "false") return named;
  const mounts = added.map(([target, source]) => Mount.fromPartial({ type: MountType.VOLUME, source, target }));
  return [...named, ...recognize(programOf(spec), mounts)];
}

function namedServerMounts(spec: TaskSpec | undefined, service: Annotations | undefined): readonly ServerMount[] {
  const setting = service?.labels[AT_MOST_ONE_LABEL];
  const { mounts } = readWorkload(spec).settings;
  if (!spec || mounts.length === 0 || setting === "false") return NONE;
  const known = getOrAdd(recognized, spec, () => recognize(programOf(spec), mounts));
  if (known.length > 0 || setting !== "true") return known;
  const written = mounts.filter(
    (mount) => !mount.readonly && (mount.type === MountType.VOLUME || isPinnedDirectory(mount, service)),
  );
  // Replicas with a volume each keep their data there, and share the others on purpose.
  const own = written.filter(({ source }) => source.includes(".Task.Slot"));
  const programs = namesOf(programOf(spec));
  return (own.length > 0 ? own : written).map((mount) => ({ mount, database: undefined, programs }));
}

/** Whether a service says that each replica has data of its own, although they name the same volume. */
export function replicates(service: ServiceSpec | undefined): boolean {
  const isGlobal = service?.mode?.$case === "global" || service?.mode?.$case === "globalJob";
  return isGlobal || service?.task?.placement?.maxReplicas === 1 || hasBudget(service);
}

function recognize(program: Program, mounts: readonly Mount[]): readonly ServerMount[] {
  return mounts.flatMap((mount) => {
    if (mount.readonly) return [];
    const database = databaseAt(program, mount.target);
    if (database === undefined && !mayServeAt(program, mount.target)) return [];
    return { mount, database, programs: namesOf(program).concat(database ?? []) };
  });
}

export function programOf(task: TaskSpec): Program {
  const workload = readWorkload(task);
  const { env } = workload.settings;
  if (workload.kind === "other") return { image: "", words: [], env };
  if (workload.kind === "process") return { image: "", words: workload.spec.command, env };
  return { image: workload.spec.image, words: [...workload.spec.command, ...workload.spec.args], env };
}

/** Returns the names that identify a program: its image without the tag, and its digest, which survives a rename. */
function namesOf({ image, words }: Program): readonly string[] {
  const reference = parseImage(image);
  const images = reference ? [normalizedName(reference)].concat(reference.digest ?? []) : [image];
  return images.map((name) => JSON.stringify([name, ...words]));
}
