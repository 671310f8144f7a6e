/** The whole migration, on Docker's own engines. Docker needs IPVS for virtual IPs and published ports, so the requests go by task names. */
import test from "ava";
import { migrateUnderLoad } from "./migration-scenario.js";

test("three managers and a worker move to tswarm and back, and lose no request and no commit", (t) =>
  migrateUnderLoad(t, "mg", { managers: ["m1", "m2", "m3"], workers: ["w1"], route: "task names", requests: 20_000 }));
