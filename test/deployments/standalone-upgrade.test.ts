/** Standalone containers of the previous release go through an upgrade of their node, and then through its departure from the cluster. */
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { releasedBuild } from "../cluster/released-build.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

const HOSTS = ["host1", "host2"];
const IMAGE = "attached:1";
const SERVER = { rest: ["sh", "-c", "hostname >/name; exec httpd -f -p 80 -h /"] };
const LIMIT_MS = 600_000;

let cluster: Cluster;

function userOf(t: ExecutionContext, socket: string): DockerCliUser {
  t.timeout(LIMIT_MS);
  return new DockerCliUser(t, { PATH: process.env.PATH, DOCKER_HOST: `unix://${socket}` });
}

const usersOf = (t: ExecutionContext) =>
  HOSTS.map((host) => userOf(t, localSockets(cluster.socketOf(host)).docker)) as [DockerCliUser, DockerCliUser];
const fetchPort = (port: number) =>
  cluster.run("host1", ["curl", "-s", "-m", "10", `http://${cluster.host("host2").address}:${port}/name`]).trim();

test.before(async (t) => {
  t.timeout(LIMIT_MS);
  cluster = await Cluster.start({
    tag: `su${process.pid % 10_000}`,
    hosts: HOSTS,
    engines: {},
    build: releasedBuild(),
  });
  await cluster.engines.load(makeImage({ tags: [IMAGE], config: { StopSignal: "SIGKILL" } }));
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster?.logs());
});

test.after.always(() => cluster?.remove());

test.serial(
  "running containers keep their processes, interfaces and ports, under a manager of the release",
  async (t) => {
    const [one, two] = usersOf(t);
    for (const name of ["shop", "stock"]) await one.docker(`network create -d overlay --attachable ${name}`);
    await one.docker(`run -d --name peer --hostname peer --network shop ${IMAGE}`, SERVER);
    for (const [name, port] of [
      ["first", 8081],
      ["second", 8082],
      ["third", 8083],
    ]) {
      await two.docker(`create --name ${name} --hostname ${name} --network shop -p ${port}:80 ${IMAGE}`, SERVER);
      await two.docker(`network connect stock ${name}`);
      await two.docker(`start ${name}`);
    }
    const state = async () => [
      await two.docker("inspect -f {{.State.Pid}} first"),
      await two.docker("exec first ip -o address"),
    ];
    const before = await state();
    await cluster.install("host2");
    await cluster.untilReady();
    await two.until("ps --filter name=first --format {{.Networks}}", /shop/);
    t.is(await two.docker("exec first wget -qO- http://peer/name"), "peer");
    t.is(await one.docker("exec peer wget -qO- http://first/name"), "first");
    t.is(fetchPort(8081), "first");
    t.deepEqual(await state(), before);
  },
);

test.serial("they are connected, disconnected, restarted and replaced", async (t) => {
  const [one, two] = usersOf(t);
  await two.docker("network create app");
  await two.docker(`run -d --name db --hostname db --network app ${IMAGE}`, SERVER);
  await two.docker("network disconnect stock first");
  await two.docker("network connect app first");
  t.is(await two.docker("exec first wget -qO- http://peer/name http://db/name"), "peer\ndb");
  await two.docker("restart second");
  await one.until("exec peer wget -qO- http://second/name", /^second$/m);
  await two.docker("rm -f third");
  await two.docker(`run -d --name fourth --hostname fourth --network shop -p 8083:80 ${IMAGE}`, SERVER);
  await one.until("exec peer wget -qO- http://fourth/name", /^fourth$/m);
  t.deepEqual([8081, 8082, 8083].map(fetchPort), ["first", "second", "fourth"]);
});

test.serial(
  "a node that leaves gives containers back to their engine, and keeps the runtime that they need",
  async (t) => {
    const [, two] = usersOf(t);
    const engine = cluster.engines.of("host2");
    const direct = userOf(t, engine.socket);
    await two.docker(`run -d --name plain ${IMAGE}`, SERVER);
    const resolvConf = await two.docker("exec plain cat /etc/resolv.conf");
    for (const name of ["plain", "db"]) await two.docker(`network connect shop ${name}`);
    await two.docker("network disconnect shop db");
    await two.docker("swarm leave");
    t.is(await direct.docker("exec plain cat /etc/resolv.conf"), resolvConf);
    t.is(await direct.docker("exec first wget -qO- http://db/name"), "db");
    await direct.docker("restart db");
    const removal = [
      ...[join(BUILD, "src/daemon/main.js"), "engine-setup", "--remove", "--state-dir", cluster.stateDir("host2")],
      ...["--config-file", engine.configFile, "--pid-file", engine.pidFile],
    ];
    const { status, stderr } = spawnSync(process.execPath, removal, { encoding: "utf8" });
    t.regex(stderr, /the runtime tswarm is in use by container \w{12} and 4 more/);
    t.is(status, 1);
    await direct.docker("rm -f first second fourth db plain");
    t.regex(execFileSync(process.execPath, removal, { encoding: "utf8" }), /removed the runtime tswarm/);
  },
);
