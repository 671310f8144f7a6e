/** Tests the history through the real docker CLI, on a node with an engine. Needs root. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { running, withCluster } from "../cluster/with-cluster.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

const PORT = 2376;
const IMAGE = "app:1";
const PAST = "events --since 1h --until 0s";
const SETTING = {
  hosts: ["host1"],
  engines: {},
  daemonArguments: ["--docker-api-addr", `0.0.0.0:${PORT}`, "--image-gc-high-threshold", "100"],
};

test("docker shows past events with their authors, and a rollback runs the build of its revision", async (t) => {
  await withCluster(t, "dh", SETTING, async (cluster) => {
    const socket = localSockets(cluster.socket).docker;
    const env = { PATH: process.env.PATH, DOCKER_HOST: `unix://${socket}`, DOCKER_CONFIG: cluster.directory };
    const user = new DockerCliUser(t, env);
    const build = (version: string) => {
      const config = { Cmd: ["sh", "-c", `echo ${version}; exec sleep 1000000`], StopSignal: "SIGKILL" };
      return cluster.engines.of("host1").load(makeImage({ tags: [IMAGE], config }));
    };
    const untilPrints = (version: string) =>
      cluster.until(`${version} runs`, () =>
        running(cluster, "web").some(({ id }) => cluster.control(["service", "logs", "--raw", id]) === `${version}\n`),
      );

    await build("v1");
    await user.docker(`service create --detach --no-resolve-image --name web --env PASSWORD=hunter2 ${IMAGE}`);
    await untilPrints("v1");
    // docker cuts the present time to whole seconds, so the newest events appear a little later.
    await user.until(PAST, /service create \w{25} \(author=\S+ on host1, .*name=web\)/);
    await user.until(PAST, /container start /);
    t.notRegex(await user.docker(PAST), /^\S+ task /m);
    await user.until(`${PAST} --filter type=service`, /^(?:\S+ service .*\n)+$/);
    await user.fails("events --since 1m --until 1h", /cannot be after/);

    const certificate = join(cluster.directory, "anna.pem");
    cluster.control(["cluster", "client-certificate", "--output", certificate, "anna"]);
    const tls = ["--tlsverify", "--tlscacert", join(cluster.stateDir("host1"), "docker-api.pem")];
    tls.push("--tlscert", certificate, "--tlskey", certificate);
    const remote = ["docker", "--host", `tcp://${cluster.hosts[0]!.address}:${PORT}`, ...tls];
    cluster.run("host1", [...remote, "network", "create", "--driver", "overlay", "shop"]);
    await user.until(`${PAST} --filter author=anna`, /^\S+ network create \w{25} \(author=certificate anna, .*\n$/);

    // The task runs the host's curl, since the image has no client for unix sockets.
    const mounts = ["/usr", "/lib", "/lib64"]
      .filter((path) => existsSync(path))
      .flatMap((path) => ["--mount", `type=bind,source=${path},target=${path},readonly`]);
    mounts.push("--mount", "type=bind,source=/var/run/docker.sock,target=/socket");
    const remove = ["/usr/bin/curl", "--unix-socket", "/socket", "--request", "DELETE", "http://docker/networks/shop"];
    const create = `service create --detach --no-resolve-image --name janitor --restart-condition none ${mounts.join(" ")}`;
    await user.docker(`${create} ${IMAGE}`, { rest: remove });
    await user.until(PAST, /network remove \w{25} \(author=task janitor\.1\.\w{25}, /);
    t.notRegex(await user.docker(PAST), /hunter2/);

    for (const version of ["v2", "v3"]) {
      await build(version);
      cluster.control(["service", "update", "-d", "--image", IMAGE, "web"]);
      await untilPrints(version);
    }
    cluster.control(["service", "rollback", "-d", "--to", "1", "web"]);
    await untilPrints("v1");
  });
});
