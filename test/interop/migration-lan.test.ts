/** Moves swarms with a macvlan network to tswarm and back. The task has the only address of its range, which the other host asks. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { execa } from "execa";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { withHosts } from "./with-hosts.js";

const engines = { "dns-search": ["office.corp"] };
const SERVER = {
  tags: ["server:1"],
  files: { "/www/index.html": "served\n" },
  config: { Cmd: ["httpd", "-f", "-h", "/www"], StopSignal: "SIGKILL" },
};

/** Runs a service on the host, and returns a function that makes a move and waits for the service. */
async function prepare(t: ExecutionContext, cluster: Cluster, swarm: DockerSwarm, host: string, client: string) {
  const inLan = (last: number) => cluster.host(host).address.replace(/\d+$/, String(last));
  const docker = (at: string, line: string) => swarm.docker(at, line.split(" "));
  const get = () => cluster.run(client, ["sh", "-c", `curl -s --max-time 2 ${inLan(200)} || :`]).trim();
  const answers = () => cluster.until("the task answers in the LAN", () => get() === "served");
  await cluster.engines.load(makeImage(SERVER));
  const range = `--subnet ${inLan(0)}/24 --gateway ${inLan(1)} --ip-range ${inLan(200)}/32`;
  await docker(host, `network create --config-only ${range} -o parent=eth0 wired`);
  // Docker 28 requires a configuration of that name on the manager too.
  if (host !== "m") await docker("m", "network create --config-only wired");
  await docker("m", "network create -d macvlan --scope swarm --config-from wired lan");
  const flags = `--detach --no-resolve-image --network lan --constraint node.hostname==${host}`;
  await docker("m", `service create --name hub ${flags} server:1`);
  await answers();
  for (const one of new Set(["m", host])) await cluster.startWaiting(one);
  const isRegistered = async () => /tswarm/.test(await docker(host, "info --format {{.Runtimes}}"));
  await cluster.until("the engine has reloaded", isRegistered);
  return async (at: string, line: string) => {
    const words = [process.execPath, join(BUILD, "src/cli/main.js"), "-s", cluster.socketOf(at), ...line.split(" ")];
    const [program, ...args] = cluster.engines.command(cluster.host(at), [...words, "--yes"]);
    const env = cluster.engines.clientEnvironment(at);
    const { exitCode, all } = await execa(program!, args, { env, reject: false, all: true, stdin: "ignore" });
    t.is(exitCode, 0, all);
    await answers();
    const container = (await docker(host, "ps --quiet --filter name=hub.")).trim();
    t.regex(await docker(host, `exec ${container} cat /etc/resolv.conf`), /^search office\.corp$/m);
  };
}

test.serial("an only host takes its macvlan network along, and back", (t) =>
  withHosts(t, "ml", { hosts: ["m", "x"], engines }, async (cluster, swarm) => {
    await swarm.init("m");
    const move = await prepare(t, cluster, swarm, "m", "x");
    await move("m", "migrate host");
    await move("m", "migrate back");
  }),
);

test.serial("a worker does so under Docker's leader", (t) =>
  withHosts(t, "mw", { hosts: ["m", "w"], engines }, async (cluster, swarm) => {
    await swarm.init("m");
    await swarm.join("w", "m", await swarm.token("m", "worker"));
    const move = await prepare(t, cluster, swarm, "w", "m");
    const token = join(cluster.directory, "token");
    writeFileSync(token, await swarm.token("m", "manager"));
    await move("w", `migrate host --token-file ${token}`);
    await move("w", `migrate back --token-file ${token}`);
  }),
);
