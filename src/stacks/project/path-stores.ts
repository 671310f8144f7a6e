/** Decides the store of each writable path of a project: a volume, or a path that is used in place on a node. */
import { posix } from "node:path";
import type { InPlace, RecordedPath } from "../../api/generated/tswarm/v1/stack_records.js";
import { MAX_PROJECT_BYTES, MAX_PROJECT_FILES } from "../../model/stacks/project-files-archive.js";
import { volumeName } from "../../model/stacks/project-volumes.js";
import { EMPTY_VOLUMES_FLAG } from "../../model/stacks/releases.js";
import { DECISIONS, type PathDecision } from "../../model/stacks/stack-record.js";
import { isSideFile } from "../../model/volumes/side-files.js";
import { directoryVolumeName, isWithin } from "../../model/volumes/volume-directories.js";
import type { Checkout, CheckoutEntry } from "./checkout.js";
import {
  canPinFile,
  type FolderOnNode,
  goneVolumes,
  hasVolume,
  onNodeText,
  type PathFacts,
  type PathState,
  silentNodes,
} from "./facts.js";
import { nodeOfPlace, pinOfPlace } from "./in-place-problems.js";
import { pathOfName } from "./names.js";
import { isBelow, type PathUse } from "./path-uses.js";

export interface FolderInput {
  readonly stack: string;
  readonly checkout: Checkout;
  readonly facts: PathFacts;
  readonly uses: readonly PathUse[];
  /** The paths that no container sees. */
  readonly hidden: readonly string[];
  /** What the user has said in this run, by the paths in the checkout. */
  readonly decisions: ReadonlyMap<string, PathDecision>;
  /** The paths that were given to --keep. */
  readonly keeps?: readonly string[];
  /** The node that has the checkout, if it is known to be on one. */
  readonly ownNodeId?: string | undefined;
  /** Where Compose runs the project. */
  readonly inPlace?: FolderOnNode | undefined;
  /** Whether the user has asked for the owners of this checkout. */
  readonly takesOwners?: boolean;
}

/** Where the data of a path is: a volume, or a path on a node. It covers all below it that no other store covers. */
export interface PathStore extends RecordedPath {
  readonly decision?: PathDecision | undefined;
  readonly path: string;
  readonly volume: string;
  /** Empty until it has a node. */
  readonly nodeId: string;
  /** Whether containers have used it. */
  readonly hasData: boolean;
  /** Set for a single file in place that is pinned, or is the side file of one. `volume` names that pin. */
  readonly isPinnedFile?: true;
}

/** Content about which the user has yet to decide. */
export interface PathQuestion {
  readonly path: string;
  readonly name: string;
  /** Completes a sentence that begins with the name. */
  readonly reason: string;
  readonly choices: readonly PathDecision[];
}

/** What keeps a plan from being carried out. */
export interface OpenIssues {
  readonly obstacles: string[];
  readonly questions: PathQuestion[];
}

/** These only make git keep a folder. */
const PLACEHOLDER = /\/\.(?:gitkeep|keep|gitignore)$/;
const PRESENT: readonly PathState[] = ["data", "file", "unpinnable", "shared"];

/** Stores that exist stay as they are, however the mounts have changed. @returns outer stores before inner ones */
export function planStores(project: FolderInput, issues: OpenIssues): PathStore[] {
  const { facts, uses } = project;
  const stores = facts.recorded.paths
    .map((kept) => storeOf(withHolder(kept, facts), project))
    .filter(({ inPlace, volume }) =>
      inPlace?.isPinned === false
        ? facts.nodeNames.has(inPlace.nodeId) || facts.unused?.has(volume) || facts.pins.has(pinOfPlace(inPlace, facts))
        : hasVolume(facts, volume),
    )
    // In a takeover, the containers' paths override what an earlier stack of this name has recorded.
    .filter(({ path, inPlace }) => {
      const origin = facts.origins.get(path);
      return !origin?.isUsed || (inPlace?.source === origin.source && inPlace.nodeId === origin.nodeId);
    });
  const written = uses.flatMap(({ mount, path }) => (mount.readonly ? [] : path));
  for (const use of uses.toSorted(outerFirst)) {
    if (storeAt(use.path, stores)) continue;
    const isWritten = written.includes(use.path);
    const apart = [...stores.map(({ path }) => path), ...(isWritten ? [] : written)];
    const place = findInPlace(use, isWritten, apart, project, issues);
    const isFile = project.checkout.entry(use.path)?.kind === "file";
    const isOfNode = place && uses.some((one) => one.isOfNode && isWithin(one.path, use.path)) ? true : undefined;
    if (isWritten || place)
      stores.push(storeOf({ name: use.name, isFile, isUnused: true, isOfNode, ...place }, project));
  }
  const paths = stores.map(({ path }) => path);
  const decided = stores
    .sort(outerFirst)
    .map((store) => ({ ...store, decision: decide(store, paths, project, issues) }));
  return decided.map((store) => withFilePin(store, decided, written, facts));
}

/** A restore may have taken a pinned file to another node. */
function withHolder(kept: RecordedPath, facts: PathFacts): RecordedPath {
  const { inPlace, isFile } = kept;
  const nodeId = isFile && inPlace && facts.pins.get(pinOfPlace(inPlace, facts))?.nodeId;
  return nodeId ? { ...kept, inPlace: { ...inPlace, nodeId } } : kept;
}

function withFilePin(
  store: PathStore,
  all: readonly PathStore[],
  written: readonly string[],
  facts: PathFacts,
): PathStore {
  if (!store.isFile || !store.inPlace) return store;
  const { source } = store.inPlace;
  const database = all.find(({ isFile, inPlace }) => isFile && inPlace && isSideFile(source, inPlace.source));
  const { path, volume, nodeId, inPlace } = database ?? store;
  const isPinned = facts.pins.has(volume) || (written.includes(path) && canPinFile(facts, nodeId, inPlace!.source));
  return isPinned ? { ...store, volume, isPinnedFile: true } : store;
}

function outerFirst(one: { readonly path: string }, other: { readonly path: string }): number {
  return one.path < other.path ? -1 : 1;
}

/** Returns the innermost store that has a path. */
export function storeAt(path: string, stores: readonly PathStore[]): PathStore | undefined {
  return stores.findLast((store) => isWithin(path, store.path));
}

function storeOf(kept: RecordedPath, { stack, checkout, facts }: FolderInput): PathStore {
  const { name, inPlace } = kept;
  const volume = inPlace ? directoryVolumeName(inPlace.source) : volumeName(stack, name);
  const pin = facts.pins.get(volume);
  const nodeId = pin?.nodeId || inPlace?.nodeId || "";
  const hasData = Boolean(inPlace ?? pin?.hasData) || goneVolumes(facts).includes(volume);
  const isUnused = hasData ? undefined : kept.isUnused;
  const decision = DECISIONS.find((one) => one === kept.decision);
  return { ...kept, decision, path: pathOfName(name, checkout), volume, nodeId, hasData, isUnused };
}

/** Lists the entries below a path. @param apart the paths of other stores, whose entries are left out */
export function* contentOf(
  path: string,
  apart: readonly string[],
  { checkout, hidden }: FolderInput,
  includes: (path: string) => boolean = () => true,
): Generator<CheckoutEntry> {
  const others = new Set([...apart, ...hidden].filter((one) => one !== path));
  const isOwn = (one: string): boolean => !others.has(one) && includes(one);
  for (const entry of checkout.walk(path, isOwn)) if (isOwn(entry.path)) yield entry;
}

export function trackedIn(path: string, checkout: Checkout): ReturnType<Checkout["tracked"]> {
  return checkout.tracked(checkout.entry(path)?.kind === "file" ? posix.dirname(path) : path);
}

export function firstUntracked(
  path: string,
  apart: readonly string[],
  project: FolderInput,
): CheckoutEntry | undefined {
  for (const entry of contentOf(path, apart, project)) {
    if (entry.kind !== "folder" && !trackedIn(path, project.checkout)?.(entry.path)) return entry;
  }
  return undefined;
}

/** Stops at the limits, and reads no file. */
export function measureEntries(entries: Iterable<CheckoutEntry>): "nothing" | "fits" | "unfit" {
  let [count, bytes, hasFiles] = [0, 0, false];
  for (const { path, kind, size } of entries) {
    bytes += size;
    hasFiles ||= kind !== "folder" && !PLACEHOLDER.test(path);
    if (kind === "unreadable" || ++count > MAX_PROJECT_FILES || bytes > MAX_PROJECT_BYTES) return "unfit";
  }
  return hasFiles ? "fits" : "nothing";
}

/** Returns the decision for a path, or for the nearest folder above it. */
export function decisionFor(path: string, { decisions }: FolderInput): PathDecision | undefined {
  return decisions.get([...decisions.keys()].sort().findLast((one) => isWithin(path, one)) ?? "");
}

function findInPlace(
  { path, name, isOfNode }: PathUse,
  isWritten: boolean,
  apart: readonly string[],
  project: FolderInput,
  { obstacles }: OpenIssues,
): { readonly inPlace: InPlace; readonly isFile: boolean } | undefined {
  const { facts, stack } = project;
  const origin = facts.origins.get(path);
  if (!origin) return undefined;
  const { nodeId, source, isUsed } = origin;
  if (!isWritten) {
    const size = isOfNode ? "unfit" : measureEntries(contentOf(path, apart, project));
    if (size === "fits" || (size === "nothing" && !isUsed)) return undefined;
  } else if (!isUsed) {
    const isVolume = decisionFor(path, project) || hasVolume(facts, volumeName(stack, name));
    if (isVolume || !firstUntracked(path, apart, project)) return undefined;
  }
  const state = facts.onNodes.get(nodeId)?.get(source) ?? "missing";
  // An empty directory is used in place only if a container mounts it, and so may still write there.
  if (state === "empty" ? !isUsed : !PRESENT.includes(state)) {
    // The user is asked about a folder, but a file would be copied without a question.
    const isWrittenFile = isWritten && project.checkout.entry(path)?.kind === "file";
    if ((isUsed || isWrittenFile) && silentNodes(facts).includes(nodeId))
      obstacles.push(
        `${name} may have data${onNodeText(facts, nodeId)}, but that node does not answer, so tsctl cannot check; try again when the node is back`,
      );
    return undefined;
  }
  const pinned = facts.pins.get(directoryVolumeName(source))?.nodeId;
  const isPinned = state === "data" || state === "empty";
  if (pinned && pinned !== nodeId) {
    const choice = `"tsctl volume pin ${directoryVolumeName(source)} --node NODE"`;
    obstacles.push(
      `${name} is ${source}, which exists on several nodes; to choose the node that has the data, run ${choice}`,
    );
  }
  return { inPlace: { nodeId: pinned || nodeId, source, isPinned }, isFile: state === "file" };
}

/** Says where the data of a store was, and what can be done. */
function goneText({ name, inPlace, volume }: PathStore, facts: PathFacts): string {
  const copy = `the cluster's copy of ${name}`;
  const anew = `add ${EMPTY_VOLUMES_FLAG} to start without that data`;
  const restore = `restore a backup with "tsctl backup restore ${volume}"`;
  if (!inPlace) return `${copy} is missing, because no reachable node has volume ${volume}; ${restore}, or ${anew}`;
  const node = facts.nodeNames.get(nodeOfPlace(inPlace, facts.pins));
  const own = `add ${EMPTY_VOLUMES_FLAG} to use the files in this folder instead`;
  switch (facts.unused?.get(volume)) {
    case "missing":
      return `${copy} was in ${inPlace.source}, which node ${node} no longer has; put the data back there, or ${own}`;
    case "duplicated":
      return `${copy} was in ${inPlace.source}, but this folder has its own copy; run "tsctl up" in the original folder, or give this project another name with --project-name, or ${own}`;
    case "unpinned":
      return `the data in ${name} is stored on node ${node} (${inPlace.source}), but is no longer pinned to that node; the service could therefore start on another node, without its data; to pin the data to node ${node} again, run "tsctl volume pin ${volume} --node ${node}"; otherwise ${anew}`;
    default:
      return `${copy} is lost, because it was in ${inPlace.source} on a node that was removed; if you have a backup, restore it to your local ${name} first; to accept the loss and deploy your local ${name}, add ${EMPTY_VOLUMES_FLAG}, which deletes nothing`;
  }
}

function decide(
  store: PathStore,
  apart: readonly string[],
  project: FolderInput,
  issues: OpenIssues,
): PathDecision | undefined {
  const { path, name, hasData, inPlace, isFile, volume } = store;
  const { checkout, uses } = project;
  if (!uses.some((use) => isWithin(use.path, path) || isBelow(path, use.path))) return store.decision;
  if (goneVolumes(project.facts).includes(volume)) {
    issues.obstacles.push(goneText(store, project.facts));
    return store.decision;
  }
  const kind = checkout.entry(path)?.kind;
  if (kind === (isFile ? "folder" : "file")) {
    const advice = inPlace ? "give it another name" : `give it another name; the old data stays in volume ${volume}`;
    issues.obstacles.push(`${name} is a ${kind} here, and a ${isFile ? "file" : "folder"} in the cluster; ${advice}`);
  }
  const own = project.decisions.get(path);
  if (own === "copy-once" && hasData && store.decision !== own) {
    issues.obstacles.push(
      `${name} already has data in the cluster, so --copy-once would mix your files into that data; to add files, use "tsctl cp"`,
    );
  }
  if (own ?? store.decision) return own ?? store.decision;
  const isPersonal = name.startsWith("~");
  if (inPlace || (isFile && !isPersonal)) return undefined;
  const singles = uses.flatMap((use) => (!isPersonal && checkout.entry(use.path)?.kind === "file" ? use.path : []));
  const other = firstUntracked(path, [...apart, ...singles], project);
  if (!other) return undefined;
  const choices = DECISIONS.filter((one) => one !== "copy-once" || !hasData);
  const inherited = choices.find((one) => one === decisionFor(path, project));
  const example = other.path === path ? "" : `, such as ${name}/${posix.relative(path, other.path)}`;
  const reason = `${hasData ? "is" : "becomes"} a volume in the cluster, and has local content that git does not track${example}`;
  if (!inherited) issues.questions.push({ path, name, reason, choices });
  return inherited;
}
