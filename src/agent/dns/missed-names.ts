/** Remembers the names that each service has failed to resolve, also after its tasks have ended. The class is pure. */
import type { MissedName } from "../../api/generated/tswarm/v1/network_report.js";

/** The task that sends a query. */
export interface QuerySource {
  readonly taskId: string;
  /** Empty for a container without a service. */
  readonly serviceId: string;
  /** Its search domains, as keys. */
  readonly search: readonly string[];
}

/** A name without its search domain, which a task has missed, or which an upstream server has found for it. */
export interface LookUp {
  readonly taskId: string;
  readonly name: string;
  readonly isFound: boolean;
  /** Whether it was refused because the task's list of destinations does not have it. */
  readonly isUnlisted?: boolean;
}

interface Misses {
  readonly taskId: string;
  readonly count: number;
  readonly firstMs: number;
  readonly lastMs: number;
}

const MAX_SERVICES = 64;
const MAX_NAMES_PER_SERVICE = 16;
/** After a pause of this length, a name is counted anew. */
const PAUSE_MS = 120_000;
/** This long, a name can explain a task that is not restarted. */
const RETENTION_MS = 24 * 3_600_000;
/** Matches what may be the name of a service. */
const PLAUSIBLE = /^[\w.-]{1,128}$/;

export class MissedNames {
  /** By service id and name. Both maps begin with what was missed longest ago. */
  readonly #services = new Map<string, Map<string, Misses>>();
  readonly #listeners = new Set<(lookUp: LookUp) => void>();
  readonly #checks = new Set<{ readonly name: string }>();

  /** Leaves a name out while an operator's check asks for it, so that no task is blamed for the operator's typo. */
  ignoring<Result>(name: string, check: () => Promise<Result>): Promise<Result> {
    const entry = { name: name.toLowerCase().replace(/\.$/, "") };
    this.#checks.add(entry);
    return check().finally(() => this.#checks.delete(entry));
  }

  /** @returns a function that ends the subscription */
  watch(listener: (lookUp: LookUp) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  missed({ serviceId, taskId, search }: QuerySource, key: string, nowMs: number): void {
    const name = withoutDomain(key, search);
    for (const check of this.#checks) if (check.name === name || check.name === key) return;
    for (const listener of this.#listeners) listener({ taskId, name, isFound: false });
    if (serviceId === "" || !PLAUSIBLE.test(name)) return;
    const names = this.#services.get(serviceId) ?? new Map<string, Misses>();
    const before = names.get(name);
    const { count, firstMs } = before && nowMs - before.lastMs < PAUSE_MS ? before : { count: 0, firstMs: nowMs };
    names.delete(name);
    names.set(name, { taskId, count: count + 1, firstMs, lastMs: nowMs });
    if (names.size > MAX_NAMES_PER_SERVICE) {
      // A crawler's dead domains must not displace the name of its database.
      const all = [...names.keys()];
      names.delete(all.find((one) => one.replace(/^tasks\./, "").includes(".")) ?? all[0]!);
    }
    this.#services.delete(serviceId);
    this.#services.set(serviceId, names);
    if (this.#services.size > MAX_SERVICES) this.#services.delete(this.#services.keys().next().value!);
  }

  /** Announces a name that the task's list refuses. @returns false if an operator's check has asked for it */
  unlisted({ taskId }: QuerySource, name: string): boolean {
    for (const check of this.#checks) if (check.name === name) return false;
    for (const listener of this.#listeners) listener({ taskId, name, isFound: false, isUnlisted: true });
    return true;
  }

  /** Forgets a name that an upstream server knows after all, as with the next search domain. */
  found({ serviceId, taskId, search }: QuerySource, key: string): void {
    for (const listener of this.#listeners) listener({ taskId, name: withoutDomain(key, search), isFound: true });
    this.#services.get(serviceId)?.delete(withoutDomain(key, search));
  }

  report(nowMs: number): MissedName[] {
    return [...this.#services].flatMap(([serviceId, names]) =>
      [...names].flatMap(([name, { taskId, count, firstMs, lastMs }]) => {
        const ages = { firstAgeMs: Math.round(nowMs - firstMs), lastAgeMs: Math.round(nowMs - lastMs) };
        return ages.lastAgeMs < RETENTION_MS ? { serviceId, taskId, name, count, ...ages } : [];
      }),
    );
  }
}

function withoutDomain(key: string, search: readonly string[]): string {
  const lengths = search.map((domain) => (key.endsWith(`.${domain}`) ? domain.length + 1 : 0));
  return key.slice(0, key.length - Math.max(0, ...lengths));
}
