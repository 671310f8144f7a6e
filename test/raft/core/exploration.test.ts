/**
 * Tests groups of three and five under lost, duplicated and reordered messages, crashes that lose unsynced writes, partitions and membership changes. Each
 * group must recover at the end. `EXPLORE_SEEDS=1-1000` explores more.
 */
import test from "ava";
import { rounds } from "../../soak.js";
import { Explorer } from "./explorer.js";

const STEPS = 8_000;
const [FIRST, LAST] = (process.env.EXPLORE_SEEDS ?? `1-${rounds(50, 500)}`).split("-").map(Number) as [number, number];

test("the safety properties of figure 3 hold under random faults, and the group makes progress once they end", (t) => {
  const seen = { elections: 0, applied: 0, crashes: 0, snapshots: 0, reads: 0 };
  for (let seed = FIRST; seed <= LAST; seed++) {
    const explorer = new Explorer(seed);
    try {
      explorer.explore(STEPS);
      const explored = explorer.heal();
      for (const what of Object.keys(seen) as (keyof typeof seen)[]) seen[what] += explored[what];
    } catch (error) {
      t.fail(`seed ${seed}: ${(error as Error).stack}`);
    }
  }
  t.log(seen);
  // Each kind of event must have occurred often enough for the run to test something.
  for (const [what, count] of Object.entries(seen)) t.true(count > LAST - FIRST, what);
});
