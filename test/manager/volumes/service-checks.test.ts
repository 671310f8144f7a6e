/** Tests what the leader refuses of a specification's volumes, what it warns of beforehand, and where it plans tasks. */

import test from "ava";
import { NodeRole, UpdateConfig_UpdateOrder as Order } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { FEATURES } from "../../../src/manager/features.js";
import { Planner } from "../../../src/manager/scheduler/planner-service.js";
import { on, type SpecDraft, specOf, VolumeWorld } from "./volume-world.js";

const device = (path: string, labels = {}): SpecDraft => ({
  volumes: [{ source: "data", volumeOptions: { labels, driverConfig: { options: { type: "ext4", device: path } } } }],
});
const check = (world: VolumeWorld, name: string, draft: SpecDraft) =>
  world.check(world.idOf(name), specOf(name, draft));

type Prepare = (world: VolumeWorld) => Promise<unknown>;
const NOTHING: Prepare = async () => undefined;

const WARNINGS: readonly (readonly [string, Prepare, service: string, SpecDraft, readonly RegExp[]])[] = [
  ["a new image", NOTHING, "db", { image: "two" }, []],
  [
    "a full reservation",
    (world) => world.deploy("db", { task: { resources: { reservations: { nanoCpus: 4e9 } } } }),
    "db",
    { image: "two", task: { resources: { reservations: { nanoCpus: 4e9 } } } },
    [],
  ],
  [
    "a volume that keeps the label per-node",
    (world) =>
      world.deploy("web", {
        volumes: [{ source: "cache", volumeOptions: { labels: { "tswarm.volume.scope": "per-node" } } }],
      }),
    "web",
    { volumes: ["cache"] },
    [
      /^volume cache already exists, so the new labels are not applied to it; the volume stays per-node until it is removed$/,
    ],
  ],
  ["a second user", NOTHING, "reader", {}, []],
  ["replicas on a new volume", NOTHING, "web", { replicas: 3, volumes: ["cache"] }, []],
  [
    "a constraint for another node",
    NOTHING,
    "db",
    { task: on("b") },
    [/^a new task would wait: volume data is on node a, which cannot run the task/],
  ],
  [
    "a new service for a drained holder",
    (world) => world.setNode("a", "drained"),
    "reader",
    {},
    [/on node a, which is drained/],
  ],
  [
    "several copies",
    async (world) => ["a", "b"].map((node) => world.put(node, "old")),
    "new",
    { volumes: ["old"] },
    [/old has several copies: a \(1 KiB/],
  ],
  [
    "more replicas, while the cluster is below the level of derived defaults",
    NOTHING,
    "db",
    { replicas: 2 },
    [/^volume data is on node a, and this service is not pinned to that node/],
  ],
  [
    "replicas that follow",
    NOTHING,
    "web",
    { replicas: 2 },
    [/^volume data is on node a, so all tasks of this service run there/],
  ],
  [
    "start-first",
    NOTHING,
    "db",
    { update: { order: Order.START_FIRST } },
    [/^updates will use the order stop-first instead of start-first, so that two tasks never write to volume data/],
  ],
  [
    "start-first that is allowed",
    NOTHING,
    "db",
    { update: { order: Order.START_FIRST }, labels: { "tswarm.at-most-one": "false" } },
    [],
  ],
  [
    "a renamed volume",
    NOTHING,
    "db",
    { volumes: ["date"] },
    [/^this change unmounts volume data; its data stays on node a$/],
  ],
  ["an anonymous volume", NOTHING, "db", { volumes: ["data", ""] }, [/^the volume at \/1 has no name/]],
  [
    "new labels",
    NOTHING,
    "db",
    { volumes: [{ source: "data", volumeOptions: { labels: { tier: "db" } } }] },
    [/are not applied to it: tier will not be set$/],
  ],
  [
    "a missing volume",
    async (world) => world.disks.get("a")!.clear(),
    "db",
    { image: "two" },
    [/^volume data is missing on node a/],
  ],
  [
    "a volume that was removed after its service",
    (world) => world.remove("db").then(() => world.disks.get("a")!.clear()),
    "db",
    {},
    [
      /^volume data was removed earlier, and no longer exists on node a; the service will start with a new, empty volume$/,
    ],
  ],
  [
    "a new volume while a node is down",
    (world) => world.setNode("c", "down"),
    "new",
    { volumes: ["other"] },
    [
      /^node c did not report whether it has volume other, so the service will start with a new, empty volume; if .* stays there unused; .*"tsctl volume pin --help"$/,
    ],
  ],
];

for (const [name, prepare, service, draft, expected] of WARNINGS) {
  test(`${name}: ${expected.length > 0 ? "a warning" : "no warning"}`, async (t) => {
    const world = await VolumeWorld.of(t);
    world.put("a");
    await world.deploy("db");
    await prepare(world);
    const { version } = world.store;
    const warnings = await check(world, service, draft);
    t.is(warnings.length, expected.length, warnings.join("\n"));
    for (const [at, pattern] of expected.entries()) t.regex(warnings[at]!, pattern);
    t.is(world.store.version, version);
  });
}

test("changed driver options are refused with the node and the command, but not their values", async (t) => {
  const world = await VolumeWorld.of(t, ["a"]);
  await world.deploy("db", device("/dev/sdb"));
  const message =
    'volume data exists on node a with a different driver option "device", and a volume cannot be changed; ' +
    'use another name, or stop the tasks that use it and run "tsctl volume rm --force --node a data"';
  await t.throwsAsync(check(world, "db", device("/dev/sdc")), { message });
  await t.throwsAsync(check(world, "new", device("/dev/sdc")), { message });
  await t.throwsAsync(
    check(world, "db", { volumes: [{ source: "data", volumeOptions: { labels: { stack: "shop" } } }] }),
    { message: /^volume data exists on node a with / },
  );
  t.deepEqual(await check(world, "db", {}), [], "an external volume is taken as it is");
  await world.setNode("a", "down");
  await t.throwsAsync(check(world, "db", device("/dev/sdc")), { message });
});

test("no removal is advised for a volume that holds its data itself", async (t) => {
  const world = await VolumeWorld.of(t, ["a"]);
  await world.deploy("db");
  await t.throwsAsync(check(world, "db", device("/dev/sdc")), {
    message: /use another name, and copy the data there$/,
  });
});

test("a volume that a prune has deleted is missed by the next deployment, unlike one that was removed by name", async (t) => {
  const world = await VolumeWorld.of(t, ["a"]);
  for (const [isPruned, warnings] of [
    [true, ["volume data was deleted by a prune on node a; the service will start with a new, empty volume"]],
    [false, []],
  ] as const) {
    await world.deploy("db");
    t.deepEqual(await check(world, "db", { image: "two" }), []);
    await world.remove("db");
    world.disks.get("a")!.clear();
    await world.volumes.pins.forgetCopies(["data"], "a", undefined, isPruned);
    t.deepEqual([world.pin(), await check(world, "db", {})], [undefined, warnings]);
  }
});

test("a stored service whose options never took effect can still be changed", async (t) => {
  const world = await VolumeWorld.of(t, ["a"]);
  world.put("a");
  const draft = { ...device("/dev/sdb"), labels: { "tswarm.at-most-one": "yes" } };
  await world.deploy("db", draft);
  t.deepEqual(await check(world, "db", { ...draft, replicas: 0, image: "two" }), []);
});

for (const [draft, message] of [
  [{ labels: { "tswarm.at-most-one": "yes" } }, 'label tswarm.at-most-one: "yes" is not true or false'],
  [{ labels: { "tswarm.volume.scope": "node" } }, 'label tswarm.volume.scope: "node" is not pinned or per-node'],
  [device("/dev/sdb", { "tswarm.volume.scope": "" }), 'label tswarm.volume.scope: "" is not pinned or per-node'],
] as const) {
  test(`refused: ${message}`, async (t) => {
    await t.throwsAsync(check(await VolumeWorld.of(t), "db", draft), { message });
  });
}

test("at-most-one is refused while a manager may ignore it, unless the service has it already", async (t) => {
  const world = await VolumeWorld.of(t);
  const draft = { labels: { "tswarm.at-most-one": "true" } };
  await world.deploy("db", draft);
  await world.changeNode("b", (node) => ({
    ...node,
    role: NodeRole.MANAGER,
    description: { ...node.description!, engine: undefined },
  }));
  await t.notThrowsAsync(check(world, "db", draft));
  await t.throwsAsync(check(world, "new", draft), {
    message: /^the label tswarm.at-most-one=true needs tswarm on all managers, and it is not known yet what runs on b;/,
  });
});

test("a plan puts each slot on its volume's node, and names those that would be stranded", async (t) => {
  const world = await VolumeWorld.of(t);
  for (const [slot, node] of ["c", "c", "b"].entries()) world.put(node, `data${slot + 1}`);
  const draft = { replicas: 3, volumes: ["data{{.Task.Slot}}"] };
  await world.deploy("db", draft);
  const planner = new Planner({
    features: FEATURES,
    store: world.store,
    clock: world.clock,
    planning: () => undefined,
    log: t.log,
  });
  const plan = (more: SpecDraft) =>
    planner.planUpdate({ serviceId: world.idOf("db"), spec: specOf("db", { ...draft, image: "two", ...more }) });
  t.deepEqual(plan({}).nodes, [
    { nodeId: "c", tasks: 2 },
    { nodeId: "b", tasks: 1 },
  ]);
  const stranded = plan({ task: on("b") });
  t.like(stranded, { nodes: [{ nodeId: "b", tasks: 1 }], unplaced: 2 });
  t.regex(stranded.reason, /^volume data1 is on node c, which cannot run the task/);
});
