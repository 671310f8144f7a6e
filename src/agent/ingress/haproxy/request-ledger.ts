/** Sums the counters of backends into counts of services, which go on rising when a worker is replaced or a backend changes hands. This module is pure. */
import type { RequestCounts } from "../../../api/generated/tswarm/v1/ingress.js";

type Counts = Readonly<Record<string, RequestCounts>>;

export interface Ledger {
  /** The worker that was last read. */
  readonly workerId: string;
  /** What it had counted, by backend. */
  readonly read: Counts;
  /** By service id. */
  readonly totals: Counts;
}

export const EMPTY_LEDGER: Ledger = { workerId: "", read: {}, totals: {} };
const NONE: RequestCounts = { requests: 0, clientErrors: 0, serverErrors: 0 };

/** @param owners the service of each backend; other services are forgotten */
export function withReading(
  ledger: Ledger,
  workerId: string,
  reading: ReadonlyMap<string, RequestCounts>,
  owners: ReadonlyMap<string, string>,
): Ledger {
  const earlier = new Map(Object.entries(ledger.totals));
  const totals = new Map<string, RequestCounts>();
  for (const [backend, serviceId] of owners) {
    const total = totals.get(serviceId) ?? earlier.get(serviceId) ?? NONE;
    const now = reading.get(backend) ?? NONE;
    const read = (workerId === ledger.workerId && ledger.read[backend]) || NONE;
    const before = read.requests <= now.requests ? read : NONE;
    const sum = (key: keyof RequestCounts): number => total[key] + Math.max(0, now[key] - before[key]);
    totals.set(serviceId, {
      requests: sum("requests"),
      clientErrors: sum("clientErrors"),
      serverErrors: sum("serverErrors"),
    });
  }
  const read = Object.fromEntries([...reading].filter(([, counts]) => counts.requests > 0));
  return { workerId, read, totals: Object.fromEntries(totals) };
}
