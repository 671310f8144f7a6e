/**
 * Provides what a task's container needs from the host: its resolv.conf, hosts and hostname, its secrets and configs, and the path of its
 * network namespace. All of this is in the node's folder in memory, so it outlives the agent and is lost after a reboot, like the container's
 * processes. The files are written synchronously, because going through another thread costs many times the work itself.
 */
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import type { ContainerSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { readIfExists, unlessMissing } from "../../host/missing-file.js";
import { jsonOf } from "../../model/text/decode.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import type { PayloadFile, TaskSandbox } from "../runtime/contract.js";
import { type ContainerMount, HOST_ROOT, type RootIds } from "./engine-types.js";
import { VARIABLES_SUFFIX, variablesScript } from "./runtime-script.js";

/** Files for name resolution that the engine would otherwise write from its own view of the container's network. */
const NAME_FILES = ["resolv.conf", "hosts", "hostname"];
/**
 * The folder of symbolic links, one for each container that is about to start, named by the container's id. A link points to a file in the
 * task's folder that holds the path of its network namespace. The OCI runtime removes the link: each start needs its own, so that nobody
 * else starts a container whose task is over. A link is never incomplete, even if the agent is killed.
 */
const SANDBOXES = "sandboxes";
const TASKS = "containers";
/** The file in the task's folder that holds the path of its network namespace. */
const NETWORK = "network";
/** The empty file in the task's folder that exists once the engine has been asked to start the container. */
const STARTED = "started";
/** The file in the task's folder by which the OCI runtime adds the variables from secrets. It has a link in SANDBOXES too. */
const VARIABLES = "variables";
/** The file in the task's folder with the engine's warning at the container's creation, which the engine does not repeat for a later agent. */
const WARNING = "warning";
/** The file in the task's folder with its {@link ProcessRecord}. */
const PROCESS = "process";

/** The first process of a container. Its start time tells it from a later process with the same id. */
export interface ProcessRecord {
  readonly containerId: string;
  readonly pid: number;
  readonly startTicks: number;
}

export function sandboxesFolder(runDir: string): string {
  return join(runDir, SANDBOXES);
}

export class ContainerFiles {
  readonly runDir: string;
  readonly #folder: string;
  readonly #firstTaskId: () => string;

  /** @param firstTaskId returns the task for which the container was created, since it mounts the files of that one's folder */
  constructor(runDir: string, taskId: string, firstTaskId: () => string = () => taskId) {
    this.runDir = runDir;
    this.#firstTaskId = firstTaskId;
    this.#folder = join(runDir, TASKS, taskId);
  }

  /** Ids of all tasks that have files here. */
  static async list(runDir: string): Promise<readonly string[]> {
    return namesIn(join(runDir, TASKS));
  }

  /** Whether any task but this one has files here. */
  static areAny(runDir: string, exceptTaskId: string): boolean {
    const folder = join(runDir, TASKS);
    return existsSync(folder) && readdirSync(folder).some((name) => name !== exceptTaskId);
  }

  /** The folder that lists the further commands that run in the container. */
  get commandsFolder(): string {
    return join(this.#folder, "commands");
  }

  /** For a sidecar this becomes a symbolic link to its owner's file, which need not exist when the container is created. */
  get resolvConfPath(): string {
    return join(this.#mounted, "resolv.conf");
  }

  /** Returns the path of a file for name resolution, such as "hosts"; undefined for a task without a sandbox. */
  nameFile(name: string): string | undefined {
    const path = join(this.#mounted, name);
    return existsSync(path) ? path : undefined;
  }

  /** Whether more secrets and configs than these were written. */
  hasMoreThan(payloads: readonly PayloadFile[]): boolean {
    return existsSync(this.#payload(payloads.length));
  }

  areThere(): boolean {
    return existsSync(this.#folder);
  }

  makeFolder(): void {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
  }

  /** Whether any agent may have started the container. After a reboot nothing is known, so it may have. */
  mayHaveStarted(): boolean {
    return !this.areThere() || this.wasStarted();
  }

  /** Whether an agent has asked for the start since the host's boot. */
  wasStarted(): boolean {
    return existsSync(join(this.#folder, STARTED));
  }

  setStarted(isStarted: boolean): void {
    if (isStarted) writeFileSync(join(this.#folder, STARTED), "");
    else rmSync(join(this.#folder, STARTED), { force: true });
  }

  keepProcess(record: ProcessRecord): void {
    // Without the folder or without space, the next agent has to ask the engine.
    unlessMissing(() => writeFileSync(join(this.#folder, PROCESS), JSON.stringify(record)), "ENOSPC");
  }

  process(): ProcessRecord | undefined {
    return jsonOf(readIfExists(join(this.#folder, PROCESS)) ?? "") as ProcessRecord | undefined;
  }

  keepWarning(text: string): void {
    writeFileSync(join(this.#folder, WARNING), text);
  }

  warning(): string | undefined {
    const path = join(this.#folder, WARNING);
    return existsSync(path) ? readFileSync(path, "utf8") : undefined;
  }

  /**
   * Creates every file that will be mounted into the container, because the engine refuses to mount missing files.
   * @param root the ids on the host of the container's root, from which those of its other users count
   * @param variables the environment variables that the engine must not see
   */
  async make(
    payloads: readonly PayloadFile[],
    data: readonly Uint8Array[],
    hasSandbox: boolean,
    root: RootIds = HOST_ROOT,
    variables: ReadonlyMap<string, string> = new Map(),
  ): Promise<void> {
    this.makeFolder();
    mkdirSync(this.#mounted, { recursive: true, mode: 0o700 });
    if (variables.size > 0) writeFileSync(join(this.#folder, VARIABLES), variablesScript(variables), { mode: 0o600 });
    if (hasSandbox) {
      // A sidecar that is prepared again must not empty its owner's file.
      unlessMissing(() => unlinkSync(this.resolvConfPath));
      for (const path of NAME_FILES.map((name) => join(this.#mounted, name))) {
        writeFileSync(path, "", { mode: 0o644 });
        if (root !== HOST_ROOT) chownSync(path, root.uid, root.gid);
      }
    }
    for (const [at, { uid, gid, mode }] of payloads.entries()) {
      const path = this.#payload(at);
      rmSync(path, { force: true });
      writeFileSync(path, data[at]!, { mode: 0o600 });
      chownSync(path, root.uid + uid, root.gid + gid);
      chmodSync(path, mode);
    }
  }

  /** As in Docker, a mount, secret or config of the service takes the place of a file for name resolution. */
  mounts(
    payloads: readonly PayloadFile[],
    hasSandbox: boolean,
    spec?: ContainerSpec,
    withHostname = false,
  ): readonly ContainerMount[] {
    const given = payloads.map(({ folder, target }, at) =>
      bindMount(this.#payload(at), join(target.startsWith("/") ? "/" : folder, target), true),
    );
    const taken = [
      ...given.map(({ Target }) => Target),
      ...(spec?.mounts ?? []).map(({ target }) => cleanPath(target)),
    ];
    const names = NAME_FILES.filter((name) => hasSandbox && (withHostname || name !== "hostname")).map((name) =>
      bindMount(join(this.#mounted, name), `/etc/${name}`, name === "hostname" && spec?.readOnly === true),
    );
    return [...names.filter(({ Target }) => !taken.includes(Target)), ...given];
  }

  /** Fills in what is known once the sandbox exists. The files are written in place, because the container keeps their inodes. */
  async join(containerId: string, sandbox: TaskSandbox): Promise<void> {
    const { namespacePath, resolvConf, ownerResolvConf, hosts, hostname } = sandbox;
    const folder = sandboxesFolder(this.runDir);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    if (ownerResolvConf === undefined) writeFileSync(this.resolvConfPath, resolvConf);
    else {
      unlessMissing(() => unlinkSync(this.resolvConfPath));
      symlinkSync(ownerResolvConf, this.resolvConfPath);
    }
    writeFileSync(join(this.#mounted, "hosts"), hosts);
    writeFileSync(join(this.#mounted, "hostname"), `${hostname}\n`);
    writeFileSync(join(this.#folder, NETWORK), `${namespacePath}\n`, { mode: 0o600 });
    // An earlier attempt may have left a link.
    rmSync(join(folder, containerId), { force: true });
    symlinkSync(join(this.#folder, NETWORK), join(folder, containerId));
  }

  /**
   * Moves the file "hosts" to a path with the container's id, as the engine's own would have. Tools such as nginx-proxy
   * find their container by that path in /proc/self/mountinfo. It has to come before {@link join}.
   */
  showId(containerId: string): void {
    const hosts = join(this.#mounted, "hosts");
    const moved = join(this.#mounted, TASKS, containerId, "hosts");
    const present = realpathSync(hosts);
    mkdirSync(dirname(moved), { recursive: true });
    renameSync(present, moved);
    rmSync(hosts, { force: true });
    symlinkSync(moved, hosts);
  }

  /** Leaves the variables that {@link make} was given for the OCI runtime, for one start. */
  offerVariables(containerId: string): void {
    const file = join(this.#folder, VARIABLES);
    const folder = sandboxesFolder(this.runDir);
    if (!existsSync(file)) return;
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const link = join(folder, containerId + VARIABLES_SUFFIX);
    rmSync(link, { force: true });
    symlinkSync(file, link);
  }

  /** Whether the OCI runtime has not taken what {@link join} has left for it. */
  awaitsRuntime(containerId: string): boolean {
    return existsSync(join(sandboxesFolder(this.runDir), containerId));
  }

  /** @param isShared whether other tasks have the same container, which then keeps the files that it mounts */
  async remove(isShared = false): Promise<void> {
    this.withdrawStart();
    if (!isShared) rmSync(this.#mounted, { recursive: true, force: true });
    if (this.#folder !== this.#mounted) rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Removes the links of a start that never happened, so that the OCI runtime refuses it from now on. */
  withdrawStart(): void {
    for (const name of namesIn(sandboxesFolder(this.runDir))) {
      const path = join(sandboxesFolder(this.runDir), name);
      const target = unlessMissing(() => readlinkSync(path));
      if (target?.startsWith(`${this.#folder}/`)) rmSync(path, { force: true });
    }
  }

  /** The folder of the files that the container mounts. */
  get #mounted(): string {
    return join(this.runDir, TASKS, this.#firstTaskId());
  }

  #payload(at: number): string {
    return join(this.#mounted, payloadName(at));
  }
}

/** Returns the name of the file with a task's secret or config. */
export function payloadName(at: number): string {
  return `payload-${at}`;
}

function namesIn(folder: string): readonly string[] {
  return unlessMissing(() => readdirSync(folder)) ?? [];
}

/** Mounts a file or folder of the host that the agent provides. */
export function bindMount(source: string, target: string, isReadOnly: boolean): ContainerMount {
  return { Type: "bind", Source: source, Target: target, ReadOnly: isReadOnly };
}
