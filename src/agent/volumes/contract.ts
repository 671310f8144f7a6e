/** The interface of a store of volumes: Docker's engine, or the node's own folder. test/agent/volumes tests both. */
import { join } from "node:path";
import type { KnownReason } from "../../model/status/failure-reasons.js";
import type { VolumeDefinition } from "../../model/volumes/volume-use.js";
import { TaskError } from "../runtime/contract.js";

export interface VolumeDraft extends VolumeDefinition {
  /** The name of the volume; when empty, one is chosen. */
  readonly name: string;
}

export interface Volume extends VolumeDraft {
  /** The path of the volume's data on this host. */
  readonly mountpoint: string;
  /** The time of creation, in milliseconds since 1970. */
  readonly createdMs: number;
  /** The tasks and containers that use the volume. */
  readonly users: readonly string[];
  /** Set for a single file of the host, which is then the mountpoint. */
  readonly isFile?: true;
}

/** A task for which volumes are held ready. */
export interface VolumeUser {
  readonly taskId: string;
  /** The name that is shown to people, such as "web.1.k3…". */
  readonly name: string;
}

/** A container or a task that refers to a volume, whether it runs or not. */
export interface VolumeReference {
  readonly name: string;
  /** Undefined for a container that belongs to no task of this node. */
  readonly taskId: string | undefined;
  /** Whether it is a running container, other than one that only holds the volume for a process. */
  readonly isRunning: boolean;
}

/** Renames a folder durably, in place of an empty one. */
export type RenameFolder = (from: string, to: string) => Promise<void>;

export interface VolumeStore {
  /** Creates a volume, unless it exists: then it stays as it is. @throws VolumeError */
  create(draft: VolumeDraft): Promise<Volume>;
  /** Lists the volumes. @param name lists only this one. @throws VolumeError */
  list(name?: string): Promise<readonly Volume[]>;
  /** Removes the volume with its data. @throws VolumeError: "missing", "used" */
  remove(name: string): Promise<void>;
  /**
   * Holds volumes ready for a task, until {@link release}; repeated calls return the same ones. Missing volumes are created; one
   * without a name belongs to the task, and is removed with it.
   * @returns their folders on this host, in the same order
   * @throws VolumeError
   */
  hold(user: VolumeUser, drafts: readonly VolumeDraft[]): Promise<readonly string[]>;
  /** Releases the volumes of a task that has ended, or never began. @throws VolumeError */
  release(taskId: string): Promise<void>;
}

export type VolumeProblem =
  /** There is no such volume. */
  | "missing"
  /** The volume is in use. */
  | "used"
  /** Such a volume is impossible, here or anywhere. */
  | "refused"
  /** The engine is unavailable: the same request may succeed later. */
  | "away";

export class VolumeError extends Error {
  override readonly name = "VolumeError";
  constructor(
    message: string,
    readonly problem: VolumeProblem,
    readonly known?: KnownReason,
  ) {
    super(message);
  }
}

/** Converts a store's error to one that names the task and says whether a retry can help. @throws TaskError */
export async function forTask<Result>(label: string, work: Promise<Result>): Promise<Result> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof VolumeError)) throw error;
    throw new TaskError(`${label}: ${error.message}`, error.problem !== "away", error.known);
  }
}

export const LOCAL_DRIVER = "local";

/** Returns the folder in which a plain volume's name is an entry. Both stores keep the data in NAME/_data. */
export const storeFolderOf = (mountpoint: string) => join(mountpoint, "../..");

/** Returns the error for a missing volume. The text is Docker's, because clients match on it. */
export const noSuchVolume = (name: string) => new VolumeError(`get ${name}: no such volume`, "missing");
/** Returns the error for a volume that is in use. The text is Docker's, because clients match on it. */
export const volumeInUse = (name: string, users: readonly string[]) =>
  new VolumeError(`remove ${name}: volume is in use - [${users.join(", ")}]`, "used");
