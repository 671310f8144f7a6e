/** Tasks of a node whose Docker Engine is down. From Docker 24 on, an engine that stops tells nobody how they ended. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { askEngine } from "../../../scripts/fabric/engine-api.js";
import { IS_SOAK } from "../../soak.js";
import { running, tasks } from "../with-cluster.js";
import { cluster, eventually, HOSTS, part, tsctl } from "./shared-cluster.js";

const { test } = part("stopped engine");
const CONTAINER = { image: "plain:1", pull_policy: "never", stop_grace_period: "1s" };
const QUICK = { restart_policy: { delay: "100ms" } };
const IDLE = { ...CONTAINER, command: ["sleep", "1000000"], deploy: QUICK };

function server(port: number): object {
  return {
    ...CONTAINER,
    command: ["sh", "-c", "hostname >/www/index.html; exec httpd -f -h /www"],
    hostname: "{{.Node.Hostname}}",
    ports: [`${port}:80`],
    deploy: { ...QUICK, labels: { "tswarm.at-most-one": "true" } },
  };
}

/** Starts services on host2, which may then move to any node. */
async function deploy(stack: string, services: Readonly<Record<string, object>>): Promise<void> {
  const file = join(cluster.directory, `${stack}.json`);
  const others = HOSTS.filter((host) => host !== "host2");
  writeFileSync(file, JSON.stringify({ services }));
  for (const host of others) tsctl("node update --availability pause", host);
  tsctl("stack deploy --detach --resolve-image never -c", file, stack);
  for (const name of Object.keys(services))
    await eventually(`${name} runs`, () => nodeOf(`${stack}_${name}`) === "host2");
  for (const host of others) tsctl("node update --availability active", host);
}

function nodeOf(service: string): string | undefined {
  return running(cluster, service)[0]?.node;
}

function untilMoved(service: string): Promise<void> {
  return eventually(`${service} runs on another node`, () => (nodeOf(service) ?? "host2") !== "host2");
}

/** Waits until four requests in a row through each host are answered by the task on a node. */
function untilServed(port: number, node: string | undefined): Promise<void> {
  const urls = HOSTS.map((host) => `"${cluster.host(host).address}:${port}/?[1-4]"`).join(" ");
  const ask = () => cluster.run("internet", ["sh", "-c", `curl -s --fail-early --max-time 5 ${urls} || :`]);
  return eventually(`only ${node} answers`, () => ask() === `${node}\n`.repeat(4 * HOSTS.length));
}

test("its tasks fail over, and why names what cannot", async (t) => {
  const engine = cluster.engines.of("host2");
  const bound = { ...IDLE, deploy: { placement: { constraints: ["node.hostname==host2"] } } };
  await deploy("stop", { web: server(8081), bound });
  await engine.stop();
  t.teardown(() => engine.restart());
  await untilMoved("stop_web");
  await untilServed(8081, nodeOf("stop_web"));
  t.true(tasks(cluster, "stop_web").some(({ error }) => error.includes("the Docker Engine stopped and ended")));
  await eventually("the bound task has failed", () => nodeOf("stop_bound") === undefined);
  t.regex(tsctl("why stop_bound").replace(/\s+/g, " "), /0 of 1 .*Docker Engine/);
  tsctl("service rm stop_web stop_bound");
});

test("a task that outlives it serves until its process ends, and then takes its sidecar along", async (t) => {
  const engine = cluster.engines.of("host2");
  await deploy("kill", { web: server(8082), side: { ...IDLE, network_mode: "service:web" } });
  const pidOf = async (service: string): Promise<number> => {
    const path = `/containers/${service}.1.${running(cluster, service)[0]!.id}/json`;
    return (JSON.parse(await askEngine(engine.socket, "GET", path)) as { State: { Pid: number } }).State.Pid;
  };
  const [web, side] = [await pidOf("kill_web"), await pidOf("kill_side")];
  await engine.kill();
  t.teardown(async () => {
    await engine.restart();
    await eventually("host2 has an engine", () => !tsctl("node inspect host2").includes("does not run"));
  });
  if (IS_SOAK) {
    await cluster.stopDaemon("host2", "SIGKILL");
    await cluster.startDaemon("host2");
    await eventually("the new agent misses the engine", () => Boolean(running(cluster, "kill_web")[0]?.error));
  }
  await untilServed(8082, "host2");
  process.kill(web, "SIGKILL");
  await untilMoved("kill_web");
  t.throws(() => process.kill(side, 0), { code: "ESRCH" });
  await untilMoved("kill_side");
  await untilServed(8082, nodeOf("kill_web"));
});
