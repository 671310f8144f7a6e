/**
 * The whole migration, on Docker's own engines. Docker needs IPVS for virtual IPs and published ports, so the requests
 * go by task names. Nothing may run beside it: an engine stops a task 2 s after it has gossiped that, heard or not.
 */
import test from "ava";
import { IS_SOAK } from "../soak.js";
import { migrateUnderLoad } from "./migration-scenario.js";

const LOAD = IS_SOAK ? { requests: 20_000 } : { perSecond: 10, requests: 4000 };

test("three managers and a worker move to tswarm and back, and lose no request and no commit", (t) =>
  migrateUnderLoad(t, "mg", { managers: ["m1", "m2", "m3"], workers: ["w1"], route: "task names", ...LOAD }));
