/** Tests that two database servers never write one copy of a volume, whichever services and slots they have. */

import test from "ava";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  Mount_Type as MountType,
  UpdateConfig_UpdateOrder as Order,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { unpinnedRefusal } from "../../../src/manager/features/stacks/service-preparation/unpinned-directories.js";
import { assess } from "../../../src/operations/convergence/assess.js";
import { on, type SpecDraft, specOf, VolumeWorld } from "./volume-world.js";

const DATA = { source: "data", target: "/var/lib/postgresql/data" };
const NFS = { ...DATA, volumeOptions: { driverConfig: { name: "local", options: { type: "nfs", device: ":/db" } } } };
const DB: SpecDraft = { image: "postgres:17", volumes: [DATA] };
const ON_NFS: SpecDraft = { ...DB, volumes: [NFS] };
const BOUND: SpecDraft = { ...DB, volumes: [{ ...DATA, type: MountType.BIND, source: "/srv/db" }] };
const EXEMPT = { "tswarm.at-most-one": "false" };
const LABELLED: SpecDraft = { image: "app:1", labels: { "tswarm.at-most-one": "true" } };
const START_FIRST: SpecDraft = { update: { order: Order.START_FIRST, parallelism: 1 } };
const WAITS = /^volume \S+ takes one server at a time, and db has it on node \w: waits for task \w+ to stop/;

const SINGLE: Readonly<Record<string, SpecDraft>> = {
  "a volume": DB,
  "a bind mount": BOUND,
  "a remote volume": ON_NFS,
  "a labelled program": LABELLED,
};
const REPLICATING: Readonly<Record<string, SpecDraft>> = {
  "one task for each node": { ...DB, task: { placement: { maxReplicas: 1 } } },
  "a budget": { ...DB, labels: { "tswarm.max-unavailable": "1" } },
  "a copy on each node": { ...DB, labels: { "tswarm.volume.scope": "per-node" } },
  "a global service": { ...DB, mode: { $case: "global", value: {} } },
};

for (const [kind, draft] of Object.entries({ ...SINGLE, ...REPLICATING })) {
  const newer = { ...draft, image: `${draft.image}.1` };

  test(`${kind}: a second service starts only when the first one's task has ended`, async (t) => {
    const world = await VolumeWorld.of(t, ["a"]);
    await world.deploy("db", draft);
    await world.deploy("renamed", newer);
    t.regex(world.reason("renamed")!, WAITS);
    world.slow.add(world.running("db")[0]!.id);
    await world.remove("db");
    await world.beginTerm();
    t.deepEqual(world.nodesOf("renamed"), []);
    world.slow.clear();
    await world.settle();
    t.deepEqual(world.nodesOf("renamed"), ["a"]);
  });

  test(`${kind}: a start-first update waits for the old task, however long that takes`, async (t) => {
    const world = await VolumeWorld.of(t, ["a"]);
    await world.deploy("db", draft);
    const { id } = world.running("db")[0]!;
    world.slow.add(id);
    await world.deploy("db", { ...newer, ...START_FIRST });
    await world.pass(120_000);
    t.like(world.running("db"), [{ id, desiredState: TaskState.SHUTDOWN }, undefined]);
    world.slow.clear();
    await world.settle();
    t.like(world.running("db"), [{ desiredState: TaskState.RUNNING }, undefined]);
  });
}

for (const [kind, draft] of Object.entries(SINGLE)) {
  test(`${kind}: added replicas wait, and scaling back leaves the server running`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("db", draft);
    const { id } = world.running("db")[0]!;
    const scaled = { ...draft, replicas: 3 };
    t.regex((await world.check(world.idOf("db"), specOf("db", scaled))).join("\n"), /^[^\n]*added replicas wait.*$/);
    await world.deploy("db", scaled);
    t.like(world.running("db"), [{ id }, undefined]);
    t.regex(world.reason("db")!, WAITS);
    await world.deploy("db", draft);
    t.like(world.running("db"), [{ id }, undefined]);
    t.is(world.reason("db"), undefined);
  });

  test(`${kind}: of replicas that are created together one runs, and keeps the data through a crash`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("db", { ...draft, replicas: 3 });
    const { slot, nodeId } = world.running("db")[0]!;
    await world.report(world.running("db")[0]!, TaskState.FAILED);
    await world.pass(10_000);
    t.like(world.running("db"), [{ slot, nodeId }, undefined]);
  });
}

for (const [kind, draft] of Object.entries(REPLICATING)) {
  test(`${kind}: each node runs one replica on its own copy`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("db", { ...draft, replicas: 4 });
    t.deepEqual([...world.nodesOf("db")].sort(), ["a", "b", "c"]);
  });
}

for (const source of ["data", "other"]) {
  test(`an update to volume ${source} replaces the server, while added replicas wait`, async (t) => {
    const world = await VolumeWorld.of(t);
    await world.deploy("db", DB);
    await world.deploy("db", { ...DB, replicas: 3 });
    await world.deploy("db", { image: "postgres:18", replicas: 3, volumes: [{ ...DATA, source }] });
    await world.pass(10_000);
    t.like(world.running("db"), [{ slot: 1, spec: { runtime: { value: { image: "postgres:18" } } } }, undefined]);
  });
}

test("replicas with a volume each may share a node", async (t) => {
  const world = await VolumeWorld.of(t, ["a"]);
  await world.deploy("db", { ...DB, replicas: 2, volumes: [{ ...DATA, source: "data{{.Task.Slot}}" }] });
  t.deepEqual(world.nodesOf("db"), ["a", "a"]);
});

test("the same path on two hosts has a server on each", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", { ...BOUND, task: on("a") });
  await world.deploy("other", { ...BOUND, task: on("b") });
  t.deepEqual(world.nodesOf("other"), ["b"]);
});

test("a service that waits does not take the volume in a crash, an update or a move of the one that has it", async (t) => {
  const world = await VolumeWorld.of(t);
  const inStack = { ...DB, labels: { "com.docker.stack.namespace": "shop" } };
  await world.deploy("db", inStack);
  t.regex((await world.check("", specOf("second", inStack))).join(), /^a new task would wait: volume data takes one/);
  await world.deploy("second", DB);
  await world.report(world.running("db")[0]!, TaskState.FAILED);
  await world.pass(10_000);
  await world.deploy("db", { ...DB, image: "postgres:18" });
  t.like(world.running("db"), [{ spec: { runtime: { value: { image: "postgres:18" } } } }]);
  t.deepEqual(world.nodesOf("second"), []);
  const { move } = await world.volumes.pins.startMove({ name: "data", toNodeId: "" });
  await world.pass(8000);
  t.deepEqual([world.nodesOf("db"), world.nodesOf("second")], [[move!.toNodeId], []]);
});

test("a tool runs beside its server, and a label frees a task that waits", async (t) => {
  const world = await VolumeWorld.of(t, ["a"]);
  await world.deploy("db", DB);
  await world.deploy("tool", { ...DB, image: "pgbackrest" });
  await world.deploy("second", DB);
  await world.deploy("second", { ...DB, labels: EXEMPT });
  t.deepEqual([...world.nodesOf("tool"), ...world.nodesOf("second")], ["a", "a"]);
});

test("replicas from before the rule keep running, and keep their own copies through updates", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", { ...DB, replicas: 2, labels: EXEMPT });
  const before = world.running("db");
  const nodes = world.nodesOf("db");
  await world.deploy("db", { ...DB, replicas: 2 });
  t.deepEqual(world.running("db"), before);
  for (const image of ["postgres:17.1", "postgres:17.2"]) {
    await world.deploy("db", { ...DB, replicas: 2, image });
    await world.pass(10_000);
    t.like(world.running("db"), Array(2).fill({ spec: { runtime: { value: { image } } } }));
  }
  await world.deploy("db", { ...DB, replicas: 3, image: "postgres:17.2" });
  t.deepEqual(world.nodesOf("db"), nodes);
  t.regex(world.reason("db")!, /^volume data /);
});

test("below the level of derived defaults, a server on a remote volume is replaced while its node is down, and a warning says so", async (t) => {
  const world = await VolumeWorld.of(t);
  const warnings = async (draft: SpecDraft) => (await world.check(world.idOf("db"), specOf("db", draft))).join();
  t.regex(
    await warnings({ volumes: [NFS] }),
    /^volume "data" is on remote storage, .* tswarm.at-most-one=true to prevent/,
  );
  for (const draft of [LABELLED, { labels: EXEMPT }, { replicas: 2 }, { volumes: [{ ...NFS, readonly: true }] }]) {
    t.is(await warnings({ volumes: [{ ...NFS, target: "/files" }], ...draft }), "");
  }
  await world.deploy("db", ON_NFS);
  t.regex(await warnings(ON_NFS), /is on remote storage/);
  await world.setNode(world.nodesOf("db")[0]!, "down");
  t.is(world.running("db").length, 2);
});

test("the successor of a server on a bind mount has to be tied to that node", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", { ...BOUND, task: on("b") });
  const refusal = (draft: SpecDraft) => {
    const successor = { ...Service.fromPartial({}), spec: specOf("renamed", { ...BOUND, ...draft }) };
    return world.store.view((read) => unpinnedRefusal(read, successor, [world.idOf("db")]));
  };
  t.regex(refusal({})!, /^its data is in \/srv\/db on node b, but it could start on another node/);
  t.is(refusal({ task: on("b") }), undefined);
  t.is(refusal({ labels: { "tswarm.volume.pin": DATA.target } }), undefined);
});

for (const [kind, draft] of Object.entries(SINGLE)) {
  test(`${kind}: a surplus replica holds no update, also if it has had the volume before`, async (t) => {
    const world = await VolumeWorld.of(t);
    const doubled = { ...draft, replicas: 2 };
    const view = () =>
      world.store.view((read) => {
        const service = read.get("service", world.idOf("db"))!;
        const tasks = read.find("task", "service", service.id);
        const upToDate = new Set(tasks.filter((one) => one.specVersion?.index === service.specVersion?.index));
        const ids = new Set([...upToDate].map(({ id }) => id));
        return { service, tasks, upToDate: ids, readyNodes: new Set(["a", "b", "c"]), rollbackWanted: false };
      });
    await world.deploy("db", draft);
    await world.deploy("db", doubled);
    for (const version of [1, 2]) {
      const image = `${draft.image}.${version}`;
      await world.deploy("db", { ...doubled, image });
      await world.pass(11_000);
      t.like(world.running("db"), [{ spec: { runtime: { value: { image } } } }, undefined]);
      t.like(assess(view()), { converged: true, running: 1, surplus: 1, wanted: 2 });
      const [running] = world.running("db");
      const earlier = { ...running!, id: `earlier${version}`, slot: 3 - running!.slot, meta: undefined };
      const ended = { desiredState: TaskState.SHUTDOWN, status: { ...running!.status!, state: TaskState.SHUTDOWN } };
      await world.store.update((tx) => tx.create("task", { ...earlier, ...ended }));
    }
  });
}
