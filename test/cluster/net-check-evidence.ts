/**
 * Steps in which `net check`, `why` and `doctor` have to ask the host, on a cluster of three hosts and a client whose
 * global service web publishes port 8080. Each verdict about the client is compared with a real connection.
 */
import { once } from "node:events";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { connectTcp, openNamespace } from "../../netns/index.js";
import { sandboxNamespace } from "../../overlay/names.js";
import { type Cluster, CONTROL } from "../../scripts/fabric/cluster.js";
import { lastStep } from "./net-check-path.js";
import { LINK, RULES } from "./vpn/tailnet.js";
import { running } from "./with-cluster.js";

const CLIENT = "203.0.113.7";
const WORKS = "0 listener ok: 3 tasks listen on port 80";

export async function checkEvidence(t: ExecutionContext, cluster: Cluster): Promise<void> {
  cluster.run("client", ["ip", "address", "add", CLIENT, "dev", "lo"]);
  shell(cluster, `ip route add default via ${cluster.host("client").address}`);
  t.deepEqual(await clientOf(cluster), [WORKS, true]);
  await exitNode(t, cluster);
  await bannedClient(t, cluster);
  await bannedTask(t, cluster);
  await withLists(t, cluster);
  shell(cluster, "ip route del default");
  t.is(await lastStep(cluster, CLIENT, "host2:8080"), `1 route failed: the node has no route to ${CLIENT}`);
  await withoutSourcePorts(t, cluster);
  await asReader(t, cluster);
}

function shell(cluster: Cluster, ...commands: readonly string[]): string {
  return cluster.run("host2", ["sh", "-ec", commands.join("\n")]);
}

/** Returns the verdict about the client at host2, and whether it does connect. */
async function clientOf(cluster: Cluster): Promise<readonly [string, boolean]> {
  const verdict = await lastStep(cluster, CLIENT, "host2:8080");
  using namespace = openNamespace(cluster.host("client").namespace);
  const socket = connectTcp(
    namespace,
    { address: cluster.host("host2").address, port: 8080 },
    { address: CLIENT, port: 0 },
  );
  const signal = AbortSignal.timeout(verdict === WORKS ? 20_000 : 500);
  const isConnected = await once(socket, "connect", { signal }).then(
    () => true,
    () => false,
  );
  socket.destroy();
  return [verdict, isConnected];
}

async function meshFindings(cluster: Cluster): Promise<readonly string[]> {
  const { stdout } = await cluster.outcomeMeanwhile(["net", "check", "--format", "json"]);
  return [...new Set((JSON.parse(stdout) as { findings: { found: string }[] }).findings.map(({ found }) => found))];
}

/** Tailscale's table takes every route but that of the LAN. The commands of `why` repair one direction each. */
async function exitNode(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const { address } = cluster.host("host2");
  const routeProblem = () => {
    const all = JSON.parse(cluster.control(["why", "--format", "json"])) as Record<string, string>[];
    return all.find(({ kind }) => kind === "node-route");
  };
  const followWhy = () => shell(cluster, routeProblem()!.command!.replace(`ssh ${address} `, ""));
  shell(
    cluster,
    `ip link add ${LINK} up type bridge`,
    `ip route add default dev ${LINK} table 52`,
    `ip route add throw ${address.replace(/\d+$/, "0/24")} table 52`,
    ...RULES.map((rule) => `ip rule add ${rule}`),
  );
  const cause = `routing rule 5270 (table 52) sends the packets for tasks (172.18.0.0/16) to ${LINK} instead of tswarm0`;
  const [mesh, client, outbound] = await Promise.all([
    meshFindings(cluster),
    clientOf(cluster),
    lastStep(cluster, "web.host2", `${cluster.host("client").address}:80`),
  ]);
  t.deepEqual(mesh, [cause]);
  t.deepEqual(
    [client, outbound],
    [[`1 route failed: on host2, ${cause}`, false], `1 route failed: on host2, ${cause}`],
  );
  t.true(cluster.control(["why", "web"]).replace(/\s+/g, " ").includes(cause));
  const doctor = shell(cluster, `${process.execPath} ${CONTROL} -s ${cluster.socketOf("host2")} doctor || true`);
  t.true(
    doctor.replace(/\s+/g, " ").includes(`routes: ${cause} Fix: ip rule add to 172.18.0.0/16 lookup main`),
    doctor,
  );

  followWhy();
  const answers = `routing rule 5270 (table 52) sends the answers of ${address} to ${CLIENT} to ${LINK} instead of eth0`;
  t.deepEqual(await clientOf(cluster), [`1 route failed: on host2, ${answers}`, false]);
  // The LAN is served again, but for a node whose answers another rule takes.
  const ofNode = `priority 100 iif tswarm0 to ${cluster.host("host1").address} prohibit`;
  shell(cluster, `ip rule add ${ofNode}`);
  t.deepEqual(await meshFindings(cluster), [`routing rule 100 rejects the answers of ${address} to host1 with EACCES`]);
  shell(cluster, `ip rule del ${ofNode}`);
  followWhy();
  await cluster.until("the node has copied the rule", () => routeProblem() === undefined);
  t.deepEqual(await clientOf(cluster), [WORKS, true]);
  shell(cluster, `ip rule del from ${address}`, "ip rule del priority 5269 to 172.18.0.0/16", `ip link del ${LINK}`);
}

async function bannedClient(t: ExecutionContext, cluster: Cluster): Promise<void> {
  shell(
    cluster,
    `nft 'table ip ban { chain forward { type filter hook forward priority 0; ip saddr ${CLIENT} drop; }; }'`,
  );
  t.deepEqual(await clientOf(cluster), [`1 firewall failed: blocked by nft ip ban: ip saddr ${CLIENT} drop`, false]);
  t.is(await lastStep(cluster, "203.0.113.8", "host2:8080"), WORKS);
  shell(cluster, `nft 'flush table ip ban; add rule ip ban forward ip daddr ${CLIENT} drop'`);
  const answers = `1 firewall failed: blocked by nft ip ban: ip daddr ${CLIENT} drop, which stops the answers`;
  t.deepEqual(await clientOf(cluster), [answers, false]);
  shell(cluster, "nft delete table ip ban", "sysctl -w net.ipv4.conf.eth0.forwarding=0");
  const forwarding = "1 route failed: on host2, the host does not forward IPv4 packets that arrive on eth0";
  t.deepEqual(await clientOf(cluster), [forwarding, false]);
  shell(cluster, "sysctl -w net.ipv4.conf.eth0.forwarding=1");
}

/** The task on host2 calls a server outside, its own host and another node. */
async function bannedTask(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const [first, own] = ["host1", "host2"].map((name) => cluster.host(name).address);
  const last = (to: string) => lastStep(cluster, "web.host2", to);
  const table = (hook: string, rule: string) =>
    `table ip ban { chain ${hook} { type filter hook ${hook} priority 0; ${rule}; }; }`;
  const ban = "ip saddr 172.18.0.0/16 tcp dport { 443, 8080 } reject with tcp reset";
  const closed = "tcp dport 5432 drop";
  shell(cluster, `nft '${table("forward", ban)}'`, `nft '${table("input", closed)}'`);
  cluster.run("host1", ["nft", table("input", closed)]);
  const calls = {
    [`${CLIENT}:443`]: `on host2, blocked by nft ip ban: ${ban}`,
    [`${own}:8080`]: `on host2, blocked by nft ip ban: ${ban}`,
    [`${own}:5432`]: `on host2, blocked by nft ip ban: ${closed}`,
    "172.18.0.1:5432": `on host2, blocked by nft ip ban: ${closed}`,
    [`${first}:5432`]: `on host1, blocked by nft ip ban: ${closed}`,
  };
  t.deepEqual(
    await Promise.all(Object.keys(calls).map(last)),
    Object.values(calls).map((found) => `1 firewall failed: ${found}`),
  );
  for (const host of ["host1", "host2"]) cluster.run(host, ["nft", "delete table ip ban"]);
}

/** The list of clients admits no node, and the list of destinations only the port at another node. */
async function withLists(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const port = `${cluster.host("host1").address}:8080`;
  const labels = ["tswarm.allow-from=203.0.113.8", `tswarm.allow-to=${port}`];
  cluster.control(["service", "update", ...labels.flatMap((label) => ["--label-add", label]), "web"]);
  const last = (to: string) => lastStep(cluster, "web.host2", to);
  await cluster.until("the lists hold", async () => (await last(port)).startsWith("1 list"));
  const [mesh, client, listed, node, outside] = await Promise.all([
    cluster.outcomeMeanwhile(["net", "check"]),
    clientOf(cluster),
    lastStep(cluster, "203.0.113.8", "host2:8080"),
    last(port),
    last(`${CLIENT}:443`),
  ]);
  t.like(mesh, { status: 0 }, mesh.stdout);
  const refused = "1 list failed: service web has the label tswarm.allow-from=203.0.113.8, which does not allow";
  t.deepEqual(
    [client, listed, node, outside],
    [
      [`${refused} ${CLIENT} on port 8080`, false],
      WORKS,
      `${refused} ${cluster.host("host2").address} on port 8080, the address of the caller's node`,
      `1 list failed: service web has the label tswarm.allow-to=${port}, which does not allow ${CLIENT}:443`,
    ],
  );
  cluster.control(["service", "update", "--label-rm", "tswarm.allow-from", "--label-rm", "tswarm.allow-to", "web"]);
}

/** The caller has a single source port, which its server is bound to. */
async function withoutSourcePorts(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const { id } = running(cluster, "web").find(({ node }) => node === "host2")!;
  const inTask = `ip netns exec ${sandboxNamespace(cluster.nodeId("host2"), id)}`;
  const named = cluster.control(["net", "check", id, "web:80"]);
  const range = "net.ipv4.ip_local_port_range";
  const before = shell(cluster, `${inTask} sysctl -n ${range}`).trim();
  shell(cluster, `${inTask} sysctl -qw net.ipv4.ip_unprivileged_port_start=80 ${range}="80 80"`);
  const virtual = /web is (\S+)/.exec(named)![1];
  t.deepEqual(await Promise.all([`${virtual}:80`, "web:80"].map((to) => lastStep(cluster, id, to))), [
    `1 connection failed: web.host2 has no free source port for ${virtual}:80 (EADDRNOTAVAIL)`,
    "1 name failed: web has no free source port to look up web (EADDRINUSE)",
  ]);
  shell(cluster, `${inTask} sysctl -qw ${range}="${before}"`);
}

async function asReader(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const file = join(cluster.directory, "reader.pem");
  cluster.control(["cluster", "client-certificate", "--read-only", "--output", file, "reader"]);
  const tsctl = `${process.execPath} ${CONTROL} -s ${cluster.remoteAddress("host1")} --certificate ${file}`;
  const check = (args: string) => shell(cluster, `${tsctl} net check ${args} 2>&1 || echo status $?`);
  t.regex(check(""), /^Missing: probes of host1, host2, host3: .*the state of the network is unknown\nstatus 1\n$/s);
  t.regex(
    check(`${CLIENT} 8080`),
    /route +unknown .*It is not known whether it works at host1, host2, host3.\nstatus 1/s,
  );
  t.regex(check("web.host1 web:80"), /connection +unknown +not tried: .*status 1/s);
}

/** The daemon of host3 stops for good, and then the list of web is narrowed. */
export async function checkDownNode(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const output = async (...args: readonly string[]): Promise<string> => {
    const { stdout } = await cluster.outcomeMeanwhile(args);
    t.log(stdout);
    return stdout.replace(/\s+/g, " ");
  };
  await cluster.stopDaemon("host3");
  await cluster.until("host3 is down", () => /host3 +Down/.test(cluster.control(["node", "ls"])));
  cluster.control(["service", "update", "--detach", "--allow-from-add", "198.51.100.0/24", "web"]);
  const [mesh, client, overview, why] = await Promise.all([
    output("net", "check"),
    output("net", "check", CLIENT, "host3:8080"),
    output("net", "inspect", "web"),
    output("why", "web"),
  ]);
  t.notRegex(mesh, /4789/);
  t.regex(client, /list unknown host3 enforces the last allow list that it received/);
  t.regex(overview, /An earlier list may still be in force on host3/);
  t.regex(why, /node host3: the node is down, so published ports may not answer there/);
}
