/** Tests for which backups the leader has the writers frozen, and for which it stops them. */
import test, { type ExecutionContext } from "ava";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import type { ResticStepRequest } from "../../../src/api/generated/tswarm/v1/restic.js";
import { writeOwnLevel } from "../../../src/manager/cluster-level.js";
import type { SpecDraft } from "../volumes/volume-world.js";
import { BackupWorld, HOUR_MS, labelled, stepName } from "./backup-world.js";

const PGDATA = { source: "data", target: "/var/lib/postgresql/data" };
const NIGHTLY = labelled({ schedule: "0 3 * * *" });

async function worldOf(t: ExecutionContext, draft: SpecDraft = {}): Promise<BackupWorld> {
  const world = await BackupWorld.of(t, null);
  await world.volumes.store.update(writeOwnLevel);
  await world.deploy("db", draft);
  return world;
}

const freezeOf = ({ step }: ResticStepRequest) => (step?.$case === "copy" ? step.value.freeze : undefined);
const taskIds = (world: BackupWorld): readonly string[] => world.volumes.running("db").map(({ id }) => id);

const WRITERS: readonly (readonly [string, SpecDraft, "frozen" | "stopped"])[] = [
  ["an application", {}, "frozen"],
  ["PostgreSQL", { image: "postgres:18", volumes: [PGDATA, { source: "dumps", target: "/dumps" }] }, "frozen"],
  [
    "PostgreSQL without its log",
    { image: "postgres", volumes: [PGDATA, { source: "log", target: "/pg_wal" }] },
    "stopped",
  ],
  ["Redis", { image: "redis:8", volumes: [{ source: "data", target: "/data" }] }, "stopped"],
  ["Valkey with its volume at another path", { image: "valkey/valkey" }, "stopped"],
  ["a member of a budget", { labels: { "tswarm.max-unavailable": "1" } }, "stopped"],
  ["a service that asks for a stop", { labels: labelled({ stop: "true" }) }, "stopped"],
];

for (const [what, draft, outcome] of WRITERS) {
  test(`${what} is ${outcome} for the final pass`, async (t) => {
    const world = await worldOf(t, draft);
    const [before] = taskIds(world);
    const run = await world.start();
    await world.pass(10_000);
    t.like(run(), { phase: Phase.DONE, error: "", hasStoppedTasks: outcome === "stopped" });
    t.is(world.done.some(freezeOf), outcome === "frozen");
    t.deepEqual(
      taskIds(world).map((id) => id === before),
      [outcome === "frozen"],
    );
  });
}

test("the tasks on a paused node are frozen, although they could not be stopped", async (t) => {
  const world = await worldOf(t);
  await world.volumes.store.update((tx) => {
    const node = tx.get("node", "b")!;
    tx.update("node", { ...node, spec: { ...node.spec!, availability: Availability.PAUSE } });
  });
  t.like((await world.start())(), { phase: Phase.DONE, error: "" });
});

test("the scheduled volumes of a database are in one freeze, which a failed run leaves, also under a new leader", async (t) => {
  const volumes = [PGDATA, { source: "log", target: "/pg_wal" }];
  const world = await worldOf(t, { image: "postgres", labels: NIGHTLY, volumes });
  const before = taskIds(world);
  const asked: Record<string, readonly string[] | undefined> = {};
  world.onStep = (request) => {
    if (stepName(request) === "final pass") asked[request.volume] = freezeOf(request)?.volumes.toSorted();
    return stepName(request) !== "final pass";
  };
  await world.pass(3 * HOUR_MS);
  await world.pass(1000);
  await world.changeLeader();
  t.deepEqual(asked, { data: ["data", "log"], log: ["data", "log"] });
  await world.backups.cancelBackupRun({ id: world.status("log").run!.id });
  await world.pass(1000);
  t.deepEqual(asked.data, ["data"]);
  t.deepEqual(taskIds(world), before);
});

test("a run is prepared again, and stops the tasks, if the node finds that a freeze would miss data", async (t) => {
  const world = await worldOf(t);
  world.answer = (request) => (freezeOf(request) ? { needsStop: true } : undefined);
  t.like((await world.start())(), { phase: Phase.DONE, hasStoppedTasks: true });
  t.deepEqual(world.done.map(stepName).slice(1, 5), ["prepare", "final pass", "prepare", "final pass"]);
});

for (const [frozenMs, attempts] of [
  [1000, 2],
  [70_000, 1],
] as const) {
  test(`a scheduled backup that fails after a freeze of ${frozenMs} ms has ${attempts} attempts`, async (t) => {
    const world = await worldOf(t, { labels: NIGHTLY });
    world.hold("final pass");
    await world.pass(3 * HOUR_MS);
    await world.pass(frozenMs);
    world.fail("final pass");
    await world.pass(1000);
    world.onStep = () => true;
    await world.pass(HOUR_MS);
    t.is(world.status().run?.attempt, attempts);
  });
}

test("a writer that becomes Redis during the first pass is stopped", async (t) => {
  const world = await worldOf(t);
  world.hold("prepare");
  const run = await world.start();
  await world.deploy("db", { image: "redis" });
  world.onStep = () => true;
  await world.pass(1000);
  t.like(run(), { phase: Phase.DONE, hasStoppedTasks: true });
});
