/**
 * Counts the requests that are lost because a running task closes a reused connection before any answer. HAProxy then closes the client's
 * connection, and logs nothing: only its counters show a request that began and has no status. A task that ends loses requests in the same way, so
 * they count only if the servers of their backend stay the same before and after. This module does no I/O.
 */
import type { RetiredServer, Served } from "./plan.js";

interface Watch {
  /** The worker, and the servers of the backend. */
  readonly state: string;
  readonly readings: readonly number[];
  readonly counted: number;
}

/** Readings are 5 s apart, so a task that has crashed has 10 s to leave its backend. It also evens out that HAProxy reads its counters one by one. */
const READINGS = 3;

export class LostRequests {
  #watches: ReadonlyMap<string, Watch> = new Map();

  /**
   * @param unanswered the requests without a status that each backend has had since the worker started
   * @returns the newly lost requests, by service id
   */
  add(
    workerId: string,
    unanswered: ReadonlyMap<string, number>,
    { servers, maps }: Pick<Served, "servers"> & { readonly maps: Pick<Served["maps"], "services"> },
    retired: readonly RetiredServer[],
  ): ReadonlyMap<string, number> {
    const watches = new Map<string, Watch>();
    const lost = new Map<string, number>();
    for (const [backend, serviceId] of maps.services) {
      const reading = unanswered.get(backend);
      const leaving = retired.filter(({ server }) => server.startsWith(`${backend}/`));
      if (reading === undefined || leaving.some(({ hasConnections }) => hasConnections)) continue;
      const names = [...(servers.get(backend) ?? []), ...leaving.map(({ server }) => server)];
      const state = [workerId, ...names.sort()].join(" ");
      const known = this.#watches.get(backend);
      const before = known?.state === state ? known : { readings: [], counted: reading };
      const readings = [...before.readings, reading].slice(-READINGS);
      const counted = Math.max(before.counted, Math.min(...readings));
      if (counted > before.counted) lost.set(serviceId, (lost.get(serviceId) ?? 0) + counted - before.counted);
      watches.set(backend, { state, readings, counted });
    }
    this.#watches = watches;
    return lost;
  }
}
