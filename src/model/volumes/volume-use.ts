/** Reads which named volumes the tasks of a service use, and which of them tie a task to a node. This module is pure. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Annotations, type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Label, oneOf, serviceLabel } from "../labels/label.js";
import { IMAGE_VOLUME_DRIVER } from "../labels/spec-labels.js";
import { OWN_VOLUMES_LABEL } from "../labels/task-label.js";
import { hasComposeMeaning } from "../stacks/compose-meaning.js";
import { TemplateError } from "../template/syntax.js";
import { SAMPLE_NODE, sampleTask, type TemplateNode, templateContextOf } from "../template/task-template.js";
import { Template } from "../template/template.js";
import { readWorkload } from "../workload.js";
import { keepsVolumes, ownVolumesOf, replicaOf } from "./replica-volumes.js";
import { AT_MOST_ONE_LABEL, replicates, serverMounts } from "./server-mounts.js";
import { cleanPath, directoryVolumeName, hostPathOf, isPinnedDirectory, PIN_LABEL } from "./volume-directories.js";
import { PER_NODE, VOLUME_SCOPE_LABEL } from "./volume-scope.js";

/** The default value of {@link VOLUME_SCOPE_LABEL}. */
export const PINNED = "pinned";
export { AT_MOST_ONE_LABEL, PER_NODE, VOLUME_SCOPE_LABEL };

export const VOLUME_LABELS: readonly Label[] = [
  serviceLabel(
    VOLUME_SCOPE_LABEL,
    "with per-node, each node has its own copy of a volume, and no task is tied to a node",
    {
      ...oneOf(PINNED, PER_NODE),
      places: ["service", "mount", "volume"],
    },
  ),
  serviceLabel(
    AT_MOST_ONE_LABEL,
    "whether a replica never has two running tasks, and a volume is never used by two tasks of this program",
    oneOf("true", "false"),
  ),
];

/** Where the data of a volume is: on its node, somewhere else, or on each node separately. */
export type VolumeKind = "local" | "remote" | "per-node";

export interface VolumeDefinition {
  /** The name of the driver; empty for "local". */
  readonly driver: string;
  readonly options: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
}

/** A named volume, or a pinned directory of the host, as one task mounts it. */
export interface VolumeUse extends VolumeDefinition {
  readonly name: string;
  readonly target: string;
  readonly kind: VolumeKind;
  /** Whether each slot has a volume of its own. */
  readonly isPerSlot: boolean;
  readonly isWritable: boolean;
}

/** The values of the local driver's option `type` that name a network file system. */
const NETWORK_FILE_SYSTEMS =
  /^(?:nfs4?|cifs|smb3|ceph|glusterfs|lustre|beegfs|9p|virtiofs|davfs|gfs2|ocfs2|fuse(?:\..*)?)$/;

export function volumeKind({ driver, options, labels }: VolumeDefinition): VolumeKind {
  if (labels[VOLUME_SCOPE_LABEL] === PER_NODE) return "per-node";
  if (driver !== "" && driver !== "local") return "remote";
  const { type = "", o = "" } = options;
  if (NETWORK_FILE_SYSTEMS.test(type) || /(?:^|,)addr=/.test(o)) return "remote";
  return type === "tmpfs" || type === "ramfs" ? "per-node" : "local";
}

/** What the names of a task's volumes depend on. */
export type VolumeUser = Pick<Task, "spec" | "serviceId" | "serviceAnnotations" | "slot"> &
  Partial<Pick<Task, "annotations">>;

const NO_USES: readonly VolumeUse[] = [];

/** Returns the named volumes of a task. Those whose names depend on the node or on the task's id are left out, because no other task finds them. */
export function volumeUses(user: VolumeUser): readonly VolumeUse[] {
  const mounts = namedMounts(user);
  const uses = mounts.length === 0 ? NO_USES : mounts.map((mount) => mount(user.slot));
  return user.annotations?.labels[OWN_VOLUMES_LABEL] === undefined ? uses : withOwnUses(uses, user);
}

function withOwnUses(uses: readonly VolumeUse[], user: VolumeUser): readonly VolumeUse[] {
  const own = ownVolumesOf(user);
  const plain = { driver: "", options: {}, labels: {}, kind: "local", isWritable: true } as const;
  return [
    ...uses.filter(({ target }) => !Object.hasOwn(own, cleanPath(target))),
    ...Object.entries(own).map(([target, name]) => {
      const replaced = uses.find((use) => cleanPath(use.target) === target);
      return { ...plain, target, ...replaced, name, isPerSlot: true };
    }),
  ];
}

export function usesVolume(user: VolumeUser, name: string): boolean {
  return volumeUses(user).some((use) => use.name === name);
}

/** Reads a mount that {@link volumeUses} leaves out although tasks on one node share it, such as a plain bind mount. */
export function unpinnedUse(user: VolumeUser, mount: Mount): VolumeUse | undefined {
  const isDirectory = mount.type === MountType.BIND;
  if (!isDirectory && !isNamedVolume(mount)) return undefined;
  const source = mount.source.replace(/\{\{\s*\.Node\.\w+\s*\}\}/g, "NODE");
  const use = readMount({ ...mount, source }, sampleOf(user), isDirectory)?.(user.slot);
  return use && source !== mount.source ? { ...use, kind: "per-node" } : use;
}

/** Returns whether a specification mounts a named volume, or its service pins a directory. It is cheap enough to ask for every task. */
export function namesVolumes(spec: TaskSpec | undefined, service: Annotations | undefined): boolean {
  return service?.labels[PIN_LABEL] !== undefined || readWorkload(spec).settings.mounts.some(isNamedVolume);
}

/** Whether a service names volumes, or its replicas may have some of their own, which only the leader knows. */
export function mayHaveVolumes(spec: ServiceSpec | undefined): boolean {
  return namesVolumes(spec?.task, spec?.annotations) || keepsVolumes(replicaOf(spec));
}

/** Returns a service's slot as a user of volumes. */
export function slotUser(serviceId: string, spec: ServiceSpec | undefined, slot: number): VolumeUser {
  return { serviceId, spec: spec?.task, serviceAnnotations: spec?.annotations, slot };
}

/**
 * How a volume binds the tasks of a service:
 * - "pinned": they run on the node that holds it.
 * - "shared": several replicas name it. They follow a pin that was made for another service, and otherwise use a copy on each node.
 * - "free": they run anywhere.
 */
export type VolumeBinding = "pinned" | "shared" | "free";

export function volumeBinding(use: VolumeUse, service: ServiceSpec | undefined): VolumeBinding {
  if (use.kind !== "local" || service?.annotations?.labels[VOLUME_SCOPE_LABEL] === PER_NODE) return "free";
  const atOnce = tasksAtOnce(service);
  if (atOnce === undefined) return "free";
  // Under Compose, all replicas see the same files.
  if (hasComposeMeaning(service?.annotations?.labels)) return "pinned";
  return use.isPerSlot || atOnce <= 1 || runsOneServer(use, service) ? "pinned" : "shared";
}

/** Whether a volume has a server's only data, so that further replicas wait instead of starting empty elsewhere. */
export function runsOneServer(use: VolumeUse, service: ServiceSpec | undefined): boolean {
  const isPerNode = use.kind === "per-node" || service?.annotations?.labels[VOLUME_SCOPE_LABEL] === PER_NODE;
  if (use.isPerSlot || isPerNode || replicates(service)) return false;
  return serverMounts(service?.task, service?.annotations).some(({ mount }) => mount.target === use.target);
}

/** Returns how many tasks of a service run at once; undefined when that follows from the nodes. */
export function tasksAtOnce(service: ServiceSpec | undefined): number | undefined {
  const mode = service?.mode;
  if (mode?.$case === "replicated") return mode.value.replicas;
  if (mode?.$case !== "replicatedJob") return undefined;
  const { maxConcurrent, totalCompletions } = mode.value;
  return Math.min(totalCompletions, maxConcurrent || totalCompletions);
}

/** Whether a service asks for several nodes, as the key `deploy` of a Compose file does. */
export function isSpread(spec: ServiceSpec): boolean {
  const { preferences = [], maxReplicas = 0 } = spec.task?.placement ?? {};
  return (tasksAtOnce(spec) ?? Infinity) > 1 || preferences.length > 0 || maxReplicas > 0;
}

/** Returns the value of {@link AT_MOST_ONE_LABEL}; undefined without the label. */
export function atMostOneSetting(service: ServiceSpec | undefined): boolean | undefined {
  const text = service?.annotations?.labels[AT_MOST_ONE_LABEL];
  return text === "true" ? true : text === "false" ? false : undefined;
}

function isNamedVolume({ type, source, volumeOptions }: Mount): boolean {
  return type === MountType.VOLUME && source !== "" && volumeOptions?.driverConfig?.name !== IMAGE_VOLUME_DRIVER;
}

/** Returns the volume that a mount means in a slot. */
type NamedMount = (slot: number) => VolumeUse;

interface ReadMounts {
  readonly serviceId: string;
  readonly annotations: Annotations | undefined;
  readonly mounts: readonly NamedMount[];
}

/** Templates are parsed once for all tasks that share a specification. */
const known = new WeakMap<TaskSpec, ReadMounts>();
const NO_MOUNTS: readonly NamedMount[] = [];

function sampleOf({ spec, serviceId, serviceAnnotations: annotations }: VolumeUser): Task {
  return { ...sampleTask({ annotations, task: spec } as ServiceSpec), serviceId };
}

function namedMounts(user: VolumeUser): readonly NamedMount[] {
  const { spec, serviceId, serviceAnnotations: annotations } = user;
  if (!spec || !namesVolumes(spec, annotations)) return NO_MOUNTS;
  const before = known.get(spec);
  if (before?.serviceId === serviceId && before.annotations === annotations) return before.mounts;
  const sample = sampleOf(user);
  const mounts = readWorkload(spec).settings.mounts.flatMap((mount) => {
    const isDirectory = isPinnedDirectory(mount, annotations);
    return ((isDirectory || isNamedVolume(mount)) && readMount(mount, sample, isDirectory)) || [];
  });
  known.set(spec, { serviceId, annotations, mounts });
  return mounts;
}

const OTHER_ID = "1".repeat(25);
const OTHER_NODE: TemplateNode = { id: OTHER_ID, hostname: "m".repeat(63), architecture: "aarch64", os: "linux" };

/** Reads a mount. What its name depends on is found by filling in its template with different data. */
function readMount(mount: Mount, sample: Task, isDirectory: boolean): NamedMount | undefined {
  const { target, readonly, volumeOptions } = mount;
  const source = isDirectory ? hostPathOf(mount)! : mount.source;
  const nameOf = (text: string) => (isDirectory && text !== "" ? directoryVolumeName(text) : text);
  const { name: driver = "", options = {} } = (isDirectory ? undefined : volumeOptions?.driverConfig) ?? {};
  const definition = { driver, options, labels: volumeOptions?.labels ?? {} };
  const use = {
    ...definition,
    name: nameOf(source),
    target,
    kind: volumeKind(definition),
    isPerSlot: false,
    isWritable: !readonly,
  };
  if (!source.includes("{{")) return () => use;
  const filled = filler(source);
  const fill: typeof filled = (context) => nameOf(filled(context));
  const context = templateContextOf(sample, SAMPLE_NODE);
  const inSlot = (slot: number) => fill({ ...context, Task: { ID: "", Name: "", Slot: String(slot) } });
  const name = fill(context);
  const other = fill(templateContextOf({ ...sample, id: OTHER_ID }, OTHER_NODE));
  if (!name || name !== other) return undefined;
  if (name === inSlot(2)) return () => ({ ...use, name });
  const bySlot = new Map<number, VolumeUse>();
  return (slot) => {
    if (!bySlot.has(slot)) bySlot.set(slot, { ...use, name: inSlot(slot), isPerSlot: true });
    return bySlot.get(slot)!;
  };
}

/** Returns a function that fills in a template. It gives an empty text where the template fails: the task's node reports that. */
function filler(text: string): (context: Parameters<Template["fill"]>[0]) => string {
  let template: Template | undefined;
  return (context) => {
    try {
      template ??= new Template(text);
      return template.fill(context);
    } catch (error) {
      if (error instanceof TemplateError) return "";
      throw error;
    }
  };
}
