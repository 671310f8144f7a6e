/** A Redis primary that was cut off takes writes until Sentinel demotes it, some seconds after it has returned. */
import test from "ava";
import { withBed } from "./replication/bed.js";
import { SENTINEL } from "./replication/databases.js";

const PARTITIONS = Number(process.env.REDIS_PARTITIONS ?? 10);
/** Every other partition lasts this long. The rest heal right after the promotion. */
const PARTITION_MS = 25_000;

test("Redis with Sentinel loses no write of the majority's side when a partition heals", async (t) => {
  await withBed(t, "rp", SENTINEL, async (bed) => {
    let returns = 0;
    for (let round = 1; round <= PARTITIONS; round++) {
      const host = await bed.primaryHost();
      bed.cut(host);
      const cutMs = Date.now();
      await bed.untilWritten(cutMs + (round % 2 === 1 ? PARTITION_MS : 0));
      bed.cluster.heal(host);
      const roles = new Set<string>();
      await bed.until(`the old primary on ${host} is a standby`, async () => {
        const rows = await bed.ask("service", "ps", "--format", "{{.Node}} {{.Role}}", "redis_db");
        return roles.add(new RegExp(`${host} (\\w+)`).exec(rows)?.[1] ?? "down").has("standby");
      });
      if (roles.has("superseded")) returns++;
      await bed.untilWhole();

      // Replication is asynchronous, so the last writes before the cut may be lost.
      const lost = await bed.lostWrites(cutMs);
      const count = bed.writes.acknowledged.filter(({ begunMs }) => begunMs > cutMs).length;
      t.log(`partition ${round}: ${lost.length} of ${count} writes lost; ${host} was ${[...roles].join(", ")}`);
      t.is(lost.length, 0);
    }
    t.not(returns, 0, "an old primary has still passed its check after it returned");
  });
});
