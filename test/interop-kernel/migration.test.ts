/** The migration under requests to published ports, for which Docker needs IPVS. */
import test from "ava";
import { migrateUnderLoad } from "../interop/migration-scenario.js";

test("no request to a published port fails while all hosts move to tswarm and back", (t) =>
  migrateUnderLoad(t, "km", {
    // The smallest swarm in which one host serves while another moves: the machine is emulated.
    managers: ["h1"],
    workers: ["h2"],
    route: "published ports",
    database: false,
    requests: 2000,
    perSecond: 8,
    slowness: 3,
  }));
