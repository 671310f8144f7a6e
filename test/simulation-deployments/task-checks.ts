/** The route checks of one task on a fake host. The agent's real loops ask a simulated program. */
import { isDeepStrictEqual } from "node:util";
import { CheckLoop } from "../../src/agent/network/route-checks/check-loop.js";
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Endpoint, EndpointState } from "../../src/api/generated/tswarm/v1/link.js";
import { CheckOutcome, type CheckRequest, type CheckResult } from "../../src/api/generated/tswarm/v1/route_checks.js";
import { systemClock as clock } from "../../src/async/clock.js";
import type { CheckLinks } from "../../src/manager/link/link-service.js";
import { continuedResult } from "../../src/model/ingress/check-history.js";
import { storedResults } from "../../src/model/ingress/check-results.js";
import type { Programs, Request } from "./programs.js";

const ANSWER_MS = 2;

export class TaskChecks {
  #requests: readonly CheckRequest[] | undefined;
  #loops: readonly CheckLoop[] = [];
  #known: readonly CheckResult[];
  #leader: CheckLinks | undefined;

  constructor(
    private readonly task: Task,
    private readonly answer: (request: Request) => ReturnType<Programs["answer"]>,
  ) {
    this.#known = storedResults(task);
  }

  get results(): readonly CheckResult[] {
    return this.#loops.map(({ result }) => result);
  }

  /** Asks what this leader wants to be asked, and tells it the results. */
  follow(leader: CheckLinks): void {
    this.#leader = leader;
    const requests = leader.requestsOf(this.task.serviceId) ?? [];
    if (!isDeepStrictEqual(requests, this.#requests)) {
      this.stop();
      this.#requests = requests;
      this.#loops = requests.map((request) => this.#loop(request));
    }
    this.#publish();
  }

  async checkNow(): Promise<readonly CheckResult[]> {
    const loops = this.#loops;
    await Promise.all(loops.map((loop) => loop.checkNow()));
    return this.#loops.length > 0 && this.#loops !== loops ? this.checkNow() : this.results;
  }

  suspect(): void {
    for (const loop of this.#loops) loop.suspect();
  }

  stop(): void {
    for (const loop of this.#loops) loop.stop();
    this.#loops = [];
  }

  #loop(request: CheckRequest): CheckLoop {
    const path = new URL(request.url).pathname;
    let before: CheckResult | undefined;
    const loop: CheckLoop = new CheckLoop(continuedResult(request, this.#known), {
      clock,
      ask: async (signal) => {
        await clock.pause(ANSWER_MS, signal);
        if (signal.aborted) return undefined;
        const status = this.answer({ path, isCheck: true });
        return status
          ? { status, isRedirected: false }
          : { status: 0, isRedirected: false, failure: CheckOutcome.CHECK_REFUSED };
      },
      onAnswer: () => {
        if (!isDeepStrictEqual(before, loop.result)) this.#publish();
        before = loop.result;
      },
    });
    return loop;
  }

  #publish(): void {
    const { results } = this;
    if (results.length > 0) this.#known = results;
    const row = { taskId: this.task.id, state: EndpointState.ENDPOINT_ACTIVE, checks: { results: [...results] } };
    this.#leader!.published(this.task.nodeId, Endpoint.fromPartial(row));
  }
}
