/**
 * Describes the content of a table as plain data, in one form for the wanted state (from services) and the actual one (from the
 * kernel), so that they can be compared.
 */

import { type Frontends, wantedFrontends } from "../frontends.js";
import type { VirtualService } from "../load-balancer.js";
import { slotsOf } from "../slots.js";

export interface ServiceState {
  /** The service's id, which is the comment of its rule. */
  readonly id: string;
  /** Whether the chain exists. */
  readonly chain: boolean;
  /** The number of slots that the rule counts over; 0 when there is no rule, or a rule that is not ours. */
  readonly modulus: number;
  /** Whether the rule hashes the client's address instead of counting. */
  readonly isHashed?: boolean;
  /** Addresses of the backends by slot. Only a damaged table has empty slots. */
  readonly slots: readonly (string | undefined)[];
}

export interface TableState extends Frontends {
  /** Services by their marks; only those with a destination for new connections. */
  readonly services: ReadonlyMap<number, ServiceState>;
}

/** @param rowOf returns the slots of a service */
export function wantedTable(
  services: readonly VirtualService[],
  rowOf: (service: VirtualService) => ServiceState["slots"] = slotsOf,
): TableState {
  const states = new Map<number, ServiceState>();
  for (const service of services) {
    const slots = rowOf(service);
    const { id, mark } = service;
    const hashed = service.algorithm === "source-hash" ? { isHashed: true } : {};
    if (slots.length > 0) states.set(mark, { id, chain: true, modulus: slots.length, slots, ...hashed });
  }
  return { services: states, ...wantedFrontends(services) };
}

export const EMPTY_TABLE: TableState = wantedTable([]);
