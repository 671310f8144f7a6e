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

story("an undo opens no path in silence", {}, edit({ adminName: "admin", password: "p1", web: "v1-broken" }), OR_UNDO);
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
  { ...DEPLOY, client: "self-deploying" },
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
story(
  "a rollback does not run a migration that had left the file before it was pruned",
  { migration: "service" },
  edit({ migration: "none", web: "v1" }),
  { ...DEPLOY, flags: [] },
  edit({ web: "v2" }),
  DEPLOY,
  { kind: "stack rollback" },
);
story(
  "a rollback that changes nothing names the half release that it skips",
  { adminName: "admin" },
  edit({ admin: "v1", web: "v1-broken" }),
  DEPLOY,
  edit({ admin: "v0" }),
  DEPLOY,
  { kind: "stack rollback" },
);
story(
  "a password whose deployment was undone can be deployed again",
  { adminName: "admin", password: "p0" },
  { kind: "service rm", role: "admin" },
  edit({ password: "p1", web: "v1-broken" }),
  { ...OR_UNDO, client: "self-deploying" },
  { kind: "stack rollback" },
  edit({ web: "v2" }),
  DEPLOY,
);
story(
  "one warning covers a port that opens with each crash",
  { adminName: "admin", port: "host", replicas: 1, onFailure: "pause" },
  edit({ admin: "v1-broken", isPortLocal: false }),
  DEPLOY,
  { kind: "prune", nextMs: 10_000 },
);
story(
  "a migration that a drain has stopped runs again with a change that replaces no task",
  { migration: "service" },
  edit({ web: "v1" }),
  { ...DEPLOY, client: "docker", flags: ["--detach"], nextMs: 1000 },
  ...["host1", "host2", "host3"].map((host): Step => ({ kind: "drain", host, forMs: 3000, nextMs: 1 })),
);
story(
  "a port that comes back while its last task still runs does not open in silence",
  { adminName: "admin", port: "host" },
  edit({ port: "none" }),
  { ...DEPLOY, nextMs: 100 },
  edit({ port: "host", isPortLocal: false }),
  DEPLOY,
);
story(
  "a database that docker starts again during its renaming waits for its successor",
  { dbName: "db" },
  edit({ dbName: "postgres" }),
  { ...DEPLOY, nextMs: 4000 },
  edit({ dbName: "db" }),
  { ...DEPLOY, client: "docker", flags: ["--detach"] },
);
story(
  "an undo passes over a version whose update had not begun when the deployment was planned",
  {},
  edit({ web: "v1-crashing" }),
  { kind: "service update", role: "web", version: "v2-broken", nextMs: 15 },
  OR_UNDO,
);
