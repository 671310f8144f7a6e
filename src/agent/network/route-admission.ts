/**
 * Puts a routed task into rotation no further than it accepts connections. Its row names only the routed ports that it listens on, so the proxies send
 * it no request that it would refuse, and its status names the others until the other nodes have that row.
 */
import { EndpointState } from "../../api/generated/tswarm/v1/link.js";
import type { Log } from "../../log/log.js";
import { systemClock } from "../clock.js";
import type { ActivateOptions } from "../worker/sandbox-lifecycle.js";
import { type LocalTask, routedPorts } from "./local-task.js";
import type { StoredTask } from "./network-state-file.js";
import type { ServicePeers } from "./rows/service-peers.js";
import { expectedPorts, type SandboxSockets } from "./task-readiness.js";

/** The interval between two looks is this share of the time that the wait has lasted, within bounds. */
const POLL = { share: 0.02, minMs: 100, maxMs: 2000 };

export interface AdmissionHost {
  readonly sockets: SandboxSockets;
  readonly log: Log;
  find(taskId: string): StoredTask | undefined;
  peers(task: LocalTask): ServicePeers;
  /** Resolves when the other nodes have the task's rows. */
  publish(task: LocalTask, state: EndpointState): Promise<void>;
}

export class RouteAdmission {
  readonly #host: AdmissionHost;
  /** The tasks that are watched, with the routed ports that the other nodes do not use yet. */
  readonly #awaited = new Map<string, readonly number[]>();

  constructor(host: AdmissionHost) {
    this.#host = host;
  }

  awaitedPorts(taskId: string): readonly number[] {
    return this.#awaited.get(taskId) ?? [];
  }

  /** Admits a task as far as it is ready, and watches it for the rest. */
  async admit(taskId: string, options: ActivateOptions): Promise<void> {
    if (this.#awaited.has(taskId)) return;
    this.#awaited.set(taskId, []);
    try {
      await this.#look(taskId);
    } catch (error) {
      this.forget(taskId);
      throw error;
    }
    void this.#watch(taskId, options);
  }

  /** Ends the watch of a task that stops. */
  forget(taskId: string): void {
    this.#awaited.delete(taskId);
  }

  async #watch(taskId: string, { signal, onAdmitted }: ActivateOptions): Promise<void> {
    const begunMs = systemClock.steady();
    let problem = "";
    while (this.#awaited.has(taskId) && !signal?.aborted) {
      const pauseMs = (systemClock.steady() - begunMs) * POLL.share;
      await systemClock.pause(Math.min(Math.max(pauseMs, POLL.minMs), POLL.maxMs), signal);
      const before = this.#awaited.get(taskId);
      if (!before || signal?.aborted) return;
      await this.#look(taskId).catch(({ message }: Error) => {
        // Somebody may have removed the sandbox, which the data plane repairs.
        if (message !== problem) this.#host.log(`task ${taskId}: cannot read its routed ports: ${message}`, "warning");
        problem = message;
      });
      if (this.awaitedPorts(taskId).length < before.length) onAdmitted?.();
    }
  }

  async #look(taskId: string): Promise<void> {
    const { task, state: before } = this.#host.find(taskId)!;
    const isActive = before === EndpointState.ENDPOINT_ACTIVE;
    // A port that was admitted stays, as in a task that has listened from its start.
    const known = task.silentRoutes ?? (isActive ? [] : undefined);
    const open = routedPorts(task).filter(({ targetPort }) => known?.includes(targetPort) ?? true);
    const silent = open.length > 0 ? this.#host.sockets.silentPorts(taskId, open).map((one) => one.targetPort) : [];
    const isHeld = !isActive && silent.length > 0 && this.#isOfNoUse(task);
    if (!(isActive || isHeld) || silent.length !== (known?.length ?? -1)) {
      const { silentRoutes: _before, ...rest } = task;
      const state = isHeld ? EndpointState.ENDPOINT_CONNECTED : EndpointState.ENDPOINT_ACTIVE;
      await this.#host.publish(silent.length > 0 ? { ...rest, silentRoutes: silent } : rest, state);
    }
    if (silent.length === 0) this.forget(taskId);
    else if (this.#awaited.has(taskId)) this.#awaited.set(taskId, silent);
  }

  /** Whether a task would refuse the clients of published ports and virtual IPs too, while another task serves them. */
  #isOfNoUse(task: LocalTask): boolean {
    const peers = this.#host.peers(task);
    const ports = expectedPorts(task, peers);
    return peers.isAnotherRouted === true && this.#host.sockets.silentPorts(task.id, ports).length === ports.length;
  }
}
