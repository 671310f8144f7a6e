/** Chooses the files to send for a mounted path: read-only ones, followed ones (sent each time), or a single copy. */

import { posix } from "node:path";
import type { ProjectFile } from "../../model/stacks/project-files-archive.js";
import { hasRawBytes, shownPath } from "../../model/text/file-names.js";
import { counted } from "../../model/text/format.js";
import { isWithin, systemPathReason } from "../../model/volumes/volume-directories.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Archive, Archives, NamedPath } from "./archives.js";
import type { CheckoutEntry } from "./checkout.js";
import { onNodeText } from "./facts.js";
import { type ArchiveRole, pathOfName } from "./names.js";
import {
  contentOf,
  decisionFor,
  type FolderInput,
  measureEntries,
  type OpenIssues,
  type PathStore,
  storeAt,
  trackedIn,
} from "./path-stores.js";
import { isBelow } from "./path-uses.js";

export interface PathContent {
  readonly archives: { readonly [Role in ArchiveRole]?: Archive | undefined };
  /** The files that are compared with those on the node. */
  readonly files?: readonly ProjectFile[] | undefined;
  /** What the plan says of it. */
  readonly text: string;
}

export interface FolderLayout extends FolderInput {
  readonly stores: readonly PathStore[];
  readonly archives: Archives;
  readonly issues: OpenIssues;
  /** The names of the paths in place that belong to the application. */
  readonly kept: readonly string[];
}

/** A mounted path that is in a store. */
interface StoredPath {
  readonly root: NamedPath;
  readonly store: PathStore;
  isFollowed(path: string): boolean;
}

const USUAL_MODE = 0o755;

export function planContent(root: NamedPath, layout: FolderLayout): PathContent {
  const store = storeAt(root.path, layout.stores);
  if (!store) return readOnlyContent(root, layout);
  const where = store.inPlace ? `stays where it is: ${store.inPlace.source}` : `volume ${store.volume}`;
  const place = store.path === root.path ? where + onNodeText(layout.facts, store.nodeId) : `a part of ${store.name}`;
  const stored = { root, store, isFollowed: followedIn(store, layout) };
  if (store.inPlace) {
    // A service of 0.5.0 may have an archive here. It has no effect, but taking it away would replace the tasks.
    const archives = { follow: layout.archives.deployed("follow", root) };
    const { files, note } = comparedFiles(stored, layout);
    return { archives, files, text: note ? `${place}, ${note}` : place };
  }
  const follow = followedArchive(stored, layout);
  const once = copyOnceArchive(stored, layout);
  const notes = [
    place,
    follow &&
      !follow.files &&
      "the files deployed earlier are kept, since this folder lacks the path or its git repository",
    fileCount(follow) > 0 && `${counted(fileCount(follow), "file")} updated at each deployment`,
    !store.hasData && fileCount(once) > 0 && `${counted(fileCount(once), "file")} copied once`,
    !store.hasData && fileCount(follow) + fileCount(once) === 0 && store.decision !== "copy-once" && "starts empty",
  ];
  return { archives: { follow, once }, files: follow?.files, text: notes.filter(Boolean).join(", ") };
}

/** Reads the files of a path in place that would follow the project in a volume, and those that --follow names. */
function comparedFiles(
  { root, store, isFollowed }: StoredPath,
  layout: FolderLayout,
): { readonly files?: readonly ProjectFile[]; readonly note?: string } {
  const { archives, checkout } = layout;
  const named = namedFiles(root.path, layout);
  const isNamed = (path: string): boolean => named.some((one) => isWithin(one, path));
  const isCompared = (path: string): boolean => isNamed(path) || (isFollowed(path) && !isKept(path, layout));
  if ((checkout.entry(root.path)?.kind ?? "link") === "link" || !isCompared(root.path)) return {};
  // The compared files are recorded as deployed, so a checkout without git must not record its partial list.
  if (lacksGitFor(root, store, layout) && named.length === 0) return {};
  if (!nodeMayRead(store))
    return { note: "not compared with your files: tswarm is not allowed to read that folder on the node" };
  const files = archives.read(root, () => ownEntries(root.path, layout, isCompared));
  // Nodes have no record of such a path, so its files would all count as edited, and restart the tasks.
  const raw = files?.find(({ path }) => hasRawBytes(path));
  if (raw) return { note: `not compared with your files: the name ${shownPath(raw.path)} is not UTF-8` };
  return files ? { files } : { note: "not compared with your files: too large or unreadable" };
}

/** Lists the files in a path that were given to --follow in this run. */
export function namedFiles(path: string, { decisions, checkout }: FolderInput): string[] {
  const isFile = (one: string): boolean => ["file", "link"].includes(checkout.entry(one)?.kind ?? "");
  return [...decisions].flatMap(([one, says]) => (says === "follow" && isWithin(one, path) && isFile(one) ? one : []));
}

export function isKept(path: string, { kept, checkout }: FolderLayout): boolean {
  return kept.some((name) => isWithin(path, pathOfName(name, checkout)));
}

/** Whether the checkout cannot tell which files of a folder are followed. */
function lacksGitFor(root: NamedPath, store: PathStore, { checkout }: FolderLayout): boolean {
  return (
    checkout.entry(root.path)?.kind === "folder" && store.decision !== "follow" && !trackedIn(store.path, checkout)
  );
}

/** Whether the node may read the path, which it does only in directories that could be pinned. */
function nodeMayRead({ inPlace, isFile }: PathStore): boolean {
  return isFile ? systemPathReason(posix.dirname(inPlace!.source)) === undefined : inPlace!.isPinned;
}

function readOnlyContent(root: NamedPath, layout: FolderLayout): PathContent {
  const { path, name } = root;
  const { archives, checkout, issues } = layout;
  const deployed = archives.deployed("readOnly", root);
  const exists = checkout.entry(path) !== undefined;
  // Another checkout may lack what git ignores, such as keys, and must not remove it from the tasks.
  if (deployed && !exists) return { archives: { readOnly: deployed }, text: "missing here, stays as deployed" };
  if (name.startsWith("~") && exists && decisionFor(path, layout) !== "follow") {
    if (deployed) return { archives: { readOnly: deployed }, text: "is not updated, unless you add --follow" };
    issues.questions.push({ path, name, reason: "is in your home folder, not in the project", choices: ["follow"] });
    return { archives: {}, text: "" };
  }
  const readOnly = archives.pack("readOnly", root, ownEntries(path, layout), []);
  const text = exists ? `sent with the release, ${counted(fileCount(readOnly), "file")}` : "missing: an empty folder";
  return { archives: { readOnly }, text };
}

/** Returns the test for the files of a store that follow the project, and for their folders. */
function followedIn(store: PathStore, { checkout, uses }: FolderLayout): (path: string) => boolean {
  const { decision, isFile } = store;
  if (decision === "follow" || (isFile && decision)) return () => decision === "follow";
  const singles = uses
    .flatMap(({ path }) => (isWithin(path, store.path) && checkout.entry(path)) || [])
    .filter(({ kind }) => kind === "file");
  return (path) =>
    singles.some((one) => isWithin(one.path, path)) || (trackedIn(store.path, checkout)?.(path) ?? false);
}

function followedArchive({ root, store, isFollowed }: StoredPath, layout: FolderLayout): Archive | undefined {
  const { archives, checkout, decisions } = layout;
  const deployed = archives.deployed("follow", root);
  const kind = checkout.entry(root.path)?.kind;
  // A checkout without the path or without git must not remove the deployed files.
  const isUnknown = !kind || lacksGitFor(root, store, layout);
  if (deployed && isUnknown && decisions.get(store.path) !== "start-empty") return deployed;
  const blanks = mountPoints(root.path, layout);
  // An empty archive removes the last files that the project had there.
  const isEmptied = deployed && kind === "folder" && !isUnknown;
  if (!(kind && isFollowed(root.path)) && blanks.length === 0 && !isEmptied) return undefined;
  return archives.pack("follow", root, ownEntries(root.path, layout, isFollowed), blanks, store.hasData);
}

function copyOnceArchive({ root, store, isFollowed }: StoredPath, layout: FolderLayout): Archive | undefined {
  const { archives, checkout, facts, issues } = layout;
  const { decision, hasData, isFile } = store;
  const deployed = archives.deployed("once", root);
  const isAsBefore = decision === facts.recorded.paths.find(({ name }) => name === store.name)?.decision;
  // The archive is no longer needed, but removing it from the service would replace the tasks.
  if (deployed && (hasData || isAsBefore)) return deployed;
  const top = checkout.entry(root.path);
  if (!top || (top.kind === "file" && isFollowed(root.path))) return undefined;
  function* others(): Generator<CheckoutEntry> {
    for (const entry of ownEntries(root.path, layout))
      if (entry.kind === "folder" || !isFollowed(entry.path)) yield entry;
  }
  const isMounted = facts.mounted.has(store.volume);
  if (decision === "copy-once") {
    // After a deployment that ended halfway, only a part may have been copied. The node knows which.
    const isDeployed = layout.uses.some(
      ({ path, service }) => isWithin(root.path, path) && facts.live.has(nameOf(service)),
    );
    const isDone =
      hasData && (root.path !== store.path || !isMounted || isDeployed || measureEntries(others()) !== "fits");
    return isDone ? undefined : archives.pack("once", root, others(), []);
  }
  if (hasData || isMounted || decision === "follow" || issues.questions.length > 0) return undefined;
  const owner = layout.ownNodeId ? { uid: top.uid, gid: top.gid } : undefined;
  if (isFile) return archives.pack("once", root, [], [{ ...blank("", true), mode: top.mode, owner }]);
  // Empty folders are copied, since users create them with the modes that let the container write there.
  const folders = (decision ? [top] : [...others()]).filter(({ kind }) => kind === "folder");
  const isOfImage = folders.length === 1 && layout.uses.some(({ path, bound }) => bound && path === root.path);
  return !isOfImage && folders.some(({ path }) => !isFollowed(path))
    ? archives.pack("once", root, folders, [])
    : undefined;
}

function ownEntries(path: string, layout: FolderLayout, includes?: (path: string) => boolean): Iterable<CheckoutEntry> {
  const apart = layout.stores.map((store) => store.path);
  return contentOf(path, apart, layout, includes);
}

/** An engine cannot create the targets of other mounts inside a read-only one. */
function mountPoints(root: string, { stores, hidden, checkout, uses }: FolderLayout): ProjectFile[] {
  if (!uses.some(({ path, mount }) => mount.readonly && isWithin(root, path))) return [];
  const covered = hidden.flatMap((path) => checkout.entry(path) ?? []);
  const inner = [...stores, ...covered.map(({ path, kind }) => ({ path, isFile: kind === "file" }))];
  return inner.flatMap(({ path, isFile }) => (isBelow(path, root) ? blank(posix.relative(root, path), isFile) : []));
}

function blank(path: string, isFile: boolean): ProjectFile {
  return { path, kind: isFile ? "file" : "folder", mode: USUAL_MODE, data: Buffer.alloc(0) };
}

function fileCount(archive: Archive | undefined): number {
  return archive?.files?.filter(({ kind }) => kind !== "folder").length ?? 0;
}
