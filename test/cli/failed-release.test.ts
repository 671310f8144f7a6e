/** Tests what a failed deployment says of the release that its services are at. */
import test from "ava";
import { runningLines } from "../../src/cli/stack/failure/report.js";

test("a release that has failed is not said to run", (t) => {
  const entries = [{ service: "shop_web", numbers: [1], isDown: false }];
  t.deepEqual(runningLines("shop", entries, 1), ["All services are left at the failed release 1."]);
  for (const failed of [2, undefined])
    t.deepEqual(runningLines("shop", entries, failed), ["All services run release 1."]);
});
