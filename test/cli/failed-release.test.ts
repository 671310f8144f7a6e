/** Tests what a failed deployment says of the release that its services are at. */
import test from "ava";
import { runningLines } from "../../src/cli/stack/failure/report.js";

test("only the service that has failed is not said to run its release", (t) => {
  const entries = ["shop_db", "shop_web"].map((service) => ({ service, numbers: [1], isDown: false }));
  t.deepEqual(runningLines(entries, { release: 1, service: "shop_web" }), [
    "The service shop_db runs the new release 1.",
    "The service shop_web is left at the failed release 1.",
  ]);
  t.deepEqual(runningLines(entries, { release: 1, service: "" }), ["All services run the new release 1."]);
  t.deepEqual(runningLines(entries, { release: 1, service: "", changed: ["shop_db"] }), [
    "The service shop_db runs the new release 1.",
    "The service shop_web is unchanged in release 1.",
  ]);
  for (const failed of [{ release: 2, service: "shop_web" }, undefined])
    t.deepEqual(runningLines(entries, failed), ["All services run release 1."]);
});
