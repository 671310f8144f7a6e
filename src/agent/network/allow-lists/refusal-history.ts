/**
 * Remembers the connections that the allow lists of a node have refused in the last hour. Clients and destinations
 * have a table each, so that no flood of strangers pushes a destination out. The class is pure.
 */
import type { RefusedConnections, RefusalHistory as Report } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL, type AllowLabel } from "../../../model/network/allow-lists.js";

/** The size of each of the two tables. */
export const MAX_REMEMBERED = 256;
const HOUR_MS = 3_600_000;
/** An entry is counted in steps of this length, so that its count can lose what is older than an hour. */
const STEP_MS = 300_000;

/** Some refused connections with one peer and port, of which the last was at `lastMs`. */
export interface Refused extends Omit<RefusedConnections, "firstMs"> {
  readonly label: AllowLabel;
}

interface Step {
  readonly firstMs: number;
  count: number;
}

export interface HistoryEntry extends Omit<Refused, "count"> {
  /** The oldest first. */
  readonly steps: readonly Step[];
}

/** What a restart of the agent keeps. */
export interface SavedHistory {
  readonly entries: readonly HistoryEntry[];
  /** When each table has last had no room. */
  readonly omittedMs: Readonly<Partial<Record<AllowLabel, number>>>;
}

/** The entries by their service and key. Those of a service are in the order in which they were last added to. */
type Table = Map<string, Map<string, HistoryEntry>>;

export class RefusalHistory {
  /** Grows with every change. */
  version = 0;
  readonly #tables: Readonly<Record<AllowLabel, Table>> = {
    [ALLOW_FROM_LABEL]: new Map(),
    [ALLOW_TO_LABEL]: new Map(),
  };
  readonly #omittedMs: Partial<Record<AllowLabel, number>> = {};

  get saved(): SavedHistory {
    return { entries: this.#entries(), omittedMs: { ...this.#omittedMs } };
  }

  restore({ entries, omittedMs }: SavedHistory): void {
    for (const { steps, ...entry } of entries) {
      for (const { firstMs, count } of steps) this.add({ ...entry, count, lastMs: firstMs });
      this.add({ ...entry, count: 0 });
    }
    Object.assign(this.#omittedMs, omittedMs);
  }

  /** Returns when connections like these were last refused; undefined if the history has none. */
  lastMsOf(refused: Refused): number | undefined {
    return this.#tables[refused.label].get(refused.serviceId)?.get(keyOf(refused))?.lastMs;
  }

  add({ count, ...refused }: Refused): void {
    const { label, serviceId, lastMs } = refused;
    const own = getOrAdd(this.#tables[label], serviceId, () => new Map());
    const key = keyOf(refused);
    const known: HistoryEntry | undefined = own.get(key);
    const steps = [...(known?.steps ?? [])];
    const step = steps.at(-1);
    if (step && lastMs - step.firstMs < STEP_MS) step.count += count;
    else steps.push({ firstMs: lastMs, count });
    own.delete(key);
    own.set(key, { ...(known && known.lastMs > lastMs ? known : refused), steps });
    if (!known) this.#makeRoom(label, lastMs);
    this.version++;
  }

  /** Notes that a list has refused connections whose peers are not known. */
  noteOmitted(label: AllowLabel, nowMs: number): void {
    this.#omittedMs[label] = nowMs;
  }

  /** Forgets what is older than an hour. */
  expire(nowMs: number): void {
    for (const table of Object.values(this.#tables)) {
      for (const [serviceId, own] of table) {
        for (const [key, entry] of own) {
          const steps = entry.steps.filter((step) => nowMs - step.firstMs < HOUR_MS || step === entry.steps.at(-1));
          if (nowMs - entry.lastMs >= HOUR_MS) own.delete(key);
          else if (steps.length < entry.steps.length) own.set(key, { ...entry, steps });
          else continue;
          this.version++;
        }
        if (own.size === 0) table.delete(serviceId);
      }
    }
  }

  /** @param limit the most clients, and the most destinations */
  report(isAsked: (entry: HistoryEntry) => boolean, limit: number, nowMs: number): Report {
    this.expire(nowMs);
    const asked = this.#entries().filter(isAsked).sort(latestFirst);
    const ofList = (label: AllowLabel) => {
      const all = asked.filter((entry) => entry.label === label);
      const wasFull = nowMs - (this.#omittedMs[label] ?? Number.NEGATIVE_INFINITY) < HOUR_MS;
      return { shown: all.slice(0, limit), hasOmitted: wasFull || all.length > limit };
    };
    const [clients, destinations] = [ofList(ALLOW_FROM_LABEL), ofList(ALLOW_TO_LABEL)];
    return {
      entries: [...clients.shown, ...destinations.shown].sort(latestFirst).map(({ steps, ...entry }) => ({
        ...entry,
        count: steps.reduce((sum, { count }) => sum + count, 0),
        firstMs: steps[0]!.firstMs,
      })),
      hasOmittedClients: clients.hasOmitted,
      hasOmittedDestinations: destinations.hasOmitted,
      nowMs,
    };
  }

  #entries(): HistoryEntry[] {
    return Object.values(this.#tables).flatMap((table) => [...table.values()].flatMap((own) => [...own.values()]));
  }

  /** The service with the most entries loses its oldest, so that one service's flood leaves the others their share. */
  #makeRoom(label: AllowLabel, nowMs: number): void {
    const services = [...this.#tables[label].values()];
    if (services.reduce((sum, { size }) => sum + size, 0) <= MAX_REMEMBERED) return;
    const largest = services.reduce((a, b) => (b.size > a.size ? b : a));
    largest.delete(largest.keys().next().value!);
    this.noteOmitted(label, nowMs);
  }
}

function keyOf({ peer, protocol, port }: Omit<Refused, "count">): string {
  return `${peer} ${protocol} ${port}`;
}

function latestFirst(a: HistoryEntry, b: HistoryEntry): number {
  return b.lastMs - a.lastMs;
}
