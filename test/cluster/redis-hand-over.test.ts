/** Redis replicates asynchronously, so it keeps its writes in an update only if its primary hands over before it stops. */
import test from "ava";
import { withBed } from "./replication/bed.js";
import { REDIS } from "./replication/databases.js";
import { assertTargets, type Limits, measure } from "./replication/figures.js";
import { play } from "./replication/steps.js";

/** The manual promises no time, and other files run beside this one. */
const LIMITS: Limits = { gapMs: 15_000 };

test("a Redis whose pre_stop hands over loses no write in an update", async (t) => {
  await withBed(t, "rh", REDIS, async (bed) => {
    for (const round of ["first update", "second update"]) {
      const before = await bed.primaryHost();
      assertTargets(t, round, await measure(bed, () => play(bed, { kind: "update" })), LIMITS);
      t.not(await bed.primaryHost(), before, "the primary is updated last, and hands over once");
    }
  });
});
