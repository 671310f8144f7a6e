/** examples/postgres-ha with Debian's Patroni, etcd and PostgreSQL, under steady writes by one name. replication.test.ts is the long form. */
import test from "ava";
import { withBed } from "./replication/bed.js";
import { PATRONI } from "./replication/databases.js";
import { assertTargets, type Limits, measure } from "./replication/figures.js";
import { maintain, play } from "./replication/steps.js";

/**
 * They leave room for slow cores, on which a hand-over takes 6 s. Without one, writes would pause for Patroni's 20 s.
 * replication.test.ts asserts the targets.
 */
const LIMITS: Limits = { gapMs: 15_000, searchMs: 5000 };

test("PostgreSQL keeps its writes and its name when the primary's host is drained, and when it loses power", async (t) => {
  await withBed(t, "ha", { ...PATRONI, hasThinImage: true }, async (bed) => {
    const host = await bed.primaryHost();
    const drain = await measure(bed, () => maintain(bed, host));
    assertTargets(t, "drain", drain, LIMITS);
    t.not(drain.searches.length, 0, "the primary has handed over");

    // The drain of a second host has to wait until the first is back.
    const loss = await measure(bed, () => play(bed, { kind: "power loss", host: "primary", meanwhile: "drain" }));
    assertTargets(t, "power loss", loss, { searchMs: LIMITS.searchMs });
    t.not(loss.searches.length, 0, "a standby has taken over");

    await bed.tsctl("backup", "create", "pg_db1");
    t.regex(await bed.ask("backup", "ls", "pg_db1"), /\bdump\b/);
  });
});
