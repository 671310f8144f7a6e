/**
 * How a service says which files of a Compose project its mounts have. The files are archives in secrets of the
 * service. The label names those by their targets, which stay the same when a secret is replaced. The module is pure.
 */

import { posix } from "node:path";
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ContainerSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import {
  type Mount,
  Mount_Type as MountType,
  type SecretReference,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { isDockerNode } from "../labels/node-labels.js";
import { OUTDATED_LABEL } from "../labels/task-label.js";
import { readReport } from "../status/task-report.js";
import { isWanted } from "../task-states.js";
import { jsonOf } from "../text/decode.js";
import { bytesOfPath } from "../text/file-names.js";
import { cleanPath, directoryVolumeName } from "../volumes/volume-directories.js";
import { containerOf } from "../workload.js";

/** A label of the container, with a JSON list of {@link ProjectMount}. */
export const PROJECT_FILES_LABEL = "com.tswarm.project-files";

/** The file at the top of a volume or directory in which the node records what it has put there. */
export const PROJECT_RECORD = ".tswarm-files";

/** The folder at the top of a volume or directory in which the node keeps the files that it has replaced. */
export const REPLACED_FOLDER = ".tswarm-replaced";

/** These are never sent, since they differ between checkouts of the same commit. */
export const SKIPPED_NAMES: ReadonlySet<string> = new Set([".git", ".DS_Store", PROJECT_RECORD, REPLACED_FOLDER]);

/** A label of the container. It counts the changes of mounted files that are in no archive, so they replace the tasks. */
export const FILE_EDITS_LABEL = "com.tswarm.file-edits";

/** Secrets with a target in this folder are parts of archives, and are not mounted. */
const PARTS_FOLDER = "/.tswarm-project/";

/** What a container has at one path. Archives are named by ids; their paths count from the target. */
export interface ProjectMount {
  readonly target: string;
  /** The archive that is mounted read-only. The container then has no mount at the target; otherwise it has one. */
  readonly readOnly?: string;
  /** The archive that a volume follows whenever it has changed. The bind mounts of 0.5.0 have one, without effect. */
  readonly follow?: string;
  /** The archive that is copied into the mount once. */
  readonly once?: string;
  /** The part of a bind mount's source that the container gets. A volume has this among its own options. */
  readonly subpath?: string;
}

/** Where the files of a mount are kept. */
export interface ProjectPlace {
  /** A directory of the host has the name that it has as a pinned volume. */
  readonly volume: string;
  /** Empty for the whole volume. */
  readonly subpath: string;
}

type Labelled = Pick<ContainerSpec, "labels">;

const KEYS = ["target", "readOnly", "follow", "once", "subpath"] as const;

/** Returns the label for these mounts; none for no mounts. */
export function projectFilesLabel(mounts: readonly ProjectMount[]): Record<string, string> {
  const sorted = mounts.toSorted((one, other) => (one.target < other.target ? -1 : 1));
  return mounts.length > 0 ? { [PROJECT_FILES_LABEL]: JSON.stringify(sorted, [...KEYS]) } : {};
}

export function hasProjectFiles(container: Labelled | undefined): boolean {
  return container?.labels[PROJECT_FILES_LABEL] !== undefined;
}

/** Whether a task runs without its files, because Docker, or tswarm 0.4.0 or earlier, has started it. */
export function lacksProjectFiles(task: Task, node: Node | undefined): boolean {
  if (task.status?.state !== TaskState.RUNNING || !isWanted(task) || !hasProjectFiles(containerOf(task.spec)))
    return false;
  return readReport(task.status).lacksFiles === true || isDockerNode(node?.description);
}

/** A label that cannot be read has no mounts: see {@link projectFilesProblem}. */
export function projectMounts(container: Labelled | undefined): readonly ProjectMount[] {
  return readLabel(container) ?? [];
}

/** Gives {@link OUTDATED_LABEL} to a new task that needs it. */
export function markOutdatedFiles(task: Task, { specVersion }: Service): Task {
  if (task.specVersion?.index === specVersion?.index || !hasProjectFiles(containerOf(task.spec))) return task;
  const labels = { ...task.annotations?.labels, [OUTDATED_LABEL]: "" };
  return { ...task, annotations: { name: "", indices: [], ...task.annotations, labels } };
}

/** Returns what is left of a container's specification whatever its project's files contain. It is only for comparisons. */
export function withoutFileContents(container: ContainerSpec): ContainerSpec {
  const { [FILE_EDITS_LABEL]: _, ...labels } = container.labels;
  const places = projectMounts(container).map(({ target, subpath = "" }) => ({ target, subpath }));
  const secrets = container.secrets.filter((one) => !isProjectPart(one));
  return { ...container, labels: { ...labels, ...projectFilesLabel(places) }, secrets };
}

/** Returns the target of the secret with one part of an archive. @param archive an id without a slash */
export function partTarget(archive: string, key: string): string {
  return `${PARTS_FOLDER}${archive}/${key}`;
}

export function isProjectPart({ target }: SecretReference): boolean {
  return target?.value.name.startsWith(PARTS_FOLDER) ?? false;
}

export function partsOf(archive: string, secrets: readonly SecretReference[]): SecretReference[] {
  return secrets.filter(({ target }) => target?.value.name.startsWith(partTarget(archive, "")));
}

export function mountAt(mounts: readonly Mount[], target: string): Mount | undefined {
  return mounts.find((mount) => cleanPath(mount.target) === cleanPath(target));
}

export function placeOf({ subpath = "" }: ProjectMount, { type, source, volumeOptions }: Mount): ProjectPlace {
  if (type === MountType.BIND) return { volume: directoryVolumeName(source), subpath };
  return { volume: source, subpath: volumeOptions?.subpath ?? "" };
}

/** Whether a path is relative, in its shortest form, and stays in its folder. The empty path is the folder itself. */
export function isInnerPath(path: string): boolean {
  const isName = (name: string): boolean => !/^\.{0,2}$|\0/.test(name) && bytesOfPath(name).length <= 255;
  return path === "" || (path.length <= 1024 && path.split("/").every(isName));
}

/** Explains why no node can give a container its files, whatever the secrets contain. */
export function projectFilesProblem(container: ContainerSpec): string | undefined {
  const all = readLabel(container);
  const advice = 'run "tsctl up" in the project\'s folder';
  if (!all) return `the label ${PROJECT_FILES_LABEL} cannot be read; ${advice}`;
  if (!hasProjectFiles(container) && container.secrets.some(isProjectPart)) {
    return `the project's files need the container label ${PROJECT_FILES_LABEL}; ${advice}`;
  }
  for (const one of all) {
    const isRepeated = all.some((other) => other !== one && cleanPath(other.target) === cleanPath(one.target));
    const problem = isRepeated ? "are listed twice" : mountProblem(one, container);
    if (problem) return `the project's files at ${one.target} ${problem}; edit the Compose file, and ${advice}`;
  }
  return undefined;
}

function mountProblem(one: ProjectMount, { mounts, secrets }: ContainerSpec): string | undefined {
  const { target, readOnly, follow, once, subpath } = one;
  const mount = mountAt(mounts, target);
  if (!posix.isAbsolute(target) || cleanPath(target) === "/") return "need an absolute path below /";
  if ([readOnly, follow, once].some((id) => id !== undefined && partsOf(id, secrets).length === 0)) {
    return "need secrets that the service does not have";
  }
  if (readOnly !== undefined) return (mount ?? follow ?? once ?? subpath) && "cannot share the path with a mount";
  const { name = "", options = {} } = mount?.volumeOptions?.driverConfig ?? {};
  const isPlain = mount?.type === MountType.VOLUME && ["", "local"].includes(name) && Object.keys(options).length === 0;
  if (!mount?.source || !(isPlain || mount.type === MountType.BIND))
    return "need a local volume or a bind mount at that path";
  return isInnerPath(placeOf(one, mount).subpath) && !(isPlain && subpath) ? undefined : "have an invalid subpath";
}

function readLabel(container: Labelled | undefined): readonly ProjectMount[] | undefined {
  const list = jsonOf(container?.labels[PROJECT_FILES_LABEL] ?? "[]");
  const isMount = (one: Partial<ProjectMount> | null): boolean =>
    one?.target !== undefined &&
    Object.entries(one).every(([key, value]) => KEYS.some((known) => known === key) && typeof value === "string");
  return Array.isArray(list) && list.every(isMount) ? list : undefined;
}

/** Returns the path whose archive a secret's target belongs to; undefined for any other target. */
export function pathOfArchive(target: string): string | undefined {
  const encoded = /\/\.tswarm-project\/\w+-([^/]+)\//.exec(target)?.[1];
  return encoded && new URLSearchParams(`path=${encoded}`).get("path")!;
}

/** Whether an object is a secret with a part of a project's archive. Output leaves those out. */
export function isArchiveSecret({ kind, name }: { readonly kind: string; readonly name: string }): boolean {
  return kind === "secret" && /\.files-[0-9a-f]{10}-[0-9a-z]+(?:\.\d+)?$/.test(name);
}
