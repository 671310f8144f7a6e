/** Tests volumes of a real Docker Engine, which share one set of names with those in the node's own folder. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { EngineClient } from "../../../src/agent/engine/engine-client.js";
import { EngineVolumes } from "../../../src/agent/volumes/engine-volumes.js";
import { NodeVolumes } from "../../../src/agent/volumes/node-volumes.js";
import { Mount, Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { EXISTING_VOLUMES_LABEL } from "../../../src/model/labels/task-label.js";
import { EngineBed } from "../runtime/engine-bed.js";
import { draft, refused, testVolumeStore, uniqueName } from "./compliance.js";

const { VOLUME } = MountType;

let bed: EngineBed;
let client: EngineClient;
test.before(async (t) => {
  t.timeout(300_000);
  bed = await EngineBed.start();
  client = new EngineClient(bed.engine.socket);
});
test.after.always(async () => {
  client?.close();
  await bed?.remove();
});

testVolumeStore("engine", () => new EngineVolumes(client, bed.nodeId, join(bed.folder, "held")));

/** Returns the file system type at a path, as other programs on the host see it. */
const fileSystemAt = (path: string) => {
  const [program, ...args] = bed.engine.hostCommand(["stat", "--file-system", "--format=%T", path]);
  return execFileSync(program!, args, { encoding: "utf8" }).trim();
};

test.serial("a volume with options is mounted for a task, and spared by docker volume prune", async (t) => {
  const volumes = bed.volumes();
  const user = { taskId: "optioned", name: "db.1" };
  const options = { type: "tmpfs", device: "tmpfs", o: "size=1m" };
  const [memory, own, plain] = (await volumes.hold(user, [
    draft("memory", { options }),
    draft(""),
    draft("plain"),
  ])) as [string, string, string];
  t.is(fileSystemAt(memory), "tmpfs");
  t.true(own.startsWith(join(bed.folder, "task-volumes")), "nobody else asks for a volume without a name");
  writeFileSync(join(plain, "file"), "kept");
  bed.docker("system", "prune", "--volumes", "--force");
  t.is(readFileSync(join(plain, "file"), "utf8"), "kept");
  t.throws(() => bed.docker("volume", "rm", "plain"), { message: /volume is in use/ });
  await volumes.release(user.taskId);
  t.is(bed.docker("ps", "--all", "--quiet"), "");
  t.not(fileSystemAt(memory), "tmpfs");
});

test.serial("a volume that no driver supports is rejected with the engine's message", async (t) => {
  const volumes = bed.volumes();
  const user = { taskId: "refused", name: "db.1" };
  t.teardown(() => volumes.release(user.taskId));
  await refused(t, volumes.create(draft("other", { driver: "nfs" })), "refused", /plugin "nfs" not found/);
  const options = { type: "none", o: "bind", device: "/no/such/folder" };
  await refused(t, volumes.hold(user, [draft("lost", { options })]), "refused", /no such file or directory/);
});

test.serial("both stores share one set of names, and containers can mount volumes of either", async (t) => {
  const name = uniqueName();
  const folder = new NodeVolumes({ stateDir: bed.folder, nodeId: bed.nodeId });
  const own = await folder.create(draft(name));
  writeFileSync(join(own.mountpoint, "file"), "from before the engine came");
  const volumes = bed.volumes();
  t.deepEqual(await volumes.create(draft(name)), own);
  const made = await volumes.create(draft(uniqueName()));
  t.true(made.mountpoint.startsWith(join(bed.folder, "engine")));
  t.deepEqual((await volumes.list()).volumes.map((one) => one.name).includes(name), true);

  const mounts = [Mount.fromPartial({ type: VOLUME, source: name, target: "/data" })];
  const task = bed.task({ args: ["sleep", "1000000"], mounts });
  const executor = bed.agent();
  const controller = executor.controller(task);
  await controller.prepare(new AbortController().signal, () => {});
  await controller.start(bed.sandbox);
  const container = bed.docker("ps", "--quiet", "--filter", `label=com.docker.swarm.task.id=${task.id}`);
  t.is(bed.docker("exec", container, "cat", "/data/file"), "from before the engine came");
  await refused(t, volumes.remove(name), "used", /^remove .*: volume is in use - \[web\.1\./);
  await controller.terminate();
  await controller.remove();
  await volumes.remove(name);
  t.false(existsSync(own.mountpoint));
});

/** Prepares a container whose volume has held data. */
function prepareOnExisting(name: string) {
  const mounts = [Mount.fromPartial({ type: VOLUME, source: name, target: "/data" })];
  const task = bed.task({ mounts }, { annotations: { labels: { [EXISTING_VOLUMES_LABEL]: name } } });
  const controller = bed.agent().controller(task);
  return controller.prepare(new AbortController().signal, () => {}).finally(() => controller.remove());
}

test.serial("a container is rejected when a volume that held data is missing", async (t) => {
  const name = uniqueName();
  const error = await t.throwsAsync(prepareOnExisting(name), { message: /volume data-\w+ is missing on this node/ });
  t.like(error, { fatal: true });
  t.deepEqual((await bed.volumes().list(name)).volumes, []);
  await bed.volumes().create(draft(name));
  await t.notThrowsAsync(prepareOnExisting(name));
});

test.serial("no volume is created in the folder while the engine that may have it is unavailable", async (t) => {
  const volumes = bed.volumes();
  const name = uniqueName();
  await volumes.create(draft(name));
  const options = { type: "tmpfs", device: "tmpfs" };
  const [memory] = (await volumes.hold({ taskId: "before", name: "db.0" }, [draft("lasting", { options })])) as [
    string,
  ];
  await bed.engine.stop();
  t.teardown(() => bed.engine.restart());
  const user = { taskId: "away", name: "db.1" };
  await refused(
    t,
    volumes.hold(user, [draft(name)]),
    "away",
    /whether the node's Docker Engine has the volume; .*Docker Engine at .*--engine-socket off/,
  );
  await refused(t, volumes.create(draft(name)), "away", /Docker Engine at .* does not run/);
  await refused(t, volumes.checkExisting([name]), "away", /Docker Engine at .* does not run/);
  const { volumes: found, problem } = await volumes.list();
  t.false(found.some((volume) => volume.name === name));
  t.regex(problem!, /Docker Engine at .* does not run/);
  // A volume that is not stored in the engine works without the engine.
  const [own] = (await volumes.hold({ taskId: "own", name: "db.2" }, [draft("")])) as [string];
  t.true(existsSync(own));
  await volumes.release("own");
  await bed.engine.restart();
  t.is(fileSystemAt(memory), "tmpfs", "it takes up again what it held for a task");
  await volumes.release("before");
  await volumes.release(user.taskId);
  t.is((await volumes.list(name)).volumes.length, 1);
});
