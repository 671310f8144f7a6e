/** Tests with real daemons which tasks connect to IPv6 addresses: host1 has both families, and host2 reaches the outside only by IPv6. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ExecutionContext } from "ava";
import { sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { succeedsIn } from "../overlay/host-bed.js";
import { Postfix, sendMail } from "./postfix.js";
import { running, STEADY_LEADER, withCluster } from "./with-cluster.js";

const SOURCE = resolve(import.meta.dirname, "../../../test/cluster");
const SERVER = [process.execPath, `${SOURCE}/six-server.mjs`];
const PROBE = [process.execPath, `${SOURCE}/six-probe.mjs`];
const NEEDS = ["ipv6", "vxlan", "load-balancer", "packet-filter", "native-speed"] as const;
const SIX = { host1: "2001:db8::1", host2: "2001:db8::2", router: "2001:db8::ff" } as const;
/** An address of the router that the hosts reach by their default routes. */
const FAR = "2001:db8:9::25";
const NO_ROUTE = "error ENETUNREACH";
/** It is more than the ICMP errors that a host sends in a burst. */
const ATTEMPTS = 20;

const ZONE = `$TTL 60
example.net. SOA mx.example.net. root.example.net. 1 60 60 60 60
example.net. NS mx.example.net.
example.net. MX 10 mx.example.net.
mx.example.net. AAAA ${FAR}
`;

function ip(cluster: Cluster, host: string, command: string): string {
  return cluster.run(host, ["ip", ...command.split(" ")]);
}

/** Gives the router a web server and a name server, the only one that the hosts know. */
function setUpHosts(cluster: Cluster): void {
  for (const [host, address] of Object.entries(SIX)) ip(cluster, host, `address add ${address}/64 dev eth0 nodad`);
  ip(cluster, "router", `address add ${FAR}/128 dev lo`);
  ip(cluster, "host1", `route add default via ${cluster.host("router").address}`);
  for (const host of ["host1", "host2"]) {
    ip(cluster, host, `route add default via ${SIX.router}`);
    cluster.run(host, ["sh", "-c", `echo nameserver ${FAR} >/etc/resolv.conf`]);
  }
  const file = (name: string) => join(cluster.directory, name);
  const unused = ["username", "database", "pidfile", "zonelistfile", "xfrdfile"].map((name) => `${name}: ""`);
  const server = [
    `ip-address: ${FAR}`,
    `xfrdir: ${cluster.directory}`,
    "verbosity: 0",
    "logfile: /dev/null",
    ...unused,
  ];
  const zone = ["zone:", "name: example.net", `zonefile: ${file("zone")}`];
  writeFileSync(file("zone"), ZONE);
  writeFileSync(
    file("nsd.conf"),
    ["server:", ...server, "remote-control:", "control-enable: no", ...zone, ""].join("\n"),
  );
  cluster.spawn("router", ["nsd", "-d", "-c", file("nsd.conf")]);
  cluster.spawn("router", ["env", "TASK_NAME=far", ...SERVER]);
}

function taskOn(cluster: Cluster, service: string, host: string): string {
  return running(cluster, service).find(({ node }) => node === host)!.id;
}

/** Asks as a program of the task does. */
function ask(taskId: string, ...questions: readonly (readonly (string | number)[])[]): readonly unknown[] {
  const inside = ["-t", String(taskProcess(taskId)), "-n", "-m", "--", ...PROBE, JSON.stringify(questions)];
  return JSON.parse(execFileSync("nsenter", inside, { encoding: "utf8" })) as unknown[];
}

function isForwarding(cluster: Cluster, host: string): boolean {
  return cluster.run(host, ["sysctl", "-n", "net.ipv6.conf.all.forwarding"]) === "1\n";
}

async function checkWayOut(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const create = (name: string, ...more: readonly string[]) =>
    cluster.control(["service", "create", "--name", name, "--mode", "global", ...more, "--", ...SERVER]);
  create("bare");
  // The hosts got their routes after the daemons had started, which follow them within seconds.
  await cluster.until("the host without IPv4 forwards", () => isForwarding(cluster, "host2"));
  t.deepEqual([isForwarding(cluster, "host1"), isForwarding(cluster, "host2")], [false, true]);
  cluster.control(["network", "create", "--ipv6", "both"]);
  cluster.control(["network", "create", "--ipv6", "--internal", "inner"]);
  create("open", "--network", "both", "--publish", "8080:80");
  create("closed", "--network", "inner");
  const cases = [
    ["open", "host1", `far ${SIX.host1}`],
    ["open", "host2", `far ${SIX.host2}`],
    ["bare", "host1", NO_ROUTE],
    ["bare", "host2", `far ${SIX.host2}`],
    ["closed", "host1", NO_ROUTE],
    ["closed", "host2", NO_ROUTE],
  ] as const;
  for (const [service, host, wanted] of cases) {
    const answers = ask(taskOn(cluster, service, host), ["get", FAR, 6], ["udp", SIX.router]);
    t.deepEqual(answers, [wanted, wanted], `${service} on ${host}`);
  }
  t.deepEqual(ask(taskOn(cluster, "open", "host1"), ["AAAA", "mx.example.net"]), [[FAR]]);
  await cluster.until("nothing has drifted", () =>
    cluster.control(["net", "inspect", "both"]).endsWith("\nno drift\n"),
  );
}

function checkWayIn(t: ExecutionContext, cluster: Cluster): void {
  const sandbox = sandboxOfTask(taskOn(cluster, "open", "host1"));
  const addresses = execFileSync("ip", ["-n", sandbox, "-6", "address"], { encoding: "utf8" });
  const [address] = /fd3c:[^/]+/.exec(addresses)!;
  const get = (host: string) => cluster.run(host, [...PROBE, JSON.stringify([["get", address, 6]])]);
  ip(cluster, "router", `route add ${address} via ${SIX.host1}`);
  t.regex(get("host1"), /fd3c:/, "the host itself reaches the task");
  t.regex(get("router"), /error TIMEOUT/, "a neighbour does not");
  const [linkLocal] = /fe80:[^/]+/.exec(ip(cluster, "host1", "-6 address show dev tswarm0"))!;
  const pings = (to: string) => succeedsIn(sandbox, "busybox", "ping6", "-c", "1", "-W", "2", "-I", address, to);
  t.deepEqual(
    [pings(SIX.host1), pings(`${linkLocal}%eth1`)],
    [true, false],
    "the bridge's link-local address is closed",
  );
}

async function checkMissingRoutes(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const repeated = (taskId: string, ...question: readonly (string | number)[]) => [
    ...new Set(ask(taskId, ...Array.from({ length: ATTEMPTS }, () => question))),
  ];
  const bare = taskOn(cluster, "bare", "host2");
  t.deepEqual(repeated(bare, "get", "198.51.100.1", 4), ["error ECONNREFUSED"], "IPv4 on a host without it");
  t.deepEqual(ask(bare, ["get", cluster.host("router").address, 4]), [`far ${cluster.host("host2").address}`]);

  const open = taskOn(cluster, "open", "host1");
  const answers = (wanted: string) => cluster.until(wanted, () => ask(open, ["get", FAR, 6])[0] === wanted);
  ip(cluster, "host1", "-6 route del default");
  await answers("error ECONNREFUSED");
  t.deepEqual(repeated(open, "get", FAR, 6), ["error ECONNREFUSED"], "no default route");
  t.deepEqual(ask(open, ["get", SIX.router, 6]), [`far ${SIX.host1}`], "the host's own subnet");
  ip(cluster, "host1", `address del ${SIX.host1}/64 dev eth0`);
  await cluster.until("the host is as before", () => !isForwarding(cluster, "host1"));
  t.deepEqual(repeated(open, "get", FAR, 6), [NO_ROUTE], "no IPv6 at all");
  ip(cluster, "host1", `address add ${SIX.host1}/64 dev eth0 nodad`);
  ip(cluster, "host1", `route add default via ${SIX.router}`);
  await answers(`far ${SIX.host1}`);
}

async function checkPostfix(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const sender = new Postfix(t);
  const receiver = new Postfix(t);
  cluster.spawn(
    "router",
    receiver.command(
      `inet_interfaces=[${FAR}]`,
      "inet_protocols=ipv6",
      "myhostname=mx.example.net",
      "relay_domains=example.net",
      "relay_transport=discard",
    ),
  );
  await cluster.until("the receiver runs", () => receiver.log().includes("daemon started"));
  const place = ["--constraint", "node.hostname==host1", "--network", "both", "--publish", "2525:25"];
  cluster.control([
    "service",
    "create",
    "--name",
    "mail",
    ...place,
    "--",
    ...sender.command("default_transport=smtp", "inet_protocols=all"),
  ]);
  const mail = { namespace: cluster.host("host1").namespace, address: "127.0.0.1", port: 2525 };
  await cluster.until("the mail is accepted", async () => /queued/.test(await sendMail(mail)));
  await cluster.until("the mail is dealt with", () => sender.log().includes("status="));
  t.regex(sender.log(), new RegExp(`relay=mx.example.net\\[${FAR}\\]:25.*status=sent`));
  await cluster.until("the receiver logs the host", () => receiver.log().includes(`client=unknown[${SIX.host1}]`));
}

function checkSetting(t: ExecutionContext, cluster: Cluster): void {
  const reaches = () => ask(taskOn(cluster, "bare", "host2"), ["get", FAR, 6])[0] !== NO_ROUTE;
  t.regex(cluster.outcome(["update", "--ipv6-egress", "false"]).stderr, /applies only to new tasks/);
  t.true(reaches());
  cluster.control(["service", "update", "--force", "--update-parallelism", "0", "--update-monitor", "100ms", "bare"]);
  t.false(reaches());
}

kernelTest.serial(
  "tasks connect to IPv6 addresses where their host can, and Postfix delivers to one",
  { needs: NEEDS },
  async (t) => {
    const setting = { hosts: ["host1", "host2"], clients: ["router"], ownMounts: true, daemonArguments: STEADY_LEADER };
    await withCluster(t, "eg", setting, async (cluster) => {
      setUpHosts(cluster);
      await checkWayOut(t, cluster);
      checkWayIn(t, cluster);
      await checkMissingRoutes(t, cluster);
      await checkPostfix(t, cluster);
      checkSetting(t, cluster);
    });
  },
);
