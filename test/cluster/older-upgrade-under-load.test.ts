/** Upgrades a cluster of 0.2.0 under load. It needs a quiet machine: the leaders of that release give a daemon only 15 s to restart. */
import test from "ava";
import { upgradeUnderLoad } from "./upgrade-under-load.js";

test("an upgrade from 87e7ad40 restarts no task and fails no request", (t) =>
  upgradeUnderLoad(t, "87e7ad40", { reloads: 1, signal: "SIGTERM" }));
