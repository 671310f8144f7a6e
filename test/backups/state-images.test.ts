/** Backs up the cluster's own images with its state, from a leader that has no copy of them, and restores them. The tests build on each other. Needs root. */

import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { imageParts } from "../../scripts/fabric/image.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { blobFile } from "../../src/agent/images/cluster/blob-store.js";
import { IMAGE_BLOBS } from "../../src/agent/images/cluster-images.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { seededContent } from "../chance.js";
import { running, tasks } from "../cluster/with-cluster.js";
import { QUICK } from "../deployments/image-user.js";
import { release } from "../deployments/registry-bed.js";
import { Pusher, type TestImage, testImage } from "../manager/cluster-images/pusher.js";
import { slowTest } from "../slow-test.js";

const nextContent = seededContent();
const KEY = "0123456789abcdef".repeat(4);
const LAYER_BYTES = 6 << 20;
const v1 = build("app:1");
const v2 = build("app:2");
const extra = build("extra:1");
const unused = build("unused:1");
const lost = build("lost:1");

let cluster: Cluster;
let share: string;

test.before(async (t) => {
  t.timeout(600_000);
  const tag = `si${process.pid % 10_000}`;
  cluster = await Cluster.start({ tag, hosts: ["host1", "host2"], engines: {}, timeoutMs: 120_000 });
  // The leader's node has no room for layers, and its engine gets none.
  smallDisk(join(cluster.stateDir("host1"), IMAGE_BLOBS));
  tsctl("node update --availability pause host1");
  const user = new Pusher(openChannel(grpcTarget(cluster.socket), skipVerifyCredentials()));
  for (const image of [v1, v2, extra, unused, lost]) await user.push(image);
  user.client.close();
  tsctl(`service create --name web ${QUICK} --image ${v1.name}`);
  tsctl(`service update --image ${v2.name} web`);
  for (const name of ["extra", "lost"]) tsctl(`service create --name ${name} --replicas 0 --image ${name}:1`);
  rmSync(join(cluster.stateDir("host2"), IMAGE_BLOBS, blobFile(lost.top.digest)));
  share = join(cluster.directory, "share");
  mkdirSync(share);
  writeFileSync(join(cluster.directory, "key"), KEY);
  tsctl(`secret create key ${join(cluster.directory, "key")}`);
  tsctl(`backup-target create main --no-nightly --repository ${share} --password-secret key --cluster-keep last=1`);
});
test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.logs());
});
test.after.always(() => cluster?.remove());

function build(tag: string): TestImage {
  const { layers, description } = imageParts(release(tag, { "/data": nextContent(LAYER_BYTES) }));
  return testImage(tag, [description, ...layers], JSON.parse(description).architecture);
}

function tsctl(command: string): string {
  return cluster.control(command.split(" "));
}

/** Mounts a disk that only host1 sees. */
function smallDisk(path: string, size = "4m"): string {
  mkdirSync(path, { recursive: true });
  cluster.run("host1", ["mount", "-t", "tmpfs", "-o", `size=${size}`, "small", path]);
  return path;
}

function backUp(target = "main") {
  return cluster.outcome(["backup", "--target", target]);
}

/** Lists the data files of the state's repository, the largest first. */
function packsOf(target: string) {
  const data = join(target, "cluster/data");
  const paths = readdirSync(data, { recursive: true, encoding: "utf8" }).filter((name) => name.includes("/"));
  return paths
    .map((name) => ({ path: join(data, name), size: statSync(join(data, name)).size }))
    .sort((one, other) => other.size - one.size);
}

function storedBytes(): number {
  return packsOf(share).reduce((sum, { size }) => sum + size, 0);
}

function restore(stateDir: string, target = share, ...flags: readonly string[]) {
  const command = [DAEMON, "restore", "-d", stateDir, "--repository", target, ...flags];
  const [program, ...args] = cluster.engines.command(cluster.host("host1"), command);
  const { status, stdout, stderr } = spawnSync(program!, args, { encoding: "utf8", input: `${KEY}\n` });
  return { status, stdout: stdout.replace(/\s+/g, " "), stderr };
}

slowTest("a layer is stored once, and expires with its last backup; a lost one is a warning", (t) => {
  const first = backUp();
  t.is(first.status, 0);
  t.regex(
    first.stderr,
    /the backup lacks the image tswarm.internal\/lost:1@sha256:\w{12}: one of the image's layers is missing/,
  );
  t.notRegex(first.stderr, /does not include/);
  const firstBytes = storedBytes();
  t.true(firstBytes > 3 * LAYER_BYTES);
  t.is(backUp().status, 0);
  t.true(storedBytes() < firstBytes + LAYER_BYTES / 4);
  const [listed] = JSON.parse(tsctl("backup-target backups --format json")) as { sizeBytes: number }[];
  t.true(listed!.sizeBytes < LAYER_BYTES / 4, "the size is that of the state alone");

  tsctl("service rm extra");
  t.is(backUp().status, 0);
  t.true(storedBytes() < firstBytes - LAYER_BYTES / 2);
});

slowTest("a target that is too small for the images still gets the state", (t) => {
  const small = smallDisk(join(cluster.directory, "small"));
  tsctl(`backup-target create small --no-nightly --repository ${small} --password-secret key`);
  const { status, stderr } = backUp("small");
  t.is(status, 0, stderr);
  t.regex(oneLine(stderr), /was backed up, but without the images that were pushed to the cluster: .* is full/);
  t.regex(restore(join(cluster.directory, "without"), small).stdout, /This backup has no images\./);
  tsctl("backup-target rm --force small");
});

slowTest("a restore checks the space first, and a damaged layer does not cost the state", (t) => {
  const cramped = smallDisk(join(cluster.directory, "cramped"), "200m");
  const refused = restore(cramped);
  t.regex(refused.stderr, /^[^\n]*the images of the backup need \S+ MiB in \S+, which has room for 0 bytes[^\n]*\n$/);
  t.deepEqual([refused.status, cluster.run("host1", ["ls", cramped])], [1, ""]);

  const copy = join(cluster.directory, "damaged");
  cpSync(share, copy, { recursive: true });
  const [{ path, size }] = packsOf(copy) as [{ path: string; size: number }];
  const content = readFileSync(path);
  writeFileSync(path, content.fill(0, size >> 1, (size >> 1) + 16));
  const { status, stdout, stderr } = restore(join(cluster.directory, "spare"), copy);
  t.is(status, 0, stderr);
  t.regex(stdout, /Restored the backup .* Layers of [23] images \(tswarm.internal\/.*are missing or damaged/);
});

slowTest("a pre-start step repeats a failed pull", (t) => {
  const create = `service create --name stepped --pre-start true --image ${lost.name}`;
  t.regex(oneLine(cluster.outcome(create.split(" ")).stderr), /pre-start step 1 of 1 failed: .*push the image again/);
  t.deepEqual(
    tasks(cluster, "stepped-pre-start").map(({ currentState }) => currentState),
    ["rejected", "rejected", "rejected"],
  );
});

slowTest("after the loss of both hosts, a service and its rollback start from the backup", async (t) => {
  await cluster.powerOff("host2");
  await cluster.stopDaemon("host1");
  const stateDir = cluster.stateDir("host1");
  cluster.run("host1", ["umount", join(stateDir, IMAGE_BLOBS)]);
  cluster.leave("host1");
  rmSync(stateDir, { recursive: true });
  const { status, stdout, stderr } = restore(stateDir);
  t.is(status, 0, stderr);
  t.regex(stderr, /^Restoring images: 0 bytes of \S+ MiB$/m);
  t.regex(stdout, /Restored 2 images that services and their rollbacks need\. Layers of the image \S+\/lost:1@/);
  t.false(readdirSync(join(stateDir, IMAGE_BLOBS)).includes(blobFile(unused.top.digest)));

  await cluster.startDaemon("host1");
  await cluster.until("host2 is removed", () => cluster.outcome(["node", "rm", "--force", "host2"]).status === 0);
  tsctl("node update --availability active host1");
  const onHost1 = () => running(cluster, "web").find(({ node }) => node === "host1");
  const version = () => tsctl(`exec ${onHost1()!.id} cat /www/index.html`);
  await cluster.until("web runs", () => onHost1() !== undefined);
  t.is(version(), "app:2\n");
  tsctl("service rollback web");
  t.is(version(), "app:1\n");

  // Now the leader's node has the layers itself.
  tsctl("service rm lost");
  t.notRegex(backUp().stderr, /lacks|without the images/);
  const [newest] = JSON.parse(tsctl("backup-target backups --format json")) as { time: string }[];
  const again = restore(join(cluster.directory, "again"), share, "--at", newest!.time);
  t.regex(again.stdout, /Restored 2 images [^.]*\. $/, again.stderr);
});
