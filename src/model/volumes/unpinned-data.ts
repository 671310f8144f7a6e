/**
 * Data that does not follow its task to a replacement: files in anonymous volumes, and directories of the host that are bound without a pin. The
 * module is pure.
 */
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ANONYMOUS_DATA_LABEL } from "../labels/node-labels.js";
import { KEEPS_VOLUMES_LABEL, VOLUMES_FROM_LABEL } from "../labels/task-label.js";
import { hasComposeMeaning } from "../stacks/compose-meaning.js";
import { isMapping, jsonOf } from "../text/decode.js";
import { readWorkload } from "../workload.js";
import { isDisposable } from "./image-volumes.js";
import { type OwnVolumes, ownVolumesOf } from "./replica-volumes.js";
import { cleanPath, isPinnedDirectory } from "./volume-directories.js";
import { isPerNode } from "./volume-scope.js";

/** Matches the name that an engine gives an anonymous volume. */
export const ANONYMOUS_NAME = /^[0-9a-f]{64}$/;
/** Matches the paths of sockets, devices and the kernel's files, about which no node needs to be asked. */
export const NO_DATA = /^\/(?:dev|proc|sys|run|var\/run)(?:\/|$)|\.sock(?:et)?$/;

/** The key of a node's report that has the volumes' names. Each other key is the id of a task. */
export const REPORTED_NAMES = "names";

const reports = new WeakMap<Node, unknown>();

/**
 * Returns the targets of a task's anonymous volumes that hold files, as its node last reported them. It leaves out what
 * the service has declared a cache, and in a project the paths that are disposable by convention.
 */
export function anonymousData(task: Task, node: Node | undefined, service: Service | undefined): readonly string[] {
  const report = reportOf(node);
  if (!report || isPerNode(service?.spec?.annotations?.labels)) return [];
  const labels = task.annotations?.labels ?? {};
  // Until the node's next look, inherited volumes are reported for the task that they came from.
  const targets = report[task.id] ?? report[labels[VOLUMES_FROM_LABEL] ?? labels[KEEPS_VOLUMES_LABEL] ?? task.id];
  if (!Array.isArray(targets)) return [];
  const caches = readWorkload(task.spec)
    .settings.mounts.filter(({ volumeOptions }) => isPerNode(volumeOptions?.labels))
    .map(({ target }) => cleanPath(target));
  const isData = (target: string) =>
    !caches.includes(target) && !(hasComposeMeaning(service?.spec?.annotations?.labels) && isDisposable(target));
  const own = ownVolumesOf(task);
  return targets.filter((target) => typeof target === "string" && isData(target) && !Object.hasOwn(own, target));
}

/** Returns the names of those of a task's anonymous volumes that its replica keeps, as its node last reported them. */
export function anonymousNames(task: Task, node: Node | undefined): OwnVolumes {
  const byTask = reportOf(node)?.[REPORTED_NAMES];
  const names = isMapping(byTask) ? byTask[task.id] : undefined;
  const isValid = (entry: [string, unknown]): entry is [string, string] =>
    entry[0].startsWith("/") && typeof entry[1] === "string" && ANONYMOUS_NAME.test(entry[1]);
  return Object.fromEntries(isMapping(names) ? Object.entries(names).filter(isValid) : []);
}

function reportOf(node: Node | undefined): Readonly<Record<string, unknown>> | undefined {
  const text = node?.description?.engine?.labels[ANONYMOUS_DATA_LABEL];
  if (!node || text === undefined) return undefined;
  if (!reports.has(node)) reports.set(node, jsonOf(text));
  const report = reports.get(node);
  return isMapping(report) ? report : undefined;
}

/** Names anonymous volumes in a sentence. */
export function anonymousText(targets: readonly string[]): string {
  return `${targets.length === 1 ? "an anonymous volume" : "anonymous volumes"} at ${targets.join(", ")}`;
}

/** Whether tasks may keep data in a directory of their host. It is cheap enough to ask for every task. */
export function bindsData(spec: TaskSpec | undefined): boolean {
  return readWorkload(spec).settings.mounts.some(mayHoldData);
}

/** Returns the bind mounts that may hold data, and that the service has neither pinned nor declared a cache. Only a node knows what their sources are. */
export function unpinnedBinds(service: ServiceSpec | undefined): readonly Mount[] {
  if (isPerNode(service?.annotations?.labels)) return [];
  const { mounts } = readWorkload(service?.task).settings;
  return mounts.filter((mount) => mayHoldData(mount) && !isPinnedDirectory(mount, service?.annotations));
}

function mayHoldData({ type, readonly, source }: Mount): boolean {
  return type === MountType.BIND && !readonly && !NO_DATA.test(source);
}
