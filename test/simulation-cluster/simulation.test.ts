/**
 * Simulates whole clusters of managers and nodes, one per seed: see simulate-cluster.ts for the phases, and ledger.ts and node-rules.ts for
 * the invariants. For more seeds and larger runs: npm run sim -- --world cluster --seeds 1000.
 */
import test from "ava";
import { clusterPlanOf } from "./cluster-plan.js";
import { simulateClusterAndReport } from "./cluster-report.js";
import { type ClusterOutcome, simulateCluster } from "./simulate-cluster.js";

/** Together these seeds cover every kind of fault, most of them several times. */
const SEEDS = [
  [3, 10, 11],
  [13, 14, 15],
];
/** Fewer faults than the default, because a run takes seconds. */
const FAULTS = 10;
const REQUESTS = 16;

const outcomes: ClusterOutcome[] = [];

for (const seeds of SEEDS) {
  test.serial(`seeds ${seeds.join(", ")}: what is asked for is what runs, and nothing is left of it`, async (t) => {
    for (const seed of seeds) {
      const replay = `npm run sim -- --seed ${seed} --world cluster --steps ${FAULTS}`;
      const { outcome, text } = await simulateClusterAndReport(seed, { steps: FAULTS }, replay);
      if (outcome.breach) return t.fail(text);
      outcomes.push(outcome);
      t.true(outcome.starts > 0, `seed ${seed}`);
    }
  });
}

test.serial("a seed is deterministic", async (t) => {
  const plan = clusterPlanOf(4711, { members: 3, agents: 8, faults: FAULTS, requests: REQUESTS });
  const first = await simulateCluster(plan);
  const second = await simulateCluster(plan);
  t.is(second.hash, first.hash);
  t.deepEqual(second.trace, first.trace);
  t.is(second.events, first.events);
});

test.serial("seeds differ, and together inject every kind of fault", (t) => {
  t.is(new Set(outcomes.map(({ hash }) => hash)).size, outcomes.length);
  const lines = outcomes.flatMap(({ trace }) => trace);
  for (const happening of HAPPENINGS) {
    t.true(
      lines.some((line) => happening.test(line)),
      String(happening),
    );
  }
});

const HAPPENINGS = [
  /power fails in a disk operation/,
  /leads in term [3-9]/,
  /learns that it was removed/,
  /node: power fails/,
  /node: the agent is killed/,
  /node: assignments are lost/,
  /missed an assignment: requesting a full resync/,
  /connections of nodes/,
  /clock of node .* jumps by -/,
  /clock of #\d+ jumps by -/,
  /the manager did not answer in time/,
  /th(is|e) manager lost contact with the leader/,
  /create-service at/,
  /roll-back at/,
  /drain at/,
];
