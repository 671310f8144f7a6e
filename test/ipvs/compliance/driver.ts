/** The interface through which the compliance suite uses a driver. */
import type { ExecutionContext } from "ava";
import type { Family } from "../../../ipvs/family.js";
import type { DestinationDrift, LoadBalancer } from "../../../ipvs/load-balancer.js";
import type { ProbeName } from "../../kernel/probes.js";

export interface DriverUnderTest {
  /** The prefix of test titles. */
  readonly name: string;
  /** Whether `npm test` leaves all tests of this driver to the longer series. */
  readonly isLong?: boolean;
  /** The kernel features that the driver needs, by address family. */
  readonly needs: Readonly<Record<Family, readonly ProbeName[]>>;
  create(): LoadBalancer;
  /** Ways to damage what the driver wrote for {@link TAMPERED} in one family, run in its namespace. */
  readonly tampering: Readonly<Record<Family, Readonly<Record<string, () => void>>>>;
  /** Creates foreign objects in the thread's namespace, which the driver must leave alone. */
  addForeign(): void;
  /** Dumps all of the namespace's rules, maps, services and routes as text, including foreign ones. */
  dump(): string;
  /** Whether unpublishing a port ends its established connections even though the backend remains. */
  readonly endsUnpublished: boolean;
  /** The expected outcomes of two successive datagrams that exceed the MTU: the backend's name or an error code. */
  readonly longDatagrams: Readonly<Record<Family, readonly [string, string]>>;
  /** The number of random change sequences to test. */
  readonly sequences: number;
  /** The number of services in the scale test. */
  readonly many: number;
}

/** Declares one test of the driver, on every kernel that can run it. */
export type Declare = (title: string, run: (t: ExecutionContext) => Promise<void>) => void;

/**
 * The services that tests tamper with: the fixture's `VIP` with three backends and mark 300, and `OTHER_VIP` with mark 301. With IPv4, TCP port
 * 8080 is published.
 */
export const TAMPERED = { mark: 300, otherMark: 301, port: 8080 } as const;

/** Formats the entries that differ from the wanted state, such as `web/shop 10.77.0.11 missing`. */
export function drifted(drifts: readonly DestinationDrift[]): string[] {
  return drifts
    .filter(({ state }) => state !== "present")
    .map(({ serviceId, part, state }) => `${serviceId} ${part} ${state}`);
}
