/** Packs the files that a project sends to the nodes into archives, which are stored as secrets, within size limits. */

import { posix } from "node:path";
import { SecretSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { SecretReference } from "../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../async/attempt.js";
import { partsOf, partTarget } from "../../model/stacks/project-files.js";
import { ArchiveError, checkLimits, type ProjectFile, packFiles } from "../../model/stacks/project-files-archive.js";
import { shownPath } from "../../model/text/file-names.js";
import { containerOf } from "../../model/workload.js";
import { STACK_LABEL } from "../../rollout/stack.js";
import type { CheckoutEntry } from "./checkout.js";
import { filesWithClientKeys } from "./client-keys.js";
import { type ArchiveRole, archiveId, partName } from "./names.js";
import type { OwnerPlanner } from "./owners.js";
import { type FolderInput, measureEntries, trackedIn } from "./path-stores.js";

export interface Archive {
  readonly id: string;
  readonly references: readonly SecretReference[];
  /** Absent for one that stays as it was deployed. */
  readonly files?: readonly ProjectFile[];
}

export interface NamedPath {
  readonly path: string;
  readonly name: string;
}

const GROUP_WRITES = 0o020;
const ALL_WRITE = 0o002;

export class Archives {
  readonly secrets: SecretSpec[] = [];
  readonly #project: FolderInput;
  readonly #obstacles: string[];
  readonly #owners: OwnerPlanner;
  #total = { count: 0, bytes: 0 };

  constructor(project: FolderInput, obstacles: string[], owners: OwnerPlanner) {
    this.#owners = owners;
    this.#project = project;
    this.#obstacles = obstacles;
  }

  /** Returns the archive that the stack's services have now. */
  deployed(role: ArchiveRole, { name }: NamedPath): Archive | undefined {
    const id = archiveId(role, name);
    const references = [...this.#project.facts.live.values()]
      .map(({ task }) => partsOf(id, containerOf(task)?.secrets ?? []))
      .find((parts) => parts.length > 0);
    return references && { id, references };
  }

  /**
   * @param blanks empty files and folders to add
   * @param isUsed whether its volume has data
   * @returns undefined after it has added an obstacle
   */
  pack(
    role: ArchiveRole,
    root: NamedPath,
    entries: Iterable<CheckoutEntry>,
    blanks: readonly ProjectFile[],
    isUsed = false,
  ): Archive | undefined {
    const { stack, uses, inPlace } = this.#project;
    const id = archiveId(role, root.name);
    try {
      const listed = this.#withinLimits(entries);
      const sent = {
        name: root.name,
        key: role === "once" ? undefined : id,
        entries: listed,
        isDeployed: role !== "once" && (isUsed || this.deployed(role, root) !== undefined),
        source: uses
          .map(({ path, service, mount }) =>
            path === root.path ? inPlace?.sourceOf?.(service.name, mount.target) : "",
          )
          .find(Boolean),
      };
      const read = listed.map((entry) => this.#read(entry, root));
      const files = [...blanks, ...(read.length > 0 ? this.#owners.give(sent, read) : [])];
      const references = packFiles(files).map(({ key, data }): SecretReference => {
        const name = partName(stack, root.name, id, key);
        const annotations = { name, labels: { [STACK_LABEL]: stack } };
        this.secrets.push(SecretSpec.fromPartial({ annotations, data: Buffer.from(data) }));
        const value = { name: partTarget(id, key), uid: "0", gid: "0", mode: 0o400 };
        return { secretId: "", secretName: name, target: { $case: "file", value } };
      });
      this.#refuseClientKeys(role, root, { id, references, files });
      return { id, references, files };
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      const advice =
        role === "once"
          ? `add --start-empty ${root.name} and copy the files with "tsctl cp" afterwards, or deploy from a node that has the files`
          : "mount fewer files, put the files into the image, or mount an absolute path of a node";
      this.#obstacles.push(`cannot send ${root.name}, because the project's mounted files ${error.message}; ${advice}`);
      return undefined;
    }
  }

  /** Reads files that are only compared. @returns undefined if they are too many, or cannot be read */
  read(root: NamedPath, entries: () => Iterable<CheckoutEntry>): readonly ProjectFile[] | undefined {
    if (measureEntries(entries()) === "unfit") return undefined;
    return attempt(() => Array.from(entries(), (entry) => this.#read(entry, root)), ArchiveError);
  }

  /** A file that is mounted by its own name is meant for the tasks, and an archive that is deployed already gives them nothing new. */
  #refuseClientKeys(role: ArchiveRole, root: NamedPath, { references, files = [] }: Archive): void {
    const deployed = new Set(this.deployed(role, root)?.references.map(({ secretName }) => secretName));
    if (references.every(({ secretName }) => deployed.has(secretName))) return;
    for (const path of filesWithClientKeys(files).filter((one) => one !== "")) {
      this.#obstacles.push(
        `cannot send ${root.name}, because its file ${shownPath(path)} contains the key of a client certificate; move the file out of that folder; if the service needs the key, give it the file as a secret`,
      );
    }
  }

  /** Refuses before any file is read. @throws ArchiveError */
  #withinLimits(entries: Iterable<CheckoutEntry>): CheckoutEntry[] {
    let { count, bytes } = this.#total;
    const listed = Array.from(entries, (entry) => {
      bytes += entry.size;
      checkLimits(++count, bytes);
      return entry;
    });
    this.#total = { count, bytes };
    return listed;
  }

  /** @throws ArchiveError */
  #read(entry: CheckoutEntry, root: NamedPath): ProjectFile {
    const { checkout } = this.#project;
    const { kind, mode } = entry;
    const path = posix.relative(root.path, entry.path);
    const data = kind === "folder" ? Buffer.alloc(0) : checkout.read(entry);
    if (!data || kind === "unreadable" || kind === "special") {
      throw new ArchiveError(`include ${shownPath(path) || root.name}, which you have no permission to read`);
    }
    // Git leaves this bit to each user's umask. It is dropped, so that all checkouts give the same archive.
    const isOfUmask =
      (mode & (GROUP_WRITES | ALL_WRITE)) === GROUP_WRITES && trackedIn(root.path, checkout)?.(entry.path);
    return { path, kind, mode: isOfUmask ? mode & ~GROUP_WRITES : mode, data };
  }
}
