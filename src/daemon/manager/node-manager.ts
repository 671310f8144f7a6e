/** Runs the manager of a node while the cluster wants one there: its folders, its process, and the service that the daemon offers to it. */

import { rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { LocalTasks } from "../../agent/access/local-tasks.js";
import { InitClusterRequest } from "../../api/generated/tswarm/v1/node.js";
import { DEFAULT_LOG_LEVEL, logLevelFile } from "../../log/level.js";
import type { Log } from "../../log/log.js";
import type { LocalSockets } from "../../model/nodes/local-sockets.js";
import type { IssuedCertificate } from "../identity/renew-certificate.js";
import { type LocalServer, serveLocally } from "../local-api/local-server.js";
import type { ManagerStart } from "../node/start-plan.js";
import type { RunFlags } from "../options.js";
import type { StateDirectory } from "../state/state-directory.js";
import { linkedSocket } from "./linked-socket.js";
import { ManagerClient } from "./manager-client.js";
import { MANAGER_PROGRAM } from "./manager-process.js";
import { type ManagerRunner, managerFlags } from "./manager-runner.js";
import { ManagerSupervisor } from "./manager-supervisor.js";
import { managerSupportService } from "./manager-support.js";
import { ENABLED_FILE, ManagerUnit } from "./manager-unit.js";
import {
  allowTraversal,
  DEFAULT_MANAGER_USER,
  ensureOwnedFolder,
  inaccessibleAncestor,
  type ManagerUser,
  ManagerUserError,
  writeOwnedFile,
} from "./manager-user.js";

/** The parts of the daemon that a node and its manager are created with, whichever cluster the node enters. */
export interface NodeContext {
  readonly state: StateDirectory;
  readonly flags: RunFlags;
  readonly sockets: LocalSockets;
  /** The user that the manager runs as; undefined for this process's own user. */
  readonly managerUser: ManagerUser | undefined;
  readonly log: Log;
  /** The log for the lines that the manager writes. */
  readonly managerLog: Log;
  /** Called when the agent cannot continue. */
  readonly onFailure: (reason: string) => void;
}

export interface NodeManagerOptions extends NodeContext {
  readonly nodeId: string;
  readonly listenAddress: () => string;
  readonly advertiseAddress: () => string;
  readonly dataPathPort: () => number;
  /** Returns the options for a restart, without one-time actions such as bootstrapping. */
  readonly restart: () => ManagerStart;
  /** Requests a manager's certificate for this node, with the agent's identity. @throws StatusError */
  readonly issue: (csr: Buffer) => Promise<IssuedCertificate>;
  readonly tasks?: () => LocalTasks | undefined;
  /** Called when the manager begins or ceases to serve other nodes. */
  readonly onOpen: (isOpen: boolean) => void;
  /** Called when the manager was removed from the cluster's managers. */
  readonly onRemoved: () => void;
}

/** The mode of the manager's state folder, which holds keys and so is private to its user. */
const STATE_MODE = 0o700;
/** The mode of the control socket's folder, which the manager's group may enter too. */
const RUNTIME_MODE = 0o750;
/** The mode of the files that the daemon writes for the manager. The bootstrap file may contain the key of a root CA. */
const FILE_MODE = 0o600;
const BOOTSTRAP_FILE = "bootstrap";
/** The poll interval while the manager is locked: short enough that the agent follows an unlock without a noticeable delay. */
const UNLOCKED_POLL_MS = 300;

export class NodeManager {
  readonly client: ManagerClient;
  readonly #options: NodeManagerOptions;
  readonly #runner: ManagerRunner;
  #support: LocalServer | undefined;
  #serving = new AbortController();
  #hasWarnedOfRoot = false;
  /** The path of the control socket on which the manager listens. */
  #controlSocket: string;

  constructor(options: NodeManagerOptions) {
    const { flags, managerUser, sockets, state, log, managerLog } = options;
    this.#options = options;
    this.#controlSocket = sockets.control;
    this.client = new ManagerClient(sockets.control);
    this.#serving.abort();
    const common = {
      flags: (start: ManagerStart) => this.#flags(start),
      restart: options.restart,
      onServing: (serving: boolean) => this.#onServing(serving),
      onRemoved: () => options.onRemoved(),
      log,
    };
    this.#runner = flags.managerUnit
      ? new ManagerUnit({
          ...common,
          unit: flags.managerUnit,
          folder: state.managerPath,
          user: managerUser,
          look: () => this.client.condition(),
          untilGone: (signal) => this.client.untilDisconnected(signal),
        })
      : new ManagerSupervisor({
          ...common,
          program: MANAGER_PROGRAM,
          ...(managerUser ? { user: managerUser } : {}),
          managerLog,
        });
  }

  /** Whether the manager's control socket answers. */
  get isServing(): boolean {
    return !this.#serving.signal.aborted;
  }

  /** Whether the manager runs or is meant to run. */
  get isKept(): boolean {
    return this.#runner.isKept;
  }

  /** Creates the manager's folders, and starts the service that the daemon offers to it. @throws Error with a message of one line */
  async prepare(): Promise<void> {
    const { state, sockets, managerUser, issue, tasks, log } = this.#options;
    for (const path of [MANAGER_PROGRAM, process.execPath]) {
      const closed = inaccessibleAncestor(path, managerUser);
      if (closed === undefined) continue;
      throw new ManagerUserError(
        `the manager's user ${managerUser?.name} has no permission to access ${closed}, which contains ${path}; install that program elsewhere, or run "chmod o+x ${closed}"`,
      );
    }
    const folder = dirname(sockets.control);
    // A new state directory is closed to others, and may hold the socket, as with swarmd.
    if (`${folder}/`.startsWith(`${state.path}/`)) allowTraversal(state.path, managerUser);
    // Only a folder of the manager's own is given to its user; any other folder keeps its owner.
    if (dirname(sockets.node) !== folder) ensureOwnedFolder(folder, managerUser, RUNTIME_MODE);
    else this.#controlSocket = linkedSocket(sockets.control, managerUser);
    this.#support ??= await serveLocally(sockets.support, [managerSupportService(issue, log, tasks)], managerUser, log);
  }

  /**
   * Starts the manager.
   * @param bootstrap describes the cluster that the manager is to initialize
   * @throws Error with the manager's own error message when it does not come up
   */
  async begin(start: ManagerStart, bootstrap?: InitClusterRequest): Promise<void> {
    this.#prepareStateFolder();
    if (!bootstrap) return this.#runner.begin(start);
    const { state, managerUser } = this.#options;
    const file = join(state.managerPath, BOOTSTRAP_FILE);
    writeOwnedFile(file, InitClusterRequest.encode(bootstrap).finish(), managerUser, FILE_MODE);
    try {
      await this.#runner.begin({ ...start, bootstrap: file });
    } finally {
      rmSync(file, { force: true });
    }
  }

  /** Starts the manager on a node that becomes one while it runs. Failures are retried. */
  promote(start: ManagerStart): void {
    this.#prepareStateFolder();
    this.#runner.promote(start);
  }

  /** Tells the manager that this node is reached at another address from now on. */
  async addressChanged(): Promise<void> {
    this.#runner.flagsChanged();
    if (this.isServing) await this.#sendAddress();
  }

  /** Stops the manager. Resolves when it has exited and will not be restarted. */
  async stop(): Promise<void> {
    await this.#runner.stop();
  }

  /** Releases the manager when the daemon exits. */
  async release(): Promise<void> {
    await this.#runner.release();
    this.#serving.abort();
    await this.#support?.close();
    this.#support = undefined;
  }

  /** Removes the manager's state, including its certificates. */
  dropState(): void {
    this.#options.state.dropManager();
  }

  #prepareStateFolder(): void {
    const { state, managerUser, flags, log } = this.#options;
    if (!managerUser && !this.#hasWarnedOfRoot) {
      this.#hasWarnedOfRoot = true;
      log(
        `the manager runs as root; to run it unprivileged, create the user ${DEFAULT_MANAGER_USER} or set --manager-user`,
      );
    }
    allowTraversal(state.path, managerUser);
    ensureOwnedFolder(state.managerPath, managerUser, STATE_MODE);
    const levelFile = logLevelFile(state.managerPath);
    if (flags.logLevel === DEFAULT_LOG_LEVEL) rmSync(levelFile, { force: true });
    else writeOwnedFile(levelFile, `${flags.logLevel}\n`, managerUser, FILE_MODE);
  }

  #flags(start: ManagerStart): readonly string[] {
    const { nodeId, state, sockets, listenAddress, advertiseAddress, dataPathPort, flags } = this.#options;
    return managerFlags(
      {
        nodeId,
        stateDir: state.managerPath,
        sockets: { ...sockets, control: this.#controlSocket },
        listenAddress: listenAddress(),
        advertiseAddress: advertiseAddress(),
        dataPathPort: dataPathPort(),
        heartbeatPeriodMs: flags.heartbeatPeriodMs,
        election: flags.election,
        ...(flags.managerUnit ? { enabledFile: join(state.managerPath, ENABLED_FILE) } : {}),
      },
      start,
    );
  }

  #onServing(serving: boolean): void {
    this.#serving.abort();
    if (!serving) {
      this.#options.onOpen(false);
      return;
    }
    this.#serving = new AbortController();
    void this.#untilUnlocked(this.#serving.signal);
  }

  async #sendAddress(): Promise<void> {
    const { advertiseAddress, log } = this.#options;
    try {
      await this.client.setAddress(advertiseAddress());
    } catch (error) {
      log(`cannot update the manager's address to ${advertiseAddress()}: ${(error as Error).message}`, "warning");
    }
  }

  /** Waits until the manager is unlocked, since a locked manager does not listen for nodes. */
  async #untilUnlocked(signal: AbortSignal): Promise<void> {
    for (;;) {
      const condition = await this.client.condition();
      if (signal.aborted) return;
      if (condition === "running") {
        // The manager may have been started before the address changed.
        await this.#sendAddress();
        if (!signal.aborted) this.#options.onOpen(true);
        return;
      }
      await sleep(UNLOCKED_POLL_MS, undefined, { ref: false });
    }
  }
}
