/** Tests which containers of a real engine keep a server from starting. The images only have the databases' names. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../../scripts/fabric/image.js";
import { Mount_Type as MountType } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { servedVolumes } from "../../../src/model/volumes/standalone-containers.js";
import { EngineBed } from "../runtime/engine-bed.js";

const DATA = "/var/lib/postgresql/data";

let bed: EngineBed;
test.before(async (t) => {
  t.timeout(300_000);
  bed = await EngineBed.start();
  const files = { "/bin/postgres": "#!/bin/sh\nexec sleep 1000000\n" };
  await bed.engine.load(makeImage({ tags: ["postgres:15", "built:1"], files, config: { Cmd: ["postgres"] } }));
  await bed.engine.load(makeImage({ tags: ["app:1"], config: { Cmd: ["sleep", "1000000"] } }));
});
test.after.always(() => bed?.remove());

function run(name: string, line: string): void {
  bed.docker("run", "--detach", "--network", "none", "--name", name, ...line.split(" "));
}

function taskOn(source: string, command: string, atMostOne?: string, target = DATA) {
  const [image, ...args] = command.split(" ");
  const mounts = [{ type: source.startsWith("/") ? MountType.BIND : MountType.VOLUME, source, target }];
  const labels = atMostOne ? { "tswarm.at-most-one": atMostOne } : {};
  return bed.task({ image: image!, args, mounts }, { serviceAnnotations: { name: "db", labels } });
}

test.serial("only a second server on the same data is in the way", async (t) => {
  t.timeout(300_000);
  const folder = join(bed.folder, "data");
  mkdirSync(folder);
  run("server", `-v served:${DATA} -v other:/backup built:1`);
  run("of-docker", `-v ${folder}:${DATA} --label com.docker.swarm.task.id=x postgres:15`);
  run("tool", `-v dumped:${DATA} postgres:15 sleep 1000000`);
  run("app", "-v files:/files -v read:/read:ro app:1");
  const cases: readonly (readonly [rival: string | undefined, ...Parameters<typeof taskOn>])[] = [
    ["server", "served", "postgres:18"],
    ["server", "served", "unknown:1"],
    [undefined, "served", "postgres:15", "false"],
    [undefined, "served", "postgres:15 pg_dump -U postgres", "true"],
    [undefined, "other", "postgres:15"],
    ["of-docker", `${folder}/`, "postgres:15"],
    [undefined, "dumped", "postgres:15"],
    [undefined, "files", "app:2", undefined, "/files"],
    ["app", "files", "app:2", "true", "/files"],
    [undefined, "files", "app:1 worker", "true", "/files"],
    [undefined, "read", "app:1", "true", "/read"],
  ];
  const volumes = bed.volumes();
  for (const [rival, ...task] of cases)
    t.is((await volumes.rivalOf(servedVolumes(taskOn(...task))))?.split(" ")[1], rival, task.join());
});

test.serial("a prepared server starts only after the container has stopped", async (t) => {
  t.timeout(300_000);
  const task = taskOn("late", "postgres:15");
  const controller = bed.agent().controller(task);
  await controller.prepare(new AbortController().signal, () => {});
  run("late", `-v late:${DATA} postgres:15`);
  const message = /container late on this node already runs PostgreSQL on volume late/;
  t.like(await t.throwsAsync(controller.start(bed.sandbox), { message }), { fatal: false });
  t.false(await controller.isRunning());
  bed.docker("rm", "--force", "late");
  await controller.start(bed.sandbox);
  t.true(await controller.isRunning());
  t.is(await bed.volumes().rivalOf(servedVolumes(task)), undefined, "tasks are the scheduler's business");
  await controller.terminate();
  await controller.remove();
});
