/** Judges whether a network is about to run out of addresses, for `tsctl why` and for deployments. It is pure. */
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { UpdateConfig_UpdateOrder as UpdateOrder } from "../../api/generated/docker/swarmkit/v1/types.js";
import { durationMs } from "../../api/time.js";
import { isJob } from "../service-spec.js";
import { firstFew } from "../text/format.js";
import type { AddressUse } from "./address-use.js";

/** A network is nearly full above this share of its addresses. */
const NEARLY_FULL = 0.85;
/** How long the address of an old task stays unavailable to the other slots. */
const QUARANTINE_MS = 60_000;

/** The free addresses that a rolling update of some services needs on each of their networks. */
export interface UpdateNeed {
  readonly services: readonly string[];
  readonly addresses: number;
}

export function isNearlyFull({ used, limit }: AddressUse): boolean {
  return used > NEARLY_FULL * limit;
}

export function freeAddresses({ used, limit }: AddressUse): number {
  return Math.max(0, limit - used);
}

/**
 * Returns how many free addresses a rolling update needs so that it never waits for one. A task that starts after its
 * predecessor has stopped can take over that address. One that starts first needs a free address, and what its
 * predecessor releases helps only the batches that begin after the quarantine.
 */
export function addressesToUpdate(spec: ServiceSpec | undefined, tasks: number): number {
  if (spec?.update?.order !== UpdateOrder.START_FIRST || isJob(spec)) return 0;
  const { parallelism, delay } = spec.update;
  const delayMs = durationMs(delay, 0);
  if (parallelism === 0 || delayMs <= 0) return tasks;
  return Math.min(tasks, parallelism * Math.ceil(QUARANTINE_MS / delayMs));
}

/** Says why an update is held up: "a start-first update of web needs 6 free addresses, and would …". */
export function lackText({ services, addresses }: UpdateNeed, use: AddressUse): string {
  const free = freeAddresses(use);
  const needed = addresses === 1 ? "a free address" : `${addresses} free addresses`;
  const effect =
    free === 0
      ? "none is left, so the update cannot begin unless its order is stop-first"
      : `only ${free} ${free === 1 ? "is" : "are"} left, so the update has to wait for old tasks to release their addresses`;
  return `a start-first update of ${firstFew(services, 3)} needs ${needed}, and ${effect}`;
}

/** Points to the recipe in the manual. */
export function largerNetworkAdvice(isIngress: boolean): string {
  return isIngress
    ? 'to replace the network by a larger one, see "The ingress network" in docs/networking.md'
    : 'to move its services to a larger network, see "Larger networks" in docs/networking.md';
}

export function adviceFor({ spec }: Network): string {
  return largerNetworkAdvice(spec?.ingress === true);
}
