/** Describes the run of a seed for people; for a failure, the shortest run that fails in the same way. */
import { type Action, describeAction } from "./actions.js";
import { reportFailedRun } from "./failure-report.js";
import { DEFAULT_OPTIONS, type Plan, planOf } from "./plan.js";
import { NO_BUGS, type PlantedBugs } from "./planted.js";
import { type Outcome, simulate } from "./simulate.js";

export interface SimulationReportOptions {
  readonly members?: number;
  /** The number of faults. */
  readonly steps?: number;
  /** Includes the trace even if the run succeeds. */
  readonly isTold?: boolean;
}

const MAX_SHRINK_RUNS = 400;
/** How many lines from the end of the trace are printed. */
const MAX_LINES = 120;

export async function simulateAndReport(
  seed: number,
  options: SimulationReportOptions,
  replay: string,
  planted: PlantedBugs = NO_BUGS,
): Promise<{ readonly outcome: Outcome; readonly text: string }> {
  const faults = options.steps ?? DEFAULT_OPTIONS.faults;
  const requests = Math.ceil((DEFAULT_OPTIONS.requests * faults) / DEFAULT_OPTIONS.faults);
  const plan = planOf(seed, { members: options.members, faults, requests });
  const outcome = await simulate(plan, planted);
  if (!outcome.breach) return { outcome, text: options.isTold ? tellWell(outcome) : "" };
  const text = await reportFailedRun<Action, Plan, Outcome>({
    plan,
    first: outcome,
    replay,
    run: (shorter) => simulate(shorter, planted),
    describe: describeAction,
    maxShrinkRuns: MAX_SHRINK_RUNS,
    maxLines: MAX_LINES,
  });
  return { outcome, text };
}

function tellWell({ seed, trace, hash, events, simulatedMs, entries, terms, requests }: Outcome): string {
  return [
    ...trace,
    `seed ${seed} is well: ${events} events in ${(simulatedMs / 1000).toFixed(1)} s, ${entries} entries, ${terms} terms, requests ${JSON.stringify(requests)}, trace ${hash}`,
  ].join("\n");
}
