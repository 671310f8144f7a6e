/** Reports the run of a seed and, if it fails, a shrunk plan that fails in the same way. */
import { reportFailedRun } from "../simulation/failure-report.js";
import { addressPlanOf, DEFAULT_ADDRESSES } from "./addresses/address-plan.js";
import { type ClusterAction, describeClusterAction } from "./cluster-actions.js";
import { type ClusterPlan, type ClusterPlanOptions, clusterPlanOf, DEFAULT_CLUSTER } from "./cluster-plan.js";
import { type PlantedInCluster, SOUND_CLUSTER } from "./planted.js";
import { type ClusterOutcome, simulateCluster } from "./simulate-cluster.js";
import { DEFAULT_VOLUMES, volumePlanOf } from "./volumes/volume-plan.js";

export interface ClusterReportOptions {
  /** Simulates a cluster with volumes. */
  readonly hasVolumes?: boolean;
  /** Simulates a cluster with a full network. */
  readonly hasAddresses?: boolean;
  readonly members?: number | undefined;
  /** The number of worker nodes. */
  readonly agents?: number | undefined;
  /** The number of faults. */
  readonly steps?: number | undefined;
  /** Includes the trace even if the run succeeds. */
  readonly isTold?: boolean;
  /** Disables shrinking of a failing plan. */
  readonly isWhole?: boolean;
}

/** Kept low because a run takes seconds, and the plan need only be short enough to read. */
const MAX_SHRINK_RUNS = 40;
/** How many lines from the end of the trace are printed. */
const MAX_LINES = 150;

export async function simulateClusterAndReport(
  seed: number,
  options: ClusterReportOptions,
  replay: string,
  planted: PlantedInCluster = SOUND_CLUSTER,
): Promise<{ readonly outcome: ClusterOutcome; readonly text: string }> {
  const [usual, planOf] = plannerOf(options);
  const faults = options.steps ?? usual.faults;
  const requests = Math.ceil((usual.requests * faults) / usual.faults);
  const plan = planOf(seed, { members: options.members, agents: options.agents, faults, requests });
  const outcome = await simulateCluster(plan, planted);
  if (!outcome.breach) return { outcome, text: options.isTold ? tellWell(plan, outcome) : "" };
  const text = await reportFailedRun<ClusterAction, ClusterPlan, ClusterOutcome>({
    plan,
    first: outcome,
    replay,
    run: (shorter) => simulateCluster(shorter, planted),
    describe: describeClusterAction,
    about: [`  ${plan.managers} managers, ${plan.agents} more nodes`],
    maxShrinkRuns: options.isWhole ? 0 : MAX_SHRINK_RUNS,
    maxLines: MAX_LINES,
  });
  return { outcome, text };
}

function plannerOf(options: ClusterReportOptions): readonly [ClusterPlanOptions, typeof clusterPlanOf] {
  if (options.hasVolumes) return [DEFAULT_VOLUMES, volumePlanOf];
  return options.hasAddresses ? [DEFAULT_ADDRESSES, addressPlanOf] : [DEFAULT_CLUSTER, clusterPlanOf];
}

function tellWell(plan: ClusterPlan, outcome: ClusterOutcome): string {
  const { seed, trace, hash, events, simulatedMs, entries, terms, starts, healedInMs, emptiedInMs } = outcome;
  const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
  return [
    ...trace,
    `seed ${seed} is well: ${plan.managers} managers, ${plan.agents} more nodes, ${events} events in ${seconds(simulatedMs)}, ${entries} entries, ${terms} terms, ${starts} tasks began; healed in ${seconds(healedInMs)}, emptied in ${seconds(emptiedInMs)}; trace ${hash}`,
  ].join("\n");
}
