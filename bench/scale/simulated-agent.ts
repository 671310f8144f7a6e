/** An agent without a connection: it decodes the bytes that its manager would send, and reports every task in its desired state at once. */
import { NodeDescription, TaskState, TaskStatus } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { timestampOf } from "../../src/api/time.js";
import type { AgentSession } from "../../src/manager/dispatcher/agent-session.js";
import type { Dispatcher } from "../../src/manager/dispatcher/dispatcher.js";
import type { CallContext } from "../../src/rpc/server-call.js";
import { skim } from "../end-to-end/task-skimmer.js";

/** How long status updates are collected into a batch, as in tswarm's agent. */
const GATHER_MS = 15;

/** Task totals over all agents. */
export interface TaskCounts {
  /** The number of tasks whose assignments the nodes have received. */
  told: number;
  /** The number of tasks that the manager has stored as running. */
  running: number;
}

export class SimulatedAgent {
  readonly #dispatcher: Dispatcher;
  readonly #counts: TaskCounts;
  #seat: AgentSession | undefined;
  readonly #reported = new Map<string, TaskState>();
  #waiting = new Map<string, TaskState>();
  #isReporting = false;
  #gather: NodeJS.Timeout | undefined;

  private constructor(dispatcher: Dispatcher, counts: TaskCounts) {
    this.#dispatcher = dispatcher;
    this.#counts = counts;
  }

  /** Resolves when the session is established. @param context identifies the node to the dispatcher */
  static async begin(
    dispatcher: Dispatcher,
    context: CallContext,
    hostname: string,
    counts: TaskCounts,
  ): Promise<SimulatedAgent> {
    const agent = new SimulatedAgent(dispatcher, counts);
    const description = NodeDescription.fromPartial({
      hostname,
      platform: { architecture: "x86_64", os: "linux" },
      resources: { nanoCpus: 64e9, memoryBytes: 2 ** 38 },
      engine: {
        engineVersion: "0.0.0",
        plugins: [
          { type: "Network", name: "overlay" },
          { type: "Runtime", name: "process" },
        ],
      },
    });
    const seat = await dispatcher.begin(context, description, () => true);
    if (!seat) throw new Error("the dispatcher did not take the session");
    agent.#seat = seat;
    const outlet = { wrapping: "order" as const, blocked: false, send: (bytes: Buffer) => agent.#received(bytes) };
    seat.tellSession(outlet);
    seat.tellAssignments(outlet);
    return agent;
  }

  beat(): void {
    this.#dispatcher.beatRegularly(this.#seat!);
  }

  #received(bytes: Buffer): void {
    const order = skim(bytes);
    if (order.kind !== "assignments") return;
    for (const { id, desiredState, isRemoved } of order.tasks) {
      if (isRemoved) this.#forget(id);
      else this.#obey(id, desiredState);
    }
    if (this.#waiting.size > 0) this.#gather ??= setTimeout(() => void this.#report(), GATHER_MS);
  }

  #obey(id: string, desiredState: TaskState): void {
    const known = this.#reported.get(id);
    const state = desiredState > TaskState.COMPLETE ? TaskState.SHUTDOWN : Math.min(desiredState, TaskState.RUNNING);
    if (known === undefined) this.#counts.told++;
    if (known !== undefined && known >= state) return;
    this.#reported.set(id, state);
    this.#waiting.set(id, state);
  }

  #forget(id: string): void {
    if (this.#reported.get(id) === TaskState.RUNNING && !this.#waiting.has(id)) this.#counts.running--;
    if (this.#reported.delete(id)) this.#counts.told--;
    this.#waiting.delete(id);
  }

  async #report(): Promise<void> {
    this.#gather = undefined;
    if (this.#isReporting) return;
    this.#isReporting = true;
    const batch = this.#waiting;
    this.#waiting = new Map();
    const timestamp = timestampOf(Date.now());
    const reports = [...batch].map(([taskId, state]) => ({
      taskId,
      status: TaskStatus.fromPartial({ state, timestamp, message: "started" }),
    }));
    await this.#dispatcher.report(this.#seat!, reports);
    for (const [id, state] of batch) {
      if (!this.#reported.has(id)) continue;
      if (state === TaskState.RUNNING) this.#counts.running++;
      else if (state > TaskState.RUNNING) this.#counts.running--;
    }
    this.#isReporting = false;
    if (this.#waiting.size > 0) this.#gather ??= setTimeout(() => void this.#report(), GATHER_MS);
  }
}
