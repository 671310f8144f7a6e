/** The shrunk stories of the faults that the simulation has found. */
import test from "ava";
import type { Application } from "./application.js";
import { breaksNoRule } from "./breaks-no-rule.js";
import { DEPLOY } from "./player.js";
import type { Step } from "./story.js";

const OR_UNDO = { ...DEPLOY, flags: ["--prune", "--rollback-on-failure"] };
const edit = (set: Partial<Application>): Step => ({ kind: "edit", set });

function story(title: string, first: Partial<Application>, ...actions: readonly Step[]): void {
  test.serial(title, (t) => breaksNoRule(t, { seed: 1, first, actions }));
}

story(
  "an undo warns of the path that it opens",
  {},
  edit({ adminName: "admin", password: "p1", web: "v1-broken" }),
  OR_UNDO,
);
story(
  "a renamed service warns of the port that it opens",
  { adminName: "admin", port: "ingress" },
  edit({ adminName: "panel", isPortLocal: false }),
  DEPLOY,
);
story(
  "a route that is closed for lack of its passwords does not open in silence",
  { adminName: "admin", password: "p0" },
  edit({ password: "" }),
  { ...DEPLOY, client: "0.3.0" },
  { kind: "service rollback", role: "admin" },
);
for (const [what, step] of Object.entries({ "an automatic rollback": DEPLOY, "an undo": OR_UNDO })) {
  story(
    `${what} does not repeat a migration that has failed`,
    { migration: "pre-start", web: "v0-unmigratable" },
    edit({ web: "v1-broken" }),
    step,
  );
}
