/** A takeover keeps its way back while it watches the tasks. docker-tools/takeover has the real Compose. Needs root. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { type Running, start } from "../cli/run.js";
import { sharedCluster } from "../cluster/shared-cluster.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { IS_SOAK } from "../soak.js";

const withCluster = sharedCluster("tw", { hosts: ["host1"], engines: {}, timeoutMs: 180_000 });

/** Starts a container as Compose does, and writes a file whose tasks run the script. */
async function composeProject(t: ExecutionContext, cluster: Cluster, name: string, script: string) {
  await cluster.engines.load(makeImage({ tags: ["app:1"] }));
  const user = new DockerCliUser(t, cluster.engines.clientEnvironment("host1"));
  const labels = [`project=${name}`, "service=web", "oneoff=False", "config-hash=1", "container-number=1"];
  const flags = labels.map((label) => `--label com.docker.compose.${label}`).join(" ");
  await user.docker(`run -d --name ${name} --network none --stop-signal KILL ${flags} app:1 sleep 1000`);
  const web = {
    image: "app:1",
    command: ["sh", "-c", `httpd -p 80; ${script}`],
    deploy: { restart_policy: { condition: "none" } },
    ports: ["8080:80"],
    stop_signal: "SIGKILL",
  };
  const file = join(cluster.directory, "compose.yaml");
  writeFileSync(file, JSON.stringify({ name, services: { web } }));
  return { user, file };
}

/** Takes a container over with tasks that run the script. @returns what tsctl has said, once the container is back */
async function undoneTakeover(
  t: ExecutionContext,
  cluster: Cluster,
  name: string,
  script: string,
  meanwhile?: (up: Running) => Promise<void>,
): Promise<string> {
  const { user, file } = await composeProject(t, cluster, name, script);
  const up = start(["-s", cluster.socket, "up", "--take-over", "-f", file]);
  await meanwhile?.(up);
  const { status, stderr } = await up.outcome;
  t.log(stderr);
  t.is(status, meanwhile ? 130 : 1);
  t.notRegex(stderr, /has converged|remove the old containers/);
  t.is(await user.docker(`inspect -f {{.State.Running}} ${name}`), "true");
  t.is(cluster.control(["service", "ls", "-q"]), "");
  return stderr;
}

test.serial("a program that crashes three seconds after a takeover gives way to its container", (t) =>
  withCluster(t, async (cluster) => {
    t.regex(oneLine(await undoneTakeover(t, cluster, "crash", "sleep 3; exit 1")), /non-zero exit.*as they were/);
  }),
);

test.serial("Ctrl-C restores the container while the tasks are watched", (t) =>
  withCluster(t, async (cluster) => {
    await undoneTakeover(t, cluster, "stop", "sleep 1000", (up) =>
      up.untilError("watching the tasks for 15 s").then(() => up.signal("SIGINT")),
    );
  }),
);

// Compose 5.6 and later do not see the placeholder, and start the old container as `docker start` does.
test.serial("the old container cannot start while its service is deployed", (t) =>
  withCluster(t, async (cluster) => {
    const { user, file } = await composeProject(t, cluster, "shop", "sleep 1000");
    const { status, stderr } = await start(["-s", cluster.socket, "up", "--take-over", "--verify", "0s", "-f", file])
      .outcome;
    t.is(status, 0, stderr);
    const networks = "inspect -f {{.NetworkSettings.Networks}} shop";
    await user.until(networks, /tswarm/);
    for (const verb of ["start", "restart", "start"]) await user.fails(`${verb} shop`, /use-tsctl-or-run-tsctl-down/);
    cluster.control(["down", "-f", file]);
    await user.until(networks, /^map\[none:\w+\]$/m);
    await user.docker("start shop");
    t.is(await user.docker("inspect -f {{.State.Running}} shop"), "true");
    await user.docker("rm -f shop");
  }),
);

if (IS_SOAK) {
  test.serial("a server that exits with status 0 gives way to its container", (t) =>
    withCluster(t, async (cluster) => {
      t.regex(await undoneTakeover(t, cluster, "done", "sleep 3"), /has completed.*as they were/);
    }),
  );
}
