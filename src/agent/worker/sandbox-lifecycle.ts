/** The network side of a task's life cycle: what a task needs of the node's network, and which of those steps are still due. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { PortStatus } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../async/clock.js";
import type { Log } from "../../log/log.js";
import { taskTarget } from "../../model/ingress/http-targets.js";
import { hasLostNetworks } from "../../model/network/slot-addresses.js";
import { assignedPorts } from "../../model/ports/publish-rows.js";
import type { PrimaryAnswer } from "../../model/readiness/primary-claims.js";
import type { Readiness } from "../../model/readiness/readiness.js";
import type { PortNote, TaskReport } from "../../model/status/task-report.js";
import { backOffMs } from "../retry-backoff.js";
import type { LanAddresses, TaskSandbox } from "../runtime/contract.js";
import { PortWatch } from "./port-watch.js";

export interface ActivateOptions {
  /** Whether the task is expected to listen on some port, although it may publish none. */
  readonly exposesPorts?: boolean | undefined;
  /** Ends the wait for the task's ports; the task then stays out of rotation. */
  readonly signal?: AbortSignal;
  /** Called when the note on the task's silent ports may be out of date. */
  readonly lookAtPorts?: () => void;
}

export interface DrainOptions {
  /** Whether open connections get only a moment, even while another task serves. */
  readonly isBrief?: boolean;
  /** Ends the wait for open connections. */
  readonly signal?: AbortSignal;
}

/** The operations that a task needs of the node's network. */
export interface TaskNetwork {
  /**
   * Creates (or adopts) the task's sandbox and publishes its endpoints as connected; resolves once the sandbox can be entered and
   * other nodes can reach it (or a deadline passed). Idempotent.
   * @param hostname for a task whose service names none. A sandbox that is adopted keeps the one that it has
   * @throws TaskError
   */
  connect(task: Task, hostname?: string): Promise<TaskSandbox>;
  /** Applies the allow lists that a changed assignment has to the task's sandbox, if there is one. */
  setAllowLists?(task: Task): Promise<void>;
  /** Lets the task's names lead to the addresses that its runtime has given it, until it is withdrawn. */
  setLanAddresses?(taskId: string, addresses: LanAddresses): Promise<void>;
  /** Puts the running task into rotation, in DNS and in the load balancers, once it listens on its ports. Idempotent. */
  activate(task: Task, options?: ActivateOptions): Promise<void>;
  /** Waits as long as the task is out of rotation while another one of its service is in, or until the signal is aborted. */
  untilAlone?(taskId: string, signal: AbortSignal): Promise<void>;
  /**
   * Tells whether a task that runs gets its service's traffic, from now on or from its activation. Without this call, a new task is "ready", and one
   * that is adopted stays as it was.
   */
  setReadiness?(taskId: string, readiness: Readiness): void;
  /**
   * Tells that a primary has passed its check once more. When another task becomes a primary, this one loses its traffic until it does.
   * @param checkAgain called then, to run the next check without delay
   */
  confirmPrimary?(taskId: string, checkAgain: () => void): void;
  /**
   * Tells what a check has answered in a service with a single primary.
   * @param checkAgain called when the result may have changed
   * @returns whether the task holds the service's newest claim
   */
  claimPrimary?(task: Task, answer: PrimaryAnswer, checkAgain: () => void): boolean;
  /** Takes the task out of rotation; resolves when every node has applied that and its connections have finished, or at the deadlines. */
  drain(task: Task, options?: DrainOptions): Promise<void>;
  /** Withdraws the endpoints of a task that ended by itself, at once. */
  withdraw(taskId: string): void;
  /** Removes the sandbox. Idempotent. */
  release(taskId: string): Promise<void>;
  /** Returns the ports that the running task has on this node itself; undefined when it has none. */
  portStatus?(task: Task): PortStatus | undefined;
  /** Says on which of its published ports nothing listens in the task's sandbox; undefined when all are served. @throws Error when it cannot look */
  notedPorts?(task: Task): PortNote | undefined;
}

export interface SandboxLifecycleDependencies {
  readonly clock: Clock;
  readonly random: () => number;
  readonly lingerMs: number;
  readonly log: Log;
}

export class SandboxLifecycle {
  readonly #network: TaskNetwork;
  readonly #deps: SandboxLifecycleDependencies;
  readonly #taskId: string;
  readonly #label: string;
  readonly #ports: PortWatch;
  #connected = false;
  #current: TaskSandbox | undefined;
  #released: boolean;
  #adopting = false;
  #hasEnded = false;
  #isDrained = false;
  readonly #detached = new AbortController();
  /** When the task ended by itself while this agent was running. */
  #endedAtMs: number | undefined;
  #releaseFailures = 0;
  /** The managers' last update of the task, if there was one. */
  #updated: Task | undefined;

  /**
   * Creates the life cycle of one task's sandbox.
   * @param mayExist whether an earlier agent may have left a sandbox behind
   * @param onPortNote called when {@link notedPorts} has changed
   */
  constructor(
    network: TaskNetwork,
    dependencies: SandboxLifecycleDependencies,
    taskId: string,
    label: string,
    mayExist: boolean,
    onPortNote: () => void = () => {},
  ) {
    this.#network = network;
    this.#deps = dependencies;
    this.#taskId = taskId;
    this.#label = label;
    this.#released = !mayExist;
    this.#ports = new PortWatch(dependencies, label, onPortNote);
  }

  /** What the task's status says about its published ports; empty until this agent has looked. */
  get notedPorts(): Pick<TaskReport, "ports"> {
    return this.#ports.note;
  }

  get connected(): boolean {
    return this.#connected;
  }

  /** The sandbox, while the task has it. */
  get current(): TaskSandbox | undefined {
    return this.#hasEnded ? undefined : this.#current;
  }

  get released(): boolean {
    return this.#released;
  }

  async connect(task: Task, hostname?: string): Promise<TaskSandbox> {
    this.#released = false;
    this.#hasEnded = false;
    this.#endedAtMs = undefined;
    this.#current = await this.#network.connect(task, hostname);
    if (this.#updated) await this.#network.setAllowLists?.(this.#updated);
    this.#connected = true;
    return this.#current;
  }

  /**
   * Takes an update of the task. Only its allow lists change a sandbox that exists, unless it has lost its networks.
   */
  update(task: Task): void {
    this.#updated = task;
    if (hasLostNetworks(task)) {
      // The task's address is another task's now, whose packets on this node would end here while this one stops.
      if (!this.#released) void this.stopped();
      return;
    }
    this.#network.setAllowLists?.(task).catch(({ message }: Error) => {
      this.#deps.log(`${this.#label}: cannot change its allow lists: ${message}`, "warning");
    });
  }

  /** The task runs already, so a failure only costs it these names. */
  async setLanAddresses(addresses: LanAddresses): Promise<void> {
    await this.#network.setLanAddresses?.(this.#taskId, addresses).catch(({ message }: Error) => {
      this.#deps.log(`${this.#label}: its names may not resolve on macvlan and ipvlan networks: ${message}`, "warning");
    });
  }

  async activate(task: Task, options?: ActivateOptions): Promise<void> {
    await this.#network.activate(task, { ...options, lookAtPorts: () => this.#watchPorts(task, "now") });
    if (!options?.signal?.aborted) this.#watchPorts(task, "now");
  }

  #watchPorts(task: Task, when: "now" | "soon"): void {
    const look = this.#network.notedPorts?.bind(this.#network, task);
    const hasPorts = assignedPorts(task).length > 0 || taskTarget(task) !== undefined;
    if (look && !this.#hasEnded && !this.#isDrained && hasPorts) this.#ports.start(look, when);
  }

  /**
   * Adopts the sandbox of a task that was running before this agent started; retries until it works or the task is over.
   * @param onConnected called before the task is put into rotation
   */
  adopt(task: () => Task, onConnected: () => void = () => {}): void {
    if (this.#adopting) return;
    this.#adopting = true;
    this.#hasEnded = false;
    void this.#adopt(task, onConnected).finally(() => {
      this.#adopting = false;
    });
  }

  async #adopt(task: () => Task, onConnected: () => void): Promise<void> {
    for (let failures = 0; !this.#hasEnded; failures++) {
      try {
        this.#current = await this.#network.connect(task());
        if (this.#updated) await this.#network.setAllowLists?.(this.#updated);
        const lookAtPorts = () => this.#watchPorts(task(), "now");
        if (!this.#hasEnded) onConnected();
        if (!this.#hasEnded) await this.#network.activate(task(), { signal: this.#detached.signal, lookAtPorts });
        this.#connected = true;
        this.#watchPorts(task(), "soon");
        break;
      } catch (error) {
        this.#deps.log(
          `${this.#label}: cannot restore its network, will retry: ${(error as Error).message}`,
          "warning",
        );
        await this.#deps.clock.pause(backOffMs(failures, this.#deps.random()));
      }
    }
    // The task may have ended while the network was still adding it back to the rotation.
    if (this.#hasEnded && !this.#detached.signal.aborted) this.#network.withdraw(this.#taskId);
  }

  /** Drains the task, once: a stop that is retried does not wait again. One that cannot be taken out of rotation is stopped all the same. */
  async drain(task: Task, isBrief = false): Promise<void> {
    if (this.#isDrained) return;
    this.#isDrained = true;
    this.#ports.stop();
    try {
      await this.#network.drain(task, { isBrief, signal: this.#detached.signal });
    } catch (error) {
      this.#deps.log(
        `task ${this.#label} stops without waiting for its open connections to close (${(error as Error).message}); its clients may have to reconnect`,
        "warning",
      );
    }
  }

  /** Stops managing the network of a task that is detached from this agent. */
  detach(): void {
    this.#hasEnded = true;
    this.#ports.stop();
    this.#detached.abort(DETACHED);
  }

  /** Notes that the task ended by itself, or never came up. */
  ended(): void {
    if (this.#released) return;
    this.#hasEnded = true;
    this.#ports.stop();
    this.#endedAtMs ??= this.#deps.clock.steady();
    this.#network.withdraw(this.#taskId);
  }

  /** Notes that the task was stopped, and removes its sandbox. */
  async stopped(): Promise<void> {
    this.#hasEnded = true;
    this.#ports.stop();
    this.#network.withdraw(this.#taskId);
    await this.#release();
  }

  /** Waits until the sandbox of an ended task has lingered long enough, and removes it; returns early when something changed. */
  async release(change: AbortSignal): Promise<void> {
    const { clock, lingerMs, random } = this.#deps;
    const waitMs = this.#endedAtMs === undefined ? 0 : this.#endedAtMs + lingerMs - clock.steady();
    if (waitMs > 0) {
      await clock.pause(waitMs, change);
      return;
    }
    await this.#release();
    if (!this.#released) await clock.pause(backOffMs(this.#releaseFailures++, random()), change);
  }

  async #release(): Promise<void> {
    try {
      await this.#network.release(this.#taskId);
      this.#released = true;
      this.#connected = false;
    } catch (error) {
      this.#deps.log(`${this.#label}: cannot remove its sandbox, will retry: ${(error as Error).message}`, "warning");
    }
  }
}

/** A single shared error, because an agent that stops detaches thousands of tasks. */
const DETACHED = new Error("the agent is stopping");
