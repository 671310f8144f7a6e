/** Tests that docker clients of any version change only what they are asked to. */
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { dockerToolsEnvironment } from "../../scripts/fabric/docker-tools.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { IMAGE } from "../engine-api/comparison/comparison.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

const MOST = "9223372036854775807";

test("a forced init, swap limits and 64-bit integers with an old and a new client", async (t) => {
  const cluster = Cluster.prepare({ tag: `cv${process.pid % 10_000}`, hosts: ["host1"], engines: {} });
  t.teardown(() => cluster.remove());
  await cluster.engines.start(cluster.hosts);
  await cluster.engines.load(makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "3600"], StopSignal: "SIGKILL" } }));
  await cluster.startWaiting("host1");
  const env = dockerToolsEnvironment(localSockets(cluster.socket).docker, join(cluster.directory, "home"));
  const user = new DockerCliUser(t, env);
  const old = new DockerCliUser(t, { ...env, PATH: process.env.PATH });

  await user.docker("swarm init --force-new-cluster --task-history-limit 7");
  t.regex(await user.docker("swarm init --force-new-cluster --autolock --availability pause"), /SWMKEY-1-/);
  const settings = "{{.Orchestration.TaskHistoryRetentionLimit}}:{{.EncryptionConfig.AutoLockManagers}}";
  t.is(await user.docker("info --format", { rest: [`{{with .Swarm.Cluster.Spec}}${settings}{{end}}`] }), "7:true");
  await user.fails(
    "swarm init --force-new-cluster --data-path-port 4790",
    "--force-new-cluster cannot change --data-path-port, which stays 4789: omit the flag",
  );
  const engineVersion = await user.docker("version --format {{.Server.Version}}");
  t.is(await user.docker("node ls --format {{.Availability}}:{{.EngineVersion}}"), `Pause:${engineVersion}`);
  await user.docker("node update --availability active host1");

  const mounts = ["/b", "/a"].flatMap((target) => ["--mount", `type=tmpfs,target=${target}`]);
  const limits = ["--limit-memory", "32M", "--memory-swap", "16M", "--oom-score-adj", "5"];
  cluster.control(["service", "create", "--name", "web", "--image", IMAGE, ...limits, ...mounts]);
  const tasks = () => user.docker("service ps -q --filter desired-state=running web");
  const task = await tasks();
  for (const [at, client] of [old, user].entries()) {
    await client.docker("service scale --detach web=1");
    await client.docker(`service update --label-add by=${at} web`);
    t.is(await tasks(), task);
  }
  const kept = "{{.Spec.TaskTemplate.Resources.SwapBytes}}:{{.Spec.TaskTemplate.ContainerSpec.OomScoreAdj}}";
  t.is(await user.docker(`service inspect --format ${kept} web`), "16777216:5");

  await user.docker(`service update --ulimit-add fsize=${MOST} web`);
  t.regex(await user.docker("service inspect web"), new RegExp(`"Hard": ${MOST},`));
  await user.docker("network create --driver overlay --attachable shop");
  await user.docker(`run --detach --name desk --network shop --ulimit fsize=${MOST} ${IMAGE}`);
  t.regex(await user.docker("inspect desk"), new RegExp(`"Hard": ${MOST},`));
});
