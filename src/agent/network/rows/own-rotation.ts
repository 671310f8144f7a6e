/**
 * What the checks have said of this node's tasks. A task that becomes a primary takes a term above all others of its service. An older primary gets
 * that term only by passing its check again, so one that is silent loses its traffic. The class is pure.
 */
import type { PrimaryClaim } from "../../../api/generated/tswarm/v1/link.js";
import { afterAnswer, newestClaim, type PrimaryAnswer } from "../../../model/readiness/primary-claims.js";
import type { Readiness } from "../../../model/readiness/readiness.js";
import { highestTerm, type Standing } from "../../../model/readiness/rotation.js";
import type { Endpoint, ServiceRow } from "../../cluster-view.js";
import type { LocalTask } from "../local-task.js";

export class OwnRotation {
  readonly #rows: () => Iterable<Endpoint>;
  readonly #services: () => Iterable<ServiceRow>;
  readonly #now: () => number;
  readonly #standings = new Map<string, Standing>();
  /** The primaries that have passed a check since this agent started, with the highest term that has been seen for each. */
  readonly #watched = new Map<string, { readonly serviceId: string; term: number; checkAgain: () => void }>();
  /** The tasks of services with a single primary whose checks have answered since this agent started. */
  readonly #claimants = new Map<string, { readonly serviceId: string; checkAgain: () => void }>();

  /** @param now returns the wall-clock time, which puts a new term above those of rows that this node lacks */
  constructor(rows: () => Iterable<Endpoint>, now: () => number, services: () => Iterable<ServiceRow> = () => []) {
    this.#services = services;
    this.#rows = rows;
    this.#now = now;
  }

  get saved(): Readonly<Record<string, Standing>> | undefined {
    return this.#standings.size > 0 ? Object.fromEntries(this.#standings) : undefined;
  }

  restore(saved: Readonly<Record<string, Standing>> = {}): void {
    for (const [taskId, standing] of Object.entries(saved)) this.#standings.set(taskId, standing);
  }

  /** Returns undefined for a task that has always been ready. */
  of(taskId: string): Standing | undefined {
    return this.#standings.get(taskId);
  }

  /** @returns whether the task's rows have changed */
  set({ id, serviceId }: Pick<LocalTask, "id" | "serviceId">, readiness: Readiness): boolean {
    const before: Standing = this.#standings.get(id) ?? { readiness: "ready", term: 0, hasPrimaryCheck: false };
    if (readiness === before.readiness) return false;
    const hasPrimaryCheck = readiness === "unhealthy" ? before.hasPrimaryCheck : readiness !== "ready";
    const term = readiness === "primary" && !before.claim ? this.#nextTerm(serviceId, before.term) : before.term;
    this.#standings.set(id, { ...before, readiness, term, hasPrimaryCheck });
    this.#watched.delete(id);
    return true;
  }

  /** Takes a passed check of a primary. @returns whether its rows have changed */
  confirm({ id, serviceId }: Pick<LocalTask, "id" | "serviceId">, checkAgain: () => void): boolean {
    const standing = this.#standings.get(id);
    if (standing?.readiness !== "primary") return false;
    const term = Math.max(standing.term, this.#watched.get(id)?.term ?? this.#highestTerm(serviceId));
    this.#watched.set(id, { serviceId, term, checkAgain });
    this.#standings.set(id, { ...standing, term });
    return term > standing.term;
  }

  /** Has the primaries checked at once that these rows have overtaken. */
  rowsChanged(rows: readonly Endpoint[]): void {
    for (const watched of this.#watched.values()) {
      const term = highestTerm(rows.filter(({ serviceId }) => serviceId === watched.serviceId));
      if (term <= watched.term) continue;
      watched.term = term;
      watched.checkAgain();
    }
  }

  /** Takes an answer of a check in a service with a single primary. @returns whether the task's standing has changed */
  answer(
    { id, serviceId }: Pick<LocalTask, "id" | "serviceId">,
    answer: PrimaryAnswer,
    checkAgain: () => void,
  ): boolean {
    this.#claimants.set(id, { serviceId, checkAgain });
    const before: Standing = this.#standings.get(id) ?? { readiness: "standby", term: 0, hasPrimaryCheck: true };
    const rows = [...this.#rows()].filter((row) => row.serviceId === serviceId);
    const known = newestClaim([before.claim, ...claimsOf(serviceId, rows, [...this.#services()])]);
    const { claim, lastAnswer } = afterAnswer({ ...before, claim: known }, answer, {
      taskId: id,
      nextTerm: this.#nextTerm(serviceId, known?.term ?? 0),
      holderRuns: rows.some(({ taskId, rotation }) => taskId === known?.taskId && !rotation?.isStopping),
    });
    const term = Math.max(before.term, claim?.taskId === id ? claim.term : 0);
    this.#standings.set(id, { ...before, term, claim, lastAnswer });
    return claim !== before.claim || lastAnswer !== before.lastAnswer || term !== before.term;
  }

  /** Remembers the newer claims of changed rows, which may be gone by the next check. @returns the tasks concerned */
  learnClaims(rows: readonly Endpoint[], services: readonly ServiceRow[]): readonly string[] {
    return [...this.#claimants].flatMap(([id, { serviceId, checkAgain }]) => {
      const before = this.#standings.get(id)!;
      const claim = newestClaim([before.claim, ...claimsOf(serviceId, rows, services)]);
      if (claim === before.claim) return [];
      this.#standings.set(id, { ...before, claim });
      if (before.lastAnswer !== "no") checkAgain();
      return id;
    });
  }

  forget(taskId: string): void {
    this.#claimants.delete(taskId);
    this.#standings.delete(taskId);
    this.#watched.delete(taskId);
  }

  #nextTerm(serviceId: string, own: number): number {
    const next = Math.max(own + 1, this.#highestTerm(serviceId) + 1, this.#now());
    // No node could decode a row with a higher number.
    return Math.min(next, Number.MAX_SAFE_INTEGER);
  }

  #highestTerm(serviceId: string): number {
    return highestTerm([...this.#rows()].filter((row) => row.serviceId === serviceId));
  }
}

function claimsOf(id: string, rows: readonly Endpoint[], services: readonly ServiceRow[]): readonly PrimaryClaim[] {
  return [
    ...rows.flatMap(({ serviceId, rotation }) => (serviceId === id && rotation?.claim) || []),
    ...services.flatMap(({ serviceId, claim }) => (serviceId === id && claim) || []),
  ];
}
