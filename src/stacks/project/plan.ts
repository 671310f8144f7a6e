/** Plans what becomes of each path that a Compose project mounts. It changes nothing, and reads only the checkout. */

import { posix } from "node:path";
import { Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { PathsRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { ProjectPlace } from "../../model/stacks/project-files.js";
import type { ProjectFile } from "../../model/stacks/project-files-archive.js";
import { directoryVolumeName, isWithin } from "../../model/volumes/volume-directories.js";
import type { NodeFiles } from "../../operations/volumes/project-files.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { type Readable, relianceOn } from "../compose/meaning/fixed-addresses.js";
import { planAnonymous } from "./anonymous-volumes.js";
import { planKept } from "./application-paths.js";
import { Archives } from "./archives.js";
import { type FolderLayout, isKept, namedFiles, type PathContent, planContent } from "./contents.js";
import { canPinFile, goneVolumes, nodesWith } from "./facts.js";
import { hostBinds, planHostPaths } from "./host-paths.js";
import { canPin, isPerNode, type MountEdit, type PathLine, withEdits } from "./mount-edits.js";
import { pathName } from "./names.js";
import { OWNERS_FLAG, OwnerPlanner } from "./owners.js";
import {
  type FolderInput,
  firstUntracked,
  type OpenIssues,
  type PathQuestion,
  type PathStore,
  planStores,
  storeAt,
} from "./path-stores.js";
import { hiddenPaths, isBelow, type PathUse, shows } from "./path-uses.js";
import { planPayloadOwners } from "./payload-owners.js";
import { planUntracked } from "./untracked.js";

export type { FolderOnNode } from "./facts.js";

/** Files of the checkout that are compared with a node's, since the application may have written there too. */
export interface FollowedFiles extends NodeFiles {
  readonly use: PathUse;
  readonly nodeName: string;
  readonly isInPlace: boolean;
  /** Whether the checkout has the very files that the tasks mount. */
  readonly mountsCheckout: boolean;
  /** Whether its service exists, so that files can be copied from a task. */
  readonly isDeployed: boolean;
  /**
   * Whether a restore has brought a single file to its node since the last deployment, so that the node has no record.
   */
  readonly hasMoved?: boolean;
  /** The paths of the files that were given to --follow. */
  readonly named: readonly string[];
  /** Whether a path is not among the files for another reason than its removal. */
  isLeftOut(path: string): boolean;
}

export interface FolderPlan {
  /** With its new mounts, secrets, warnings and obstacles. It is incomplete while there are questions. */
  readonly stack: Stack;
  readonly lines: readonly PathLine[];
  readonly questions: readonly PathQuestion[];
  readonly uses: readonly PathUse[];
  readonly followed: readonly FollowedFiles[];
  readonly recorded: PathsRecord;
  /** The directories and files to pin, since other nodes may have a checkout at the same path. */
  readonly pins: readonly { readonly name: string; readonly nodeId: string }[];
}

export function planFolder(stack: Stack, given: Omit<FolderInput, "stack" | "hidden">): FolderPlan {
  const { facts, uses } = given;
  const project = { ...given, stack: stack.name, hidden: hiddenPaths(uses) };
  const issues: OpenIssues = { obstacles: [], questions: [] };
  const stores = planStores(project, issues);
  const owners = new OwnerPlanner(project);
  if (given.takesOwners && !given.ownNodeId)
    issues.obstacles.push(
      `${OWNERS_FLAG} cannot be used here, because this machine's user and group IDs do not apply on the nodes; run the command on a manager`,
    );
  const shared = { ...project, stores, issues, archives: new Archives(project, issues.obstacles, owners) };
  const kept = planKept(shared);
  const layout = { ...shared, kept: kept.kept?.names ?? [] };
  const contents = new Map<string, PathContent>();
  const followed = new Map<string, FollowedFiles>();
  const allUses = uses.flatMap((use) => [use, ...innerUses(use, stores)]);
  const ofProject = allUses.map((use) => {
    const content = getOrAdd(contents, use.name, () => planContent(use, layout));
    const store = storeAt(use.path, stores);
    if (content.files && store?.nodeId) followed.set(use.name, followedOf(use, content.files, store, layout));
    return editOf(use, content, store, stack.name);
  });
  issues.obstacles.push(...relianceOn(stack.fixedAddresses ?? [], sentFiles(contents)));
  const untracked = planUntracked(contents, project, issues.obstacles);
  const ofHosts = planHostPaths(stack, facts);
  const anonymous = planAnonymous(stack);
  const edits = [...ofProject, ...ofHosts.edits, ...anonymous];
  const withPayloadOwners = planPayloadOwners(stack, project, owners);
  const gone = goneVolumes(facts);
  const unmounted = stores.filter(
    (store) => store.hasData && !gone.includes(store.volume) && !uses.some((use) => reaches(use, store, stores)),
  );
  return {
    stack: {
      ...stack,
      services: stack.services.map((service) => withPayloadOwners(withEdits(service, edits))),
      secrets: [...stack.secrets, ...layout.archives.secrets],
      obstacles: [...(stack.obstacles ?? []), ...new Set([...issues.obstacles, ...pathObstacles(layout, contents)])],
      warnings: [...stack.warnings, ...new Set([...pathWarnings(stack, layout), ...owners.warnings])],
    },
    lines: [
      ...[...contents].map(([name, { text }]): PathLine => [name, text]).sort(),
      // A file that is used twice, such as for a secret and for a mount, has added the same line twice.
      ...new Map(owners.lines.map((line) => [line.join("\n"), line])).values(),
      ...unmounted.map(
        ({ name, volume, inPlace }): PathLine => [name, `not mounted, stays in ${inPlace?.source ?? volume}`],
      ),
      ...ofHosts.lines,
      ...anonymous.map(
        ({ service, target, mount }): PathLine => [`${service.name}:${target}`, `volume ${mount!.source}`],
      ),
    ],
    questions: issues.questions,
    uses: allUses,
    followed: [...followed.values()],
    recorded: {
      ...untracked,
      ...kept,
      ...owners.recorded,
      edits: facts.recorded.edits,
      paths: stores.map(({ name, isFile, decision, inPlace, isUnused, isOfNode }) => ({
        name,
        isFile,
        decision,
        inPlace,
        isUnused,
        ...(isOfNode && { isOfNode }),
      })),
    },
    pins: stores.flatMap(({ volume: name, nodeId, inPlace, isPinnedFile }) => {
      if (!inPlace || name !== directoryVolumeName(inPlace.source)) return [];
      const isThere = isPinnedFile
        ? canPinFile(facts, nodeId, inPlace.source)
        : inPlace.isPinned && nodesWith(facts, inPlace.source, "data").includes(nodeId);
      return isThere && !facts.pins.get(name)?.nodeId ? { name, nodeId } : [];
    }),
  };
}

function followedOf(
  use: PathUse,
  files: readonly ProjectFile[],
  store: PathStore,
  layout: FolderLayout,
): FollowedFiles {
  const { facts, checkout, ownNodeId } = layout;
  const { nodeId, inPlace } = store;
  const before = facts.recorded.paths.find(({ name }) => name === store.name);
  const paths = new Set(files.map(({ path }) => path));
  const absolute = (path: string): string => posix.join(use.path, path);
  return {
    use,
    files,
    nodeId,
    nodeName: facts.nodeNames.get(nodeId) ?? nodeId,
    place: placeIn(store, use.path),
    isInPlace: inPlace !== undefined,
    mountsCheckout: nodeId === ownNodeId && inPlace?.source === store.path,
    isDeployed: facts.live.has(nameOf(use.service)),
    hasMoved: store.isPinnedFile && before?.inPlace !== undefined && before.inPlace.nodeId !== nodeId,
    named: namedFiles(use.path, layout).map((path) => posix.relative(use.path, path)),
    isLeftOut: (path) =>
      !paths.has(path) && (isKept(absolute(path), layout) || Boolean(checkout.entry(absolute(path)))),
  };
}

/** A single file in place is a part of its folder. */
function placeIn({ inPlace, isFile, volume, path: top }: PathStore, path: string): ProjectPlace {
  if (!isFile) return { volume, subpath: posix.relative(top, path) };
  const subpath = posix.basename(inPlace?.source ?? path);
  return { volume: inPlace ? directoryVolumeName(posix.dirname(inPlace.source)) : volume, subpath };
}

function sentFiles(contents: ReadonlyMap<string, PathContent>): readonly Readable[] {
  return [...contents].flatMap(([name, { archives, files = [] }]) =>
    [...files, ...[archives.readOnly, archives.once].flatMap((archive) => archive?.files ?? [])].map(
      ({ path, data }) => ({ where: posix.join(name, path), data }),
    ),
  );
}

function reaches(use: PathUse, store: PathStore, stores: readonly PathStore[]): boolean {
  return storeAt(use.path, stores) === store || shows(use, store.path);
}

/** A container that mounts a folder also gets the stores inside it. */
function innerUses(use: PathUse, stores: readonly PathStore[]): PathUse[] {
  return stores
    .filter(({ path }) => isBelow(path, use.path) && shows(use, path))
    .map(({ path, name }) => {
      const target = posix.join(use.mount.target, posix.relative(use.path, path));
      return { ...use, path, name, bound: undefined, mount: { ...use.mount, target } };
    });
}

function editOf(
  { service, mount, bound, path, isOfNode }: PathUse,
  { archives }: PathContent,
  store: PathStore | undefined,
  stack: string,
): MountEdit {
  const { target, readonly } = mount;
  const files = Object.fromEntries(Object.entries(archives).flatMap(([role, one]) => (one ? [[role, one.id]] : [])));
  const edit = { service, target, files, secrets: Object.values(archives).flatMap((one) => one?.references ?? []) };
  if (!store) return edit;
  const { inPlace, isFile, volume, nodeId } = store;
  const { subpath } = placeIn(store, path);
  if (!inPlace) {
    // An engine fills an empty volume from the image, also one that binds a folder.
    const nocopy = (bound?.volumeOptions?.nocopy ?? true) || subpath !== "" || edit.secrets.length > 0;
    const volumeOptions = { nocopy, subpath, labels: { ...bound?.volumeOptions?.labels, [STACK_LABEL]: stack } };
    return {
      ...edit,
      mount: Mount.fromPartial({ type: MountType.VOLUME, source: volume, target, readonly, volumeOptions }),
    };
  }
  // A part of a pinned directory must not be a link that leads out of it.
  const isPinned = inPlace.isPinned && canPin(service, target) && !(isOfNode && subpath);
  const folder = isFile ? posix.dirname(inPlace.source) : inPlace.source;
  const isPlain = !(isPinned && subpath) && edit.secrets.length === 0;
  // An empty directory must not take the place of data that has gone missing.
  const bindOptions = mount.bindOptions && { ...mount.bindOptions, createmountpoint: false };
  // A file with an archive of 0.5.0 is mounted as a part of its folder, which must not be pinned in its place.
  const pinsFile = store.isPinnedFile && isPlain && canPin(service, target);
  return {
    ...edit,
    mount: { ...mount, source: isPlain ? posix.join(folder, subpath) : folder, bindOptions },
    files: isPlain ? undefined : { ...files, ...(subpath && { subpath }) },
    ...(isPinned || pinsFile ? { isPinned: true } : { nodeId }),
  };
}

function* pathObstacles(layout: FolderLayout, contents: ReadonlyMap<string, PathContent>): Generator<string> {
  const { uses, stores, checkout, decisions } = layout;
  for (const { path, name, mount } of uses) {
    const { readOnly } = contents.get(name)!.archives;
    const isKnown = storeAt(path, stores)?.hasData || (readOnly && !readOnly.files);
    if (!isKnown && !mount.bindOptions?.createmountpoint && !checkout.entry(path)) {
      yield `${name} does not exist; create it, or remove "create_host_path: false" from its mount`;
    }
  }
  const compared = new Set(
    uses.flatMap(({ path, name }) => contents.get(name)!.files?.map((file) => posix.join(path, file.path)) ?? []),
  );
  for (const [path, decision] of decisions) {
    if (decision === "follow" && namedFiles(path, layout).includes(path)) {
      if (compared.has(path)) continue;
      if (storeAt(path, stores)?.inPlace) {
        yield `--follow ${pathName(path, checkout)}: the file cannot be sent to its node; copy the file there yourself`;
        continue;
      }
    }
    const readOnlyUses = decision === "follow" ? uses.filter((use) => !storeAt(use.path, stores)) : [];
    if ([...stores, ...readOnlyUses].some((one) => isWithin(one.path, path))) continue;
    const outer = storeAt(path, stores)?.name;
    const reason = outer
      ? `this path is only a part of the mounted folder ${outer}, and cannot be chosen separately; give --${decision} the whole folder, ${outer}`
      : "no service mounts it writable";
    yield `--${decision} ${pathName(path, checkout)}: ${reason}`;
  }
}

function* pathWarnings(stack: Stack, layout: FolderLayout): Generator<string> {
  const { uses, stores, checkout, facts, archives } = layout;
  for (const { service, path, name, bound } of uses) {
    const store = storeAt(path, stores);
    const labels = Object.keys(bound?.volumeOptions?.labels ?? {}).filter((key) => key !== STACK_LABEL);
    if (labels.length > 0 && (!store || store.inPlace))
      yield `${name} is mounted without a Docker volume, so the labels of volume ${bound!.source} have no effect; move any backup labels to deploy.labels of service ${service.name}`;
    if (!store && !checkout.entry(path) && !archives.deployed("readOnly", { path, name }))
      yield `${name} does not exist, so service ${service.name} gets an empty folder`;
    if (store && !store.inPlace && isPerNode(service))
      yield `service ${service.name} gets a separate copy of ${name} on each node; what a task writes there is not shared with the other nodes`;
  }
  for (const { path, name, inPlace, isFile, nodeId } of stores) {
    const origin = facts.origins.get(path);
    const isBeside = inPlace && !isFile && origin?.nodeId === nodeId && origin.source !== inPlace.source;
    if (isBeside && firstUntracked(path, [], layout))
      yield `the stack uses ${inPlace.source}, and not the files in this folder's ${name}; if this is another project, give it its own name with --project-name`;
  }
  for (const { source } of stack.services.flatMap((service) => hostBinds(stack, service))) {
    if (!isWithin(source, checkout.directory) || nodesWith(facts, source, "data", "empty", "file").length > 0) continue;
    yield `${source} is an absolute path, so it is looked up on the node and not sent from here; to mount the project's files, write ${pathName(source, checkout)}`;
  }
}
