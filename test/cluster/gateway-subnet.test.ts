/** Tests how hosts get and change the subnet of tswarm0, and what an init or a join that fails leaves behind. */

import { once } from "node:events";
import { readdirSync } from "node:fs";
import test, { type ExecutionContext } from "ava";
import { sandboxOfTask } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { joinTokens, nodeStates } from "../../scripts/fabric/control-client.js";
import { NodeClient } from "../../scripts/fabric/node-client.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { EngineClient } from "../../src/agent/engine/engine-client.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { succeeds } from "../daemon/daemon-host.js";
import { running, STEADY_LEADER, tasks, withCluster } from "./with-cluster.js";

/** The address of a client that the hosts reach by their default routes. */
const FAR = "172.18.5.5";
const ECHO = `require("net").createServer((s) => s.on("error", () => {}).pipe(s)).listen(+process.argv[1], () => console.log("up"));
const udp = require("dgram").createSocket("udp4", (m, from) => udp.send(m, from.port, from.address)).bind(+process.argv[1]);`;
/** Each prints the answers on one flow. */
const TCP_FLOW = `const s = require("net").connect(80, process.argv[1]); s.pipe(process.stdout); setInterval(() => s.write("."), 100)`;
const UDP_FLOW = `const s = require("dgram").createSocket("udp4", () => console.log()); setInterval(() => s.send(".", 8080, process.argv[1]), 100)`;

const words = (line: string): string[] => line.split(" ");
const sh = (cluster: Cluster, host: string, line: string): string => cluster.run(host, ["sh", "-c", line]).trim();
const gateway = (cluster: Cluster, host: string, ...subnet: string[]): string =>
  cluster.control(["net", "gateway", ...subnet], host).trim();
const bridgeRoutes = (cluster: Cluster, host: string): string =>
  sh(cluster, host, "ip route | awk '/tswarm0/ { print $1 }'");

async function refusal(cluster: Cluster, host: string, line: string): Promise<string> {
  const { status, stderr } = await cluster.outcomeMeanwhile(words(line), host);
  return status === 0 ? "accepted" : stderr;
}

/** @returns a function that stops the server */
async function listen(cluster: Cluster, host: string, port: number): Promise<() => Promise<unknown>> {
  const server = cluster.spawn(host, [process.execPath, "-e", ECHO, String(port)]);
  await once(server.stdout!, "data");
  return () => Promise.all([once(server, "exit"), server.kill()]);
}

/** @returns a function that waits for an answer to a packet that is sent from then on */
function flow(cluster: Cluster, host: string, command: readonly string[]): () => Promise<void> {
  let reads = 0;
  cluster.spawn(host, command).stdout!.on("data", () => reads++);
  return () => {
    const enough = reads + 3;
    return cluster.until(`${command.at(-1)} answers`, () => reads >= enough);
  };
}

async function restartWithoutEngine(cluster: Cluster, host: string): Promise<void> {
  await cluster.stopDaemon(host);
  await cluster.startDaemon(host, "--engine-socket", "off");
  await cluster.until(`${host} answers`, () => succeeds(new NodeClient(cluster.nodeSocketOf(host)).info()));
}

async function failToEnter(t: ExecutionContext, cluster: Cluster, host: string, line: string): Promise<void> {
  const traces = () => [readdirSync(cluster.stateDir(host)).sort(), sh(cluster, host, "ip -o link | cut -d: -f2")];
  const before = traces();
  const stop = await listen(cluster, host, 2377);
  t.regex(await refusal(cluster, host, `${line} --gateway-subnet 100.70.0.0/24`), /cannot listen for nodes[^;]*$/);
  await stop();
  t.deepEqual(traces(), before);
}

async function enter(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const router = cluster.host("client").address;
  // The routes by which a VPN replaces the default route are no obstacle.
  for (const host of ["host1", "host2"]) {
    sh(cluster, host, `for to in 0.0.0.0/1 128.0.0.0/1; do ip route add $to via ${router}; done`);
  }
  const init = `init --advertise-addr ${cluster.host("host1").address}`;
  await failToEnter(t, cluster, "host1", init);
  t.is(gateway(cluster, "host1"), "10.99.255.0/24", "the engine's pool");
  const engine = new EngineClient(cluster.engines.of("host1").socket);
  const Options = { "com.docker.network.bridge.name": "docker_gwbridge" };
  const body = { Name: "docker_gwbridge", Options, IPAM: { Config: [{ Subnet: "10.11.0.0/16" }] } };
  await engine.json({ method: "POST", path: "/networks/create", body }).finally(() => engine.close());
  cluster.control(words(init));
  t.is(bridgeRoutes(cluster, "host1"), "10.11.128.0/17");

  const tokens = (await joinTokens(cluster.socket))!;
  const join = (token: string): string => `join --token ${token} ${cluster.remoteAddress("host1")}`;
  await restartWithoutEngine(cluster, "host2");
  sh(cluster, "host2", `for to in 172.16.0.0/12 192.168.0.0/16 10.128.0.0/9; do ip route add $to via ${router}; done`);
  t.regex(
    oneLine(await refusal(cluster, "host2", join(tokens.worker))),
    /cannot choose a subnet for the gateway bridge tswarm0, because .*"tsctl net gateway SUBNET"/,
  );
  await failToEnter(t, cluster, "host2", join(tokens.manager));
  t.is((await nodeStates(cluster.socket)).length, 1);
  sh(cluster, "host2", "ip route del 192.168.0.0/16");
  cluster.control(words(join(tokens.worker)), "host2");
  t.is(bridgeRoutes(cluster, "host2"), "192.168.240.0/20");

  sh(cluster, "host2", `ip route del 172.16.0.0/12; ip route add 192.168.241.0/24 via ${router}`);
  await restartWithoutEngine(cluster, "host2");
  const report = sh(
    cluster,
    "host2",
    `${process.execPath} ${BUILD}/src/cli/main.js -s ${cluster.socketOf("host2")} doctor || :`,
  );
  t.regex(
    report.replaceAll(/\s+/g, " "),
    /WARN gateway subnet: the gateway bridge tswarm0 uses the subnet 192.168.240.0\/20, which conflicts with this host's route to 192.168.241.0\/24/,
  );

  cluster.control(["leave"], "host2");
  cluster.control(words(`${join(tokens.worker)} --gateway-subnet 10.200.0.0/24`), "host2");
  t.is(bridgeRoutes(cluster, "host2"), "10.200.0.0/24", "a part of a wider route");
  cluster.control(["leave"], "host2");
  t.is(gateway(cluster, "host2"), "10.200.0.0/24");
  t.is(gateway(cluster, "host2", "auto"), "172.18.0.0/16");
}

async function change(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const create = (flags: string, ...command: string[]): string =>
    cluster.control([...words(`service create --constraint node.hostname==host1 ${flags} --`), ...command]);
  cluster.control(words("network create shop"));
  create(
    "--name echo --network shop -p 8080:80 -p 8080:80/udp -p mode=host,published=8081,target=80",
    process.execPath,
    "-e",
    ECHO,
    "80",
  );
  create("--name idle --network shop", "sleep", "infinity");
  const ids = (): string[] => ["echo", "idle"].flatMap((name) => tasks(cluster, name).map(({ id }) => id));
  const before = ids();
  const inside = (id: string): string => `nsenter --net=/run/netns/${sandboxOfTask(id)}`;
  const { address } = cluster.host("host1");
  const echoes = (host: string, prefix: string, to: string): string =>
    sh(cluster, host, `${prefix} timeout 60 bash -c 'exec 3<>/dev/tcp/${to}; echo hi >&3; head -1 <&3'`);
  const [, peer] = /inet (10\.128\.16\.\d+)/.exec(sh(cluster, "host1", `${inside(before[0]!)} ip -4 address`))!;
  const flows = [
    flow(cluster, "host1", [...words(inside(before[1]!)), process.execPath, "-e", TCP_FLOW, peer!]),
    flow(cluster, "client", [process.execPath, "-e", UDP_FLOW, address]),
  ];
  await listen(cluster, "client", 7000);
  const works = async (subnet: string): Promise<void> => {
    t.is(bridgeRoutes(cluster, "host1"), subnet);
    for (const port of [8080, 8081]) t.is(echoes("client", "", `${address}/${port}`), "hi");
    t.is(echoes("host1", inside(before[1]!), `${cluster.host("client").address}/7000`), "hi");
    for (const answered of flows) await answered();
    t.deepEqual(ids(), before);
  };
  await works("10.11.128.0/17");
  t.regex(await refusal(cluster, "host1", "net gateway 10.128.0.0/16"), /overlaps the network /);
  await works(gateway(cluster, "host1", "172.18.0.0/16"));

  sh(cluster, "client", `ip address add ${FAR}/32 dev lo`);
  sh(cluster, "host1", "for link in all eth0; do echo 2 >/proc/sys/net/ipv4/conf/$link/rp_filter; done");
  await listen(cluster, "host1", 80);
  const connect = `require("net").connect({ port: 80, host: "${address}", localAddress: "${FAR}" }).on("error", () => {})`;
  const client = cluster.spawn("client", [process.execPath, "-e", `setInterval(() => ${connect}.write("."), 500)`]);
  await cluster.until("the client is named", () =>
    cluster.outcome(["net", "gateway"]).stderr.includes(`client ${FAR} cannot get replies`),
  );
  // The bridge keeps its address, with another prefix length.
  await works(gateway(cluster, "host1", "172.18.0.0/29"));
  await cluster.until(
    "the client is connected",
    () => sh(cluster, "host1", `ss -Htn state established dst ${FAR}`) !== "",
  );
  t.regex(await refusal(cluster, "host1", "net gateway 172.18.0.0/16"), /overlaps the connected machine 172.18.5.5/);
  client.kill();

  create("--detach --name bare --replicas 3", "sleep", "infinity");
  await cluster.until("two tasks fit, and the third says why it does not", () => {
    return (
      running(cluster, "bare").length === 2 &&
      cluster.control(words("service ps --no-trunc bare")).includes("172.18.0.0/29 is full")
    );
  });
  t.regex(
    oneLine(await refusal(cluster, "host1", "net gateway auto")),
    /cannot move to another gateway subnet while they run; stop bare\./,
  );
  await works("172.18.0.0/29");
}

test("hosts get a gateway subnet that fits them, and change it under running tasks", async (t) => {
  const engines = { "default-address-pools": [{ base: "10.99.0.0/16", size: 24 }] };
  const hosts = { hosts: ["host1", "host2"], clients: ["client"], isClientInLan: true, isFresh: true };
  await withCluster(t, "gw", { ...hosts, engines, daemonArguments: STEADY_LEADER }, async (cluster) => {
    await enter(t, cluster);
    await change(t, cluster);
  });
});
