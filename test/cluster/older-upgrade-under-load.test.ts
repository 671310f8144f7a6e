/** Upgrades clusters of 0.2.0 and 0.5.0 under load. It needs a quiet machine: the leaders of 0.2.0 give a daemon only 15 s to restart. */
import test from "ava";
import { upgradeUnderLoad } from "./upgrade-under-load.js";
import { deployProject } from "./upgraded-project.js";

test.serial("an upgrade from 87e7ad40 restarts no task and fails no request", (t) =>
  upgradeUnderLoad(t, "87e7ad40", { reloads: 1, signal: "SIGTERM" }),
);

test.serial("an upgrade from 088627d5 restarts no task and fails no request", (t) =>
  upgradeUnderLoad(t, "088627d5", {
    reloads: 1,
    signal: "SIGUSR2",
    prepare: (site) => deployProject(t, site),
  }),
);
