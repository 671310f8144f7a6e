/**
 * Puts a routed task into rotation no further than it accepts connections. Its row names only the routed ports that it listens on, so the proxies send
 * it no request that it would refuse, and its status names the others until the other nodes have that row. While another task passes
 * a route check, the row also leaves out the port until this one has passed too.
 */

import { EndpointState } from "../../api/generated/tswarm/v1/link.js";
import { systemClock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import { isHostless } from "../../model/ingress/hostless-checks.js";
import type { ActivateOptions } from "../worker/sandbox-lifecycle.js";
import { type LocalTask, type PublishedPort, routedPorts } from "./local-task.js";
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
  unprovenPorts(task: LocalTask): readonly number[];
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
      await this.#look(taskId, this.#host.find(taskId)?.state !== EndpointState.ENDPOINT_ACTIVE);
    } catch (error) {
      this.forget(taskId);
      throw error;
    }
    void this.#watch(taskId, options);
  }

  /**
   * Publishes new results of a watched task's route checks. A pass lets the old task stop, so the same row must admit
   * this one. @returns false for a task that is not watched
   */
  publishResults(taskId: string): boolean {
    if (!this.#awaited.has(taskId)) return false;
    this.#publish(taskId, true).catch(({ message }: Error) => this.#warn(taskId, message));
    return true;
  }

  /** Ends the watch of a task that stops. */
  forget(taskId: string): void {
    this.#awaited.delete(taskId);
  }

  async #watch(taskId: string, { signal, lookAtPorts }: ActivateOptions): Promise<void> {
    const begunMs = systemClock.steady();
    let problem = "";
    while (this.#awaited.has(taskId) && !signal?.aborted) {
      const pauseMs = (systemClock.steady() - begunMs) * POLL.share;
      await systemClock.pause(Math.min(Math.max(pauseMs, POLL.minMs), POLL.maxMs), signal);
      const before = this.#awaited.get(taskId);
      if (!before || signal?.aborted) return;
      await this.#look(taskId).catch(({ message }: Error) => {
        // Somebody may have removed the sandbox, which the data plane repairs.
        if (message !== problem) this.#warn(taskId, message);
        problem = message;
      });
      if (this.awaitedPorts(taskId).length < before.length) lookAtPorts?.();
    }
  }

  #warn(taskId: string, message: string): void {
    this.#host.log(`task ${taskId}: cannot read its routed ports: ${message}`, "warning");
  }

  async #look(taskId: string, hasChanged = false): Promise<void> {
    const { silent, leftOut } = await this.#publish(taskId, hasChanged);
    if (leftOut.length === 0) this.forget(taskId);
    else if (this.#awaited.has(taskId)) this.#awaited.set(taskId, silent);
  }

  async #publish(taskId: string, hasChanged: boolean): Promise<Record<"silent" | "leftOut", readonly number[]>> {
    const { task, state: before } = this.#host.find(taskId)!;
    const isActive = before === EndpointState.ENDPOINT_ACTIVE;
    // A port that was admitted stays, as in a task that has listened from its start.
    const known = task.silentRoutes ?? (isActive ? [] : undefined);
    const open = routedPorts(task).filter(({ targetPort }) => known?.includes(targetPort) ?? true);
    const silent = open.length > 0 ? this.#host.sockets.silentPorts(taskId, open).map((one) => one.targetPort) : [];
    const unproven = this.#host.unprovenPorts(task);
    const leftOut = open.map((one) => one.targetPort).filter((port) => [...silent, ...unproven].includes(port));
    const isHeld = !isActive && leftOut.length > 0 && this.#isOfNoUse(task, unproven);
    if (hasChanged || !(isActive || isHeld) || leftOut.length !== (known?.length ?? -1)) {
      const { silentRoutes: _before, ...rest } = task;
      const state = isHeld ? EndpointState.ENDPOINT_CONNECTED : EndpointState.ENDPOINT_ACTIVE;
      await this.#host.publish(leftOut.length > 0 ? { ...rest, silentRoutes: leftOut } : rest, state);
    }
    return { silent, leftOut };
  }

  /** Whether a task would fail the clients of published ports and virtual IPs too, while another task serves them. */
  #isOfNoUse(task: LocalTask, unproven: readonly number[]): boolean {
    const isUnproven = ({ protocol, targetPort }: PublishedPort) => protocol === "tcp" && unproven.includes(targetPort);
    if (task.ingressPorts.some(isUnproven)) return true;
    // Without a route, the check stands for the whole task. Its port may serve nothing but the check.
    if (unproven.length > 0 && task.checks?.some(isHostless)) return true;
    const peers = this.#host.peers(task);
    const ports = expectedPorts(task, peers).filter((port) => !isUnproven(port));
    return peers.isAnotherRouted === true && this.#host.sockets.silentPorts(task.id, ports).length === ports.length;
  }
}
