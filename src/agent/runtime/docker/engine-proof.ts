/**
 * Proves that an engine runs a container in a network namespace of the agent's, by starting one as a task's is started. Its image is empty and is
 * made for the purpose, its program is the host's, and both container and image are removed afterwards.
 */
import { closeSync, existsSync, openSync, statSync } from "node:fs";
import { addAddress, addLink, RouteSocket } from "../../../../native-bindings/route/index.js";
import { inNetworkNamespace, inNewNetworkNamespace } from "../../../../native-bindings/thread-namespace.js";
import { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { ContainerFiles } from "../../engine/container-files.js";
import { importEmptyImage, PROGRAM_FOLDERS } from "../../engine/empty-image.js";
import { EngineError, isStatus } from "../../engine/engine-error.js";
import { HOST_ROOT } from "../../engine/engine-types.js";
import { NO_PAYLOADS, TaskError } from "../contract.js";
import { ContainerController, type ContainerDependencies } from "./container-controller.js";
import { type ContainerTask, readContainerTask } from "./container-task.js";
import { containerRoot } from "./engine-confinement.js";
import { OWN_NETWORK_STACK } from "./engine-problems.js";

/** The task id under which the container has its files. */
export const PROOF_TASK = "engine-proof";
const LABEL = "a test container";
/** The container ends by itself if the agent is killed before it can remove it. */
const LIFETIME_SECONDS = 600;
/** The container's address, on a link that leads nowhere. */
const ADDRESS = "192.0.2.1";

export class EngineProof {
  readonly #deps: ContainerDependencies;
  readonly #files: ContainerFiles;
  readonly #task: ContainerTask;

  constructor(deps: ContainerDependencies, nodeId: string, runDir: string) {
    this.#deps = { ...deps, images: { ensure: async ({ image }) => image }, logLimits: undefined, problem: undefined };
    this.#files = new ContainerFiles(runDir, PROOF_TASK);
    this.#task = proofTask(nodeId);
  }

  /**
   * Runs the container.
   * @returns why the engine cannot run containers; undefined when it can
   * @throws Error when the attempt shows nothing, as when the engine stops meanwhile
   */
  async run(signal: AbortSignal): Promise<string | undefined> {
    try {
      await this.clear();
      await importEmptyImage(this.#deps.client, this.#task.spec.image);
      return await this.#start(signal).finally(() => this.clear());
    } catch (error) {
      if (error instanceof TaskError && error.fatal)
        return error.message.replace(`${LABEL}:`, `${LABEL} failed to start:`);
      if (error instanceof EngineError && !error.isTemporary) return `${LABEL} was rejected: ${error.message}`;
      throw error;
    }
  }

  /** Removes what a proof has made, also that of an agent that was killed. @throws EngineError */
  async clear(): Promise<void> {
    const { client, containers } = this.#deps;
    await containers.remove(this.#task.name);
    // With status 409 somebody else has made a container of the image.
    await client.json({ method: "DELETE", path: `/images/${this.#task.spec.image}` }).catch((error: unknown) => {
      if (!isStatus(error, 404, 409)) throw error;
    });
    await this.#files.remove();
  }

  async #start(signal: AbortSignal): Promise<string | undefined> {
    const controller = new ContainerController(this.#task, this.#files, this.#deps, NO_PAYLOADS);
    await controller.prepare(signal, () => {});
    const { fd, identity } = inNewNetworkNamespace(() => {
      addInterface();
      return { identity: networkOf("thread-self"), fd: openSync("/proc/thread-self/ns/net", "r") };
    });
    try {
      const namespacePath = `/proc/${process.pid}/fd/${fd}`;
      const { pid, containerId = "" } = await controller.start({
        namespacePath,
        hostname: PROOF_TASK,
        resolvConf: "",
        hosts: "",
      });
      const found = networkOf(pid);
      if (found === undefined) return `${LABEL} exited immediately`;
      if (!inNetworkNamespace(fd, hasAddress)) return OWN_NETWORK_STACK;
      // In a user namespace, the runtime makes the network namespace.
      const engine = await this.#deps.engine?.();
      const isJoined = found === identity || (engine !== undefined && containerRoot(engine) !== HOST_ROOT);
      return isJoined && !this.#files.awaitsRuntime(containerId)
        ? undefined
        : `the Docker Engine failed tswarm's network check, because ${LABEL} did not get the network that tswarm had prepared`;
    } finally {
      closeSync(fd);
    }
  }
}

function addInterface(): void {
  using socket = RouteSocket.open();
  socket.execute(addLink({ kind: "bridge", name: "eth0", up: true }));
  socket.execute(addAddress({ linkIndex: socket.linkIndex("eth0"), address: ADDRESS, prefixLength: 24 }));
}

/** A runtime with a network stack of its own takes the addresses away from the kernel. */
function hasAddress(): boolean {
  using socket = RouteSocket.open();
  return socket.addresses().some(({ address }) => address === ADDRESS);
}

/** Identifies the network namespace of a process by a file that each namespace has of its own. The link in `ns` needs the right to trace the process. */
function networkOf(process: number | "thread-self"): number | undefined {
  return statSync(`/proc/${process}/net/dev`, { throwIfNoEntry: false })?.ino;
}

function proofTask(nodeId: string): ContainerTask {
  const container = {
    image: `tswarm/${PROOF_TASK}:${nodeId}`,
    command: ["/bin/sleep", String(LIFETIME_SECONDS)],
    user: "65534:65534",
    capabilityDrop: ["ALL"],
    // The host's programs have no labels for containers.
    privileges: { noNewPrivileges: true, selinuxContext: { disable: true } },
    mounts: PROGRAM_FOLDERS.filter(existsSync).map((path) => ({
      type: MountType.BIND,
      source: path,
      target: path,
      readonly: true,
    })),
  };
  const task = Task.fromPartial({
    id: PROOF_TASK,
    spec: { runtime: { $case: "container", value: container }, logDriver: { name: "none" } },
  });
  // Without the labels of a task, nothing takes the container for one.
  return { ...readContainerTask(task, nodeId), label: LABEL, name: `tswarm-${PROOF_TASK}.${nodeId}`, labels: {} };
}
