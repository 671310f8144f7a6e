/** Deploys a stack while the containers of its Compose project still run. Needs root. */

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { running, withCluster } from "./with-cluster.js";

const DATA = "/var/lib/postgresql/data";
const SERVER = "#!/bin/sh\nexec httpd -f -p 5432\n";
const FILE = `
services:
  db: { image: "postgres:15", pull_policy: never, stop_signal: SIGKILL, ports: ["5432:5432"], volumes: ["data:${DATA}"] }
  web: { image: "app:1", pull_policy: never, stop_signal: SIGKILL, ports: ["8080:5432"], volumes: ["files:/files"] }
volumes: { data: {}, files: {} }
`;

test("a container's database is never joined by a second server, its volumes are named, and its ports are refused", async (t) => {
  await withCluster(t, "sc", { hosts: ["host1", "host2"], engines: {}, timeoutMs: 120_000 }, async (cluster) => {
    const tsctl = (line: string) => cluster.outcome(line.split(" "));
    const dockerAt = (socket: string, line: string) =>
      spawnSync("docker", ["--host", `unix://${socket}`, ...line.split(" ")], { encoding: "utf8" });
    const engine = (line: string) =>
      t.like(dockerAt(cluster.engines.of("host2").socket, line), { status: 0, stderr: "" });
    const docker = (line: string) => dockerAt(localSockets(cluster.socketOf("host1")).docker, line);
    const image = { files: { "/bin/serve": SERVER }, config: { Cmd: ["serve"] } };
    await cluster.engines.load(makeImage({ tags: ["postgres:15", "app:1"], ...image }));
    const file = join(cluster.directory, "compose.yaml");
    writeFileSync(file, FILE);
    const deploy = `stack deploy --resolve-image never -c ${file} shop`;
    const up = "run --detach --network project --restart always --label com.docker.compose.project=shop";
    engine("network create project");
    engine(`${up} --name shop-db-1 -v shop_data:${DATA} postgres:15`);
    engine(`${up} --name shop-web-1 -v shop_files:/files -p 8080:5432 app:1`);

    const create = `service create --detach --no-resolve-image --name db --mount source=shop_data,target=${DATA}`;
    for (const { status, stderr } of [
      tsctl(deploy),
      tsctl(`${create} --image postgres:15`),
      docker(`${create} postgres:15`),
    ]) {
      t.regex(
        oneLine(stderr),
        /container shop-db-1 on node host2 already runs PostgreSQL .*"docker compose -p shop down"/,
      );
      t.is(status, 1);
    }
    t.is(tsctl("service ls --quiet").stdout, "");
    const taken = /port 8080\/tcp would take the connections of container shop-web-1 on node host2/;
    const web = "service create --detach --no-resolve-image --name web --replicas 0 -p 8080:80 app:1";
    t.regex(docker(web).stderr, taken);
    t.regex(oneLine(tsctl(deploy).stderr), taken);
    engine("rm --force shop-web-1");
    t.is(docker(web).status, 0);
    const run = (port: string) => docker(`run --rm --publish ${port} app:1 true`);
    await cluster.until("a container is refused beside the service", () =>
      /Bind for 127.0.0.1:8080 failed: port is already allocated; service web /.test(run("127.0.0.1:8080:80").stderr),
    );
    t.like(run("127.0.0.1:8081:80"), { status: 0 });
    t.like(run("8080:80/udp"), { status: 0 });
    tsctl("service rm web");
    t.like(run("127.0.0.1:8080:80"), { status: 0 });
    engine(`${up} --name shop-web-1 -v shop_files:/files app:1`);

    engine("stop -t 0 shop-db-1");
    const { status, stderr } = tsctl(`${deploy} --strict`);
    t.regex(stderr, /shop-db-1 on node host2 is stopped, but when the Docker Engine restarts, it will start/);
    t.regex(stderr, /shop-web-1 on node host2 does not belong to a service, and can also write to volume shop_files/);
    t.is(status, 1);
    engine("rm --force shop-db-1 shop-web-1");
    cluster.control(`${deploy} --strict`.split(" "));

    // Scaling is not refused, so the node has to hold the task back, whether that is a container or a process.
    const program = join(cluster.directory, "postgres");
    writeFileSync(program, "#!/bin/sh\nexec sleep 1000000\n", { mode: 0o755 });
    tsctl("service scale shop_db=0");
    tsctl(`service create --name plain --replicas 0 --mount source=shop_data,target=/mnt -- ${program} -D /mnt`);
    for (const name of ["shop_db", "plain"]) {
      engine(`${up} --name shop-db-1 -v shop_data:${DATA} postgres:15`);
      t.is(tsctl(`service scale --detach ${name}=1`).status, 0);
      await cluster.until("why names the container", () => tsctl(`why ${name}`).stdout.includes("shop-db-1"));
      t.deepEqual(running(cluster, name), []);
      engine("rm --force shop-db-1");
      await cluster.until("the server starts", () => running(cluster, name).length === 1);
      tsctl(`service scale ${name}=0`);
    }
  });
});
