/** Tests that files which a change leaves behind are named beforehand by the leader, and afterwards by the diagnosis. */
import assert from "node:assert/strict";
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { leftVolumeProblems } from "../../../src/diagnosis/volumes/unused-copies.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { type FilledCopy, NO_COPIES } from "../../../src/operations/volumes/filled-copies.js";
import { on, type SpecDraft, specOf, VolumeWorld } from "./volume-world.js";

const DAY_MS = 24 * 60 * 60 * 1000;
const PER_SLOT = ["data{{.Task.Slot}}"];
const CACHE = { "tswarm.volume.scope": "per-node" };

function inStack(stack: string, volume: string, image = "one"): SpecDraft {
  const labels = { [STACK_LABEL]: stack };
  return { image, labels, volumes: [{ source: `${stack}_${volume}`, volumeOptions: { labels } }] };
}

/** Returns "VOLUME on NODES for SERVICES" for each problem. */
function found(world: VolumeWorld, laterMs = 0, more: Partial<FilledCopy> = {}): readonly string[] {
  const copies = [...world.disks].flatMap(([node, disk]) =>
    [...disk].flatMap(([name, { rows, labels }]) =>
      rows.length > 0 ? { name, node, nodeId: node, stack: labels?.[STACK_LABEL], ...more } : [],
    ),
  );
  const objects = world.store.view((read) => ({
    nodes: read.all("node"),
    services: read.all("service"),
    tasks: read.all("task"),
  }));
  const pins = world.volumes.pins.listPins();
  const snapshot = snapshotOf({ ...objects, pins, filledCopies: { ...NO_COPIES, copies } });
  const problems = leftVolumeProblems(snapshot, world.clock.now() + laterMs);
  assert.doesNotMatch(JSON.stringify(problems), /volume rm/, "none of these copies is known to be superseded");
  return problems.map(
    ({ subject, summary, affected = [] }) =>
      `${subject.name} on ${/nodes? (.*) that/.exec(summary)![1]} for ${affected.map(({ name }) => name).join()}`,
  );
}

/** @returns the warnings */
async function change(world: VolumeWorld, name: string, draft: SpecDraft): Promise<string> {
  const warnings = await world.check(world.idOf(name), specOf(name, draft));
  await world.deploy(name, draft);
  await world.pass(11_000);
  return warnings.join("\n");
}

const CHANGES: readonly (readonly [
  string,
  before: readonly SpecDraft[],
  SpecDraft,
  warning: RegExp,
  problems: RegExp,
])[] = [
  [
    "scaling from 1 to 3 and back",
    [{}, { replicas: 3 }],
    {},
    /^volume data has files on nodes b, c, where no task will use them; only the copy on node a stays in use.*$/,
    /^data on b, c for app$/,
  ],
  [
    "scaling from 3 to 2",
    [{ replicas: 3 }],
    { replicas: 2 },
    /^volume data has a copy with files on each of nodes a, b, c, and only 2 will stay in use.*$/,
    /^data on \w for app$/,
  ],
  ["scaling from 3 to 1", [{ replicas: 3 }], {}, /nodes a, b, c, and only 1 will/, /^data on \w, \w for app$/],
  ["scaling to 1 by way of 0", [{}, { replicas: 3 }, { replicas: 0 }], {}, /files on nodes b, c,/, /^data on b, c /],
  [
    "a constraint that moves replicas",
    [{ replicas: 3 }],
    { replicas: 3, task: on("a") },
    /^volume data has files on nodes b, c, where no task will use them.*$/,
    /^data on b, c for app$/,
  ],
  [
    "scaling away a replica with its own volume",
    [{ replicas: 2, volumes: PER_SLOT }],
    { volumes: PER_SLOT },
    /^volume data2 is no longer used by a replica; its data stays on node b, and is used again when the service has 2 replicas$/,
    /^data2 on b for app$/,
  ],
  [
    "a renamed volume",
    [{}],
    { volumes: ["rows"] },
    /^this change unmounts volume data; .* node a$/,
    /^data on a for app$/,
  ],
  [
    "a removed mount",
    [{ replicas: 3 }],
    { replicas: 3, volumes: [] },
    /^[^\n]* on nodes a, b, c$/,
    /^data on a, b, c /,
  ],
  ["a return to a volume", [{}, { volumes: [] }], {}, /^$/, /^$/],
  ["a new image", [{ replicas: 3 }], { replicas: 3, image: "two" }, /^$/, /^$/],
  ["scaling that leaves a task on each node", [{ replicas: 6 }], { replicas: 3 }, /^$/, /^$/],
  ["scaling to 0", [{ replicas: 3 }], { replicas: 0 }, /^$/, /^$/],
  [
    "scaling volumes per slot to 0",
    [{ replicas: 2, volumes: PER_SLOT }],
    { replicas: 0, volumes: PER_SLOT },
    /^$/,
    /^$/,
  ],
  ["scaling a cache down", [{}, { replicas: 3 }], { labels: CACHE }, /^$/, /^$/],
];

for (const [name, before, draft, warning, problems] of CHANGES) {
  test(`${name} leaves ${problems.source === "^$" ? "nothing" : "files"} behind`, async (t) => {
    const world = await VolumeWorld.of(t);
    for (const one of before) await change(world, "app", one);
    t.regex(await change(world, "app", draft), warning);
    t.regex(found(world).join("\n"), problems);
    t.is(await change(world, "app", { ...draft, image: "three" }), "", "the next change repeats no warning");
  });
}

test("an empty volume is not named, and a removed copy no longer", async (t) => {
  const world = await VolumeWorld.of(t);
  for (const replicas of [1, 3]) await world.deploy("app", { replicas });
  world.put("b", "data", { rows: [] });
  t.regex(await change(world, "app", {}), /^volume data has files on node c, /);
  t.deepEqual(found(world), ["data on c for app"]);
  world.disks.get("c")!.clear();
  t.deepEqual(found(world), []);
  world.put("a", "data", { rows: [] });
  t.is(await change(world, "app", { volumes: [] }), "");
  t.deepEqual(found(world), []);
});

test("a volume on a silent node is named if a task has run on it", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("app");
  await world.setNode("a", "down");
  t.regex(await change(world, "app", { volumes: [] }), /^this change unmounts volume data; its data stays on node a$/);
});

test("a crash, a move and a task that waits leave nothing behind", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("app");
  await world.report(world.running("app")[0]!, TaskState.FAILED);
  t.deepEqual(found(world), []);
  await world.volumes.pins.startMove({ name: "data", toNodeId: "b" });
  await world.pass(11_000);
  t.deepEqual([world.nodesOf("app"), found(world)], [["b"], []]);
  await world.setNode("b", "drained");
  t.deepEqual([world.nodesOf("app"), found(world)], [[], []]);
});

test("a service that is removed and created again is told only of a volume that it has lost", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("app");
  await world.remove("app");
  t.deepEqual(found(world), []);
  t.is(await change(world, "app", {}), "");
  await world.remove("app");
  t.regex(
    await change(world, "app", { volumes: ["rows"] }),
    /^this service does not mount volume data, which an earlier service of the same name used; .* on node a$/,
  );
  t.deepEqual(found(world, 365 * DAY_MS), ["data on a for app"]);
  await world.remove("app");
  t.is(await change(world, "app", { volumes: ["rows"] }), "");
});

for (const [what, name, draft, problems] of [
  ["a renamed service", "shop_new", inStack("shop", "rows"), ["shop_data on a for shop_new"]],
  ["a renamed stack", "store_old", inStack("store", "data"), ["shop_data on a for store_old"]],
  ["another application", "blog_old", inStack("blog", "data", "two"), []],
  ["a service without volumes", "shop_new", { ...inStack("shop", "rows"), volumes: [] }, []],
] as const) {
  test(`after ${what}, the volume of a removed service is named ${problems.length > 0 ? "for a week" : "never"}`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("shop_old", inStack("shop", "data"));
    await world.remove("shop_old");
    await world.deploy(name, draft);
    t.deepEqual([found(world, 6 * DAY_MS), found(world, 8 * DAY_MS)], [problems, []]);
  });
}

for (const [what, name, draft, warning] of [
  [
    "with a new volume",
    "shop_new",
    inStack("shop", "rows"),
    /^this service starts without data, and no service mounts volume shop_data on node a any more; [^\n]*$/,
  ],
  ["with that volume", "shop_new", inStack("shop", "data"), /^$/],
  ["without volumes", "shop_new", { ...inStack("shop", "rows"), volumes: [] }, /^$/],
  ["of another stack", "blog_new", inStack("blog", "rows"), /^$/],
] as const) {
  test(`the leader ${warning.source === "^$" ? "does not name" : "names"} a removed service's volume to a new service ${what}`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("shop_old", inStack("shop", "data"));
    await world.remove("shop_old");
    t.regex(await change(world, name, draft), warning);
  });
}

for (const [minutes, problems] of [
  [1, ["shop_data on a for store_db"]],
  [60, []],
] as const) {
  test(`a like stack that has run beside a removed one for ${minutes} min is ${problems.length > 0 ? "" : "not "}taken for a rename`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("shop_db", inStack("shop", "data"));
    await world.deploy("store_db", inStack("store", "data"));
    world.clock.advance(minutes * 60_000);
    await world.remove("shop_db");
    t.deepEqual(found(world), problems);
  });
}

test("the same key of a volume is no sign of a rename, if nothing is known of the removed stack", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("shop_db", inStack("shop", "data"));
  await world.remove("shop_db");
  await world.deploy("blog_web", inStack("blog", "data", "two"));
  await world.store.update((tx) => PINS.put(tx, { ...world.pin("shop_data")!, application: undefined }));
  t.deepEqual(found(world), []);
  await world.store.update((tx) => PINS.remove(tx, "shop_data"));
  t.deepEqual(found(world), []);
});

test("a copy beside the pinned one is named, unless the two may be the same directory", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("app");
  world.put("b", "data", { rows: ["newer"] });
  t.deepEqual([found(world), found(world, 0, { mayBeShared: true })], [["data on b for app"], []]);
});
