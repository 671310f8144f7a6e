/** Tests the leader's side of restores: the choice of a node, consent, the order of steps, failures and changes of leader. */

import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { BackupRun } from "../../../src/api/generated/tswarm/v1/backups.js";
import { Consistency } from "../../../src/api/generated/tswarm/v1/restic.js";
import { VolumeRestore_Phase as Phase, StartRestoreRequest } from "../../../src/api/generated/tswarm/v1/restores.js";
import { VolumePin } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { backupOverview } from "../../../src/manager/features/storage/backups/overview.js";
import { recordOf } from "../../../src/manager/features/storage/backups/records.js";
import { checkAfter } from "../../../src/manager/features/storage/backups/repository-checks.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { unreadableBackupText } from "../../../src/model/backups/fault-texts.js";
import { backupState } from "../../../src/model/backups/health.js";
import { MEANING_LABEL } from "../../../src/model/stacks/compose-meaning.js";
import { on, type SpecDraft, specOf, type VolumeWorld } from "../volumes/volume-world.js";
import { type Request, Restores } from "./restore-world.js";

const TWO: SpecDraft = { volumes: ["data", "logs"] };
const REPLACES = /^the backup replaces volume data on node a,/;
const MAY_WRITE = /^node a is unreachable.*make sure that the host is off$/;

interface PlanCase {
  readonly draft?: SpecDraft;
  readonly before?: (world: VolumeWorld) => unknown;
  readonly request?: Request;
  readonly node?: string;
  readonly risk?: RegExp;
  readonly warning?: RegExp;
  readonly refusal?: RegExp;
}

const PLANS: Readonly<Record<string, PlanCase>> = {
  "goes to the holder, with consent": { node: "a", risk: REPLACES },
  "goes to a drained holder": { before: (world) => world.setNode("a", "drained"), node: "a", risk: REPLACES },
  "is refused on a paused holder, whose task would stay stopped": {
    before: (world) => world.setNode("a", "paused"),
    refusal: /^node a is paused, so stopped tasks would not start again/,
  },
  "is refused on an outdated holder, whose task would stay stopped": {
    before: (world) => world.setNode("a", "outdated"),
    refusal: /^node a gets no new tasks until it is upgraded, so stopped tasks would not start again/,
  },
  "leaves a holder that is down, with consent": {
    before: (world) => world.setNode("a", "down"),
    node: "b",
    risk: MAY_WRITE,
  },
  "needs no consent after the holder's removal": { before: (world) => world.removeNode("a"), node: "b" },
  "needs none on a holder that has lost the volume": { before: (world) => world.disks.get("a")!.clear(), node: "a" },
  "chooses a node that suits the service": {
    draft: { task: { placement: { constraints: ["node.hostname!=b"] } } },
    before: (world) => world.removeNode("a"),
    node: "c",
  },
  "warns of the service's other volumes": {
    draft: TWO,
    before: (world) => world.removeNode("a"),
    node: "b",
    warning: /cannot start without volume logs, which is on node a; .*"tsctl backup restore logs --to b"$/,
  },
  "into a new volume needs no consent": { request: { newName: "copy" }, node: "a" },
  "into a volume that exists is refused": { draft: TWO, request: { newName: "logs" }, refusal: /logs already exists/ },
  "is refused on a node that cannot run the service": {
    draft: { task: on("a") },
    request: { nodeId: "b" },
    refusal: /cannot be restored: node b cannot run service db/,
  },
  "is refused on a node that is down": {
    before: (world) => world.setNode("b", "down"),
    request: { nodeId: "b" },
    refusal: /node b is not ready$/,
  },
  "is refused for a volume with options": {
    draft: { volumes: [{ source: "data", volumeOptions: { driverConfig: { options: { o: "bind" } } } }] },
    refusal: /has driver options, so it cannot be restored in place; restore into a new volume with --as/,
  },
  "is refused under a task that would not stop": {
    before: (world) => world.deploy("agent", { mode: { $case: "global", value: {} } }),
    refusal: /service agent uses volume data and would not move with it/,
  },
};

for (const [title, { draft = {}, before, request = {}, node, risk, warning, refusal }] of Object.entries(PLANS)) {
  test(`a restore ${title}`, async (t) => {
    const restores = await Restores.of(t, draft);
    await before?.(restores.world);
    if (refusal) {
      await t.throwsAsync(restores.ask(request), { message: refusal });
      return;
    }
    const { restore, risks, warnings } = await restores.ask(request);
    t.deepEqual([restore!.nodeId, restore!.id === ""], [node, risk !== undefined]);
    t.regex(risks.join(), risk ?? /^$/);
    t.regex(warnings.join(), warning ?? /^$/);
  });
}

test("a member's volume is restored on a sibling's node only when that node is named", async (t) => {
  const restores = await Restores.of(t, { replicas: 3, volumes: ["data{{.Task.Slot}}"] });
  const { world } = restores;
  const [first, second] = world.nodesOf("db");
  await world.setNode(first!, "down");
  const nodeFor = async (nodeId = "") => (await restores.ask({ volume: "data1", nodeId })).restore!.nodeId;
  await t.throwsAsync(nodeFor(), { message: /has db\.2.* naming it with --to$/ });
  t.is(await nodeFor(second), second!);
  await world.addNode("d");
  await world.deploy("busy", { replicas: 5, volumes: [], task: on("d") });
  t.is(await nodeFor(), "d");
});

test("the volume is filled while the service runs, and switched when all users have ended", async (t) => {
  const restores = await Restores.of(t, {});
  const { world } = restores;
  world.slow.add(world.running("db")[0]!.id);
  const record = await restores.start();
  t.is(record().phase, Phase.STOPPING);
  t.regex(world.reason("db")!, /^volume data is being restored/);
  await t.throwsAsync(world.volumes.pins.startMove({ name: "data", toNodeId: "b" }), { message: /being restored/ });
  t.is((await restores.ask({})).restore!.id, record().id, "the same command follows the same restore");
  world.slow.clear();
  await world.pass(1000);
  t.deepEqual(restores.steps.slice(0, 3), ["begin on a, 1", "fill on a, 1", "switch on a, 0"]);
  t.deepEqual(restores.copies(), ["a data saved", "a data.before-restore old"]);
  t.deepEqual([record().phase, world.nodesOf("db")], [Phase.DONE, ["a"]]);
});

test("the former holder keeps its copy under another name", async (t) => {
  const restores = await Restores.of(t, {});
  await restores.start({ nodeId: "b" });
  t.deepEqual(
    [restores.copies(), restores.world.nodesOf("db")],
    [["a data.before-restore old", "b data saved"], ["b"]],
  );
});

test("a lost node's task is given up only by the switch, and its copy stays unused", async (t) => {
  const restores = await Restores.of(t, {});
  const { world } = restores;
  const [task] = world.running("db");
  await world.setNode("a", "down");
  restores.failing.set("switch", status.FAILED_PRECONDITION);
  await restores.start();
  t.deepEqual(world.running("db"), [task]);
  restores.failing.clear();
  t.deepEqual((await restores.start())().oldCopies, [{ nodeId: "a", nodeName: "a", isRenamed: false }]);
  await world.setNode("a", "up");
  await world.deploy("db", { image: "two" });
  await world.pass(20_000);
  t.deepEqual([restores.copies(), world.nodesOf("db")], [["a data old", "b data saved"], ["b"]]);
});

test("a project's constraint to a lost node does not prevent a restore, and that of a user does", async (t) => {
  const task = { placement: { constraints: ["node.id==a"] } };
  const tied = await Restores.of(t, { task, labels: { [MEANING_LABEL]: "compose" } });
  await t.throwsAsync(tied.ask({ nodeId: "b" }), { message: /node b cannot run service db/ });
  await tied.world.setNode("a", "down");
  t.regex(
    (await tied.ask({})).warnings.join(),
    /a constraint ties it to node a; .* run "tsctl node retire --restore a"/,
  );
  await tied.world.removeNode("a");
  t.regex((await tied.ask({})).warnings.join(), /"tsctl service update --constraint-rm node.id==a db"/);
  const own = await Restores.of(t, { task });
  await own.world.setNode("a", "down");
  await t.throwsAsync(own.ask({}), { message: /cannot run service db/ });
});

test("a retirement restores nothing over a node that is back, or over a volume that is restored", async (t) => {
  const restores = await Restores.of(t, {});
  const request = { retiredNodeId: "a", isConfirmed: true };
  await t.throwsAsync(restores.ask(request), { message: /node a is no longer down/ });
  await restores.world.setNode("a", "down");
  await restores.start(request);
  await t.throwsAsync(restores.ask(request), { message: /no longer pinned to node a/ });
  t.deepEqual(restores.copies(), ["a data old", "b data saved"]);
});

test("a retirement restores no backup while another node has a newer copy", async (t) => {
  const restores = await Restores.of(t, {});
  const { world } = restores;
  await world.setNode("a", "down");
  world.put("c", "data", { rows: ["newer"] });
  await world.store.update((tx) => {
    const { recoveryDoubt } = VolumePin.fromPartial({ recoveryDoubt: { nodeId: "c" } });
    PINS.put(tx, { ...PINS.get(tx, "data")!, recoveryDoubt });
  });
  await t.throwsAsync(restores.start({ retiredNodeId: "a" }), {
    code: status.FAILED_PRECONDITION,
    message: /tsctl volume pin data --node c/,
  });
  t.deepEqual(restores.copies(), ["a data old", "c data newer"]);
});

test("a restore into a new volume does not take the name of the original", async (t) => {
  const restores = await Restores.of(t, {});
  await t.throwsAsync(restores.start({ newName: "data" }), { code: status.INVALID_ARGUMENT, message: /--as/ });
  t.deepEqual(restores.copies(), ["a data old"]);
});

test("a holder that goes down meanwhile fails the restore, since nobody has said that it is off", async (t) => {
  const restores = await Restores.of(t, {});
  restores.failing.set("fill", status.UNAVAILABLE);
  const record = await restores.start({ nodeId: "b" });
  await restores.world.setNode("a", "down");
  restores.failing.clear();
  await restores.world.pass(1000);
  t.regex(record().error, /^node a went down, and task .* may still run there/);
  t.deepEqual(restores.copies(), ["a data old"]);
});

test("a holder that is paused meanwhile keeps its task", async (t) => {
  const restores = await Restores.of(t, {});
  const { world } = restores;
  const ids = () => world.running("db").map(({ id }) => id);
  const before = ids();
  restores.failing.set("fill", status.UNAVAILABLE);
  const record = await restores.start();
  await world.setNode("a", "paused");
  restores.failing.clear();
  await world.pass(1000);
  t.regex(record().error, /^node a is paused/);
  t.deepEqual([ids(), restores.copies()], [before, ["a data old"]]);
});

test("the second volume of a service follows the first", async (t) => {
  const restores = await Restores.of(t, TWO);
  await restores.world.removeNode("a");
  await restores.start({ nodeId: "c" });
  await restores.start({ volume: "logs" });
  t.deepEqual(restores.world.nodesOf("db"), ["c"]);
});

test("in a new cluster, a service that is deployed meanwhile waits for the data", async (t) => {
  const restores = await Restores.of(t, undefined);
  restores.failing.set("fill", status.UNAVAILABLE);
  await restores.start({ nodeId: "b" });
  await restores.world.deploy("db");
  t.regex(restores.world.reason("db")!, /^volume data is being restored/);
  restores.failing.clear();
  await restores.world.pass(1000);
  t.deepEqual([restores.copies(), restores.world.nodesOf("db")], [["b data saved"], ["b"]]);
});

test("a restore into a new volume stops no task, and leaves no pin when it fails", async (t) => {
  const restores = await Restores.of(t, {});
  const tasks = restores.world.running("db");
  await restores.start({ newName: "copy" });
  restores.failing.set("fill", status.FAILED_PRECONDITION);
  await restores.start({ newName: "other" });
  t.deepEqual(restores.copies(), ["a copy saved", "a data old"]);
  t.deepEqual([restores.world.running("db"), restores.world.pin("other")], [tasks, undefined]);
});

for (const step of ["fill", "switch"]) {
  for (const code of [status.FAILED_PRECONDITION, status.UNAVAILABLE]) {
    test(`the service runs on its old copy after ${status[code]} in ${step}`, async (t) => {
      const restores = await Restores.of(t, {});
      restores.failing.set(step, code);
      const record = await restores.start({ nodeId: "b" });
      await restores.world.pass(21_000);
      t.like(record(), { phase: Phase.ABANDONED, error: "node b: no luck" });
      t.deepEqual([restores.copies(), restores.world.nodesOf("db")], [["a data old"], ["a"]]);
    });
  }

  test(`a new leader continues in ${step}`, async (t) => {
    const restores = await Restores.of(t, {});
    restores.failing.set(step, status.UNAVAILABLE);
    const record = await restores.start();
    await restores.world.beginTerm();
    await restores.beginTerm();
    restores.failing.clear();
    await restores.world.pass(1000);
    t.deepEqual([record().phase, restores.world.nodesOf("db")], [Phase.DONE, ["a"]]);
  });
}

test("a cancelled restore lets the service run on its old copy", async (t) => {
  const restores = await Restores.of(t, {});
  const { world } = restores;
  world.slow.add(world.running("db")[0]!.id);
  await restores.start();
  await restores.leader.cancelRestore({ volume: "data" });
  world.slow.clear();
  await world.pass(1000);
  t.deepEqual([restores.copies(), world.nodesOf("db")], [["a data old"], ["a"]]);
  await t.throwsAsync(restores.leader.cancelRestore({ volume: "data" }), { message: /is not being restored/ });
});

test("a holder that fails during its switch is waited for, until the operator gives it up", async (t) => {
  const restores = await Restores.of(t, {});
  restores.failing.set("switch", status.UNAVAILABLE);
  const record = await restores.start();
  await t.throwsAsync(restores.leader.cancelRestore({ volume: "data" }), { message: /too late/ });
  await restores.world.setNode("a", "down");
  await restores.world.pass(30_000);
  t.is(record().phase, Phase.SWITCHING);
  await restores.leader.cancelRestore({ volume: "data" });
  restores.failing.clear();
  await restores.start();
  t.deepEqual(restores.world.nodesOf("db"), ["b"]);
});

test("a backup whose restore has failed as damaged is shown so, is not taken again unasked, and has all data checked", async (t) => {
  const restores = await Restores.of(t, {});
  const { store } = restores.world;
  restores.failing.set("fill", status.FAILED_PRECONDITION);
  const cause = "repository nas is damaged: a pack is corrupt";
  restores.failure = unreadableBackupText("0a1b2c3d", cause);
  restores.refusal = { kind: "unreadable-backup", backupId: "0a1b2c3d", cause };
  t.is((await restores.start())().phase, Phase.ABANDONED);
  const [shown] = store.view((read) => backupOverview(read, { hostMs: 0, clusterMs: 0 })).statuses;
  t.is(backupState(shown!), "damaged");
  t.like(shown!.checks!.damage, { snapshotIds: ["0a1b2c3d"], cause: "repository nas is damaged: a pack is corrupt" });
  t.regex((await restores.ask({ canChoose: true })).choice!.reason, /is damaged/);
  const record = store.view((read) => recordOf(read, { volume: "data", target: "nas" }));
  t.deepEqual(checkAfter(BackupRun.create(), record), { part: 1, parts: 1 });
});

const DUMP = { "tswarm.backup.dump": "pg_dump" };
const LOADED = { ...DUMP, "tswarm.backup.load": '["pg_restore"]' };
const OFFLINE = { "tswarm.backup.load-offline": "true" };
const AS_FILE = { ...DUMP, "tswarm.backup.load": "cat >/data/dump.rdb" };

async function withDump(t: ExecutionContext, draft: SpecDraft): Promise<Restores> {
  const restores = await Restores.of(t, draft);
  restores.consistency = Consistency.CONSISTENCY_DUMP;
  return restores;
}

test("a dump is loaded by the replica that has the volume, while that still runs", async (t) => {
  const restores = await withDump(t, { labels: LOADED, replicas: 2, volumes: ["data{{.Task.Slot}}"] });
  const restore = await restores.start({ volume: "data2", loadsDump: true, isAlone: true });
  t.is(restore().phase, Phase.DONE);
  t.like(restores.load, { volume: "data2", command: ["pg_restore"], task: { slot: 2, nodeId: restore().nodeId } });
  t.regex(restores.steps[1]!, /^fill on ., 2$/);
});

for (const [title, labels, loadsDump] of [
  ["without a load command", DUMP, true],
  ["whose load is off", { ...DUMP, "tswarm.backup.load": "off" }, true],
  ["for a client that asks for no load", LOADED, undefined],
] as const) {
  test(`a dump ${title} only becomes a file in a new volume`, async (t) => {
    const restores = await withDump(t, { labels });
    await t.throwsAsync(restores.ask({ loadsDump }), { message: /is a dump, which cannot replace the files/ });
    const restore = await restores.start({ loadsDump, newName: "copy" });
    t.deepEqual([restore().phase, restores.load], [Phase.DONE, undefined]);
  });
}

test("a failed load is remembered, without its output, until that dump or a newer one is loaded", async (t) => {
  const restores = await withDump(t, { labels: LOADED });
  const shown = () => restores.world.store.view((read) => backupOverview(read, { hostMs: 0, clusterMs: 0 })).statuses;
  restores.failure = "no luck; its output ends with: a row";
  for (const [seconds, code, isRemembered] of [
    [5, status.FAILED_PRECONDITION, false],
    [5, status.DATA_LOSS, true],
    [4, undefined, true],
    [6, undefined, false],
  ] as const) {
    restores.backupSeconds = seconds;
    restores.failing.clear();
    if (code) restores.failing.set("fill", code);
    await restores.start({ loadsDump: true });
    const faults = shown().filter((one) => backupState(one) === "unloadable");
    t.deepEqual(
      faults.map(({ checks }) => checks!.failedLoad!.error),
      isRemembered ? ["node a: no luck"] : [],
    );
  }
});

test("an offline load is given to the chosen node as such", async (t) => {
  const restores = await withDump(t, { labels: { ...AS_FILE, ...OFFLINE } });
  await restores.start({ loadsDump: true, nodeId: "b" });
  t.like(restores.load, { isOffline: true, isMember: false, task: { nodeId: "b" } });
});

test("a copy of files is not given to the load command", async (t) => {
  const restores = await Restores.of(t, { labels: LOADED });
  const restore = await restores.start({ loadsDump: true });
  t.deepEqual([restore().phase, restores.load], [Phase.DONE, undefined]);
});

test("a dump is loaded only on a node that runs tswarm, and can run the service", async (t) => {
  const restores = await withDump(t, { labels: LOADED, task: { placement: { constraints: ["node.hostname!=b"] } } });
  const request = { loadsDump: true, newName: "copy" };
  await t.throwsAsync(restores.ask({ ...request, nodeId: "b" }), { message: /node b cannot run service db/ });
  await restores.world.changeNode("a", (node) => {
    const engine = { engineVersion: "29.7.2", plugins: [], labels: {} };
    return { ...node, description: { ...node.description!, engine } };
  });
  await t.throwsAsync(restores.ask({ ...request, nodeId: "a" }), {
    message: /node a runs Docker/,
  });
  t.is((await restores.start(request))().nodeId, "c");
});

for (const [title, before, labels, warning] of [
  [
    "a new dump without a load command",
    {},
    DUMP,
    /cannot load the dumps of volume data; set the label tswarm.backup.load/,
  ],
  ["the removal of the load command", LOADED, DUMP, /cannot load the dumps/],
  ["a psql that ignores errors", DUMP, { ...DUMP, "tswarm.backup.load": "psql shop" }, /add "-v ON_ERROR_STOP=1"/],
  ["a dump that had no load command before", DUMP, { ...DUMP, other: "1" }, undefined],
  ["a dump that is loaded by hand", {}, { ...DUMP, "tswarm.backup.load": "off" }, undefined],
  ["a file that the server would overwrite", {}, AS_FILE, /set tswarm.backup.load-offline=true/],
  ["a file that is loaded offline", {}, { ...AS_FILE, ...OFFLINE }, undefined],
  ["an offline load without a command", {}, OFFLINE, /has no effect without a command/],
  ["a dump with its load command", {}, LOADED, undefined],
] as const) {
  test(`${title} gets ${warning ? "a" : "no"} warning`, async (t) => {
    const { world } = await Restores.of(t, { labels: before });
    t.regex((await world.check(world.idOf("db"), specOf("db", { labels }))).join(), warning ?? /^$/);
  });
}

test("a plan begins nothing, even for a restore that needs no consent", async (t) => {
  const restores = await Restores.of(t, {});
  restores.world.disks.get("a")!.clear();
  const plan = await restores.leader.planRestore(
    StartRestoreRequest.fromPartial({ volume: "data", isConfirmed: true }),
  );
  t.like(plan, { restore: { id: "", nodeId: "a" }, risks: [] });
  await restores.world.pass(1000);
  t.deepEqual(restores.steps, []);
});
