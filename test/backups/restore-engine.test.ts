/** Tests the switch of a restore in a real Docker Engine, which renames a volume in several steps. */
import test from "ava";
import { survivesCrash } from "../agent/backups/restore-bed.js";
import { EngineBed } from "../agent/runtime/engine-bed.js";
import { BedNode } from "../agent/volumes/transfer-bed.js";

test("after a crash at any point of a switch, the old copy has its name again before a task gets it", async (t) => {
  t.timeout(300_000);
  const bed = await EngineBed.start();
  t.teardown(() => bed.remove());
  const node = new BedNode(t, { nodeId: bed.nodeId, socket: bed.engine.socket });
  let point = 0;
  while (await survivesCrash(t, node, point)) point++;
  t.is(point, 8);
});
