/** Tests transfers from and to real Docker Engines, which cannot rename volumes. */

import { readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { MOVED_IN_LABEL, MOVED_OUT_LABEL, stagingName } from "../../../src/agent/volumes/transfer/move-marks.js";
import { Mount, Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { EngineBed, IMAGE } from "../runtime/engine-bed.js";
import { draft, uniqueName } from "./compliance.js";
import { pruneAll, pruneVolumesInLoop } from "./prune.js";
import { BedMove, BedNode, describeTree, VARIED_FILES } from "./transfer-bed.js";

const engines: EngineBed[] = [];
test.before(async (t) => {
  t.timeout(300_000);
  await Promise.all([0, 1].map(async () => engines.push(await EngineBed.start())));
});
test.beforeEach((t) => t.timeout(300_000));
test.after.always(async () => {
  await Promise.all(engines.map((engine) => engine.remove()));
});

function nodeWith(t: ExecutionContext, engine: number | "folder"): BedNode {
  if (engine === "folder") return new BedNode(t);
  const bed = engines[engine]!;
  const { nodeId } = bed;
  return new BedNode(t, {
    nodeId,
    socket: bed.engine.socket,
    fetchImages: (...what) => bed.agent().fetchImages(...what),
  });
}

const betweenEngines = (t: ExecutionContext) => BedMove.of(nodeWith(t, 0), nodeWith(t, 1));

for (const [what, from, to] of [
  ["between engines", 0, 1],
  ["from an engine to a folder", 0, "folder"],
  ["from a folder to an engine", "folder", 1],
] as const) {
  test.serial(`a volume moves ${what}`, async (t) => {
    const move = await BedMove.of(nodeWith(t, from), nodeWith(t, to), VARIED_FILES);
    const { source, target, name } = move;
    const before = describeTree(move.data);
    await move.begin();
    await move.copy("live");
    t.deepEqual(describeTree(await move.complete()), before);
    await move.retire();
    t.deepEqual(await target.namesLike(name), [name]);
    t.is((await target.volume(name))!.labels.tier, "db");
    t.deepEqual(await source.namesLike(name), [move.oldCopyName]);
    t.deepEqual(describeTree((await source.volume(move.oldCopyName))!.mountpoint), before);
  });
}

test.serial(
  "a running container holds up the final pass, and what ended tasks have left does not hold up the renaming",
  async (t) => {
    const move = await betweenEngines(t);
    const { source, name } = move;
    const bed = engines[0]!;
    const mounts = [Mount.fromPartial({ type: MountType.VOLUME, source: name, target: "/data" })];
    const controller = bed.agent().controller(bed.task({ args: ["sleep", "1000000"], mounts }));
    await controller.prepare(new AbortController().signal, () => {});
    await controller.start(bed.sandbox);
    await source.volumes.hold({ taskId: "ended", name: "process.1" }, [draft(name)]);
    await move.begin();
    await t.throwsAsync(move.copy("final"), { message: /is still used by web\.1\.task\w+$/ });
    await controller.terminate();
    await move.complete();
    await move.retire();
    t.deepEqual(await source.namesLike(name), [move.oldCopyName]);
    await t.notThrowsAsync(Promise.all([controller.remove(), source.volumes.release("ended")]));
  },
);

test.serial("driver options, other people's containers and images that cannot be fetched are refused", async (t) => {
  const foreign = await betweenEngines(t);
  engines[0]!.docker("create", "--name", "backup", "--volume", `${foreign.name}:/data`, IMAGE);
  await t.throwsAsync(foreign.begin(), { message: /containers that are not tasks of the cluster \(backup\)/ });

  const optioned = await betweenEngines(t);
  await optioned.source.volumes.remove(optioned.name);
  await optioned.source.volumes.create(draft(optioned.name, { options: { type: "tmpfs", device: "tmpfs" } }));
  await t.throwsAsync(optioned.begin(), { message: /cannot be moved: its driver options \(device, type\)/ });

  const move = await betweenEngines(t);
  const tasks = [engines[1]!.task({ image: `127.0.0.1:1/${uniqueName()}:1` })];
  await t.throwsAsync(move.step(move.target, { $case: "receive", value: { tasks } }), { message: /127\.0\.0\.1:1/ });
  await move.discard();
  t.deepEqual(await move.target.namesLike(move.name), []);
});

for (const crash of ["created the new volume", "moved the data"] as const) {
  test.serial(`retire continues after a crash when it had ${crash}`, async (t) => {
    const move = await betweenEngines(t);
    await move.begin();
    await move.copy("final");
    await move.source.restart();
    const labels = { tier: "db", [MOVED_OUT_LABEL]: move.id };
    const { mountpoint } = await move.source.volumes.create(draft(move.oldCopyName, { labels }));
    if (crash === "moved the data") renameSync(move.data, mountpoint);
    await move.retire();
    t.deepEqual(await move.source.namesLike(move.name), [move.oldCopyName]);
    t.is(readFileSync(join(mountpoint, "table"), "utf8"), "rows\n");
  });

  test.serial(`discard cleans up after a crash when the commit had ${crash}`, async (t) => {
    const move = await betweenEngines(t);
    const { target, name, id } = move;
    await move.begin();
    await move.copy("final");
    await target.restart();
    await target.volumes.claims.add(name, id);
    const { mountpoint } = await target.volumes.create(draft(name, { labels: { [MOVED_IN_LABEL]: id } }));
    const staging = await target.volume(stagingName({ moveId: id, volume: name }));
    if (crash === "moved the data") renameSync(staging!.mountpoint, mountpoint);
    await move.discard();
    t.deepEqual(await target.namesLike(name), []);
    t.deepEqual(readdirSync(move.data), ["table"]);
  });
}

test.serial("retire fails while another volume has the old copy's name, and starts anew", async (t) => {
  const move = await betweenEngines(t);
  await move.begin();
  await move.copy("final");
  await move.source.volumes.create(draft(move.oldCopyName));
  await t.throwsAsync(move.retire(), { message: /already exists; .*remove that volume/ });
  await move.source.volumes.remove(move.oldCopyName);
  await move.retire();
  t.deepEqual(await move.source.namesLike(move.name), [move.oldCopyName]);
});

test.serial("a staged copy that somebody has pruned is not committed", async (t) => {
  const move = await betweenEngines(t);
  await move.begin();
  await move.copy("final");
  const staging = stagingName({ moveId: move.id, volume: move.name });
  engines[1]!.docker("rm", "--force", engines[1]!.docker("ps", "--quiet", "--filter", `volume=${staging}`).trim());
  engines[1]!.docker("volume", "rm", staging);
  await t.throwsAsync(move.commit(), { code: status.FAILED_PRECONDITION });
  t.deepEqual(await move.target.namesLike(move.name), []);
});

test.serial("prunes on both engines delete nothing between the stop of a task and the end of its move", async (t) => {
  const move = await betweenEngines(t);
  const { source, target, name } = move;
  const prune = () => {
    for (const bed of engines) pruneAll((...args) => bed.docker(...args));
  };
  const mounts = [Mount.fromPartial({ type: MountType.VOLUME, source: name, target: "/data" })];
  source.tasks = [engines[0]!.task({ mounts })];
  await move.begin();
  await move.copy("live");
  source.tasks = [];
  prune();
  await move.copy("final");
  prune();
  await move.commit();
  prune();
  t.deepEqual((await source.volume(name))?.users, [], "the volume is there, and a guard is no user");
  await move.retire();
  await move.step(target, { $case: "finish", value: {} });
  prune();
  t.is(readFileSync(join((await target.volume(name))!.mountpoint, "table"), "utf8"), "rows\n");
  await target.volumes.remove(name);
  t.deepEqual(await target.namesLike(name), []);
});

test.serial("a move outlasts a loop of prunes on its target", async (t) => {
  const move = await betweenEngines(t);
  const stopPruning = pruneVolumesInLoop(engines[1]!.engine.socket);
  try {
    await move.begin();
    await move.copy("final");
    await move.commit();
  } finally {
    await stopPruning();
  }
  const moved = (await move.target.volume(move.name))!;
  t.is(readFileSync(join(moved.mountpoint, "table"), "utf8"), "rows\n");
  t.is(moved.labels.tier, "db");
});
