/** Generates the plan of a cluster with volumes: the usual faults in a small cluster, so that they hit the nodes that matter, and users who move data. */
import { SeededRandom } from "../../simulation/random.js";
import { type ClusterAction, VOLUME_ACTS, type VolumeAction } from "../cluster-actions.js";
import { type ClusterPlan, type ClusterPlanOptions, clusterPlanOf } from "../cluster-plan.js";

export const DEFAULT_VOLUMES: ClusterPlanOptions = { faults: 20, requests: 60 };

/** The first requests create services, before the first fault. */
const EARLY = { requests: 5, withinMs: 3000 };
/** It covers detecting lost nodes, the progress deadline of an update, and the limits of a move. */
const PATIENCE_MS = 180_000;

export function volumePlanOf(seed: number, options: ClusterPlanOptions = DEFAULT_VOLUMES): ClusterPlan {
  const random = new SeededRandom(seed, "volume plan");
  const { members = 3, agents = random.pick([2, 3]), faults, requests, patienceMs = PATIENCE_MS } = options;
  const plan = clusterPlanOf(seed, { members, agents, faults, requests: 0, patienceMs });
  // Each seed omits some kinds of request, so that otherwise rare combinations of the rest occur often.
  const acts = Object.entries(VOLUME_ACTS)
    .filter(([act]) => act === "create" || random.chance(0.75))
    .map(([act, weight]) => [weight, act as VolumeAction["act"]] as const);
  const asked = Array.from({ length: requests }, (_, n): ClusterAction => {
    const isEarly = n < EARLY.requests;
    return {
      at: random.next() * (isEarly ? EARLY.withinMs : plan.endsAt),
      kind: "volumes",
      act: isEarly ? "create" : random.weighted(acts),
      pick: random.int(1000),
      seed: random.int(1e9),
      host: random.int(100),
    };
  });
  return { ...plan, hasVolumes: true, actions: [...plan.actions, ...asked].sort((a, b) => a.at - b.at) };
}
