/**
 * Generates the plan of a small cluster with a full network. Hosts die and are cut off for longer than the quarantine,
 * and leaders change. Clocks are right, because the quarantine is a time.
 */
import { SeededRandom } from "../../simulation/random.js";
import { ADDRESS_ACTS, type AddressAction, type ClusterAction } from "../cluster-actions.js";
import { type ClusterPlan, type ClusterPlanOptions, clusterPlanOf } from "../cluster-plan.js";

export const DEFAULT_ADDRESSES: ClusterPlanOptions = { faults: 8, requests: 16 };

/** The first requests create the network and fill it, before the first fault. */
const EARLY = { requests: 6, everyMs: 500 };
const FAULT_INTERVAL_MS = 15_000;
const MAX_OUTAGE_MS = 100_000;
const PATIENCE_MS = 240_000;

export function addressPlanOf(seed: number, options: ClusterPlanOptions = DEFAULT_ADDRESSES): ClusterPlan {
  const random = new SeededRandom(seed, "address plan");
  const { members = 3, agents = random.pick([1, 2]), faults, requests, patienceMs = PATIENCE_MS } = options;
  const plan = clusterPlanOf(seed, { members, agents, faults: 0, requests: 0, patienceMs });
  const spanMs = faults * FAULT_INTERVAL_MS;
  const moment = (): number => plan.endsAt + random.next() * spanMs;
  const acts = Object.entries(ADDRESS_ACTS).map(([act, weight]) => [weight, act as AddressAction["act"]] as const);
  const asked = Array.from({ length: requests }, (_, n): ClusterAction => {
    const when =
      n < EARLY.requests
        ? { at: n * EARLY.everyMs, act: "create" as const }
        : { at: moment(), act: random.weighted(acts) };
    return { ...when, kind: "addresses", pick: random.int(1000), seed: random.int(1e9), host: random.int(100) };
  });
  const trouble = Array.from({ length: faults }, () => faultAt(moment(), random));
  const actions = [...asked, ...trouble].sort((a, b) => a.at - b.at);
  return { ...plan, hasAddresses: true, swarmkit: 0, heartbeatMs: 5000, actions, endsAt: plan.endsAt + spanMs };
}

function faultAt(at: number, random: SeededRandom): ClusterAction {
  const node = random.int(1000);
  const forMs = random.between(3000, MAX_OUTAGE_MS);
  const sides = (): string => Array.from({ length: 5 }, () => random.pick(["a", "a", "b"])).join("");
  return random.weighted<ClusterAction>([
    [3, { at, kind: "node-crash", node, power: true, downMs: forMs }],
    [1, { at, kind: "node-crash", node, power: false, downMs: forMs / 2 }],
    [3, { at, kind: "node-cut", node, direction: "both", forMs }],
    [1, { at, kind: "split", managers: sides(), nodes: sides(), forMs }],
    [4, { at, kind: "crash", host: node, power: random.chance(0.5), downMs: forMs / 5 }],
  ]);
}
