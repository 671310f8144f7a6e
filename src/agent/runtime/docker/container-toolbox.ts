/**
 * What the container of a toolbox needs of its target, whose network and PID namespaces it joins. The kernel ends it
 * with the target's first process, so the target never waits for it.
 */
import { SingleFlight } from "../../concurrency.js";
import { bindMount, ContainerFiles } from "../../engine/container-files.js";
import type { EngineContainers } from "../../engine/engine-containers.js";
import { ignoreGone } from "../../engine/engine-error.js";
import type { ContainerDetails, ContainerMount } from "../../engine/engine-types.js";
import type { ExecSession } from "../contract.js";
import { readStat } from "../process/process-identity.js";
import { hasChildren, isHarmedByOrphans, killTree } from "./command-tree.js";

export interface ToolboxTarget {
  readonly containerId: string;
  /** Its files for name resolution. */
  readonly files: readonly ContainerMount[];
}

/** @returns undefined unless the task is a running container of this node */
export async function findTarget(
  containers: EngineContainers,
  runDir: string,
  taskId: string,
): Promise<ToolboxTarget | undefined> {
  const found = await runningContainer(containers, taskId);
  if (!found) return undefined;
  const ofAgent = new ContainerFiles(runDir, taskId, () => containers.runs.firstTaskOf(taskId));
  const ofEngine = { "resolv.conf": found.ResolvConfPath, hosts: found.HostsPath, hostname: found.HostnamePath };
  // By itself the engine would share whatever the service has mounted at these paths, and make it writable.
  const files = Object.entries(ofEngine).map(([name, path]) => {
    const source = ofAgent.nameFile(name) ?? (path?.endsWith(`/${found.Id}/${name}`) ? path : "/dev/null");
    return bindMount(source, `/etc/${name}`, true);
  });
  return { containerId: found.Id, files };
}

/** Ends a toolbox as a command of `exec` is ended, because the target's process 1 adopts its orphans. */
export class ToolboxProcesses {
  readonly #containers: EngineContainers;
  readonly #taskId: string;
  readonly #targetId: string;
  readonly #kill = new SingleFlight(async () => {
    const root = await this.#rootBesideFragileTarget();
    if (root) await killTree(root, true);
  });

  constructor(containers: EngineContainers, taskId: string, targetId: string) {
    this.#containers = containers;
    this.#taskId = taskId;
    this.#targetId = targetId;
  }

  /** Must be called before the engine is asked to end the container. */
  avoidOrphans(): Promise<void> {
    return this.#kill.result();
  }

  /** Returns a session in which an interrupted shell leaves no orphans either. */
  guarded(session: ExecSession): ExecSession {
    const signal = async (name: string) => {
      const root = name === "SIGINT" ? await this.#rootBesideFragileTarget() : undefined;
      await (root && (await hasChildren(root)) ? this.avoidOrphans() : session.signal(name));
    };
    return { ...session, signal };
  }

  /** Returns the toolbox's first process; undefined when it has none, or orphans do not harm the target. */
  async #rootBesideFragileTarget() {
    const target = await runningContainer(this.#containers, this.#targetId);
    if (!target || !isHarmedByOrphans(target.State.Pid)) return undefined;
    const own = await runningContainer(this.#containers, this.#taskId);
    return own && readStat(own.State.Pid);
  }
}

async function runningContainer(containers: EngineContainers, taskId: string): Promise<ContainerDetails | undefined> {
  const [id] = await containers.of(taskId);
  const found = id === undefined ? undefined : await containers.inspect(id).catch(ignoreGone);
  return found?.State.Running && !containers.runs.isOver(taskId) ? found : undefined;
}
