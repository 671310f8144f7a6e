/** Runs the checks that the rows of services ask for against this node's routed tasks. */
import type { Socket } from "node:net";
import { isDeepStrictEqual } from "node:util";
import type { HttpTarget } from "../../../api/generated/tswarm/v1/ingress.js";
import type { CheckRequest, CheckResult } from "../../../api/generated/tswarm/v1/route_checks.js";
import { systemClock } from "../../../async/clock.js";
import { within } from "../../../async/timeout.js";
import type { Log } from "../../../log/log.js";
import { continuedResult } from "../../../model/ingress/check-history.js";
import { CHECK_TIMEOUT_MS } from "../../../model/ingress/check-results.js";
import { portsOf } from "../../../model/ingress/http-targets.js";
import { bareAddress } from "../../../model/network/address.js";
import type { TaskFreezes } from "../../task-freezes.js";
import type { LocalTask } from "../local-task.js";
import { CheckLoop } from "./check-loop.js";
import { httpGet } from "./http-get.js";
import { visit } from "./visit.js";

export interface RouteChecksOptions {
  readonly log: Log;
  readonly freezes?: TaskFreezes | undefined;
  /** Starts a connection from where the proxy's come. @throws SystemCallError */
  connect(address: string, port: number): Socket;
  requestsOf(task: LocalTask): readonly CheckRequest[];
  /** It is also called when nothing has changed. */
  onResults(taskId: string, results: readonly CheckResult[]): void;
}

interface CheckedTask {
  readonly task: LocalTask;
  requests?: readonly CheckRequest[];
  loops: readonly CheckLoop[];
  /** The last results that it had, which outlast a time without checks. */
  known: readonly CheckResult[];
}

/** Most tasks answer within this time, and then need one row instead of two. */
const FIRST_ANSWER_MS = 250;

export class RouteChecks {
  readonly #options: RouteChecksOptions;
  readonly #tasks = new Map<string, CheckedTask>();
  #lastError = "";

  constructor(options: RouteChecksOptions) {
    this.#options = options;
  }

  /** @param known the results of an earlier agent, or those with which the leader has assigned the task */
  start(task: LocalTask, known: readonly CheckResult[]): void {
    if (!task.http || this.#tasks.has(task.id)) return;
    this.#tasks.set(task.id, { task, loops: [], known });
    this.refresh(task.serviceId);
  }

  /** Waits a moment for the first answers. */
  async untilAsked(taskId: string): Promise<void> {
    const asked = this.#tasks.get(taskId)?.loops.map((loop) => loop.asked) ?? [];
    await within(FIRST_ANSWER_MS, Promise.all(asked));
  }

  /** Must be called when the requests for tasks of the service may have changed. */
  refresh(serviceId: string): void {
    for (const checked of this.#tasks.values()) {
      if (checked.task.serviceId !== serviceId) continue;
      const requests = this.#options.requestsOf(checked.task);
      if (isDeepStrictEqual(requests, checked.requests)) continue;
      for (const loop of checked.loops) loop.stop();
      checked.requests = requests;
      checked.loops = requests.flatMap((request) => this.#loop(checked, request) ?? []);
      this.#report(checked);
    }
  }

  /** @returns the results, each from an answer to a request that was sent after this call */
  async checkNow(taskId: string): Promise<readonly CheckResult[]> {
    const loops = this.#tasks.get(taskId)?.loops ?? [];
    await Promise.all(loops.map((loop) => loop.checkNow()));
    const present = this.#tasks.get(taskId)?.loops ?? [];
    // The requests may have changed meanwhile.
    return present.length > 0 && present !== loops ? this.checkNow(taskId) : present.map(({ result }) => result);
  }

  suspect(taskId: string): void {
    for (const loop of this.#tasks.get(taskId)?.loops ?? []) loop.suspect();
  }

  stop(taskId: string): void {
    for (const loop of this.#tasks.get(taskId)?.loops ?? []) loop.stop();
    this.#tasks.delete(taskId);
  }

  #loop(checked: CheckedTask, request: CheckRequest): CheckLoop | undefined {
    const { http, attachments } = checked.task;
    const target = targetOf(http!, request);
    if (!target) return undefined;
    const { port } = target;
    const address = bareAddress(attachments[0]!.addressPrefix);
    const { freezes, connect } = this.#options;
    const ask = (signal: AbortSignal) =>
      visit(request, (get) => httpGet(connect(address, port), target, get, CHECK_TIMEOUT_MS, signal)).catch(
        (error: Error) => this.#warn(error),
      );
    return new CheckLoop(continuedResult({ ...request, port }, checked.known), {
      clock: systemClock,
      ask: (signal) => freezes?.unfrozen(checked.task.id, () => ask(signal), signal) ?? ask(signal),
      onAnswer: () => this.#report(checked),
    });
  }

  #report(checked: CheckedTask): void {
    const results = checked.loops.map(({ result }) => result);
    if (results.length > 0) checked.known = results;
    this.#options.onResults(checked.task.id, results);
  }

  #warn({ message }: Error): undefined {
    if (message !== this.#lastError) this.#options.log(`cannot run a route check: ${message}`, "warning");
    this.#lastError = message;
  }
}

/** A task from before a route got another port still serves it at the old one. */
function targetOf(own: HttpTarget, { route, port }: CheckRequest): HttpTarget | undefined {
  const earlier = route === "" ? own : new Map(Object.entries(own.others?.routes ?? {})).get(route);
  return portsOf(own).find((one) => one.port === port) ?? earlier;
}
