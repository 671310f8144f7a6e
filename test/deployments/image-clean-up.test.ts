/** Tests which images a node removes and which it keeps, and the limit on logs. The tests build on each other. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { chosenEngine } from "../../scripts/fabric/engine-choice.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { seededContent } from "../chance.js";
import { documentedKeys } from "../cli/documentation.js";
import { tasks } from "../cluster/with-cluster.js";
import { release, useRegistryCluster } from "./registry-bed.js";
import { diskUsage, imageRows, MEGABYTE, tagOf, useSmallDisk } from "./small-disk.js";

const nextContent = seededContent();
const WORKER = "host2";
const DISK_MB = 200;
const IS_CONTAINERD = chosenEngine().store === "containerd";
/** Such a layer takes 8 MB of the disk: the containerd image store keeps it twice, compressed and unpacked. */
const LAYER_MB = IS_CONTAINERD ? 4 : 8;
const QUICK = ["--update-monitor", "100ms", "--verify", "0s"];

const bed = useRegistryCluster(test, "ic", { hosts: ["host1", WORKER] });
let disk: string;

function docker(...args: readonly string[]): string {
  const { cluster } = bed();
  return cluster.run(WORKER, ["docker", "--host", `unix://${cluster.engines.of(WORKER).socket}`, ...args]).trim();
}

/** Pushes an image with a layer of its own. @returns its name */
async function push(tag: string, layerMb = LAYER_MB): Promise<string> {
  await bed().registry.push(`app:${tag}`, release(tag, { "/big": nextContent(layerMb * MEGABYTE) }));
  return bed().registry.image(`app:${tag}`);
}

function create(name: string, image: string, ...flags: readonly string[]): void {
  const placed = ["--constraint", `node.hostname==${WORKER}`];
  bed().cluster.control(["service", "create", "--name", name, ...placed, ...QUICK, "--image", image, ...flags]);
}

async function remove(name: string): Promise<void> {
  bed().cluster.control(["service", "rm", name]);
  await bed().cluster.until(`${name} has no containers`, () => docker("ps", "-aqf", `name=^${name}\\.`) === "");
}

/** Runs an image once, in a service that is removed again. */
async function use(tag: string, ...flags: readonly string[]): Promise<void> {
  create("once", bed().registry.image(`app:${tag}`), ...flags);
  await remove("once");
}

/** Returns the states of the worker's images by their tags. */
function states(): Record<string, string> {
  return Object.fromEntries(imageRows(bed().cluster, "ls").map((row) => [tagOf(row), row.state]));
}

/** Fills the disk with a file, so that so much stays free. */
function leaveFree(megabytes: number): void {
  const { cluster } = bed();
  const file = join(disk, "filler");
  cluster.run(WORKER, ["rm", "-f", file]);
  const bytes = diskUsage(cluster, WORKER, disk).freeBytes - megabytes * MEGABYTE;
  if (bytes > DISK_MB * MEGABYTE) throw new Error(`${disk} is not the small disk`);
  if (bytes > 0) cluster.run(WORKER, ["fallocate", "--length", String(bytes), file]);
}

function workerLog(): string {
  return readFileSync(join(bed().cluster.directory, `${WORKER}.log`), "utf8");
}

test.serial("an image is kept while a container, a specification or a user needs it", async (t) => {
  const { cluster, registry } = bed();
  // With the containerd image store only containerd's folder is on the small disk, as where it has a file system of its own.
  disk = await useSmallDisk(cluster, WORKER, DISK_MB, IS_CONTAINERD ? "containerd" : "");
  for (const tag of ["old", "previous", "current", "running", "ended", "tagged", "theirs", "bytag"]) await push(tag, 0);
  docker("pull", registry.image("app:theirs"));
  await use("theirs");
  await use("bytag", "--no-resolve-image");
  await use("tagged");
  docker("tag", imageRows(cluster, "ls").find((row) => tagOf(row) === "tagged")!.id, "mine:tagged");
  create("web", registry.image("app:old"));
  for (const tag of ["previous", "running"]) {
    cluster.control(["service", "update", ...QUICK, "--image", registry.image(`app:${tag}`), "web"]);
  }
  t.is(states().old, "stopped", "the task history keeps its container");
  cluster.control(["update", "--task-history-limit", "1"]);
  await cluster.until("the history is gone", () => docker("ps", "-aq").split("\n").length === 1);
  await use("ended");
  const ended = imageRows(cluster, "ls").find((row) => tagOf(row) === "ended")!;
  docker("run", "--name", "theirs", "--network", "none", ended.id, "true");
  await use("current");
  create("idle", registry.image("app:current"), "--replicas", "0");

  await cluster.stopDaemon(WORKER, "SIGKILL");
  await cluster.startDaemon(WORKER);
  await cluster.until("the worker answers", () => cluster.outcome(["image", "ls"]).stderr === "");
  const kept = {
    previous: "previous",
    current: "current",
    running: "in-use",
    ended: "stopped",
    tagged: "unmanaged",
    theirs: "unmanaged",
  };
  t.deepEqual(states(), { ...kept, old: "unused", bytag: "unused" });
  const rows = imageRows(cluster, "ls", "--node", WORKER);
  t.deepEqual(Object.keys(rows[0]!), documentedKeys().get("image ls"));
  t.deepEqual(rows.find((row) => tagOf(row) === "previous")?.services, ["web"]);
  t.regex(cluster.control(["image", "ls"]), /^IMAGE +NODE +SIZE +LAST USED +SERVICES +STATE\n/);
  t.log(cluster.control(["image", "ls"]));

  t.deepEqual(imageRows(cluster, "prune", "--dry-run").map(tagOf), ["bytag", "old"]);
  t.is(Object.keys(states()).length, 8);
  const { status, stdout, stderr } = cluster.outcome(["image", "prune"]);
  t.deepEqual([status, stdout.trim().split("\n").length, stderr], [0, 3, "removed 2 images\n"]);
  t.deepEqual(states(), kept);
  t.is(new Set(docker("images", "--all", "--quiet").split("\n")).size, 6);

  await registry.stop();
  cluster.control(["service", "rollback", "--verify", "0s", "web"]);
  await registry.serve();
  t.is(states().previous, "in-use");
  t.deepEqual(imageRows(cluster, "prune"), []);
});

test.serial("above the high threshold the least recently used images go, down to the low one", async (t) => {
  const { cluster } = bed();
  const tags = ["a", "b", "c", "d", "e"];
  for (const tag of tags) await push(tag).then(() => use(tag));
  await use("a");
  const present = () => tags.filter((tag) => tag in states());
  t.deepEqual(present(), tags);
  // Of some 165 MB, 22 MB are free after this pull: 87 % are used, and two images have to go.
  leaveFree(30);
  create("next", await push("next"));
  await cluster.until("images are removed", () => /% full: removed /.test(workerLog()));
  t.deepEqual(present(), ["a", "d", "e"]);
  t.true(diskUsage(cluster, WORKER, disk).percent <= 80);
});

test.serial("a pull that finds the disk full makes room, and its task starts", async (t) => {
  const { cluster } = bed();
  // The engine is root, and may use the blocks that `df` does not count as free.
  const image = await push("large", LAYER_MB * 1.5);
  cluster.run(WORKER, [
    "sh",
    "-c",
    `head -c ${DISK_MB}M /dev/zero >"$0"; truncate --size -4M "$0"`,
    join(disk, "rest"),
  ]);
  create("large", image);
  cluster.run(WORKER, ["rm", join(disk, "rest"), join(disk, "filler")]);
  t.deepEqual(
    tasks(cluster, "large").map(({ error }) => error),
    [""],
  );
  t.like(states(), { a: undefined, d: undefined, large: "in-use", running: "previous", theirs: "unmanaged" });
});

test.serial("a node that cannot ask the managers removes nothing", async (t) => {
  const { cluster } = bed();
  await remove("large");
  const count = () => new Set(docker("images", "--all", "--quiet").split("\n")).size;
  const before = count();
  await cluster.stopDaemon(WORKER);
  const { status, stderr } = cluster.outcome(["image", "prune"]);
  t.is(status, 1);
  t.regex(stderr, /^tsctl: node host2 /);
  cluster.cut(WORKER);
  await cluster.startDaemon(WORKER, "--image-gc-high-threshold", "1");
  await cluster.until("the worker tries", () =>
    /image cleanup failed: cannot get the images of services/.test(workerLog()),
  );
  t.is(count(), before);
  cluster.heal(WORKER);
  await cluster.untilReady();
  create("last", await push("last", 0));
  await cluster.until("the image is removed", () => !("large" in states()));
  await cluster.until("the worker warns", () => /more than 1 % full, and no image can be removed/.test(workerLog()));
});

test.serial(
  "the engine's own log limit counts from its restart on, and the specification stays as it is",
  async (t) => {
    const { cluster, registry } = bed();
    const options = (name: string) =>
      JSON.parse(
        docker("inspect", "-f", "{{json .HostConfig.LogConfig.Config}}", docker("ps", "-qf", `name=^${name}\\.`)),
      );
    const limit = { "max-size": "4194304", "max-file": "2" };
    t.deepEqual(options("last"), limit);
    t.notRegex(cluster.control(["service", "inspect", "--format", "json", "last"]), /max-size/);
    const engine = cluster.engines.of(WORKER);
    const settings = JSON.parse(readFileSync(engine.configFile, "utf8")) as object;
    writeFileSync(engine.configFile, JSON.stringify({ ...settings, "log-opts": { "max-size": "50m" } }));
    await engine.restart();
    create("default", registry.image("app:last"));
    create("local", registry.image("app:last"), "--log-driver", "local");
    t.deepEqual(options("default"), { "max-size": "50m" });
    t.deepEqual(options("local"), limit);
  },
);

test.serial("a container that can never start ends the wait with its error", (t) => {
  const { cluster, registry } = bed();
  const words = ["--name", "broken", "--restart-delay", "100ms", "--entrypoint", "/missing", "--timeout", "2m"];
  const { status, stderr } = cluster.outcome(["service", "create", ...words, "--image", registry.image("app:last")]);
  t.is(status, 1);
  t.regex(oneLine(stderr), /service broken failed to start; task broken\.1 failed \d times; .*\/missing.*no such file/);
});
