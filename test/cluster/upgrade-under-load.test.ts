/** Upgrades a cluster of the latest release under load, with a project of `tsctl up` that must stay as it is. */
import test from "ava";
import { upgradeUnderLoad } from "./upgrade-under-load.js";
import { deployProject } from "./upgraded-project.js";

test("an upgrade from the previous release restarts no task and fails no request", (t) =>
  upgradeUnderLoad(t, {
    reloads: 0,
    signal: "SIGUSR2",
    prepare: (site) => deployProject(t, site),
  }));
