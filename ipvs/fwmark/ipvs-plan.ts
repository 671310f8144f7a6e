/**
 * Plans how to get from one state of IPVS to another: what has to exist before marks lead to it, and what is removed afterwards.
 * All functions are pure.
 */
import type { IpvsOperation } from "../../native-bindings/ipvs/socket.js";
import { type IpvsServiceState, type IpvsState, sameDestination } from "./ipvs-state.js";
import { scheduledService } from "./schedulers.js";

export interface IpvsPlan {
  /** New and changed services and destinations, to be written before any mark leads to them. */
  readonly build: readonly IpvsOperation[];
  /** Unwanted services and destinations, to be removed when no mark leads to them any more. */
  readonly remove: readonly IpvsOperation[];
}

/**
 * Compares two states. A destination that returns from draining exists already, so it is changed and not added. New destinations
 * are written before old ones are removed, so that a replacement never leaves a service empty.
 */
export function planIpvs(actual: IpvsState, wanted: IpvsState): IpvsPlan {
  const build: IpvsOperation[] = [];
  const remove: IpvsOperation[] = [];
  for (const [name, state] of wanted) {
    const before = actual.get(name);
    const service = scheduledService(state.key.mark, state.scheduler, state.key.family);
    if (!before) build.push({ kind: "add-service", service });
    else if (before.scheduler !== state.scheduler || !before.plain) build.push({ kind: "set-service", service });
    planDestinations(build, remove, before, state);
  }
  for (const [name, { key }] of actual) if (!wanted.has(name)) remove.push({ kind: "delete-service", key });
  return { build, remove };
}

function planDestinations(
  build: IpvsOperation[],
  remove: IpvsOperation[],
  before: IpvsServiceState | undefined,
  wanted: IpvsServiceState,
): void {
  const { key } = wanted;
  // The kernel takes one change at a time, and refuses connections while all weights are 0.
  const last: IpvsOperation[] = [];
  for (const [name, destination] of wanted.destinations) {
    const existing = before?.destinations.get(name);
    if (!existing) build.push({ kind: "add-destination", key, destination });
    else if (!sameDestination(existing, destination)) {
      (destination.weight === 0 ? last : build).push({ kind: "set-destination", key, destination });
    }
  }
  build.push(...last);
  for (const [name, destination] of before?.destinations ?? []) {
    if (!wanted.destinations.has(name)) remove.push({ kind: "delete-destination", key, destination });
  }
}
