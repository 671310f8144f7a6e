/** Tests a Compose project whose service is on the project's own network and on an external overlay, as behind a proxy. Needs root. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { dockerToolsEnvironment } from "../../scripts/fabric/docker-tools.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

const SERVE = "hostname >/name; exec httpd -f -p 80 -h /";
const HEALTH = "healthcheck: { test: wget -qO- localhost/name, interval: 1s, retries: 30 }";
/** `app` ends at once unless both names resolve in its first command. */
const PROJECT = `
name: site
services:
  db:
    image: base:1
    hostname: db
    command: [sh, -c, "${SERVE}"]
    networks: [backend]
    ${HEALTH}
  app:
    image: base:1
    hostname: app
    command: [sh, -ec, "wget -qO- http://db/name http://proxy/name; ${SERVE}"]
    depends_on: { db: { condition: service_healthy } }
    networks: [default, backend, edge]
    ports: ["8081:80"]
    ${HEALTH}
  static:
    image: base:1
    hostname: static
    command: [sh, -c, "${SERVE}"]
    networks: [edge]
    ports: ["8082:80"]
    ${HEALTH}
  sidecar:
    image: base:1
    command: sleep 1000000
    network_mode: service:app
networks:
  backend: { internal: true }
  edge: { external: true }
`;

let cluster: Cluster;

function userOf(t: ExecutionContext, host: string): DockerCliUser {
  t.timeout(300_000);
  const socket = localSockets(cluster.socketOf(host)).docker;
  return new DockerCliUser(t, dockerToolsEnvironment(socket, join(cluster.directory, "home")));
}

test.before(async (t) => {
  t.timeout(180_000);
  cluster = await Cluster.start({ tag: `tc${process.pid % 10_000}`, hosts: ["host1", "host2"], engines: {} });
  await cluster.engines.load(makeImage({ tags: ["base:1"], config: { StopSignal: "SIGKILL" } }));
  mkdirSync(join(cluster.directory, "site"));
  writeFileSync(join(cluster.directory, "site/compose.yml"), PROJECT);
  const user = userOf(t, "host1");
  await user.docker("network create -d overlay --attachable edge");
  const settings = "--network edge --hostname proxy --constraint node.role==manager --no-resolve-image";
  await user.docker(`service create --quiet --name proxy ${settings} base:1`, { rest: ["sh", "-c", SERVE] });
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster?.logs());
});

test.after.always(() => cluster?.remove());

for (const [host, role] of [
  ["host1", "manager"],
  ["host2", "worker"],
] as const) {
  test.serial(`on a ${role}, the project starts, is left alone, is recreated and is removed`, async (t) => {
    const manager = userOf(t, "host1");
    const user = userOf(t, host);
    const compose = `compose --project-directory ${cluster.directory}/site`;
    const proxy = await manager.docker("ps -q --filter name=proxy.");
    const checkNetworks = async () => {
      t.is(await manager.docker(`exec ${proxy} wget -qO- http://app/name http://site-static-1/name`), "app\nstatic");
      t.is(await user.docker(`${compose} exec -T sidecar wget -qO- http://db/name http://proxy/name`), "db\nproxy");
      const urls = [8081, 8082].map((port) => `http://${cluster.host(host).address}:${port}/name`);
      t.is(cluster.run(host === "host1" ? "host2" : "host1", ["curl", "-s", "-m", "10", ...urls]), "app\nstatic\n");
    };
    await user.docker(`${compose} up --wait`);
    await checkNetworks();
    const ids = await user.docker(`${compose} ps -q`);
    await user.docker(`${compose} up --wait`);
    t.is(await user.docker(`${compose} ps -q`), ids);
    await user.docker(`${compose} up --wait --force-recreate`);
    await checkNetworks();
    await user.docker(`${compose} down`);
    t.is(await user.docker("ps -aq --filter name=site"), "");
  });
}
