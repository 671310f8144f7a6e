/** What both drivers share to count traffic: the kernel's counters come and go with sandboxes and backends, so they are read as increments. */
import type { BackendTraffic, TrafficCounter, TrafficCounts, VirtualService } from "./load-balancer.js";
import { hasChanges, type ServiceChanges, serviceChanges } from "./service-changes.js";

export const NO_TRAFFIC: TrafficCounts = { connections: 0, requestBytes: 0, responseBytes: 0 };

export function addCounts(one: TrafficCounts, other: TrafficCounts): TrafficCounts {
  return {
    connections: one.connections + other.connections,
    requestBytes: one.requestBytes + other.requestBytes,
    responseBytes: one.responseBytes + other.responseBytes,
  };
}

/** Returns how much a counter has grown. One that is lower than before has begun again at 0. */
export function growth(before: number | undefined, now: number): number {
  return before === undefined || now < before ? now : now - before;
}

/** Sums traffic by service and backend. */
export class TrafficSums {
  readonly #sums = new Map<string, BackendTraffic>();

  add(serviceId: string, address: string, counts: TrafficCounts): void {
    if (counts.connections + counts.requestBytes + counts.responseBytes === 0) return;
    const key = `${serviceId} ${address}`;
    this.#sums.set(key, { serviceId, address, ...addCounts(this.#sums.get(key) ?? NO_TRAFFIC, counts) });
  }

  /** Returns the sums, and begins again at 0. */
  take(): readonly BackendTraffic[] {
    const sums = [...this.#sums.values()];
    this.#sums.clear();
    return sums;
  }
}

/** The part of a {@link TrafficCounter} that does not depend on the driver. */
export abstract class DriverCounter implements TrafficCounter {
  protected readonly sums = new TrafficSums();
  /** The services that the kernel has. */
  protected services: readonly VirtualService[] = [];

  around<T>(wanted: readonly VirtualService[], apply: () => T): T {
    const changes = serviceChanges(this.services, wanted);
    if (hasChanges(changes)) quietly(() => this.beforeChange(changes, wanted));
    this.services = wanted;
    try {
      return apply();
    } finally {
      if (hasChanges(changes)) quietly(() => this.afterChange(changes));
    }
  }

  take(): readonly BackendTraffic[] {
    if (this.services.length > 0) this.read();
    return this.sums.take();
  }

  /** Reads the counters that the changes remove, or give another meaning. */
  protected abstract beforeChange(changes: ServiceChanges, wanted: readonly VirtualService[]): void;
  protected afterChange(_changes: ServiceChanges): void {}
  /** Adds to {@link sums} what the kernel has counted since it was last read. */
  protected abstract read(): void;
}

function quietly(work: () => void): void {
  try {
    work();
  } catch {
    // Balancing must not depend on counting. The next take() makes the same calls, and throws if the cause lasts.
  }
}
