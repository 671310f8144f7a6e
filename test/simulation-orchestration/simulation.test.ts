/** Runs the orchestration simulation for many seeds: see simulate.ts for the phases and rules.ts for the invariants. */
import test from "ava";
import { rounds } from "../soak.js";
import { type Outcome, simulate } from "./simulate.js";

const SEEDS = rounds(30, 600);
const SEEDS_OF_A_TEST = 30;

const outcomes: Pick<Outcome, "seen" | "leaders">[] = [];

for (let first = 1; first <= SEEDS; first += SEEDS_OF_A_TEST) {
  const last = first + SEEDS_OF_A_TEST - 1;
  test.serial(`seeds ${first} to ${last}: what was asked for is what runs`, async (t) => {
    for (let seed = first; seed <= last; seed++) {
      const { breach, told, seen, leaders } = await simulate(seed);
      outcomes.push({ seen, leaders });
      t.falsy(breach, `seed ${seed}: ${breach}\n${told.slice(-40).join("\n")}`);
    }
  });
}

test.serial("a seed is deterministic", async (t) => {
  const first = await simulate(17);
  const second = await simulate(17);
  t.deepEqual(second.told, first.told);
  t.is(second.transactions, first.transactions);
});

test.serial("the seeds cover every scenario that the simulation is meant to exercise", (t) => {
  const seen = new Set(outcomes.flatMap((outcome) => [...outcome.seen]));
  for (const state of ["UPDATING", "PAUSED", "COMPLETED", "ROLLBACK_STARTED", "ROLLBACK_COMPLETED", "deadline"]) {
    t.true(seen.has(state), state);
  }
  t.true(outcomes.some(({ leaders }) => leaders > 3));
});
