/** Decides the owners and modes of the files that are sent. Ids are taken only from a node, never from a laptop. */
import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { FileOwner } from "../../api/generated/tswarm/v1/compose_projects.js";
import type { PathsRecord, RecordedOwners } from "../../api/generated/tswarm/v1/stack_records.js";
import { isPrivate, notableOwners, withOwners } from "../../model/stacks/file-owners.js";
import type { ProjectFile } from "../../model/stacks/project-files-archive.js";
import type { CheckoutEntry } from "./checkout.js";
import { type FolderOnNode, onNodeText } from "./facts.js";
import type { PathLine } from "./mount-edits.js";
import type { FolderInput } from "./path-stores.js";
import { takeoverDifferences } from "./takeover-differences.js";

export const OWNERS_FLAG = "--take-owners";

/** The limit on the recorded owners of each mounted path, since the stack's record has a limit. */
const MAX_KEPT = 1000;
const MAX_NAMED = 5;

/** A mounted path, or the file of a secret or config. */
export interface SentPath {
  readonly name: string;
  /** Under which its owners are remembered. What is sent only once has none. */
  readonly key: string | undefined;
  /** With the mounted path first. */
  readonly entries: readonly CheckoutEntry[];
  /** Whether it was deployed before. If it had no owners then, it gets none, which would replace the tasks. */
  readonly isDeployed: boolean;
  /** The path on the node that a container of Compose mounts. */
  readonly source: string | undefined;
}

export class OwnerPlanner {
  readonly lines: PathLine[] = [];
  readonly warnings: string[] = [];
  readonly #project: FolderInput;
  readonly #kept: Map<string, RecordedOwners>;

  constructor(project: FolderInput) {
    this.#project = project;
    this.#kept = new Map(Object.entries(project.facts.recorded.owners));
  }

  get recorded(): Pick<PathsRecord, "owners"> {
    return { owners: Object.fromEntries(this.#kept) };
  }

  /** Gives the files of an archive their owners, and names the private ones that get none. */
  give(sent: SentPath, files: readonly ProjectFile[]): ProjectFile[] {
    const given = withOwners(files, this.find(sent));
    const nameOf = ({ path }: ProjectFile): string => (path ? `${sent.name}/${path}` : sent.name);
    const hidden = given.filter(isPrivate);
    const unowned = hidden.filter(({ owner }) => !owner);
    for (const file of unowned.slice(0, MAX_NAMED)) {
      const readers = file.mode & 0o040 ? "owner and group" : "owner";
      this.lines.push([
        nameOf(file),
        `is readable only by its ${readers}, so the deployed copy will be owned by the container's user`,
      ]);
    }
    if (unowned.length > MAX_NAMED)
      this.lines.push([sent.name, `the same goes for ${unowned.length - MAX_NAMED} more`]);
    return given;
  }

  /** Returns the owners that a path was deployed with. */
  recordedFor(key: string): readonly FileOwner[] {
    return this.#kept.get(key)?.files ?? [];
  }

  /** @returns see {@link notableOwners}; empty for files that come from no node */
  find({ name, key, entries, isDeployed, source }: SentPath): readonly FileOwner[] {
    const { checkout, facts, ownNodeId, inPlace, takesOwners } = this.#project;
    const before = this.#kept.get(key ?? "");
    const own = notableOwners(
      entries.map(({ path, kind, uid, gid, mode }) => {
        return { path: posix.relative(entries[0]!.path, path), uid, gid, mode, isLink: kind === "link" };
      }),
    );
    const isHere = ({ nodeId, directory }: FolderOnNode): boolean =>
      nodeId === ownNodeId && checkout.real(directory) === checkout.directory;
    const keep = ({ nodeId, directory }: FolderOnNode, files: readonly FileOwner[]): readonly FileOwner[] => {
      if (key === undefined || files.length === 0) return files;
      this.#kept.set(key, { nodeId, directory, files: files.slice(0, MAX_KEPT) });
      if (files.length > MAX_KEPT) {
        this.warnings.push(
          `${name} has more than ${MAX_KEPT} files that are private or have their own owner; a deployment from another folder would lose some of these owners and permissions; deploy only from ${directory}${onNodeText(facts, nodeId)}`,
        );
      }
      return files;
    };
    if (inPlace && !isHere(inPlace)) this.warnings.push(...takeoverDifferences(name, entries, source, this.#project));
    if (inPlace && source !== undefined && !takesOwners) {
      const files = isHere(inPlace) ? own : inPlace.mounted?.get(source)?.files;
      if (files) return keep(inPlace, files);
      this.warnings.push(
        `the owners of ${name}${onNodeText(facts, inPlace.nodeId)} cannot be read, so the files lose their owners; to keep the owners, deploy from ${inPlace.directory} on that node`,
      );
    } else if (ownNodeId && (takesOwners || (before ? isHere(before) : !isDeployed))) {
      return keep({ nodeId: ownNodeId, directory: checkout.directory }, own);
    }
    const kept = this.recordedFor(key ?? "");
    if (ownNodeId && own.some((one) => isPrivate(one) && !kept.some((other) => isDeepStrictEqual(one, other)))) {
      const origin = before ? `of ${before.directory}${onNodeText(facts, before.nodeId)}` : "that it was deployed with";
      this.lines.push([
        name,
        `keeps the file owners (user and group IDs) ${origin}; to use the owners of the files in this folder, add ${OWNERS_FLAG}`,
      ]);
    }
    return kept;
  }
}
