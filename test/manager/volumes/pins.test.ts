/** Tests that tasks stay with their volumes, and which tasks are not pinned. */
import test from "ava";
import {
  RestartPolicy_RestartCondition as Condition,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { newPin, PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { on, type SpecDraft, VolumeWorld } from "./volume-world.js";

const PER_NODE = { "tswarm.volume.scope": "per-node" };
const PER_SLOT = ["data{{.Task.Slot}}"];
const NFS = { type: "nfs", o: "addr=10.0.0.9", device: ":/srv" };

/** Starts the service db, and makes its node the one that the scheduler likes least. */
async function withDatabase(t: Parameters<typeof VolumeWorld.of>[0], draft: SpecDraft = {}) {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", draft);
  const home = world.nodesOf("db")[0]!;
  await world.deploy("load", { replicas: 5, volumes: [], task: on(home) });
  return { world, home, other: home === "a" ? "b" : "a" };
}

const EVENTS: Readonly<Record<string, (world: VolumeWorld, home: string) => Promise<unknown>>> = {
  "an update": (world) => world.deploy("db", { image: "two" }),
  "a crash": (world) => world.report(world.running("db")[0]!, TaskState.FAILED),
  "a change of leader and an update": (world) => world.beginTerm().then(() => world.deploy("db", { image: "two" })),
  "scaling to zero": (world) => world.deploy("db", { replicas: 0 }).then(() => world.deploy("db")),
  "the removal of the service": (world) => world.remove("db").then(() => world.deploy("db")),
  "a drain": (world, home) =>
    world
      .setNode(home, "drained")
      .then(() => world.pass(90_000))
      .then(() => world.setNode(home, "up")),
  "a reboot": async (world, home) => {
    await world.setNode(home, "down");
    await world.pass(20_000);
    await world.report(world.running("db")[0]!, TaskState.FAILED);
    await world.setNode(home, "up");
  },
};

for (const [name, happen] of Object.entries(EVENTS)) {
  test(`a task stays with its volume through ${name}`, async (t) => {
    const { world, home } = await withDatabase(t);
    const [before] = world.running("db");
    await happen(world, home);
    await world.pass(6000);
    t.deepEqual(world.nodesOf("db"), [home]);
    t.not(world.running("db")[0]!.id, before!.id);
    t.deepEqual(world.copies(), [home]);
  });
}

test("the pin is written in the transaction that assigns the task", async (t) => {
  const world = await VolumeWorld.of(t);
  const together: string[][] = [];
  world.store.watch([{ kind: "task" }, { kind: "resource" }], (events) => {
    const nodeIds = events.map((event) =>
      event.kind === "task" ? event.object.nodeId : PINS.of(event.object as never).nodeId,
    );
    if (together.length === 0 && nodeIds.some(Boolean)) together.push(nodeIds);
  });
  await world.deploy("db");
  const [home] = world.nodesOf("db");
  t.deepEqual(together, [[home, home]]);
});

test("names that differ only in case are different volumes", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("one", { task: on("a") });
  await world.deploy("two", { volumes: ["Data"], task: on("b") });
  t.deepEqual([world.pin("data")?.nodeId, world.pin("Data")?.nodeId], ["a", "b"]);
});

test("a task on a node that returns is not restarted", async (t) => {
  const { world, home } = await withDatabase(t);
  const before = world.running("db");
  await world.setNode(home, "down");
  await world.pass(3_600_000);
  await world.setNode(home, "up");
  t.deepEqual(world.running("db"), before);
  t.is(world.reason("db"), undefined);
});

const MOVES = 'move the volume with "tsctl volume move data --to NODE"';
const IF_LOST = 'if the host is lost for good, start empty with "tsctl volume release data"';
const ACTIVATE = `${MOVES}, or let the task start there with "tsctl node update --availability active HOME"`;
const STRANDED: readonly (readonly [string, (world: VolumeWorld, home: string) => Promise<unknown>, string])[] = [
  [
    "down",
    (world, home) => world.setNode(home, "down"),
    `is down: the task starts when the node is back; you can then ${MOVES}; ${IF_LOST}`,
  ],
  ["drained", (world, home) => world.setNode(home, "drained"), `is drained: ${ACTIVATE}`],
  [
    "unsuitable",
    (world) => world.deploy("db", { task: { placement: { constraints: ["node.labels.disk==ssd"] } } }),
    `cannot run the task (scheduling constraints not satisfied): fix that, or ${MOVES}`,
  ],
  [
    "removed",
    (world, home) => world.removeNode(home),
    `was removed: if its host has joined again, run "tsctl volume pin data --node NODE"; ${IF_LOST}`,
  ],
];

for (const [name, happen, text] of STRANDED) {
  test(`a task whose node is ${name} waits, and says what helps`, async (t) => {
    const { world, home } = await withDatabase(t);
    await happen(world, home);
    await world.pass(120_000);
    t.is(world.reason("db"), `volume data is on node ${home}, which ${text.replace("HOME", home)}`);
    t.deepEqual(world.copies(), [home]);
  });
}

test("a replacement waits for the port and the reservation of its predecessor without a complaint", async (t) => {
  const task = { resources: { reservations: { nanoCpus: 3e9 } } };
  const { world, home } = await withDatabase(t, { task });
  world.slow.add(world.running("db")[0]!.id);
  await world.deploy("db", { task, image: "two" });
  t.notRegex(world.reason("db")!, /volume/);
  world.slow.clear();
  await world.settle();
  t.deepEqual(world.nodesOf("db"), [home]);
});

test("each slot returns to its own volume, and scaling down removes the highest slots", async (t) => {
  const world = await VolumeWorld.of(t, ["a", "b"]);
  await world.deploy("db", { replicas: 4, volumes: PER_SLOT });
  const homes = world.nodesOf("db");
  await world.addNode("c");
  await world.settle();
  t.regex((await world.rebalancer.plan(world.idOf("db"))).reason!, /^its tasks stay with their volumes/);
  await world.setNode(homes[0]!, "down");
  await world.deploy("db", { replicas: 1, volumes: PER_SLOT });
  await world.setNode(homes[0]!, "up");
  t.deepEqual(
    world.running("db").map(({ slot }) => slot),
    [1],
  );
  t.deepEqual(
    world.volumes.pins.listPins().uses.map(({ volume }) => volume),
    ["data1", "data2", "data3", "data4"],
  );
  await world.deploy("db", { replicas: 4, volumes: PER_SLOT, image: "two" });
  t.deepEqual(world.nodesOf("db"), homes);
});

const FOLLOWERS: Readonly<Record<string, SpecDraft>> = {
  "a service with one replica": {},
  "a service with three replicas": { replicas: 3 },
  "a job": { mode: { $case: "replicatedJob", value: { totalCompletions: 1, maxConcurrent: 1 } } },
  "a job with two tasks at once": {
    mode: { $case: "replicatedJob", value: { totalCompletions: 2, maxConcurrent: 2 } },
  },
  "a service with a second, new volume": { volumes: ["logs", "data"] },
};

for (const [name, draft] of Object.entries(FOLLOWERS)) {
  test(`${name} goes to the volume of another service`, async (t) => {
    const { world, home } = await withDatabase(t);
    await world.deploy("reader", draft);
    t.deepEqual([...new Set(world.nodesOf("reader"))], [home]);
  });

  test(`${name} goes to a volume that was created by hand`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("load", { replicas: 5, volumes: [], task: on("c") });
    world.put("c");
    await world.deploy("reader", draft);
    t.deepEqual([...new Set(world.nodesOf("reader"))], ["c"]);
  });
}

test("a task whose volumes are on two nodes says so", async (t) => {
  const world = await VolumeWorld.of(t);
  world.put("a");
  world.put("b", "logs");
  await world.deploy("db", { volumes: ["data", "logs"] });
  t.regex(world.reason("db")!, /^volume data and volume logs are on different nodes/);
  await world.setNode("a", "down");
  await world.endTerm();
  await world.beginTerm();
  await world.settle();
  t.regex(world.reason("db")!, /node a is down; once the node is back, .*move data .*"tsctl node retire --restore a"$/);
});

const UNPINNED: Readonly<Record<string, SpecDraft>> = {
  "the label of the service": { labels: PER_NODE },
  "the label of the volume": { volumes: [{ source: "data", volumeOptions: { labels: PER_NODE } }] },
  NFS: { volumes: [{ source: "data", volumeOptions: { driverConfig: { name: "local", options: NFS } } }] },
  tmpfs: { volumes: [{ source: "data", volumeOptions: { driverConfig: { options: { type: "tmpfs" } } } }] },
};

for (const [name, draft] of Object.entries(UNPINNED)) {
  test(`a task that is not pinned because of ${name} prefers its node, and leaves one that is down`, async (t) => {
    const { world, home } = await withDatabase(t, draft);
    await world.deploy("db", { ...draft, image: "two" });
    t.deepEqual(world.nodesOf("db"), [home]);
    await world.setNode(home, "down");
    t.is(world.nodesOf("db").filter((node) => node !== home).length, 1);
  });
}

for (const [name, draft] of Object.entries<SpecDraft>({
  "several replicas on a new volume": { replicas: 3 },
  "the tasks of a global service": { mode: { $case: "global", value: {} } },
})) {
  test(`${name} spread, also when they are deployed again`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("web", draft);
    await world.remove("web");
    t.is(world.pin(), undefined);
    await world.deploy("web", draft);
    t.deepEqual([...world.nodesOf("web")].sort(), ["a", "b", "c"]);
  });
}

test("a service that gets more replicas spreads, and keeps the task on its volume when it shrinks again", async (t) => {
  const { world, home } = await withDatabase(t);
  await world.deploy("db", { replicas: 4 });
  t.is(new Set(world.nodesOf("db")).size, 3);
  await world.deploy("db");
  await world.deploy("db", { image: "two" });
  t.deepEqual(world.nodesOf("db"), [home]);
});

test("a service that shrinks to one replica is pinned to the copy of the task that stays", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("web", { replicas: 3 });
  await world.deploy("web");
  t.deepEqual([world.pin()?.nodeId], world.nodesOf("web"));
});

test("an external NFS volume runs only where it is defined, and leaves a node that is down", async (t) => {
  const world = await VolumeWorld.of(t);
  for (const node of ["b", "c"]) world.put(node, "data", { options: NFS, rows: [] });
  await world.deploy("db");
  await world.setNode(world.nodesOf("db")[0]!, "down");
  t.deepEqual([...world.nodesOf("db")].sort(), ["b", "c"]);
  await world.setNode("b", "down");
  await world.setNode("c", "down");
  t.regex(world.reason("db")!, /^volume data is defined only on b, c, where the task cannot run/);
});

test("a volume on NFS is neither pinned nor moved", async (t) => {
  const world = await VolumeWorld.of(t);
  for (const node of ["b", "c"]) world.put(node, "data", { options: NFS, rows: [] });
  await world.deploy("db");
  const before = world.running("db");
  await t.throwsAsync(world.volumes.pins.pin("data", "c"), { message: /cannot be pinned, because it is remote/ });
  await t.throwsAsync(world.volumes.pins.startMove({ name: "data", toNodeId: "a" }), { message: /nothing to move/ });
  await t.throwsAsync(world.volumes.pins.cancelMove({ name: "data" }), { message: /is not moving/ });
  await world.settle();
  t.deepEqual([world.copies(), world.running("db")], [["b", "c"], before]);
});

test("a volume is not pinned to a node that does not say whether it has a copy", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db");
  world.put("b");
  world.silent.add("b");
  await t.throwsAsync(world.volumes.pins.pin("data", "b"), { message: /^node b did not report whether it has/ });
  t.is(world.pin()?.nodeId, "a");
});

test("several copies are listed, and the operator chooses", async (t) => {
  const world = await VolumeWorld.of(t);
  world.put("a");
  world.put("c", "data", { rows: ["1", "2", "3"] });
  await world.deploy("db");
  await world.pass(120_000);
  t.is(
    world.reason("db"),
    "volume data has several copies: a (1 KiB, last changed 1970-01-01T00:00:01Z), c (3 KiB, last changed 1970-01-01T00:00:03Z); " +
      'choose one with "tsctl volume pin data --node NODE"',
  );
  await t.throwsAsync(world.volumes.pins.pin("data", "b"), { message: /^node b has no volume data/ });
  await world.volumes.pins.pin("data", "c");
  await world.settle();
  t.deepEqual(world.nodesOf("db"), ["c"]);
});

test("removing all copies but one is a choice too", async (t) => {
  const world = await VolumeWorld.of(t);
  world.put("a");
  world.put("c");
  await world.deploy("db");
  world.disks.get("a")!.delete("data");
  await world.pass(31_000);
  t.deepEqual(world.nodesOf("db"), ["c"]);
});

test("choosing another copy restarts the task there, whatever its restart policy", async (t) => {
  const { world, home, other } = await withDatabase(t, { task: { restart: { condition: Condition.NONE } } });
  world.put(other);
  t.deepEqual(await world.volumes.pins.pin("data", other), [
    `task db.1 restarts on node ${other}, with the data that is on that node; what the task wrote on ${home} stays there, and is not copied`,
  ]);
  await world.settle();
  t.deepEqual(world.nodesOf("db"), [other]);
});

test("a new volume waits a while for a node that does not answer, and not for one that is down", async (t) => {
  const world = await VolumeWorld.of(t);
  world.put("c");
  world.silent.add("c");
  await world.deploy("db");
  t.regex(world.reason("db")!, /^volume data may be on a node that is not responding: c \(no response\)/);
  await world.deploy("other", { volumes: ["other"] });
  await world.pass(5000);
  world.silent.clear();
  await world.pass(1500);
  t.deepEqual(world.nodesOf("db"), ["c"]);
  t.is(world.running("other").length, 1);
  await world.setNode("c", "down");
  await world.deploy("third", { volumes: ["third"] });
  t.is(world.running("third").length, 1);
});

test("a release starts empty on a node without a copy, and warns of the unreachable writer", async (t) => {
  const { world, home, other } = await withDatabase(t);
  world.put(other);
  await t.throwsAsync(world.volumes.pins.unpin("data"), { message: /^volume data is in use by task db\.1 on node/ });
  await world.setNode(home, "down");
  const warnings = await world.volumes.pins.unpin("data");
  t.regex(warnings[0]!, new RegExp(`^node ${home} is unreachable, and a task there may still be writing`));
  await world.settle();
  const [task, ...others] = world.running("db");
  t.deepEqual(others, []);
  t.deepEqual(world.disks.get(task!.nodeId)!.get("data")!.rows, [task!.id]);
  await world.setNode(home, "up");
  await world.deploy("db", { image: "two" });
  t.deepEqual(world.nodesOf("db"), [task!.nodeId]);
});

test("a volume that vanishes while a service names it is not created anew until it is released", async (t) => {
  const { world, home } = await withDatabase(t);
  await world.deploy("db", { replicas: 0 });
  world.disks.get(home)!.delete("data");
  await world.deploy("db");
  await world.pass(40_000);
  t.deepEqual([...new Set(world.errors("db"))], ["data is missing"]);
  t.deepEqual(world.copies(), []);
  await world.volumes.pins.unpin("data");
  await world.pass(11_000);
  t.is(world.running("db").length, 1);
});

test("a volume that was removed after its service, or by force, starts anew", async (t) => {
  const { world, home } = await withDatabase(t);
  await world.remove("db");
  world.disks.get(home)!.delete("data");
  await world.deploy("db");
  const [second] = world.nodesOf("db");
  await world.deploy("db", { replicas: 0 });
  await world.volumes.pins.forgetCopies(["data"], second!);
  t.is(world.pin()?.nodeId, second, "the node still has it");
  world.disks.get(second!)!.delete("data");
  await world.volumes.pins.forgetCopies(["data"], second!);
  await world.deploy("db");
  t.is(world.running("db").length, 1);
});

test("a pin does not hold a service whose volume was never created", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", { task: on("a"), replicas: 0 });
  await world.store.update((tx) => PINS.put(tx, { ...newPin("data"), nodeId: "a", serviceIds: [world.idOf("db")] }));
  await world.deploy("db", { task: on("b") });
  t.deepEqual(world.nodesOf("db"), ["b"]);
});
