/**
 * What the checks have said of this node's tasks. A task that becomes a primary takes a term above all others of its service. An older primary gets
 * that term only by passing its check again, so one that is silent loses its traffic. The class is pure.
 */
import type { Readiness } from "../../../model/readiness.js";
import { highestTerm, type Standing } from "../../../model/rotation.js";
import type { Endpoint } from "../../cluster-view.js";
import type { LocalTask } from "../local-task.js";

export class OwnRotation {
  readonly #rows: () => Iterable<Endpoint>;
  readonly #now: () => number;
  readonly #standings = new Map<string, Standing>();
  /** The primaries that have passed a check since this agent started, with the highest term that has been seen for each. */
  readonly #watched = new Map<string, { readonly serviceId: string; term: number; checkAgain: () => void }>();

  /** @param now returns the wall-clock time, which puts a new term above those of rows that this node lacks */
  constructor(rows: () => Iterable<Endpoint>, now: () => number) {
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
    const before = this.#standings.get(id) ?? { readiness: "ready", term: 0, hasPrimaryCheck: false };
    if (readiness === before.readiness) return false;
    const hasPrimaryCheck = readiness === "unhealthy" ? before.hasPrimaryCheck : readiness !== "ready";
    const term = readiness === "primary" ? this.#nextTerm(serviceId, before.term) : before.term;
    this.#standings.set(id, { readiness, term, hasPrimaryCheck });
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

  forget(taskId: string): void {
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
