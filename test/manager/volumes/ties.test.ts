/** Tests the defaults that keep a service with its files: when it is scaled up, when it has written to a directory, and when its files are shared. */

import test, { type ExecutionContext } from "ava";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  Mount_Type as MountType,
  UpdateConfig_UpdateOrder as Order,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { writeOwnLevel } from "../../../src/manager/cluster-level.js";
import type { ReturningHost } from "../../../src/manager/docker-guards/feature-use.js";
import { planDrain } from "../../../src/manager/features/storage/volumes/drain-plan.js";
import { VOLUMES } from "../../../src/manager/features/storage/volumes/feature.js";
import { FEATURES } from "../../../src/manager/features.js";
import { on, type SpecDraft, specOf, VolumeWorld } from "./volume-world.js";

const PER_NODE = { "tswarm.volume.scope": "per-node" };
const ONE_PER_NODE: SpecDraft = { task: { placement: { maxReplicas: 1 } } };
const UPLOADS = "hostdir--srv--uploads";
const BIND = { type: MountType.BIND, source: "/srv/uploads", target: "/uploads" };
const WEB: SpecDraft = { volumes: [BIND] };

async function worldOf(t: ExecutionContext): Promise<VolumeWorld> {
  const world = await VolumeWorld.of(t);
  await world.store.update(writeOwnLevel);
  await world.settle();
  return world;
}

async function addDockerNode(world: VolumeWorld): Promise<void> {
  await world.addNode("docker");
  await world.changeNode("docker", (node) => ({
    ...node,
    description: { ...node.description!, engine: { engineVersion: "28.0.0", labels: {}, plugins: [] } },
  }));
  await world.setNode("docker", "paused");
}

/** Lets the task of "web" write a file. @returns its node */
function upload(world: VolumeWorld, name = UPLOADS): string {
  const node = world.nodesOf("web")[0]!;
  world.put(node, name, { rows: ["written"] });
  return node;
}

function directories(world: VolumeWorld) {
  return world.volumes.pins.listPins().derived?.directories ?? [];
}

function lostOnReturn(world: VolumeWorld): readonly string[] {
  const host = { worker: undefined, pins: world.volumes.pins.listPins() } as ReturningHost;
  return [...VOLUMES.use!.onReturn!(host)].flatMap(({ subject, isRefusal }) => (isRefusal ? [] : subject));
}

test("added replicas stay with a volume that has files, also after a stop and when the volume moves", async (t) => {
  const world = await worldOf(t);
  await world.write("web");
  const [node] = world.nodesOf("web");
  t.deepEqual(await world.check(world.idOf("web"), specOf("web", { replicas: 3 })), []);
  for (const replicas of [3, 0, 4]) {
    await world.write("web", { replicas });
    t.deepEqual(world.nodesOf("web"), Array(replicas).fill(node));
  }
  await addDockerNode(world);
  await world.write("web", { replicas: 5 });
  t.deepEqual(world.copies(), [node], "the rule stays in force");
  const { move } = await world.volumes.pins.startMove({ name: "data", toNodeId: "" });
  await world.pass(8000);
  t.deepEqual(world.nodesOf("web"), Array(5).fill(move!.toNodeId));
});

const SPREADING: Readonly<Record<string, readonly [SpecDraft, ((world: VolumeWorld) => unknown)?]>> = {
  "a volume without files": [{}, (world) => world.put(world.nodesOf("web")[0]!, "data", { rows: [] })],
  "a service that was created with two replicas": [{ replicas: 2 }],
  "a per-node volume": [{ labels: PER_NODE }],
  "a database that replicates": [
    { ...ONE_PER_NODE, image: "postgres:17", volumes: [{ source: "data", target: "/var/lib/postgresql/data" }] },
  ],
  "a cluster with one of Docker's nodes": [{}, addDockerNode],
};

for (const [what, [draft, prepare]] of Object.entries(SPREADING)) {
  test(`added replicas spread: ${what}`, async (t) => {
    const world = await worldOf(t);
    await world.write("web", draft);
    await prepare?.(world);
    await world.write("web", { ...draft, replicas: 3 });
    t.deepEqual(world.nodesOf("web").toSorted(), ["a", "b", "c"]);
  });
}

const HOST_PORT = { endpoint: { ports: [{ targetPort: 80, publishedPort: 80, publishMode: PublishMode.HOST }] } };

for (const [what, draft] of Object.entries({
  "a limit for each node": ONE_PER_NODE,
  "a port of the host": HOST_PORT,
  "a limit, and a directory": { ...ONE_PER_NODE, ...WEB },
})) {
  test(`replicas that cannot stay with the files are refused: ${what}`, async (t) => {
    const world = await worldOf(t);
    await world.write("web", draft);
    upload(world);
    const scaled = { ...draft, replicas: 2 };
    const message = /^service web cannot have 2 replicas, .* has files on node \w, .*tswarm.volume.scope=per-node$/;
    await t.throwsAsync(world.write("web", scaled), { message });
    await t.throwsAsync(world.check(world.idOf("web"), specOf("web", scaled)), { message });
    await world.write("web", { ...scaled, labels: PER_NODE });
    t.is(new Set(world.nodesOf("web")).size, 2);
  });
}

for (const [order, update] of [
  ["stop-first", undefined],
  ["start-first", { order: Order.START_FIRST }],
] as const) {
  test(`a drain right after the first write does not start the service elsewhere: ${order}`, async (t) => {
    const world = await worldOf(t);
    await world.write("web", { ...WEB, update });
    const node = upload(world);
    await world.setNode(node, "drained");
    await world.pass(60_000);
    t.deepEqual(
      world.nodesOf("web").filter((one) => one !== node),
      [],
    );
    t.regex(world.reason("web")!, /^directory \/srv\/uploads has the service's files on node \w, which is drained/);
    await world.setNode(node, "up");
    await world.pass(10_000);
    t.deepEqual(world.nodesOf("web"), [node]);
  });
}

test("a tie holds through a failure, a new leader, one of Docker's nodes, scaling and a new service of the name", async (t) => {
  const world = await worldOf(t);
  await world.write("web", WEB);
  const node = upload(world);
  await world.pass(3000);
  t.deepEqual(lostOnReturn(world), ["service web"]);
  const plan = await planDrain({ store: world.store, features: FEATURES }, world.volumes.surveyor, {
    nodeId: node,
    volumes: [],
  });
  t.like(plan.unplaced, [{ serviceName: "web" }]);
  await addDockerNode(world);
  await world.write("web", { ...WEB, replicas: 3 });
  t.deepEqual(world.nodesOf("web"), [node, node, node]);
  await world.remove("web");
  await world.setNode(node, "down");
  await world.beginTerm();
  await world.write("web", WEB);
  t.regex(world.reason("web")!, /which is down: .* "tsctl volume release hostdir--srv--uploads"$/);
  await world.setNode(node, "up");
  t.deepEqual(world.nodesOf("web"), [node]);
});

test("a drain waits for a node that is up and slow to answer", async (t) => {
  const world = await worldOf(t);
  await world.write("web", WEB);
  const node = upload(world);
  world.silent.add(node);
  await world.changeNode(node, (one) => ({ ...one, spec: { ...one.spec!, availability: Availability.DRAIN } }));
  await world.pass(30_000);
  world.silent.clear();
  await world.pass(10_000);
  t.deepEqual(world.nodesOf("web"), []);
  t.like(directories(world), [{ nodeId: node, isTied: true }]);
});

for (const [what, rows, looks] of [
  ["an empty directory", [], 30],
  ["a directory with old files", ["old"], 1],
] as const) {
  test(`${what} is looked into ${looks} times a minute after an hour, and afresh for a drain`, async (t) => {
    const world = await worldOf(t);
    await world.write("web", WEB);
    const node = world.nodesOf("web")[0]!;
    world.put(node, UPLOADS, { rows: [...rows] });
    await world.pass(3_600_000);
    const before = world.looks;
    await world.pass(60_000);
    t.is(world.looks - before, looks);
    upload(world);
    await world.setNode(node, "drained");
    t.deepEqual(world.nodesOf("web"), []);
    t.like(directories(world), [{ nodeId: node, isTied: true }]);
  });
}

const RENAMES: Readonly<Record<string, readonly [(world: VolumeWorld) => Promise<void>, SpecDraft, boolean]>> = {
  "a removed service": [(world) => world.remove("web"), WEB, true],
  "a stopped service": [(world) => world.write("web", { ...WEB, replicas: 0 }), WEB, true],
  "a service that runs": [async () => {}, WEB, false],
  "a removed service, if it is constrained to another node": [
    (world) => world.remove("web"),
    { ...WEB, task: on("b") },
    false,
  ],
  "a removed service, if it has two replicas": [(world) => world.remove("web"), { ...WEB, replicas: 2 }, false],
};

for (const [what, [end, draft, stays]] of Object.entries(RENAMES)) {
  test(`a service of another name ${stays ? "stays" : "does not stay"} with the directory of ${what}`, async (t) => {
    const world = await worldOf(t);
    await world.write("web", { ...WEB, task: on("c") });
    upload(world);
    await world.pass(3000);
    await end(world);
    await world.write("app", draft);
    t.is(world.running("app").length, draft.replicas ?? 1);
    t.is(world.nodesOf("app").includes("c"), stays);
  });
}

test("a new service of the name is free once the files are deleted", async (t) => {
  const world = await worldOf(t);
  await world.write("web", WEB);
  const node = upload(world);
  await world.pass(3000);
  await world.remove("web");
  world.disks.get(node)!.clear();
  await world.setNode(node, "drained");
  await world.write("web", WEB);
  t.is(world.running("web").length, 1);
});

const UNTIED: Readonly<Record<string, readonly [SpecDraft, (world: VolumeWorld) => unknown]>> = {
  "an empty directory": [WEB, () => undefined],
  "files that it has only read": [WEB, (world) => world.put(world.nodesOf("web")[0]!, UPLOADS)],
  "files that other nodes have too": [
    WEB,
    (world) => ["a", "b", "c"].map((id) => world.put(id, UPLOADS, { rows: ["written"] })),
  ],
  "a read-only mount": [{ volumes: [{ ...BIND, readonly: true }] }, upload],
  "a disposable target": [{ volumes: [{ ...BIND, target: "/var/cache/app" }] }, upload],
  "a disposable source": [
    { volumes: [{ ...BIND, source: "/var/log/app" }] },
    (world) => upload(world, "hostdir--var--log--app"),
  ],
  "the label per-node": [{ ...WEB, labels: PER_NODE }, upload],
  "two replicas": [{ ...WEB, replicas: 2 }, upload],
};

for (const [what, [draft, prepare]] of Object.entries(UNTIED)) {
  test(`a drain moves a service with ${what}`, async (t) => {
    const world = await worldOf(t);
    await world.write("web", draft);
    prepare(world);
    await world.pass(3000);
    const node = world.nodesOf("web")[0]!;
    await world.setNode(node, "drained");
    t.is(world.nodesOf("web").filter((one) => one !== node).length, draft.replicas ?? 1);
    t.deepEqual(directories(world), []);
  });
}

test("an existing service is reported, and tied by its next change without a restart", async (t) => {
  const world = await worldOf(t);
  await world.deploy("web", WEB);
  const node = upload(world);
  const tasks = world.running("web");
  await world.pass(3000);
  t.like(directories(world), [{ path: "/srv/uploads", nodeId: node, isTied: false, isLeft: false }]);
  await world.write("web", { ...WEB, labels: { team: "shop" } });
  t.like(directories(world), [{ isTied: true }]);
  t.like(world.running("web"), [{ id: tasks[0]!.id }]);
});

test("an existing service that has left its files is reported, is not tied to them by a change, and can return", async (t) => {
  const world = await worldOf(t);
  await world.deploy("web", WEB);
  const node = upload(world);
  await world.pass(3000);
  await world.setNode(node, "drained");
  await world.setNode(node, "up");
  await world.write("web", { ...WEB, image: "two" });
  t.like(directories(world), [{ nodeId: node, isTied: false, isLeft: true }]);
  t.not(world.nodesOf("web")[0], node);
  await world.volumes.pins.pin(UPLOADS, node);
  await world.pass(10_000);
  t.deepEqual(world.nodesOf("web"), [node]);
  t.like(directories(world), [{ nodeId: node, isTied: true }, undefined]);
});

test("a tie moves to a node to which the files were copied, and the service's volume can follow", async (t) => {
  const world = await worldOf(t);
  const draft = { volumes: [BIND, "data"] };
  await world.write("web", { ...draft, task: on("a") });
  await world.write("web", draft);
  upload(world);
  await world.pass(3000);
  const move = { name: "data", toNodeId: "c" };
  await t.throwsAsync(world.volumes.pins.startMove(move), { message: /stays with its files in \/srv\/uploads/ });
  await t.throwsAsync(world.volumes.pins.pin(UPLOADS, "c"), { message: /^node c has no files in \/srv\/uploads/ });
  await t.throwsAsync(world.volumes.pins.unpin(UPLOADS), { message: /is in use by task web/ });
  world.put("c", UPLOADS);
  await world.volumes.pins.pin(UPLOADS, "c");
  await world.settle();
  t.regex(world.reason("web")!, /on node c, which does not have volume data/);
  await world.volumes.pins.startMove(move);
  await world.pass(8000);
  t.deepEqual(world.nodesOf("web"), ["c"]);
});

for (const how of ["down", "drained"] as const) {
  test(`a released directory lets its service start on another node, while its own is ${how}`, async (t) => {
    const world = await worldOf(t);
    await world.write("web", WEB);
    const node = upload(world);
    await world.pass(3000);
    await world.setNode(node, how);
    await world.pass(60_000);
    t.deepEqual(
      world.nodesOf("web").filter((one) => one !== node),
      [],
    );
    t.regex((await world.volumes.pins.unpin(UPLOADS)).at(-1)!, /^the files of service web stay in \/srv\/uploads/);
    await world.pass(10_000);
    t.is(world.nodesOf("web").filter((one) => one !== node).length, 1);
  });
}

for (const filled of [undefined, "c"]) {
  test(`empty files on the nodes are no copies to choose from, ${filled ? "beside one with data" : "when all are empty"}`, async (t) => {
    const world = await worldOf(t);
    const name = "hostdir--srv--app.db";
    for (const node of ["a", "b", "c"]) world.put(node, name, { isFile: true, rows: node === filled ? ["old"] : [] });
    const volumes = [{ type: MountType.BIND, source: "/srv/app.db", target: "/app.db" }];
    await world.write("web", { volumes, labels: { "tswarm.volume.pin": "/app.db" } });
    const holder = world.pin(name)!.nodeId;
    t.deepEqual([world.nodesOf("web"), holder], [[holder], filled ?? holder]);
  });
}

const DATA = { source: "data", target: "/var/lib/postgresql/data" };
const SHARED = { ...DATA, type: MountType.BIND, source: "/mnt/nas/db" };
const NFS = { ...DATA, volumeOptions: { driverConfig: { name: "local", options: { type: "nfs", device: ":/db" } } } };
const SERVERS: Readonly<Record<string, SpecDraft>> = {
  "a bind mount": { volumes: [SHARED] },
  "a bind mount that is declared per-node": { volumes: [SHARED], labels: PER_NODE },
  "a directory for each slot": { volumes: [{ ...SHARED, source: "/mnt/nas/db{{.Task.Slot}}" }] },
  "a remote volume": { volumes: [NFS] },
};

for (const [what, settings] of Object.entries(SERVERS)) {
  test(`a server on ${what} gets no second task while its node is silent`, async (t) => {
    const world = await worldOf(t);
    const draft = { ...settings, image: "postgres:17" };
    t.deepEqual(await world.check("", specOf("db", draft)), []);
    await world.deploy("db", draft);
    t.deepEqual(lostOnReturn(world), ["service db"]);
    await addDockerNode(world);
    const { id, nodeId } = world.running("db")[0]!;
    await world.setNode(nodeId, "down");
    await world.pass(120_000);
    t.like(world.running("db"), [{ id }, undefined]);
    t.regex(world.reason("db")!, /which is down: .*tsctl node rm --force/);
    await world.removeNode(nodeId);
    await world.pass(10_000);
    t.not(world.running("db")[0]!.nodeId, nodeId);
  });

  test(`a server on ${what} waits for the task of a removed service of its name`, async (t) => {
    const world = await worldOf(t);
    const draft = { ...settings, image: "postgres:17" };
    await world.deploy("db", draft);
    await world.setNode(world.nodesOf("db")[0]!, "down");
    await world.remove("db");
    await world.deploy("db", draft);
    await world.pass(10_000);
    t.is(world.running("db").length, 1);
  });
}

test("a server with tswarm.at-most-one=false is replaced at once", async (t) => {
  const world = await worldOf(t);
  await world.deploy("db", { image: "postgres:17", volumes: [SHARED], labels: { "tswarm.at-most-one": "false" } });
  await world.setNode(world.nodesOf("db")[0]!, "down");
  t.is(world.running("db").length, 2);
});

test("a server of another service waits on every node for the one that has a shared directory", async (t) => {
  const world = await worldOf(t);
  const draft = { image: "postgres:17", volumes: [SHARED] };
  await world.deploy("db", { ...draft, task: on("a") });
  await world.deploy("renamed", { ...draft, task: on("b") });
  t.regex(world.reason("renamed")!, /takes one server at a time, and db has it on node a/);
  await world.report(world.running("db")[0]!, TaskState.FAILED);
  await world.pass(10_000);
  t.deepEqual([world.nodesOf("db"), world.nodesOf("renamed")], [["a"], []]);
  world.slow.add(world.running("db")[0]!.id);
  await world.remove("db");
  await world.beginTerm();
  t.deepEqual(world.nodesOf("renamed"), []);
  world.slow.clear();
  await world.settle();
  t.deepEqual(world.nodesOf("renamed"), ["b"]);
});

test("servers of two services each have their own local directory at one path", async (t) => {
  const world = await worldOf(t);
  const draft = { image: "postgres:17", volumes: [{ ...SHARED, source: "/srv/db" }] };
  await world.deploy("db", { ...draft, task: on("a") });
  await world.deploy("other", { ...draft, task: on("b") });
  t.deepEqual(world.nodesOf("other"), ["b"]);
});
