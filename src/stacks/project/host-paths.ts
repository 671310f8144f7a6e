/** Pins the host directories that a project mounts by absolute paths, so that services stay with their data. Pure. */
import { posix } from "node:path";
import { type Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { nodeConstraint } from "../../model/constraint.js";
import { mountAt } from "../../model/stacks/project-files.js";
import { isSideFile } from "../../model/volumes/side-files.js";
import { NO_DATA } from "../../model/volumes/unpinned-data.js";
import {
  cleanPath,
  directoryNameReason,
  directoryVolumeName,
  isPinnedDirectory,
  overlaps,
  PIN_LABEL,
  showsEngineData,
} from "../../model/volumes/volume-directories.js";
import { containerOf, mountsOf } from "../../model/workload.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { canPinFile, nodesWith, onNodeText, type PathFacts, silentNodes } from "./facts.js";
import { canPin, type MountEdit, type PathLine } from "./mount-edits.js";
import { isBelow } from "./path-uses.js";

interface Bind {
  readonly service: StackService;
  readonly mount: Mount;
  readonly path: string;
}

export function hostBinds({ projectPaths }: Stack, { spec }: StackService): Mount[] {
  return mountsOf(spec).filter(({ type, source }) => type === MountType.BIND && !projectPaths?.has(source));
}

/** Lists the mounts that may hold data, unless the file says itself what is pinned. */
export function dataBinds(stack: Stack, service: StackService): Mount[] {
  if (!containerOf(service.spec.task) || service.spec.annotations?.labels[PIN_LABEL] !== undefined) return [];
  return hostBinds(stack, service).filter(({ source, target, readonly }) => {
    const isOfSystem = readonly && directoryNameReason(directoryVolumeName(source)) !== undefined;
    return canPin(service, target) && !isOfSystem && !NO_DATA.test(source) && !source.includes("{{");
  });
}

export function planHostPaths(stack: Stack, facts: PathFacts): { edits: MountEdit[]; lines: PathLine[] } {
  const binds = stack.services.flatMap((service) =>
    dataBinds(stack, service).map((mount): Bind => ({ service, mount, path: cleanPath(mount.source) })),
  );
  const pinned = binds.flatMap((bind) => (needsPin(bind, binds, facts) ? bind.path : [])).sort();
  const texts = new Map(
    stack.services.flatMap((one) => hostBinds(stack, one)).map(({ source }) => [cleanPath(source), "the node's own"]),
  );
  const edits = binds.map((bind): MountEdit => {
    const { service, mount, path } = bind;
    const edit = { service, target: mount.target, mount };
    const outer = pinned.find((one) => isBelow(path, one));
    if (outer && joinsOuter(bind, outer, facts)) {
      texts.set(path, `a part of ${outer}`);
      const files = { subpath: posix.relative(outer, path) };
      return { ...edit, mount: { ...mount, source: outer }, files, isPinned: true };
    }
    if (pinned.includes(path)) {
      const holder = facts.pins.get(directoryVolumeName(path))?.nodeId;
      const dataNode = holder || onlyOne(nodesWith(facts, path, "data", "file"));
      texts.set(path, `the node's own, pinned${onNodeText(facts, dataNode)}`);
      return { ...edit, isPinned: true };
    }
    const database = binds.find((one) => one.service === service && isSideFile(path, one.path))?.path;
    if (database && pinned.includes(database)) {
      texts.set(path, `a part of ${database}`);
      return edit;
    }
    const nodeId = onlyNodeWithPath(bind, facts);
    if (nodeId) texts.set(path, `the node's own, only${onNodeText(facts, nodeId)}`);
    return { ...edit, nodeId };
  });
  return {
    edits: [...edits, ...stack.services.flatMap((one) => engineDataEdits(stack, one, facts))],
    lines: [...texts],
  };
}

/** A mount of / that was deployed for nodes of 0.5.0 has no options. It stays so, since a change would replace its tasks. */
function engineDataEdits(stack: Stack, service: StackService, { live }: PathFacts): MountEdit[] {
  return hostBinds(stack, service).flatMap((mount) => {
    const before = mountAt(mountsOf(live.get(nameOf(service))), mount.target);
    const isBare = before?.source === mount.source && !before.bindOptions;
    const { createmountpoint: _, ...options } = mount.bindOptions ?? {};
    if (!isBare || !mount.bindOptions || !showsEngineData(mount.source) || Object.values(options).some(Boolean))
      return [];
    return { service, target: mount.target, mount: { ...mount, bindOptions: undefined } };
  });
}

function needsPin({ service, mount, path }: Bind, all: readonly Bind[], facts: PathFacts): boolean {
  if (directoryNameReason(directoryVolumeName(path)) !== undefined) return false;
  const live = facts.live.get(nameOf(service));
  const before = mountAt(mountsOf(live), mount.target);
  if (before?.source === mount.source) {
    if (isPinnedDirectory(before, live?.annotations)) return true;
    if (silentNodes(facts).length > 0) return false;
  }
  if (facts.pins.get(directoryVolumeName(path))?.nodeId) return true;
  if (nodesWith(facts, path, "file").length > 0) {
    const isWritten = all.some((other) => !other.mount.readonly && other.path === path);
    const isPart = all.some((other) => isBelow(path, other.path) || isSideFile(path, other.path));
    return isWritten && !isPart && isOnlyFile(path, facts);
  }
  if (nodesWith(facts, path, "shared", "missing-shared", "unpinnable", "barred").length > 0) return false;
  const isWritten = all.some((other) => !other.mount.readonly && overlaps(other.path, path));
  return isWritten || nodesWith(facts, path, "data").length === 1;
}

/** Whether one node has a file that it can pin, and no other has anything there on which a task may be running. */
function isOnlyFile(path: string, facts: PathFacts): boolean {
  const nodeId = onlyOne(nodesWith(facts, path, "file", "data", "empty", "shared", "unpinnable"));
  return nodeId !== undefined && canPinFile(facts, nodeId, path);
}

/** Two pins of new directories could get different nodes, so the inner one is mounted as a part of the outer one. */
function joinsOuter({ service, mount, path }: Bind, outer: string, facts: PathFacts): boolean {
  if (mountsOf(service.spec).some(({ source }) => cleanPath(source) === outer)) return false;
  if (facts.pins.has(directoryVolumeName(path))) return false;
  const before = mountAt(mountsOf(facts.live.get(nameOf(service))), mount.target);
  return (
    before?.source === outer ||
    nodesWith(facts, path, "data", "file", "shared", "missing-shared", "unpinnable").length === 0
  );
}

/** Returns the one node that has what cannot be pinned. Any other would create an empty directory in its place. */
function onlyNodeWithPath({ service, path }: Bind, facts: PathFacts): string | undefined {
  const constraints = facts.live.get(nameOf(service))?.task?.placement?.constraints ?? [];
  const holders = nodesWith(facts, path, "file", "unpinnable", "shared");
  // These nodes have a share or a tmpfs above the path, which counts only while no node has the path itself.
  const mounters = nodesWith(facts, path, "missing-shared");
  const nodeIds = [...holders, ...mounters];
  const isLacking = nodesWith(facts, path, "missing", "barred").length > 0;
  if (service.spec.task?.placement?.constraints.length) return undefined;
  const earlier = [...nodeIds, ...silentNodes(facts)].find((id) => constraints.includes(nodeConstraint(id)));
  if (earlier) return earlier;
  if (holders.length > 0) return isLacking || mounters.length > 0 ? onlyOne(holders) : undefined;
  return isLacking ? onlyOne(mounters) : undefined;
}

function onlyOne(ids: readonly string[]): string | undefined {
  return ids.length === 1 ? ids[0] : undefined;
}
