/** The shortest stories in which tswarm has lost data or failed, and the first generated ones. */
import { createHook } from "node:async_hooks";
import test from "ava";
import { playsWell } from "../breaks-no-rule.js";
import { simulateProject } from "./player.js";
import { type File, type Machine, type Project, type ProjectStory, projectStoryOf, type Step } from "./story.js";

const SEEDS = 12;

const write = (file: File): Step => ({ kind: "write", file });
const up = (machine: Machine, ...flags: string[]): Step => ({ kind: "up", machine, flags });
const story = (first: Partial<Project>, ...actions: readonly Step[]): ProjectStory => ({ seed: 1, first, actions });
const tracking = (file: "app.sqlite" | "acme.json"): Partial<Project> => ({
  mounts: [file],
  hasGit: true,
  tracked: [file],
});
const BROKEN: Step = { kind: "version", version: "v1-broken" };
const NEXT: Step = { kind: "version", version: "v1" };

const FOUND: Readonly<Record<string, ProjectStory>> = {
  "the undo of a bad version leaves a file in place alone": story(
    {},
    write("db.json"),
    BROKEN,
    up("node", "--rollback-on-failure"),
    { kind: "restart" },
  ),
  "a laptop's older copy does not replace a file in place": story(
    {},
    write("db.json"),
    up("node"),
    up("laptop", "--strict"),
  ),
  "a stack's rollback leaves a database alone that git tracks": story(
    { ...tracking("app.sqlite"), isTakenOver: true },
    write("app.sqlite"),
    NEXT,
    up("node"),
    { kind: "stack rollback" },
  ),
  "a stack's rollback leaves certificates alone": story(
    { mounts: ["acme.json"] },
    write("acme.json"),
    up("node"),
    write("acme.json"),
    NEXT,
    up("node"),
    { kind: "stack rollback" },
  ),
  "a service's rollback after a takeover leaves a file in place alone": story(
    { isTakenOver: true },
    write("db.json"),
    { kind: "edit", machine: "node", file: "db.json" },
    up("node"),
    { kind: "service rollback" },
  ),
  "a rollback leaves a volume's file alone that was packed from the live one": story(
    { machine: "laptop" },
    write("db.json"),
    { kind: "fetch", machine: "laptop", file: "db.json" },
    up("laptop"),
    { kind: "stack rollback" },
  ),
  "the leader asks a node for the file that a rollback would mount again": story(
    { mounts: ["acme.json", "app.sqlite"] },
    { kind: "mount", path: "acme.json", mode: "none" },
  ),
  "a prune after down leaves the project's folder alone": story(
    { machine: "laptop", mounts: ["data"] },
    write("data/rows"),
    { kind: "down" },
    { kind: "prune" },
    up("laptop", "--strict"),
  ),
};

for (const [title, found] of Object.entries(FOUND)) test.serial(title, (t) => playsWell(t, found, simulateProject));

for (let seed = 1; seed <= SEEDS; seed++)
  test.serial(`the project of seed ${seed} breaks no rule`, (t) => playsWell(t, projectStoryOf(seed), simulateProject));

test.serial("a project's seed always gives the same events", async (t) => {
  // The temporary folder and the folders of replaced files have other names each time.
  const events = async (): Promise<string> =>
    (await simulateProject(projectStoryOf(3))).trace.join("\n").replace(/tsw-story-\w+|\.tswarm-replaced\/\S+/g, "");
  t.is(await events(), await events());
});

test.serial("a project waits for no other thread, whose speed would change the events", async (t) => {
  const waits: string[] = [];
  const init = (_: number, type: string): void => {
    const stack = /^FSREQ|^ZLIB|REQUEST$/.test(type) ? new Error(type).stack! : "";
    if (stack.includes("/src/")) waits.push(stack);
  };
  const hook = createHook({ init }).enable();
  t.teardown(() => hook.disable());
  await simulateProject(projectStoryOf(3));
  t.deepEqual(waits, []);
});
