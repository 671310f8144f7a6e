/** Tests what the leader does when the label that pins directories is added to a service or removed, and which mounts it says that backups leave out. */
import test from "ava";
import { Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { PINS } from "../../../src/manager/features/storage/volumes/records.js";
import { FEATURES } from "../../../src/manager/features.js";
import { hasPlugins, neededPlugins } from "../../../src/manager/scheduler/plugins.js";
import { PIN_LABEL } from "../../../src/model/volumes/volume-directories.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { on, specOf, VolumeWorld } from "./volume-world.js";

const NAME = "hostdir--srv--db";
const bind = (source: string, readonly = false) => ({ type: MountType.BIND, source, readonly });
const PLAIN = { volumes: [bind("/srv/db")] };
const PINNED = { ...PLAIN, labels: { [PIN_LABEL]: "/0" } };

const check = (world: VolumeWorld, name: string, fields: Parameters<typeof specOf>[1]) =>
  world.check(world.idOf(name), specOf(name, fields));
const tasksOf = (world: VolumeWorld) => world.store.view((read) => read.all("task"));

test("the label pins a running task's directory without a restart, and its removal frees a task that waits", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", PLAIN);
  const { id, nodeId } = tasksOf(world)[0]!;
  for (const node of ["a", "b", "c"]) world.put(node, NAME);
  await world.deploy("db", PINNED);
  t.like(
    world.store.view((read) => PINS.get(read, NAME)),
    { nodeId, hasData: true },
  );
  t.deepEqual(
    tasksOf(world).map((task) => task.id),
    [id],
  );
  await world.setNode(nodeId, "drained");
  const next = () => tasksOf(world).find((task) => task.id !== id)!;
  t.regex(
    next().status!.err,
    /is drained: move the volume with "tsctl backup create \S+" and then "tsctl backup restore/,
  );
  t.regex((await check(world, "db", PLAIN)).join("\n"), /without the label \S+, \/srv\/db is not pinned/);
  await world.deploy("db", PLAIN);
  t.not(next().nodeId, "");
});

test("the label is refused for a task on one of Docker's nodes, or on another copy than the pinned one", async (t) => {
  const world = await VolumeWorld.of(t);
  await world.deploy("db", { ...PINNED, task: on("a") });
  await world.deploy("other", { ...PLAIN, task: on("b") });
  t.regex((await check(world, "db", PINNED)).join("\n"), /service other also mounts \/srv\/db/);
  await t.throwsAsync(check(world, "other", PINNED), { message: /is pinned to node a, and the service runs on b/ });
  await world.store.update((tx) => {
    const node = tx.get("node", "b")!;
    const engine = { engineVersion: "28.5.2", plugins: [], labels: {} };
    tx.update("node", { ...node, description: { ...node.description!, engine } });
  });
  await t.throwsAsync(check(world, "other", PINNED), {
    message: /runs on node b, which runs Docker/,
  });
});

test("a task with the label is not placed on Docker", (t) => {
  const needed = neededPlugins(Task.fromPartial({ serviceAnnotations: { labels: PINNED.labels } }), FEATURES);
  const engines = [{ labels: AGENT_LABELS }, { engineVersion: "28.5.2" }];
  t.deepEqual(
    engines.map((engine) => hasPlugins(needed, Node.fromPartial({ description: { engine } }))),
    [true, false],
  );
});

test("backup labels name the writable mounts that they leave out", async (t) => {
  const world = await VolumeWorld.of(t);
  const labels = { "tswarm.backup.schedule": "0 3 * * *" };
  const own = (source: string, more: Record<string, string>) => ({ source, volumeOptions: { labels: more } });
  const meant = [own("log", { "tswarm.backup.schedule": "off" }), own("cache", { "tswarm.volume.scope": "per-node" })];
  for (const [fields, expected] of [
    [
      { labels, volumes: ["data", bind("/srv/db"), ""] },
      /mounts at \/1 \(\/srv\/db on the host\), \/2 \(an anonymous volume\); .*pin=\/1$/,
    ],
    [{ volumes: [own("data", labels), "files"] }, /mount at \/1 \(volume files\)$/],
    [{ labels: { ...labels, [PIN_LABEL]: "/1" }, volumes: ["data", bind("/srv/db")] }, /^$/],
    [{ labels, volumes: ["data", bind("/srv/db", true), bind("/var/run/docker.sock"), ...meant] }, /^$/],
  ] as const) {
    const warnings = await check(world, "db", fields);
    t.regex(warnings.filter((text) => text.includes("do not cover")).join(), expected);
  }
});
