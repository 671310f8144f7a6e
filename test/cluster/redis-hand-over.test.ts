/** Redis replicates asynchronously, so it keeps its writes in an update only if its primary hands over before it stops. */
import test from "ava";
import { withBed } from "./replication/bed.js";
import { REDIS } from "./replication/databases.js";
import { assertTargets, measure } from "./replication/figures.js";
import { play } from "./replication/steps.js";

test("a Redis whose pre_stop hands over loses no write in an update", async (t) => {
  await withBed(t, "rh", REDIS, async (bed) => {
    for (const round of ["first update", "second update"]) {
      const before = await bed.primaryHost();
      assertTargets(t, round, await measure(bed, () => play(bed, { kind: "update" })), true);
      t.not(await bed.primaryHost(), before, "the primary is updated last, and hands over once");
    }
  });
});
