/** Tests a node beside a Docker Engine with default settings: the engine drops forwarded packets, but tswarm's traffic has to pass. */

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Engine } from "../../../scripts/fabric/engine.js";
import { inNamespaceCommand } from "../../../scripts/fabric/host-fabric.js";
import { makeImage } from "../../../scripts/fabric/image.js";
import { until, untilSeen } from "../../../scripts/fabric/poll.js";
import { ItemState, type ObservedItem } from "../../../src/api/generated/tswarm/v1/link.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { type MeshHost, type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import { SOURCE, startWeb } from "./web-mesh.js";

const FILTERS = ["nftables", "iptables-nft"] as const;
const CLIENT_PORT = 9000;
/** The ports of the engine's container. The first is published at 9090; the second is not published. */
const OPEN_PORT = 80;
const SHUT_PORT = 81;

const docker = (engine: Engine, ...args: string[]) =>
  execFileSync("docker", ["--host", `unix://${engine.socket}`, ...args], { encoding: "utf8" }).trim();

/**
 * Starts an engine. On the first host it finds forwarding disabled, enables it and sets the FORWARD policy to DROP. On the other, the node has
 * started before it, and has to set the policy.
 */
async function startEngine(
  hosts: MeshHosts,
  on: MeshHost,
  folder: string,
  engines: Map<MeshHost, Engine>,
): Promise<void> {
  const { host } = on;
  if (on !== hosts.hosts[0]) await on.change({ kind: "restored" });
  const engine = await Engine.start({ namespace: host.namespace, folder: join(folder, host.name), name: host.name });
  engines.set(on, engine);
  const serve = `echo engine >/tmp/index.html; httpd -p ${SHUT_PORT} -h /tmp; exec httpd -f -p ${OPEN_PORT} -h /tmp`;
  await engine.load(makeImage({ tags: ["web:1"], config: { Cmd: ["sh", "-c", serve], StopSignal: "SIGKILL" } }));
  docker(engine, "run", "--detach", "--name", "web", "--publish", `9090:${OPEN_PORT}`, "web:1");
  await until(`${host.name} does not forward everything`, () =>
    hosts.run(host.namespace, ["iptables", "-S", "FORWARD"]).startsWith("-P FORWARD DROP"),
  );
}

async function drifted(host: MeshHost): Promise<readonly ObservedItem[]> {
  return (await host.observe()).items.filter((item) => item.state !== ItemState.ITEM_PRESENT);
}

async function untilHealed(hosts: readonly MeshHost[]): Promise<void> {
  for (const host of hosts) {
    const look = () => drifted(host);
    await untilSeen(`${host.host.name} has no drift`, look, (left) => left.length === 0, { intervalMs: 100 });
  }
}

/** Builds a command line that sends HTTP requests, each on its own connection. A dropped packet shows as "error 28". */
function get(address: string, port: number, { times = 1, patienceSeconds = 60 } = {}): readonly string[] {
  const urls = Array(times).fill(`http://${address}:${port}/`).join(" ");
  return ["sh", "-c", `curl --silent --max-time ${patienceSeconds} ${urls} || echo error $?`];
}

const DROPPED = { patienceSeconds: 4 };

function everythingPasses(t: ExecutionContext, hosts: MeshHosts, when: string): void {
  const { client } = hosts;
  for (const [index, host] of hosts.hosts.entries()) {
    const { namespace, address, name } = host.host;
    const own = `web.${index + 1}`;
    const ways: readonly (readonly [what: string, answer: string, wanted: RegExp])[] = [
      [
        "published port from another host",
        hosts.run(client.namespace, get(address, 8080, { times: 4 })),
        new RegExp(`^(web\\.[12] ${client.address}\n?){4}$`),
      ],
      ["host-mode port", hosts.run(client.namespace, get(address, 8081)), new RegExp(`^${own} ${client.address}$`)],
      ["published port from the host itself", hosts.run(namespace, get("127.0.0.1", 8080)), /^web\.[12] /],
      ["published port from a task of the host", inTask(hosts, host, get(address, 8080)), /^web\.[12] /],
      ["a task's way out", inTask(hosts, host, get(client.address, CLIENT_PORT)), new RegExp(`^client ${address}$`)],
      ["the engine's published port", hosts.run(client.namespace, get(address, 9090)), /^engine$/],
      ["the engine's published port from a task", inTask(hosts, host, get(address, 9090)), /^engine$/],
    ];
    for (const [what, answer, wanted] of ways) t.regex(answer, wanted, `${when}, ${name}: ${what}`);
  }
}

function inTask(hosts: MeshHosts, host: MeshHost, command: readonly string[]): string {
  return hosts.exec(host.inSandbox(`web${hosts.hosts.indexOf(host) + 1}`, command));
}

test("cluster traffic passes beside a Docker Engine whatever happens to its chains, and teardown leaves no rule", async (t) => {
  const folder = temporaryDirectory(t);
  const work = async (hosts: MeshHosts) => {
    const engines = new Map<MeshHost, Engine>();
    try {
      const started = await Promise.allSettled(hosts.hosts.map((host) => startEngine(hosts, host, folder, engines)));
      for (const one of started) if (one.status === "rejected") throw one.reason;
      await besideEngines(t, hosts, engines);
    } finally {
      for (const engine of engines.values()) await engine.remove();
    }
  };
  await withMeshHosts(t, "dk", 2, work, FILTERS);
});

async function besideEngines(
  t: ExecutionContext,
  hosts: MeshHosts,
  engines: ReadonlyMap<MeshHost, Engine>,
): Promise<void> {
  const { client } = hosts;
  const [first] = hosts.hosts as readonly [MeshHost];
  const inFirst = (command: string) => hosts.run(first.host.namespace, ["sh", "-euc", command]);
  await startWeb(hosts);
  const server = [process.execPath, `${SOURCE}/echo-server.mjs`, "client", String(CLIENT_PORT)];
  await hosts.serve(inNamespaceCommand(client.namespace, server));
  for (const host of hosts.hosts) t.deepEqual(await drifted(host), []);
  everythingPasses(t, hosts, "at first");
  const container = docker(engines.get(first)!, "inspect", "--format", "{{.NetworkSettings.IPAddress}}", "web");
  t.is(
    inTask(hosts, first, get(container, SHUT_PORT, DROPPED)),
    "error 28",
    "what the engine does not publish is shut to tasks",
  );

  // Imitate an administrator's script, which flushes the chain and returns early for established connections.
  inFirst("iptables -F DOCKER-USER; iptables -A DOCKER-USER -m conntrack --ctstate RELATED,ESTABLISHED -j RETURN");
  await Promise.all([...engines.values()].map((engine) => engine.restart()));
  for (const engine of engines.values()) docker(engine, "start", "web");
  await untilHealed(hosts.hosts);
  everythingPasses(t, hosts, "after a restart");

  inFirst(`iptables -I DOCKER-USER -s ${client.address} -j DROP`);
  t.is(hosts.run(client.namespace, get(first.host.address, 8080, DROPPED)), "error 28", "people's rules hold");

  await afterFlush(t, hosts, engines);

  const rules = (host: MeshHost) => hosts.run(host.host.namespace, ["iptables", "-S"]).split("\n");
  for (const host of hosts.hosts) {
    const others = rules(host).filter((rule) => !rule.includes("TSWARM-"));
    await host.teardown();
    t.deepEqual(rules(host), others, "the rules of others are as they were");
  }
}

/** Only the first host has a rule of the operator in DOCKER-USER. */
async function afterFlush(
  t: ExecutionContext,
  hosts: MeshHosts,
  engines: ReadonlyMap<MeshHost, Engine>,
): Promise<void> {
  const { client } = hosts;
  const [first, second] = hosts.hosts as readonly [MeshHost, MeshHost];
  const run = ({ host }: MeshHost, command: string) => hosts.run(host.namespace, ["sh", "-euc", command]);
  for (const host of hosts.hosts) await host.whilePaused(async () => run(host, "iptables -F; iptables -X"));
  await untilHealed([second]);
  const [closed] = await untilSeen(
    "only the closed ports are left",
    () => drifted(first),
    (left) => left.length === 1 && left[0]!.key === "to tasks",
  );
  for (const host of hosts.hosts) {
    t.is(inTask(hosts, host, get(client.address, CLIENT_PORT)), `client ${host.host.address}`);
    t.regex(run(host, "iptables -S FORWARD"), /^-P FORWARD DROP/);
  }
  const answers = ({ host }: MeshHost, options = {}) =>
    [8080, 8081].map((port) => hosts.run(client.namespace, get(host.address, port, options)).slice(0, 5)).join();
  t.regex(answers(second), /^web\.[12],web\.2$/);
  t.is(answers(first, { patienceSeconds: 1 }), "error,error");
  run(first, closed!.remedy);
  await untilHealed([first]);
  t.regex(answers(first), /^web\.[12],web\.1$/);

  await Promise.all([...engines.values()].map((engine) => engine.restart()));
  for (const engine of engines.values()) docker(engine, "start", "web");
  await untilHealed(hosts.hosts);
  everythingPasses(t, hosts, "after a flush and a restart");
  run(first, `iptables -I DOCKER-USER -s ${client.address} -j DROP`);
  t.is(answers(first, { patienceSeconds: 1 }), "error,error", "the advised rule does not get around a new ban");
}
