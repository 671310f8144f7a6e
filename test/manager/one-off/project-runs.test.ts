/** Tests the volumes of a project's one-off tasks. */
import test from "ava";
import { Service, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { oneOffTask } from "../../../src/manager/features/tasks/one-off/one-off-task.js";
import { OUTDATED_LABEL } from "../../../src/model/labels/task-label.js";
import { JOINED_LABEL } from "../../../src/model/volumes/joined-volumes.js";
import { containerOf } from "../../../src/model/workload.js";
import { on, type SpecDraft, specOf, VolumeWorld } from "../volumes/volume-world.js";

const DATABASE: SpecDraft = { image: "postgres:17", volumes: [{ source: "data", target: "/var/lib/postgresql/data" }] };
const part = (subpath: string): SpecDraft => ({ volumes: [{ source: "data", volumeOptions: { subpath } }] });

/** Starts a one-off task of a service that is not deployed. */
async function run(world: VolumeWorld, id: string, draft: SpecDraft = {}, sharesVolumes = false, hasCommand = false) {
  const spec = specOf(id, draft);
  const options = { id, skipsEntrypoint: false, nowMs: world.clock.now(), inProject: { sharesVolumes, hasCommand } };
  const { task, notes } = world.store.view((read) =>
    oneOffTask(read, { ...Service.fromPartial({ id: `of ${id}` }), spec }, options),
  );
  await world.store.update((tx) => tx.create("task", task));
  await world.pass(1000);
  const stored = (): Task => world.store.view((read) => read.get("task", id))!;
  return { task: stored, notes, isWritable: !containerOf(task.spec)!.mounts[0]!.readonly };
}

for (const [title, other, own, shares, note] of [
  ["beside a reader", { volumes: [{ source: "data", readonly: true }] }, {}, false, undefined],
  ["beside a service without tasks", { replicas: 0 }, {}, false, undefined],
  ["beside a writer of another part", part("a"), part("ab"), false, undefined],
  ["beside a writer, with the flag", {}, {}, true, undefined],
  ["beside a writer", {}, {}, false, /^\/0 is read-only while other\.1 writes there: --write-volumes/],
  ["beside a writer of a part", part("a"), {}, false, /--write-volumes/],
  ["beside a writer that waits for a node", { task: on("far") }, {}, false, /--write-volumes/],
  ["beside a database, with the flag", DATABASE, {}, true, /a database takes one writer/],
  ["for a second server, with the flag", DATABASE, DATABASE, true, /a database takes one writer/],
] as const) {
  test(`a volume is ${note ? "read-only" : "writable"} ${title}`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("other", other);
    await world.pass(1000);
    const { task, notes, isWritable } = await run(world, "web", own, shares);
    t.deepEqual([isWritable, notes.length], note ? [false, 1] : [true, 0]);
    if (note) t.regex(notes[0]!, note);
    t.like(task(), { nodeId: world.pin()?.nodeId, status: { state: TaskState.RUNNING } });
  });
}

for (const [title, own, shares, service, waits] of [
  ["A writer waits for it", {}, false, {}, true],
  ["A reader does not wait", {}, false, { volumes: [{ source: "data", readonly: true }] }, false],
  ["With the flag, a writer does not wait", {}, true, {}, false],
  ["With the flag, a database waits", {}, true, DATABASE, true],
  ["With the flag, a writer waits for a database's", DATABASE, true, {}, true],
] as const) {
  test(`${title}, and gets the node with what it has written`, async (t) => {
    const world = await VolumeWorld.of(t);
    const { task } = await run(world, "web", { ...own, task: on("c") }, shares);
    await world.deploy("next", service);
    await world.pass(1000);
    t.deepEqual(world.nodesOf("next"), waits ? [] : ["c"]);
    if (waits) t.regex(world.reason("next")!, /^volume data is still in use on node c: .* "tsctl run"$/);
    await world.report(task(), TaskState.COMPLETE);
    await world.pass(1000);
    t.deepEqual([world.nodesOf("next"), world.copies()], [["c"], ["c"]]);
  });
}

const SOLE: SpecDraft = { labels: { "tswarm.at-most-one": "true" } };

for (const [title, name, other, own, isWritable] of [
  ["beside its service", "web", {}, {}, true],
  ["beside another service with at-most-one", "other", SOLE, {}, true],
  ["with at-most-one", "web", SOLE, SOLE, false],
  ["whose deployed service has at-most-one", "web", SOLE, {}, false],
  ["of a database", "web", DATABASE, DATABASE, false],
  ["beside a database", "other", DATABASE, {}, false],
] as const) {
  test(`a command ${title} ${isWritable ? "writes" : "only reads"}, and brings no newer files`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy(name, other);
    await world.pass(1000);
    const found = await run(world, "web", own, false, true);
    t.deepEqual([found.isWritable, found.notes.length], [isWritable, isWritable ? 0 : 1]);
    t.like(found.task(), { status: { state: TaskState.RUNNING }, annotations: { labels: { [OUTDATED_LABEL]: "" } } });
  });
}

test("the flag does not override another one-off task of a database", async (t) => {
  const world = await VolumeWorld.of(t);
  t.true((await run(world, "one", DATABASE, true)).isWritable);
  t.false((await run(world, "two", {}, true)).isWritable);
});

test("it finds a volume that has no pin yet, and puts new ones beside those that they are joined with", async (t) => {
  const world = await VolumeWorld.of(t);
  world.put("b");
  t.is((await run(world, "one")).task().nodeId, "b");
  t.is((await run(world, "two", { volumes: ["new"], labels: { [JOINED_LABEL]: "data,new" } })).task().nodeId, "b");
});

test("it waits without a word for a writer that is stopping", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("other");
  await world.pass(1000);
  const [writer] = world.running("other");
  world.slow.add(writer!.id);
  await world.remove("other");
  await world.pass(1000);
  const { task, isWritable } = await run(world, "web");
  t.like({ isWritable, ...task().status }, { isWritable: true, state: TaskState.PENDING, err: "" });
  await world.report(writer!, TaskState.SHUTDOWN);
  await world.pass(1000);
  t.like(task(), { nodeId: writer!.nodeId, status: { state: TaskState.RUNNING } });
});

test("dependencies that start together get one node, if a later service needs their volumes together", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.endTerm();
  for (const name of ["x", "y"]) await world.deploy(name, { volumes: [name], labels: { [JOINED_LABEL]: "x,y" } });
  await world.beginTerm();
  await world.pass(1000);
  t.regex([...world.nodesOf("x"), ...world.nodesOf("y")].join(""), /^(.)\1$/);
});
