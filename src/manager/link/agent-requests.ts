/** Sends the leader's questions and calls to agents over their links, and waits for the answers. */

import type {
  AgentMessage,
  ManagerMessage,
  NodeCall,
  ObserveRequest,
  ObserveResult,
  TrafficQuery,
  TrafficReport,
} from "../../api/generated/tswarm/v1/link.js";
import type { Clock } from "../../async/clock.js";
import type { ResponseStream } from "../../rpc/server-call.js";

/**
 * A request that an agent answers with next to nothing, because no network has this id and
 * nobody waits for this number.
 */
const PING: ManagerMessage = {
  message: { $case: "observe", value: { requestId: 0, networkId: "none", serviceId: "" } },
};

type Answer = Extract<AgentMessage["message"], { readonly $case: "observed" | "traffic" }>;

interface AskedLink {
  readonly stream: ResponseStream<ManagerMessage>;
  readonly answers: Map<number, (result: Answer | Error) => void>;
  hasSaidHello: boolean;
}

export class AgentRequests {
  readonly #clock: Clock;
  readonly #links = new Map<string, AskedLink>();
  /** Listeners that are called when a node's agent has said hello, by node id. */
  readonly #helloListeners = new Map<string, Set<() => void>>();
  #requestId = 0;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  linked(nodeId: string, stream: ResponseStream<ManagerMessage>): void {
    this.#links.set(nodeId, { stream, answers: new Map(), hasSaidHello: false });
  }

  greeted(nodeId: string): void {
    const link = this.#links.get(nodeId);
    if (link) link.hasSaidHello = true;
    for (const notify of [...(this.#helloListeners.get(nodeId) ?? [])]) notify();
  }

  answered(nodeId: string, answer: Answer): void {
    this.#links.get(nodeId)?.answers.get(answer.value.requestId)?.(answer);
  }

  unlinked(nodeId: string): void {
    const answers = [...(this.#links.get(nodeId)?.answers.values() ?? [])];
    this.#links.delete(nodeId);
    for (const answer of answers) answer(new Error("the connection to the node's agent was lost"));
  }

  /** Ends every wait for an agent that is not linked. */
  stop(): void {
    this.#isStopped = true;
    for (const notify of [...this.#helloListeners.values()].flatMap((listeners) => [...listeners])) notify();
  }

  /** Makes a node's agent send something, if it is linked and alive. */
  ping(nodeId: string): void {
    const stream = this.#links.get(nodeId)?.stream;
    if (stream && !stream.blocked) stream.send(PING);
  }

  /**
   * Asks a node's agent what its kernel holds.
   * @throws Error when the agent is not linked, or does not answer in time
   */
  async observe(nodeId: string, request: ObserveRequest, timeoutMs: number): Promise<ObserveResult> {
    const link = this.#links.get(nodeId);
    if (!link) throw new Error("the node's tswarmd is not connected to the leading manager");
    const answer = await this.#ask(link, timeoutMs, (requestId) => ({
      $case: "observe",
      value: { ...request, requestId },
    }));
    if (answer.$case !== "observed") throw new Error("the node's agent has answered another question");
    return answer.value;
  }

  /**
   * Asks a node's agent what its load balancers have counted.
   * @returns the report, or what is the matter with the node
   */
  async traffic(
    nodeId: string,
    query: Omit<TrafficQuery, "requestId">,
    timeoutMs: number,
  ): Promise<TrafficReport | string> {
    const link = this.#links.get(nodeId);
    if (!link?.hasSaidHello) return "is not connected";
    const question = (requestId: number) => ({ $case: "traffic", value: { ...query, requestId } }) as const;
    // Questions must not pile up for an agent that reads nothing.
    const answer = link.stream.blocked ? undefined : await this.#ask(link, timeoutMs, question).catch(() => undefined);
    return answer?.$case === "traffic" ? answer.value : "does not answer";
  }

  #ask(
    link: AskedLink,
    timeoutMs: number,
    question: (requestId: number) => ManagerMessage["message"],
  ): Promise<Answer> {
    this.#requestId++;
    const requestId = this.#requestId;
    return new Promise((resolve, reject) => {
      const cancel = this.#clock.after(timeoutMs, () => finish(new Error(`no response within ${timeoutMs} ms`)));
      const finish = (result: Answer | Error) => {
        cancel();
        link.answers.delete(requestId);
        if (result instanceof Error) reject(result);
        else resolve(result);
      };
      link.answers.set(requestId, finish);
      link.stream.send({ message: question(requestId) });
    });
  }

  /**
   * Tells a node's agent that there is a call for it.
   * @param timeoutMs how long to wait for an agent that is not linked at present
   * @returns "away" when the agent has not connected in that time
   */
  async call(nodeId: string, call: NodeCall, timeoutMs: number): Promise<"told" | "away"> {
    if (!this.#links.get(nodeId)?.hasSaidHello && !this.#isStopped && timeoutMs > 0)
      await this.#waitForHello(nodeId, timeoutMs);
    const link = this.#links.get(nodeId);
    if (!link?.hasSaidHello) return "away";
    link.stream.send({ message: { $case: "call", value: call } });
    return "told";
  }

  /** Resolves when the agent has said hello, or when the time is up. */
  async #waitForHello(nodeId: string, timeoutMs: number): Promise<void> {
    const listeners = this.#helloListeners.get(nodeId) ?? new Set();
    this.#helloListeners.set(nodeId, listeners);
    await new Promise<void>((resolve) => {
      const cancel = this.#clock.after(timeoutMs, () => notify());
      const notify = () => {
        cancel();
        listeners.delete(notify);
        if (listeners.size === 0) this.#helloListeners.delete(nodeId);
        resolve();
      };
      listeners.add(notify);
    });
  }
}
