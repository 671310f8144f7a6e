/** Tests what a recovered cluster holds, given the reports of its nodes. The state has db and web on the worker a. */

import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { Node, Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  Mount_Type as MountType,
  NodeRole,
  NodeStatus_State as NodeState,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { SurvivingTask, SurvivorReport } from "../../../src/api/generated/tswarm/v1/recovery.js";
import { ProjectValue_Kind as ValueKind } from "../../../src/api/generated/tswarm/v1/replaced_values.js";
import { VolumeMove, VolumePin } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { beginRecovery } from "../../../src/manager/features/cluster/recovery/begin.js";
import { deploysAgain } from "../../../src/manager/features/cluster/recovery/decisions.js";
import { digestOf } from "../../../src/manager/features/cluster/recovery/service-digest.js";
import {
  decide,
  refuseNewerCopies,
  settle,
  takeReport,
} from "../../../src/manager/features/cluster/recovery/settle.js";
import { MOVES, PINS, pinnedTo } from "../../../src/manager/features/storage/volumes/records.js";
import { isUnheard, recoveryOf } from "../../../src/manager/recovery-holds.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { taskValues } from "../../../src/model/task-values.js";
import { CommittedState } from "../../../src/store/committed-state.js";
import type { Transaction } from "../../../src/store/transaction.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { AllocatorWorld, network, service as serviceOn, task as taskOn } from "../allocator/world.js";

const LATER = { version: 1000, createdMs: 2 ** 50 };

function service(name: string, labels: Record<string, string> = {}, image = "app:1"): Service {
  const mounts = name === "db" ? [{ type: MountType.VOLUME, source: "rows", target: "/data" }] : [];
  const mode = { $case: "replicated", value: { replicas: 1 } } as const;
  const runtime = { $case: "container", value: { image, mounts } } as const;
  const specVersion = { index: image === "app:1" ? 1 : 900 };
  return Service.fromPartial({
    id: name,
    specVersion,
    spec: { annotations: { name, labels }, mode, task: { runtime } },
  });
}

const [DB, WEB] = [service("db"), service("web")];
const LISTED = service("web", { "tswarm.allow-from": "192.0.2.1" });

/** Returns the task that the state has of a service, as its node reports it. */
function reported(of: Service, fields: Partial<SurvivingTask> = {}): SurvivingTask {
  const ofService = {
    serviceId: of.id,
    serviceName: of.id,
    serviceDigest: digestOf(of, new CommittedState(() => {})),
    specVersion: of.specVersion!.index,
  };
  const volumes = of.id === "db" ? ["rows"] : [];
  return SurvivingTask.fromPartial({ id: `${of.id}1`, slot: 1, isWanted: true, volumes, ...ofService, ...fields });
}

const later = (of: Service, fields: Partial<SurvivingTask> = {}): SurvivingTask =>
  reported(of, { id: "new", ...LATER, ...fields });
const AS_IT_WAS = [reported(DB), reported(WEB)];
const WITHOUT_DB = [reported(DB, { isWanted: false }), reported(WEB)];

function node(id: string, fields: Parameters<typeof Node.fromPartial>[0] = {}): Node {
  const description = { hostname: id, engine: { labels: AGENT_LABELS } };
  return Node.fromPartial({ id, description, status: { state: NodeState.READY }, ...fields });
}

async function recovered(t: ExecutionContext, prepare: (tx: Transaction) => void = () => {}) {
  const world = new AllocatorWorld(t);
  const { store } = world;
  await store.update((tx) => {
    const others = [node("down", { status: { state: NodeState.DOWN } }), node("lost", { role: NodeRole.MANAGER })];
    for (const one of [node("self"), node("a"), node("b"), ...others]) tx.create("node", one);
    for (const one of [DB, WEB]) {
      tx.create("service", one);
      const state = { desiredState: TaskState.RUNNING, status: { state: TaskState.RUNNING } };
      tx.create("task", Task.fromPartial({ id: `${one.id}1`, serviceId: one.id, slot: 1, nodeId: "a", ...state }));
    }
    for (const { kind } of [PINS, MOVES]) addExtension(tx, kind);
    PINS.put(tx, VolumePin.fromPartial({ name: "rows", nodeId: "a", serviceIds: ["db"] }));
    prepare(tx);
  });
  await store.update((tx) => beginRecovery(tx, { id: "self", hasSurvived: false }));
  return {
    world,
    store,
    report: (nodeId: string, tasks: readonly SurvivingTask[], more: Partial<SurvivorReport> = {}) =>
      store.update((tx) => takeReport(tx, nodeId, SurvivorReport.fromPartial({ tasks: [...tasks], ...more }))),
    /** A question mark stands for what waits for a report. */
    held: (): string =>
      store.view((read) => {
        const services = recoveryOf(read)?.services.map(({ name, isUnconfirmed }) => name + (isUnconfirmed ? "?" : ""));
        const doubt = PINS.get(read, "rows")?.recoveryDoubt;
        return [...(services ?? []).sort(), ...(doubt ? [doubt.nodeId ? `rows@${doubt.nodeId}` : "rows?"] : [])].join(
          " ",
        );
      }),
  };
}

const arrived = (sinceMs: number): Partial<SurvivorReport> => ({
  arrivals: [{ volume: "rows", nodeId: "", isInUse: false, sinceMs }],
});
type Report = readonly [nodeId: string, tasks: readonly SurvivingTask[], more?: Partial<SurvivorReport>];

// biome-ignore format: one case on each line
const CASES: readonly (readonly [title: string, reports: readonly Report[], held: string])[] = [
  ["no node has reported", [], "db? web? rows?"],
  ["the node of the tasks confirms them", [["a", AS_IT_WAS]], ""],
  ["a node without the tasks confirms nothing", [["b", []]], "db? web? rows?"],
  ["no worker has the tasks", [["a", []], ["b", []]], ""],
  ["a task was only restarted", [["a", [later(DB), later(WEB)]]], ""],
  ["a list was set", [["a", [reported(DB), reported(LISTED)]]], "web"],
  ["the service was stopped by a label", [["a", [reported(DB), reported(LISTED, { isWanted: false })]]], "web"],
  ["the image was changed", [["a", [reported(DB), later(service("web", {}, "app:2"))]]], "web"],
  ["a manager of 0.6.0 has changed the image", [["a", [reported(DB), later(WEB, { serviceDigest: "", specVersion: 900 })]]], "web"],
  ["the service was scaled or restarted", [["a", [reported(DB), later(WEB, { specVersion: 900 })]]], ""],
  ["a replica was added", [["a", AS_IT_WAS], ["b", [later(WEB, { slot: 2 })]]], "web"],
  ["a service was created", [["a", AS_IT_WAS], ["b", [later(service("api"))]]], "api"],
  ["a node that was down has older things", [["a", AS_IT_WAS], ["down", [reported(service("gone")), reported(LISTED)]]], ""],
  ["a node that was down has newer things", [["a", AS_IT_WAS], ["down", [later(LISTED)]]], "web"],
  ["the holder no longer runs the database", [["a", WITHOUT_DB]], "db? rows?"],
  ["the volume was moved", [["a", WITHOUT_DB], ["b", [later(DB)]]], "db rows@b"],
  ["the new holder reports first", [["b", [later(DB)]], ["a", WITHOUT_DB]], "db rows@b"],
  ["the volume was restored elsewhere while its holder ran on", [["a", AS_IT_WAS], ["b", [later(DB)]]], "db rows@b"],
  ["the volume was moved, and its service removed", [["a", WITHOUT_DB], ["b", [], arrived(LATER.createdMs)]], "rows@b"],
  ["the volume was moved there and back", [["b", [later(DB, { isWanted: false })]], ["a", [later(DB), reported(WEB)]]], ""],
  ["a copy is left from before the state", [["a", WITHOUT_DB], ["b", [], arrived(-1)]], ""],
  ["a name is not one", [["a", AS_IT_WAS], ["b", [later(service("a;b"))]]], ""],
];

for (const [title, reports, wanted] of CASES) {
  test(`${title}: ${wanted || "nothing"} is held`, async (t) => {
    const { report, held } = await recovered(t);
    for (const one of reports) await report(...one);
    t.is(held(), wanted);
  });
}

const FUTURE = { createdMs: 2 ** 52 };
const THIEF = later(service("api"), { volumes: ["rows"], ...FUTURE });
// biome-ignore format: one case on each line
const LIES: readonly (readonly [title: string, reports: readonly Report[], held: string, withoutIt: string])[] = [
  ["a task of another node", [["a", AS_IT_WAS], ["b", [reported(LISTED), reported(DB, FUTURE)]]], "", ""],
  ["a task under another service", [["a", AS_IT_WAS], ["b", [later(service("api"), { id: "web1" })]]], "", ""],
  ["a volume that the service does not mount", [["a", AS_IT_WAS], ["b", [later(WEB, { volumes: ["rows"] })]]], "", ""],
  ["a volume for a task without a valid name", [["a", AS_IT_WAS], ["b", [{ ...THIEF, serviceName: "a;b" }]]], "", ""],
  ["an unused copy of a volume that is in use", [["b", [], arrived(FUTURE.createdMs)], ["a", AS_IT_WAS]], "", ""],
  ["that a silent node's service is unchanged", [["b", [later(WEB)]]], "db? web? rows?", "db? web? rows?"],
  ["a service of its own", [["a", AS_IT_WAS], ["b", [later(service("api"))]]], "api", ""],
  ["a newer version of what another node confirms", [["a", AS_IT_WAS], ["b", [later(LISTED)]]], "web", ""],
  ["a newer version before another node confirms", [["b", [later(LISTED)]], ["a", AS_IT_WAS]], "web", ""],
  ["a newer version that no node contradicts", [["a", [reported(DB)]], ["b", [later(LISTED)]]], "web", "web"],
  ["a version that another node has too", [["a", [reported(DB), reported(LISTED)]], ["b", [later(LISTED)]]], "web", "web"],
  ["a database that its holder runs", [["a", AS_IT_WAS], ["b", [later(DB)]]], "db rows@b", ""],
  ["a volume that its holder uses", [["b", [THIEF]], ["a", AS_IT_WAS]], "api rows@b", ""],
  ["a volume that no other node uses", [["a", WITHOUT_DB], ["b", [later(DB)]]], "db rows@b", "db rows@b"],
  ["a volume that has moved to a third node", [["a", WITHOUT_DB], ["down", [later(DB)]], ["b", [THIEF]]], "api db rows@b", "db rows@down"],
  ["a volume before its new holder reports", [["a", WITHOUT_DB], ["b", [THIEF]], ["down", [later(DB)]]], "api db rows@b", "db rows@down"],
];

for (const [title, reports, wanted, withoutIt] of LIES) {
  const [before, after] = [wanted, withoutIt].map((one) => one || "nothing");
  test(`a node claims ${title}: ${before} is held, and ${after} after its removal`, async (t) => {
    const { store, report, held } = await recovered(t);
    for (const one of reports) await report(...one);
    t.is(held(), wanted);
    await store.update((tx) => {
      tx.remove("node", "b");
      settle(tx);
    });
    t.is(held(), withoutIt);
  });
}

test("a node that claims countless services leaves room for those of another node", async (t) => {
  const { store, report } = await recovered(t);
  const claims = Array.from({ length: 2000 }, (_, number) => later(service(`false${number}`)));
  await report("b", claims, { services: claims.map(({ serviceId }) => ({ id: serviceId, addresses: [] })) });
  await report("a", [...AS_IT_WAS, later(service("api"))]);
  const { services } = store.view(recoveryOf)!;
  t.deepEqual([services.length, services.at(-1)!.name], [1001, "api"]);
});

test("the removal of the lost workers ends the wait, and any other node is asked when it returns", async (t) => {
  const { store, held } = await recovered(t);
  await store.update((tx) => {
    for (const id of ["a", "b"]) tx.remove("node", id);
    settle(tx);
  });
  t.is(held(), "");
  t.deepEqual(
    ["self", "down", "lost"].map((id) => store.view((read) => isUnheard(read, id))),
    [false, true, true],
  );
});

test("a release does not settle a newer copy, and a late report does not undo a release", async (t) => {
  const { store, report, held } = await recovered(t);
  await report("b", [later(DB)]);
  await store.update((tx) => decide(tx, ["db", "web"]));
  await report("a", [reported(LISTED)]);
  t.is(held(), "db rows@b");
  await store.update((tx) => {
    PINS.put(tx, pinnedTo(PINS.get(tx, "rows")!, tx, "b"));
    settle(tx);
  });
  t.is(held(), "");
});

test("the hold of a service cannot be ended while its volume has a newer copy elsewhere", async (t) => {
  const { store, report } = await recovered(t);
  const end = (name: string) => () => store.view((read) => refuseNewerCopies(read, [name]));
  t.notThrows(end("db"));
  await report("b", [later(DB)]);
  t.throws(end("db"), { code: status.FAILED_PRECONDITION, message: /tsctl volume pin rows --node b/ });
  t.notThrows(end("web"));
  await store.update((tx) => PINS.put(tx, pinnedTo(PINS.get(tx, "rows")!, tx, "b")));
  t.notThrows(end("db"));
});

test("a move that has ended since is forgotten, so that its clean-up removes no copy", async (t) => {
  const { store, report } = await recovered(t, (tx) => {
    MOVES.put(tx, VolumeMove.fromPartial({ id: "move", volumes: [{ name: "rows" }], fromNodeId: "a", toNodeId: "b" }));
    PINS.put(tx, { ...PINS.get(tx, "rows")!, moveId: "move" });
  });
  await report("b", [later(DB)]);
  t.deepEqual(
    store.view((read) => [MOVES.all(read), PINS.get(read, "rows")!.moveId]),
    [[], ""],
  );
});

test("only an update that repeats what the node has ends a hold", async (t) => {
  const { store, report } = await recovered(t);
  const endedBy = (written: Service): boolean =>
    store.view((read) => deploysAgain(recoveryOf(read)!.services.find(({ id }) => id === "web")!, WEB, written, read));
  const updated = service("web", LISTED.spec!.annotations!.labels, "app:2");
  const writes = [WEB, service("web", { other: "" }), service("web", {}, "app:2"), LISTED, updated];
  t.deepEqual(writes.map(endedBy), [false, false, false, false, false]);
  await report("a", [reported(LISTED)]);
  t.deepEqual(writes.map(endedBy), [false, false, false, true, true]);
  await report("b", [later(updated)]);
  t.deepEqual(writes.map(endedBy), [false, false, false, false, true]);
});

test("the address of a held task is not given to another one", async (t) => {
  const { world, report } = await recovered(t, (tx) => tx.create("network", network("shop")));
  world.start();
  await world.idle();
  const addresses = ["10.0.0.2", "10.0.0.3"].map((address) => ({ networkId: "shop", address }));
  await report("b", [later(service("api"), { addresses })]);
  await world.change((tx) => {
    tx.create("service", serviceOn("other", ["shop"]));
    tx.create("task", taskOn("t1", "other", ["shop"]));
  });
  t.deepEqual([world.virtualIps("other"), world.addresses("t1")], [["10.0.0.4/24"], ["10.0.0.5/24"]]);
});

test("a dropped manager is remembered until it is removed, also once it is demoted", async (t) => {
  const { store } = await recovered(t);
  const droppedAfter = async (change: (tx: Transaction) => void) => {
    await store.update(change);
    await store.update((tx) => settle(tx));
    return store.view(recoveryOf)?.droppedManagerIds;
  };
  const demote = (tx: Transaction) => tx.update("node", { ...tx.get("node", "lost")!, role: NodeRole.WORKER });
  t.deepEqual(await droppedAfter(demote), ["lost"]);
  t.deepEqual(await droppedAfter((tx) => tx.remove("node", "lost")), []);
});

test("a restored drain is known to have ended if its node has later tasks", async (t) => {
  const set = (tx: Transaction, id: string, availability: Availability) =>
    tx.update("node", { ...tx.get("node", id)!, spec: node(id, { spec: { availability } }).spec });
  const { store, report } = await recovered(t, (tx) => {
    for (const id of ["a", "b"]) set(tx, id, Availability.DRAIN);
  });
  await report("a", AS_IT_WAS);
  await report("b", [later(WEB)]);
  const stillDrained = { nodeId: "a", hasNewTasks: false };
  t.deepEqual(store.view(recoveryOf)?.setAside, [stillDrained, { nodeId: "b", hasNewTasks: true }]);
  await store.update((tx) => set(tx, "b", Availability.ACTIVE));
  await store.update((tx) => settle(tx));
  t.deepEqual(store.view(recoveryOf)?.setAside, [stillDrained]);
});

test("a report names the values that a node runs in place of the state's, without their digests", async (t) => {
  const withValues = (env: string[], secretName: string): Service => {
    const secrets = [{ secretName, target: { $case: "file", value: { name: "key" } } as const }];
    const runtime = { $case: "container", value: { image: "app:1", env, secrets } } as const;
    return Service.fromPartial({ ...WEB, spec: { ...WEB.spec, task: { runtime } } });
  };
  const before = withValues(["USER=shop", "PASSWORD=old", "GONE=1"], "key");
  const after = withValues(["USER=shop", "PASSWORD=new", "ADDED=1"], "key.2");
  const { store, report } = await recovered(t, (tx) =>
    tx.update("service", { ...tx.get("service", "web")!, spec: before.spec }),
  );
  await report("a", [reported(DB), later(after, { values: [...taskValues(after.spec!.task)] })]);
  t.deepEqual(store.view(recoveryOf)?.services[0]?.newerValues, [
    { kind: ValueKind.ENVIRONMENT, name: "PASSWORD", service: "", digest: "" },
    { kind: ValueKind.SECRET, name: "key", service: "", digest: "" },
  ]);
});
