/** Tests how the leader makes anonymous volumes a replica's own: those of a database, and those of a project. */

import test, { type ExecutionContext } from "ava";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  Mount_Type as MountType,
  UpdateConfig_UpdateOrder as Order,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { readLevelRecord, writeLevelRecord } from "../../../src/manager/cluster-level.js";
import type { Surveyor } from "../../../src/manager/features/storage/volumes/node-survey.js";
import { OWN_VOLUMES } from "../../../src/manager/features/storage/volumes/own-volumes.js";
import { noteRemoval } from "../../../src/manager/features/storage/volumes/pruned-volumes.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { checkService } from "../../../src/manager/features/storage/volumes/service-checks.js";
import { oneOffMounts } from "../../../src/manager/features/tasks/one-off/mounts.js";
import { ANONYMOUS_DATA_LABEL } from "../../../src/model/labels/node-labels.js";
import { KEEPS_VOLUMES_LABEL } from "../../../src/model/labels/task-label.js";
import { DATA_DEFAULTS_LEVEL } from "../../../src/model/nodes/levels.js";
import { MEANING_LABEL } from "../../../src/model/stacks/compose-meaning.js";
import { dataDirectoryOf } from "../../../src/model/volumes/database-programs.js";
import { keepsPath, replicaOf } from "../../../src/model/volumes/replica-volumes.js";
import { volumeUses } from "../../../src/model/volumes/volume-use.js";
import { writeContext } from "../service-write.js";
import { on, type SpecDraft, specOf, VolumeWorld } from "./volume-world.js";

const PGDATA = "/var/lib/postgresql/data";
const DATABASE = { image: "postgres:17", volumes: [] };
const PROJECT = { labels: { [MEANING_LABEL]: "compose" }, volumes: [] };
const hex = (digit: number): string => String(digit).repeat(64);
const namesOf = (task: Task): readonly string[] => volumeUses(task).map(({ name }) => name);

for (const [image, line, env, expected] of [
  ["postgres:17", "", [], PGDATA],
  ["postgres:18", "", [`PGDATA=${PGDATA}`, "PGDATA=/var/lib/postgresql/18/docker"], "/var/lib/postgresql/18/docker"],
  ["bitnami/mariadb", "", [], "/bitnami/mariadb/data"],
  ["mongo", "--dbpath /srv/db/", [], "/srv/db"],
  ["redis", "", [], undefined],
  ["redis", "redis-server --appendonly no", [], undefined],
  ["valkey/valkey", "valkey-server --appendonly yes", [], "/data"],
  ["postgres", "pg_dump -U postgres", [], undefined],
  ["shop", "", ["POSTGRES_PASSWORD=x"], undefined],
] as const) {
  test(`the lasting data of ${image} ${line} is in ${expected}`, (t) => {
    t.is(dataDirectoryOf({ image, words: line.split(" ").filter(Boolean), env }), expected);
  });
}

const CACHE = { "tswarm.volume.scope": "per-node" };
const KEPT: readonly (readonly [string, SpecDraft, path: string, keeps: boolean])[] = [
  ["a database's directory", DATABASE, PGDATA, true],
  ["the VOLUME of PostgreSQL 18", DATABASE, "/var/lib/postgresql", true],
  ["a database's other VOLUME", DATABASE, "/backups", false],
  ["a directory whose mount has no name", { ...DATABASE, volumes: [{ target: PGDATA }] }, PGDATA, true],
  [
    "a VOLUME that hides a mount",
    { ...DATABASE, volumes: [{ source: "a", target: "/var/lib/postgresql" }] },
    PGDATA,
    true,
  ],
  ["a tmpfs", { ...DATABASE, volumes: [{ type: MountType.TMPFS, target: PGDATA }] }, PGDATA, false],
  ["a database that is a cache", { ...DATABASE, labels: CACHE }, PGDATA, false],
  ["a job", { ...DATABASE, mode: { $case: "replicatedJob", value: {} } }, PGDATA, false],
  ["a VOLUME of a service of Swarm's", { volumes: [] }, "/data", false],
  ["a VOLUME of a project", PROJECT, "/data", true],
  ["a disposable VOLUME of a project", PROJECT, "/var/cache/app", false],
];
for (const [what, draft, path, keeps] of KEPT) {
  test(`a replica ${keeps ? "keeps" : "does not keep"} ${what}`, (t) => {
    t.is(keepsPath(replicaOf(specOf("db", draft)), path), keeps);
  });
}

async function setLevel(world: VolumeWorld, level: number): Promise<void> {
  await world.store.update((tx) => writeLevelRecord(tx, { ...readLevelRecord(tx), level }));
  await world.settle();
}

async function worldOf(t: ExecutionContext, level = DATA_DEFAULTS_LEVEL): Promise<VolumeWorld> {
  const world = await VolumeWorld.of(t);
  await setLevel(world, level);
  return world;
}

/** Gives each running task a container with an anonymous volume, which is named after its slot, and reports those. */
async function write(world: VolumeWorld, path: string): Promise<void> {
  const tasks = world.running("db");
  await world.store.update((tx) => {
    const runtimeStatus = { $case: "container", value: { containerId: "c", pid: 1, exitCode: 0 } } as const;
    for (const task of tasks) tx.update("task", { ...task, status: { ...task.status!, runtimeStatus } });
  });
  for (const [nodeId, own] of Map.groupBy(tasks, (task) => task.nodeId)) {
    for (const { slot } of own) world.put(nodeId, hex(slot));
    const names = Object.fromEntries(own.map(({ id, slot }) => [id, { [path]: hex(slot) }]));
    const report = JSON.stringify({ ...Object.fromEntries(own.map(({ id }) => [id, [path]])), names });
    await world.changeNode(nodeId, (node) => {
      const { engine } = node.description!;
      const labels = { ...engine!.labels, [ANONYMOUS_DATA_LABEL]: report };
      return { ...node, description: { ...node.description!, engine: { ...engine!, labels } } };
    });
  }
}

for (const [what, draft, path] of [
  ["a database", DATABASE, PGDATA],
  ["a project's service", PROJECT, "/data"],
] as const) {
  test(`${what} stays with its anonymous volume once the level allows it, and no task restarts`, async (t) => {
    const world = await worldOf(t, DATA_DEFAULTS_LEVEL - 1);
    await world.deploy("db", draft);
    await write(world, path);
    const [first] = world.running("db");
    t.is(world.pin(hex(1)), undefined);
    await setLevel(world, DATA_DEFAULTS_LEVEL);
    t.like(world.pin(hex(1)), { nodeId: first!.nodeId, hasData: true });
    t.deepEqual(
      world.running("db").map(({ id }) => id),
      [first!.id],
    );

    await world.setNode(first!.nodeId, "drained");
    await world.pass(1000);
    t.deepEqual(world.nodesOf("db"), []);
    t.regex(world.reason("db")!, new RegExp(hex(1)));
    await world.setNode(first!.nodeId, "up");
    await world.pass(1000);
    t.deepEqual(world.running("db").map(namesOf), [[hex(1)]]);

    await world.remove("db");
    await world.beginTerm();
    await world.deploy("db", draft);
    await world.pass(1000);
    t.deepEqual([world.nodesOf("db"), world.running("db").map(namesOf)], [[first!.nodeId], [[hex(1)]]]);
    t.deepEqual(world.store.view((read) => read.get("service", world.idOf("db")))!.spec, specOf("db", draft));
  });
}

test("another program of the same name does not get a database's volume, and a removed volume is forgotten", async (t) => {
  const world = await worldOf(t);
  await world.deploy("db", DATABASE);
  await write(world, PGDATA);
  await world.remove("db");
  await world.deploy("db", { volumes: [] });
  t.deepEqual(world.running("db").map(namesOf), [[]]);
  await world.store.update((tx) => PINS.remove(tx, hex(1)));
  await world.settle();
  t.deepEqual(
    world.store.view((read) => OWN_VOLUMES.all(read)),
    [],
  );
});

test("each replica of a database has its own volume, also after it was scaled away", async (t) => {
  const world = await worldOf(t);
  await world.deploy("db", { ...DATABASE, replicas: 2 });
  await write(world, PGDATA);
  const nodes = world.nodesOf("db");
  for (const replicas of [1, 0, 2]) await world.deploy("db", { ...DATABASE, replicas });
  await world.pass(1000);
  t.deepEqual(world.nodesOf("db"), nodes);
  t.deepEqual(world.running("db").flatMap(namesOf).sort(), [hex(1), hex(2)]);
});

for (const [what, draft] of [
  ["an anonymous volume", DATABASE],
  [
    "the volume that up has named",
    { ...DATABASE, ...PROJECT, volumes: [{ type: MountType.VOLUME, source: "db.1--data", target: PGDATA }] },
  ],
] as const) {
  test(`a database with its data in ${what} gets no empty replicas, unless they replicate`, async (t) => {
    const world = await worldOf(t);
    await world.write("db", draft);
    if (draft === DATABASE) await write(world, PGDATA);
    const scaled: SpecDraft = { ...draft, replicas: 2 };
    const message = /^service db cannot have 2 replicas, because the added ones would start with empty databases/;
    await t.throwsAsync(world.write("db", scaled), { message });
    for (const replicas of [0, 1]) await world.write("db", { ...draft, replicas });
    await world.write("db", { ...scaled, labels: { ...scaled.labels, "tswarm.at-most-one": "false" } });
    await world.pass(1000);
    t.is(world.running("db").length, 2);
  });
}

test("a database with start-first stops first before its volume is known", async (t) => {
  const world = await worldOf(t);
  const update = { order: Order.START_FIRST };
  await world.deploy("db", { ...DATABASE, update });
  const [first] = world.running("db");
  world.slow.add(first!.id);
  await world.deploy("db", { ...DATABASE, update, image: "postgres:17.1" });
  await world.pass(1000);
  t.deepEqual(
    world.running("db").map(({ id }) => id),
    [first!.id],
  );
});

test("spread replicas get the volumes of their last tasks, and are not tied to their nodes", async (t) => {
  const world = await worldOf(t);
  await world.deploy("db", { ...PROJECT, replicas: 2 });
  await write(world, "/data");
  const nodes = world.nodesOf("db");
  const before = world.running("db").map(({ id }) => id);
  await world.deploy("load", { volumes: [], replicas: 3, task: on(nodes[0]!) });
  for (const task of world.running("db")) await world.report(task, TaskState.FAILED);
  await world.pass(10_000);
  t.deepEqual(world.nodesOf("db"), nodes);
  const donors = world.running("db").map(({ annotations }) => annotations!.labels[KEEPS_VOLUMES_LABEL]);
  t.deepEqual(donors.sort(), before.sort());
  await world.setNode(nodes[0]!, "drained");
  await world.pass(10_000);
  t.is(world.nodesOf("db").length, 2);
});

test("a scaled service does not share the volume of its first replica", async (t) => {
  const world = await worldOf(t);
  const draft = { ...PROJECT, volumes: ["db.1--data"] };
  await world.deploy("db", draft);
  await world.deploy("db", { ...draft, replicas: 3 });
  await world.pass(1000);
  t.deepEqual(world.running("db").flatMap(namesOf).sort(), ["db.1--data", "db.2--data", "db.3--data"]);
  t.true(world.pin("db.3--data")?.hasData);
  await world.deploy("db", draft);
  t.deepEqual(world.running("db").flatMap(namesOf), ["db.1--data"]);
});

test("a replica that has begun to keep its volume goes on with that beside one of Docker's nodes", async (t) => {
  const world = await worldOf(t);
  await world.deploy("db", PROJECT);
  await world.addNode("docker");
  await world.changeNode("docker", (node) => ({
    ...node,
    description: { ...node.description!, engine: { engineVersion: "28.0.0", labels: {}, plugins: [] } },
  }));
  await write(world, "/data");
  t.like(world.pin(hex(1)), { nodeId: world.nodesOf("db")[0], hasData: true });
});

for (const isPruned of [true, false]) {
  test(`a replica's volume that was ${isPruned ? "pruned is missed" : "removed by name is not missed"}`, async (t) => {
    const world = await worldOf(t);
    await world.deploy("db", PROJECT);
    await write(world, "/data");
    const [nodeId] = world.nodesOf("db");
    await world.remove("db");
    world.disks.get(nodeId!)!.clear();
    await world.store.update((tx) => {
      noteRemoval(tx, hex(1), nodeId!, isPruned);
      PINS.remove(tx, hex(1));
    });
    await world.settle();
    t.regex((await world.check("", specOf("db", PROJECT))).join(), isPruned ? /was deleted by a prune on node/ : /^$/);
    await world.deploy("db", PROJECT);
    await world.pass(1000);
    t.is(world.running("db").length, 1);
  });
}

test("run reads a database's own volume, and fails while its node takes no tasks", async (t) => {
  const world = await worldOf(t);
  await world.deploy("db", DATABASE);
  await write(world, PGDATA);
  const [nodeId] = world.nodesOf("db");
  const plan = () => world.store.view((read) => oneOffMounts(read, read.get("service", world.idOf("db"))!));
  t.like(plan(), { nodeId, mounts: [{ source: hex(1), target: PGDATA, readonly: true }] });
  await world.setNode(nodeId!, "drained");
  t.throws(plan, { message: /is on node \w, which takes no tasks/ });
});

test("the leader lists a replica's own volumes for a return to Docker, also while it is stopped", async (t) => {
  const world = await worldOf(t);
  await world.deploy("db", DATABASE);
  await write(world, PGDATA);
  await world.deploy("db", { ...DATABASE, replicas: 0 });
  const listed = () => world.volumes.pins.listPins().derived?.ownVolumes ?? [];
  t.deepEqual(listed(), [{ serviceName: "db", slot: 1, target: PGDATA, name: hex(1) }]);
  await world.deploy("db", { ...DATABASE, volumes: [{ source: hex(1), target: PGDATA }] });
  await world.pass(1000);
  t.deepEqual([listed(), world.running("db").map(namesOf)], [[], [[hex(1)]]]);
});

test("a volume that becomes a replica's own during a check is not taken for missing", async (t) => {
  const world = await worldOf(t);
  await world.deploy("db", PROJECT);
  let written: Promise<void> | undefined;
  const survey: Surveyor["survey"] = async (...question) => {
    const answer = await world.volumes.surveyor.survey(...question);
    written ??= write(world, "/data");
    await written;
    return answer;
  };
  const request = { serviceId: world.idOf("db"), spec: specOf("db", PROJECT) };
  const { warnings } = await checkService(writeContext(world.store, "a"), request, { survey });
  t.like(world.pin(hex(1)), { hasData: true });
  t.deepEqual(warnings, []);
});
