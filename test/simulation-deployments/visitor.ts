/** Sends visitors' requests by the proxy's rules of rotation, and holds them as the proxy does. */
import { betweenTasksUntilMs, serviceState } from "../../src/manager/features/ingress/holds/between-tasks.js";
import { isInRotation } from "../../src/model/ingress/check-results.js";
import { REQUEST_HOLD_MS } from "../../src/model/ingress/request-hold.js";
import type { StoreReader } from "../../src/store/tables.js";
import { variableOf } from "./application.js";
import type { Host } from "./host.js";

const UNAVAILABLE = 503;

/** Asks every task that the proxy may choose, and does not wait. @param service its name in the file @returns the worst status */
export function visit(hosts: readonly Host[], service: string): number {
  return askTasks(hosts, service) ?? UNAVAILABLE;
}

/** Visitors who wait while their service is between two tasks. */
export class Visitors {
  /** What those have got that wait no longer, in order. */
  readonly statuses: number[] = [];
  /** When each of the others has come. */
  #waitingSinceMs: readonly number[] = [];

  constructor(
    private readonly hosts: readonly Host[],
    private readonly read: StoreReader,
  ) {}

  /** Sends one more visitor, and answers those who can be answered. @param service its name in the file */
  send(service: string, nowMs: number): void {
    const waiting = [...this.#waitingSinceMs, nowMs];
    const status = askTasks(this.hosts, service);
    const isHeld = status === undefined && this.#isBetweenTasks(service, nowMs);
    this.#waitingSinceMs = isHeld ? waiting.filter((sinceMs) => nowMs < sinceMs + REQUEST_HOLD_MS) : [];
    this.statuses.push(...Array<number>(waiting.length - this.#waitingSinceMs.length).fill(status ?? UNAVAILABLE));
  }

  /** A visitor who still waits counts as one who has got 503. */
  end(): void {
    this.statuses.push(...this.#waitingSinceMs.map(() => UNAVAILABLE));
    this.#waitingSinceMs = [];
  }

  #isBetweenTasks(name: string, nowMs: number): boolean {
    const services = this.read.all("service").filter(({ spec }) => variableOf(spec?.task, "SERVICE") === name);
    return services.some((service) => betweenTasksUntilMs(serviceState(this.read, service)) > nowMs);
  }
}

/** @returns undefined if no task takes requests */
function askTasks(hosts: readonly Host[], service: string): number | undefined {
  const servers = hosts
    .flatMap(({ servers, programs }) => servers.map((server) => ({ ...server, programs })))
    .filter(({ process, programs }) => process.service === service && programs.listens(process));
  const all = servers.flatMap(({ checks }) => checks.results);
  const statuses = servers
    .filter(({ checks }) => checks.results.every((result) => isInRotation(result, all)))
    .map(({ process, programs, checks }) => {
      const status = programs.answer(process, { path: "/", isCheck: false }) ?? UNAVAILABLE;
      if (status >= 500) checks.suspect();
      return status;
    });
  return statuses.length > 0 ? Math.max(...statuses) : undefined;
}
