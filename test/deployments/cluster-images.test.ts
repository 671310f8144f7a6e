/** Tests the images that the cluster keeps, with three managers, a worker that joins later, and real engines. The tests build on each other. */
import { existsSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { imageParts } from "../../scripts/fabric/image.js";
import { IMAGE_BLOBS } from "../../src/agent/images/cluster-images.js";
import { ClusterImagesService } from "../../src/api/generated/tswarm/v1/cluster_images.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { seededContent } from "../chance.js";
import { Pusher, type TestImage, testImage } from "../manager/cluster-images/pusher.js";
import { QUICK } from "./image-user.js";
import { release } from "./registry-bed.js";

const nextContent = seededContent();
const MANAGERS = ["host1", "host2", "host3"];
const HOSTS = [...MANAGERS, "host4"];
const TSCTL = resolve(import.meta.dirname, "../../src/cli/main.js");
const LARGE_BYTES = 200 << 20;
const APP = "tswarm.internal/app";

let cluster: Cluster;
/** It calls a manager that does not lead at first. */
let user: Pusher;
const v1 = build("app:latest", "v1");
const v2 = build("app:latest", "v2");
const other = build("other:1", "v3");

test.before(async (t) => {
  t.timeout(1_200_000);
  const tag = `ci${process.pid % 10_000}`;
  cluster = await Cluster.start({ tag, hosts: HOSTS, managers: MANAGERS, engines: {}, timeoutMs: 180_000 });
  user = new Pusher(openChannel(grpcTarget(cluster.socketOf("host2")), skipVerifyCredentials()));
});
test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.logs());
});
test.after.always(async () => {
  user?.client.close();
  await cluster?.remove();
});

function build(tag: string, version: string, files = {}): TestImage {
  const { layers, description } = imageParts(release(version, files));
  return testImage(tag, [description, ...layers], JSON.parse(description).architecture);
}

function tsctl(command: string, host = "host1"): string {
  return cluster.run(host, [process.execPath, TSCTL, "-s", cluster.socketOf(host), ...command.split(" ")]);
}

function docker(host: string, socket: string, command: string): string {
  return cluster.run(host, ["docker", "--host", `unix://${socket}`, ...command.split(" ")]).trim();
}

/** Waits until the one container of a service on a host prints the version. */
function untilRuns(host: string, service: string, version: string): Promise<void> {
  const { socket } = cluster.engines.of(host);
  return cluster.until(`${service} runs ${version} on ${host}`, () => {
    const id = docker(host, socket, `ps -q --filter label=com.docker.swarm.service.name=${service}`);
    return /^\w+$/.test(id) && docker(host, socket, `logs ${id}`) === version;
  });
}

function hostsWith({ top }: TestImage): string {
  const file = `${top.digest.slice("sha256:".length)}.gz`;
  return HOSTS.filter((host) => existsSync(join(cluster.stateDir(host), IMAGE_BLOBS, file))).join(" ");
}

function untilOn(image: TestImage, hosts: string): Promise<void> {
  return cluster.until(`${image.pinned} is on "${hosts}"`, () => hostsWith(image) === hosts);
}

test.serial("a node that joins later gets the image of its task, and no other", async (t) => {
  const id = cluster.nodeId("host4");
  tsctl("leave", "host4");
  tsctl(`node rm --force ${id}`);
  for (const image of [v1, other]) await user.push(image);
  docker("host1", localSockets(cluster.socket).docker, `service create -d --name web --mode global ${QUICK} ${APP}`);
  t.true(tsctl("service inspect --format json web").includes(v1.pinned), "docker has resolved the name");
  for (const host of MANAGERS) await untilRuns(host, "web", "v1");

  const [, address, , token] = await cluster.joinFlags("host1", "worker");
  tsctl(`join --token-file ${token} ${address}`, "host4");
  await untilRuns("host4", "web", "v1");
  await untilOn(v1, "host1 host2 host3");
  const program = [process.execPath, resolve(import.meta.dirname, "read-as-node.js"), cluster.stateDir("host4")];
  const read = ({ top }: TestImage) =>
    cluster.run("host4", [...program, cluster.remoteAddress("host2"), JSON.stringify(top)]);
  t.is(read(v1), `${v1.top.sizeBytes} bytes`);
  t.is(
    read(other),
    "cannot download the image layer from the cluster; either the image was removed, or no task on this node uses it",
  );
});

test.serial("a large image causes no election, and no node counts as down", async (t) => {
  const nodeEvents = () => tsctl("events --since 1h --until 0s --filter type=node");
  const large = build("large:1", "v4", { "/data": nextContent(LARGE_BYTES) });
  const before = nodeEvents();
  const startMs = Date.now();
  t.is(await user.push(large), 2);
  t.log(`pushed in ${Date.now() - startMs} ms`);
  tsctl(`service create -d --name large --constraint node.hostname==host4 --image ${large.name}`);
  await untilRuns("host4", "large", "v4");
  await untilOn(large, "host1 host2 host3");
  t.log(`runs and has three copies after ${Date.now() - startMs} ms`);
  t.is(nodeEvents(), before);

  tsctl("service rm large");
  await user.call(ClusterImagesService.remove, large);
  await untilOn(large, "");
  t.is(hostsWith(v1), "host1 host2 host3");
});

test.serial("a lost holder is replaced, and a rollback finds its image", async (t) => {
  t.is(await user.push(v2), 2);
  tsctl(`service update -d --image ${APP} web`);
  for (const host of HOSTS) await untilRuns(host, "web", "v2");
  await untilOn(v2, "host1 host2 host3");
  await cluster.powerOff("host3");
  await cluster.until("why names the missing copy", () =>
    /the image of web has fewer than 3 copies/.test(tsctl("why web")),
  );
  t.log(tsctl("why"));
  tsctl("node demote host3");
  await cluster.until("host3 is removed", () => tsctl("node rm --force host3") !== "");
  for (const image of [v1, v2, other]) await untilOn(image, HOSTS.join(" "));

  const { socket } = cluster.engines.of("host2");
  const id = `tswarm.internal/app:${v1.digest.replace(":", "-")}`;
  docker("host2", socket, "container prune -f");
  await cluster.until("the engine lacks the image", () => docker("host2", socket, `image rm -f ${id}`) !== undefined);
  tsctl("service rollback -d web");
  await untilRuns("host2", "web", "v1");
});

test.serial("a backup says that it lacks the images, and pushing again repairs their loss", async (t) => {
  const backup = tsctl(`backup ${join(cluster.directory, "state.backup")}`);
  t.regex(
    backup,
    /The backup does not include the 3 pushed images; push the images again after a restore, or include them by backing up with --target\./,
  );
  await cluster.until("all copies are gone", async () => {
    for (const host of HOSTS) rmSync(join(cluster.stateDir(host), IMAGE_BLOBS), { recursive: true, force: true });
    return (await user.find(v1))?.isLost === true;
  });
  t.regex(tsctl("why web"), /the image of web is not available to new tasks/);
  t.log(tsctl("why web"));
  t.is(await user.push(v1), 3);
  await untilOn(v1, "host1 host2 host4");
  t.notRegex(tsctl("why web"), /the image of web/);
});
