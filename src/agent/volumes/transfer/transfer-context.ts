/** What both ends of a volume's move, and a restore, work with: the node, a scratch folder, and a runner of scripts. */
import { existsSync, mkdirSync, mkdtempSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { Log } from "../../../log/log.js";
import { directoryOf } from "../../../model/volumes/volume-directories.js";
import { syncFolder } from "../../../security/at-rest/durable-folder.js";
import type { TlsIdentity } from "../../../security/tls/tls-identity.js";
import { quote, SETUP_PATH, syncFoldersLine } from "../../shell.js";
import { storeFolderOf, type Volume, VolumeError } from "../contract.js";
import type { RunScript } from "../directory-volumes.js";
import { type NodeVolumes, TASK_VOLUMES } from "../node-volumes.js";
import { type TransferId, transferKey } from "./move-marks.js";
import type { PeerNetwork } from "./peer-connections.js";
import { type RsyncPlace, trialScript } from "./rsync-scripts.js";
import { ScriptRunner } from "./script-runner.js";

export interface TransferNode {
  readonly nodeId: string;
  readonly stateDir: string;
  /** A folder in memory, with a short path. */
  readonly runDir: string;
  /** Whether the agent is a systemd unit. */
  readonly isUnit: boolean;
  /** Whether moves are refused, because rsync runs as root and talks to a peer that the leader chooses. */
  readonly noHostAccess?: boolean;
  readonly identity: TlsIdentity;
  readonly volumes: NodeVolumes;
  /** Writes the commits that ended containers still hold into the SQLite databases at or below a path. @throws Error */
  readonly completeDatabases?: (path: string) => Promise<void>;
  readonly network: () => PeerNetwork;
  /** Returns the node's tasks, with their states. */
  readonly tasks: () => readonly Task[];
  /** Resolves when the node has the images of a task. */
  readonly fetchImages: (task: Task, signal: AbortSignal) => Promise<void>;
  readonly log: Log;
}

/** Returns the folder in which all transfers of a node work. */
export function transfersFolder(stateDir: string): string {
  return join(stateDir, TASK_VOLUMES, "moves");
}

export class TransferContext {
  readonly key: string;
  readonly scripts: ScriptRunner;
  #folder: string | undefined;

  constructor(
    readonly node: TransferNode,
    readonly id: TransferId,
  ) {
    this.key = transferKey(id);
    const unitFolder = node.isUnit ? join(node.runDir, "moves") : undefined;
    this.scripts = new ScriptRunner({ name: `${node.nodeId.slice(0, 8)}-${this.key}`, unitFolder });
  }

  /** The folder of this transfer, which is created on first use. No other agent process has used it. */
  get folder(): string {
    if (this.#folder === undefined) {
      const parent = transfersFolder(this.node.stateDir);
      mkdirSync(parent, { recursive: true, mode: 0o700 });
      this.#folder = mkdtempSync(join(parent, `${this.key}-`));
      mkdirSync(join(this.#folder, "root"));
    }
    return this.#folder;
  }

  async removeFolder(): Promise<void> {
    if (this.#folder !== undefined) await rm(this.#folder, { recursive: true, force: true });
    this.#folder = undefined;
  }

  placeOf({ mountpoint }: Volume): RsyncPlace {
    return { data: mountpoint, root: join(this.folder, "root") };
  }

  /** Looks up a volume. @returns undefined when there is none @throws VolumeError when that is not known */
  async find(name: string): Promise<Volume | undefined> {
    if (directoryOf(name) !== undefined) {
      const found = await this.node.volumes.directories.find(name);
      return found === "vacant" ? undefined : found;
    }
    const { volumes, problem } = await this.node.volumes.list(name);
    if (problem !== undefined) throw new VolumeError(problem, "away");
    return volumes[0];
  }

  /** Whether this move may still remove or rename the volume on this node. */
  get hasClaim(): boolean {
    return this.node.volumes.claims.has(this.id.volume, this.id.moveId);
  }

  async claim(): Promise<void> {
    await this.node.volumes.claims.add(this.id.volume, this.id.moveId);
  }

  async endClaim(): Promise<void> {
    await this.node.volumes.claims.end(this.id.volume, this.id.moveId);
  }

  /** Checks that rsync is installed, and can be confined to a volume. @throws VolumeError */
  async checkRsync(volume: Volume, signal: AbortSignal): Promise<void> {
    if (!SETUP_PATH.split(":").some((folder) => existsSync(join(folder, "rsync")))) {
      throw new VolumeError("rsync is not installed; install the package rsync on this node", "refused");
    }
    await this.scripts.check("run rsync", { text: trialScript(this.placeOf(volume)), isPrivileged: true }, signal);
  }

  /** Writes the file system of a path to its disk. @throws VolumeError */
  async sync(path: string, signal: AbortSignal): Promise<void> {
    await this.scripts.check(`write volume ${this.id.volume} to the disk`, { text: `sync -f ${quote(path)}` }, signal);
  }

  /** Creates a plain volume to fill. @throws VolumeError */
  create(name: string, labels: Record<string, string>, signal: AbortSignal): Promise<Volume> {
    const { volumes } = this.node;
    const path = directoryOf(name);
    if (path === undefined) return volumes.createGuarded(this.key, name, labels);
    return volumes.directories.make(name, labels, this.#asRoot(`create ${path}`, signal));
  }

  /** Deletes a volume that {@link create} has made, durably. @throws VolumeError */
  async erase({ name, mountpoint }: Volume, signal: AbortSignal): Promise<void> {
    const { volumes } = this.node;
    if (directoryOf(name) !== undefined)
      return volumes.directories.erase(name, this.#asRoot(`remove ${mountpoint}`, signal));
    await volumes.remove(name);
    await syncFolder(storeFolderOf(mountpoint));
  }

  /** Renames a volume within its store; see {@link NodeVolumes.rename}. */
  async rename(from: string, to: string, labels: Record<string, string>, signal: AbortSignal): Promise<void> {
    const run = this.#asRoot(`rename volume ${from} to ${to}`, signal);
    if (directoryOf(from) !== undefined) return this.node.volumes.directories.rename(from, to, labels, run);
    await this.node.volumes.rename(from, to, labels, async (source, target) => {
      const sync = syncFoldersLine(join(source, ".."), join(target, ".."));
      await run(`mv -T -- ${quote(source)} ${quote(target)}\n${sync}`);
    });
  }

  /** Makes a file of a staged directory the transfer's volume, which must not exist. @throws VolumeError */
  async takeOut(staging: Volume, file: string, oldCopyName: string, signal: AbortSignal): Promise<void> {
    const { volume } = this.id;
    const { directories } = this.node.volumes;
    const run = this.#asRoot(`put ${directoryOf(volume)} in place`, signal);
    await directories.putSideFilesAside(volume, oldCopyName, run);
    await directories.takeOut(staging, file, volume, run);
  }

  #asRoot(what: string, signal: AbortSignal): RunScript {
    return (text) => this.scripts.check(what, { text, isPrivileged: true }, signal);
  }
}
