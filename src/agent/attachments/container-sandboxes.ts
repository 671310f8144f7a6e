/** Keeps the cluster's interfaces, rules and resolver in the namespaces of the standalone containers that run. */
import { isDeepStrictEqual } from "node:util";
import { namespaceInode } from "../../../netns/namespace.js";
import type { EngineDns } from "../../model/network/engine-dns.js";
import { hostResolverConfig } from "../dns/resolv-conf.js";
import type { AgentNetwork } from "../network/agent-network.js";
import type { ContainerNamespace, LocalTask } from "../network/local-task.js";
import { type AttachedContainer, AttachmentRequestError } from "./attached-container.js";
import type { AttachmentRequests } from "./attachment-requests.js";
import { engineNetworking } from "./engine-networking.js";
import { type TakenPorts, takenTest } from "./node-ports.js";
import { planSandbox, type SandboxPlan, sandboxIdOf } from "./sandbox-plan.js";

export interface ContainerSandboxesOptions {
  readonly network: Pick<AgentNetwork, "connectContainer" | "moveSandbox" | "release" | "tasks">;
  readonly takenPorts: () => TakenPorts;
  /** Returns the present settings of the engine. A container keeps those of its start. */
  readonly engineDns?: () => EngineDns | undefined;
  /** Resolves when the node no longer listens on ports that sandboxes have given up. */
  readonly closePorts?: () => Promise<void>;
}

export class ContainerSandboxes {
  readonly #options: ContainerSandboxesOptions;
  readonly #requests: AttachmentRequests;
  /** What was last applied in full, by container id. */
  readonly #applied = new Map<string, SandboxPlan>();

  constructor(options: ContainerSandboxesOptions, requests: AttachmentRequests) {
    this.#options = options;
    this.#requests = requests;
  }

  of(containerId: string): LocalTask | undefined {
    const id = sandboxIdOf(containerId);
    return this.#options.network.tasks.find((task) => task.id === id);
  }

  /** Returns the sandbox that an earlier version has made for a container, which is named after its attachment. */
  earlier(containerId: string): LocalTask | undefined {
    const held = this.#requests.held(containerId);
    return this.#options.network.tasks.find(({ id }) => held.some((task) => task.id === id));
  }

  /** Connects a running container to the networks on which it has attachments. @throws Error with a message for the user */
  async apply(
    container: AttachedContainer,
    { path, folder }: ContainerNamespace,
    isEngineConnecting: boolean,
  ): Promise<void> {
    const { network, closePorts } = this.#options;
    const { id } = container;
    if (this.earlier(id) || this.of(id)?.shared?.path !== path) await this.release(id);
    await this.#releaseEnded();
    const before = this.of(id);
    const plan = planSandbox({
      container,
      isEngineConnecting,
      before,
      attachments: this.#requests.held(id),
      shared: { path, folder, ...engineNetworking(path, before?.shared) },
      hostResolver: hostResolverConfig(),
      engineDns: !before && container.usesEngineDns ? this.#options.engineDns?.() : before?.engineDns,
    });
    if (!plan) await this.release(id);
    else if (!before || !isDeepStrictEqual(plan, this.#applied.get(id))) {
      this.#checkPorts(plan.task, before);
      this.#applied.delete(id);
      await network.connectContainer(plan.task, plan.networks, {
        files: plan.files,
        ...(!before && { namespacePath: path }),
      });
      this.#applied.set(id, plan);
    }
    if (isEngineConnecting) await closePorts?.();
  }

  /** Takes a container off the cluster's networks. It keeps its attachments. */
  async release(containerId: string): Promise<void> {
    const { network } = this.#options;
    const earlier = this.earlier(containerId);
    this.#applied.delete(containerId);
    if (earlier) await network.release(earlier.id);
    await network.release(sandboxIdOf(containerId));
  }

  /** Frees the ports of containers that have just ended, which a container that replaces one of them may ask for before the engine's event arrives. */
  async #releaseEnded(): Promise<void> {
    const { network } = this.#options;
    const ended = network.tasks.filter(({ shared, hostPorts }) => shared && hostPorts.length > 0 && !isMounted(shared));
    await Promise.all(ended.map(({ id }) => network.release(id)));
  }

  #checkPorts({ hostPorts }: LocalTask, before: LocalTask | undefined): void {
    if (hostPorts.length === 0 || (before?.hostPorts.length ?? 0) > 0) return;
    const taken = this.#options.takenPorts();
    const port = hostPorts.find(takenTest(taken));
    if (!port) return;
    throw new AttachmentRequestError(`Bind for 0.0.0.0:${port.publishedPort} failed: port is already allocated`);
  }
}

/** An engine unmounts the namespace of a container that has ended. */
export function isMounted({ path }: ContainerNamespace): boolean {
  return namespaceInode(path) !== undefined;
}
