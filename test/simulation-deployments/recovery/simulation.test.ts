/** Plays a story for each way in which a recovery has lost something, and the first generated ones. */
import test from "ava";
import { playsWell } from "../breaks-no-rule.js";
import { simulateRecovery } from "./player.js";
import { type RecoveryStory, recoveryStoryOf } from "./story.js";

const SEEDS = 12;
const OPEN = { port: "ingress", hasRoute: true } as const;
const LATE = { host2: 200_000, host3: 200_000 } as const;
const PROTECTED = { version: 1, portClient: 1, password: 1 } as const;

const STORIES: Readonly<Record<string, Omit<RecoveryStory, "seed">>> = {
  "a folder has moved to a node that returns late": {
    first: { shop: { data: "folder" }, lateMs: { host3: 200_000 }, isImpatient: true },
    actions: [{ kind: "move", name: "shop", to: "host3" }],
  },
  "a folder was moved by hand, and its service removed": {
    first: { shop: { data: "folder" } },
    actions: [
      { kind: "move", name: "shop", to: "host3" },
      { kind: "remove", name: "shop" },
    ],
  },
  "a volume has moved twice, and a manager that was behind forces a new cluster": {
    first: { solo: { data: "volume", isBackedUp: true }, isForced: true },
    actions: (["host3", "host4"] as const).map((to) => ({ kind: "move", name: "solo", to })),
  },
  "a project is new": {
    first: {},
    actions: [{ kind: "deploy", name: "blog", set: { ...OPEN, data: "volume" } }],
  },
  "an allow list and a password are new": {
    first: { shop: { ...OPEN, replicas: 2 } },
    actions: [{ kind: "deploy", name: "shop", set: { portClient: 1, password: 1 } }],
  },
  "only the text of a password has changed": {
    first: { shop: { ...OPEN, password: 1, replicas: 4 } },
    actions: [{ kind: "deploy", name: "shop", set: { password: 2 } }],
  },
  "a new project is deployed again before the node with its data returns": {
    first: { lateMs: { host2: 60_000, host3: 60_000 }, isImpatient: true },
    actions: [
      { kind: "deploy", name: "blog", set: { data: "volume", replicas: 4 } },
      { kind: "move", name: "blog", to: "host2" },
    ],
  },
  "the list of a host's port has changed, and its hold ends": {
    first: { shop: { port: "host", portClient: 1, replicas: 4 } },
    actions: [{ kind: "deploy", name: "shop", set: { portClient: 2 } }],
  },
  "the deployment that settles a project waits in vain for a late node": {
    first: { blog: { data: "volume", isBackedUp: true, replicas: 4 }, lateMs: LATE, isImpatient: true },
    actions: [{ kind: "deploy", name: "blog", set: { version: 1 } }],
  },
  "the deployment that settles a service fails, whose updates roll back": {
    first: { wiki: { ...OPEN, replicas: 2 }, stumbles: true },
    actions: [{ kind: "deploy", name: "wiki", set: PROTECTED }],
  },
};

for (const [title, story] of Object.entries(STORIES))
  test.serial(`a recovery breaks no rule when ${title}`, (t) => playsWell(t, { ...story, seed: 1 }, simulateRecovery));

test.serial("a seed always gives the same events", async (t) => {
  const events = async (): Promise<string> =>
    (await simulateRecovery(recoveryStoryOf(2))).trace.join("\n").replace(/tsw-story-\w+/g, "");
  t.is(await events(), await events());
});

for (let seed = 1; seed <= SEEDS; seed++) {
  test.serial(`the recovery of seed ${seed} breaks no rule`, (t) =>
    playsWell(t, recoveryStoryOf(seed), simulateRecovery),
  );
}
