/** What tools on Docker's socket and the real `docker compose` see of a project's tasks, on two nodes. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { expectStatus } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { temporaryDirectory } from "../temporary-directory.js";

const withCluster = sharedCluster("un", {
  hosts: ["host1", "host2"],
  engines: {},
  daemonArguments: ["--allow", "devices"],
  timeoutMs: 300_000,
});

const IMAGE = "127.0.0.1:1/neighbour:1";
const FILE = `
name: shop
x-idle: &idle
  image: "${IMAGE}"
  command: sh -c "trap 'echo reloaded' HUP; while :; do sleep 1000 & wait; done"
  stop_signal: SIGKILL
services:
  watcher: { <<: *idle, volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"] }
  web: { <<: *idle, container_name: front, ports: ["8080:80"], expose: [9000], volumes: [/data] }
  db: { <<: *idle, devices: ["/dev/full:/dev/stick"] }
`;

test.serial("a project runs beside its watcher, which sees it as under Compose", async (t) => {
  await withCluster(t, async (cluster) => {
    await cluster.engines.load(makeImage({ tags: [IMAGE] }));
    const file = join(temporaryDirectory(t), "compose.yaml");
    writeFileSync(file, FILE);
    const tsctl = (words: string) => expectStatus(t, cluster.socket, words.split(" "));
    const env = cluster.engines.clientEnvironment("host1");
    mkdirSync(env.DOCKER_CONFIG!, { recursive: true });
    const plugins = { cliPluginsExtraDirs: [join(BUILD, "compose")] };
    writeFileSync(join(env.DOCKER_CONFIG!, "config.json"), JSON.stringify(plugins));
    const DOCKER_HOST = `unix://${join(dirname(cluster.nodeSocketOf("host1")), "docker.sock")}`;
    const user = new DockerCliUser(t, { ...env, DOCKER_HOST });

    t.regex(await tsctl(`up -f ${file}`), /shop runs on node host1: watcher sees only its own node/);
    const members = "ps -q --filter label=com.docker.compose.project=shop";
    const ids = await user.docker(members);
    t.is(ids.split("\n").length, 3);
    t.regex(await tsctl("node inspect host2"), /tswarm\.devices=.*\bfull\b/);

    for (const name of ["front", "^/front$", "shop_web"])
      t.is(await user.docker(`ps --filter name=${name} --format {{.Names}}`), "front");
    const [{ Name, Config, NetworkSettings }] = JSON.parse(await user.docker("inspect front"));
    t.deepEqual(
      [
        Name,
        Config.Labels["com.docker.compose.service"],
        ...[NetworkSettings.Ports, NetworkSettings.Networks].map(Object.keys),
      ],
      ["/front", "web", ["80/tcp", "9000/tcp"], ["shop_default"]],
    );
    t.is(await user.docker(`inspect --format {{.Name}} ${Config.Hostname}`), "/front");
    t.is(await user.docker("exec front echo inside"), "inside");
    await user.docker("kill --signal HUP front");
    await user.until("logs front", /reloaded/);
    // A container that really has the name comes first, and is the one that can be removed by it.
    const own = await user.docker(`run -d --name front --network none ${IMAGE} sleep 1000`);
    t.is(await user.docker("inspect --format {{.Id}} front"), own);
    await user.docker("rm -f front");

    for (const socket of [user, new DockerCliUser(t, env)])
      await socket.docker(`compose -f ${file} down --remove-orphans`);
    t.is(await user.docker(members), ids);
    t.regex(await tsctl(`up -f ${file}`), /nothing to change/);
  });
});
