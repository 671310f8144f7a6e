/**
 * Simulates clusters of managers, one per seed: see simulate.ts for the phases and invariants. For more seeds:
 * npm run sim -- --seeds 20000.
 */
import test from "ava";
import { rounds } from "../soak.js";
import { DEFAULT_OPTIONS, planOf } from "./plan.js";
import { simulateAndReport } from "./report.js";
import { type Outcome, simulate } from "./simulate.js";

const SEEDS = rounds(30, 300);
const SEEDS_OF_A_TEST = 15;

const outcomes: Outcome[] = [];

for (let first = 1; first <= SEEDS; first += SEEDS_OF_A_TEST) {
  const last = first + SEEDS_OF_A_TEST - 1;
  test.serial(`seeds ${first} to ${last}: the managers keep their promises`, async (t) => {
    for (let seed = first; seed <= last; seed++) {
      const { outcome, text } = await simulateAndReport(seed, {}, `npm run sim -- --seed ${seed}`);
      if (outcome.breach) return t.fail(text);
      outcomes.push(outcome);
      t.true(outcome.entries > 0);
    }
  });
}

test.serial(
  "members whose disks are set back to a copy have all again by themselves, and nothing is lost",
  async (t) => {
    const kinds = ["copy-disk", "set-back", "snapshot"] as const;
    const lines: string[] = [];
    for (let seed = 1; seed <= 15; seed++) {
      const { breach, trace } = await simulate(planOf(seed, { ...DEFAULT_OPTIONS, kinds }));
      if (breach) return t.fail(`seed ${seed}: ${breach.rule}: ${breach.text}\n${trace.slice(-60).join("\n")}`);
      lines.push(...trace);
    }
    t.true(lines.filter((line) => line.includes("has lost what it acknowledged")).length > 30);
    t.true(lines.some((line) => line.includes("had acknowledged")));
  },
);

test.serial("a seed gives the same run every time", async (t) => {
  for (const seed of [1, 17, 4711]) {
    const first = await simulate(planOf(seed));
    const second = await simulate(planOf(seed));
    t.is(second.hash, first.hash, `seed ${seed}`);
    t.deepEqual(second.trace, first.trace);
    t.is(second.events, first.events);
  }
});

test.serial("seeds give different runs, every kind of fault occurs, and most requests are answered", (t) => {
  t.is(new Set(outcomes.map(({ hash }) => hash)).size, outcomes.length);
  const sum = (of: (requests: Outcome["requests"]) => number) =>
    outcomes.reduce((total, { requests }) => total + of(requests), 0);
  t.true(sum(({ answered }) => answered) > sum(({ refused, nothing, unknown }) => refused + nothing + unknown) / 2);
  t.true(sum(({ unknown }) => unknown) > 0);
  const lines = outcomes.flatMap(({ trace }) => trace);
  for (const happening of HAPPENINGS)
    t.true(
      lines.some((line) => happening.test(line)),
      String(happening),
    );
});

const HAPPENINGS = [
  /power fails in a disk operation/,
  /power fails after a MsgVoteResp/,
  /is damaged at offset/,
  /torn write/,
  /goes from \d+ to a snapshot/,
  /begins with a snapshot/,
  /took a snapshot/,
  /has caught up and is now a voter/,
  /learns that it was removed/,
  /handed leadership/,
  /outcome-unknown/,
  /seals with a new key/,
  /has stopped/,
];
