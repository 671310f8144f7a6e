/** Tests three managers on a mesh VPN like Tailscale, with an MTU of 1280, a round trip of 100 ms, and an interface that comes and goes. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { sandboxOfTask } from "../../scripts/demo/task-process.js";
import { leaderSeenBy } from "../../scripts/fabric/control-client.js";
import { BUILD } from "../../src/host/installation.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { BACKEND, CA, CLIENT, HttpsBed } from "../https/bed.js";
import { LINK, PROGRAMS, Tailnet } from "./vpn/tailnet.js";
import { running } from "./with-cluster.js";

const HOSTS = ["host1", "host2", "host3"];
const SHOP = "shop.example.test";
const BYTES = 300_000;
const ECHO = [process.execPath, join(PROGRAMS, "udp-echo.mjs")];
/** The options of networks, as Docker's users set them, and the MTU that tasks get. */
const NETWORKS = [
  ["plain", undefined, 1230],
  ["fitting", 1280, 1230],
  ["smaller", 1200, 1150],
  ["larger", 1500, 1450],
] as const;

let bed: HttpsBed;
let tailnet: Tailnet;
let hasFailed = false;

function step(title: string, work: (t: ExecutionContext) => Promise<void>): void {
  test.serial(title, async (t) => {
    t.timeout(600_000);
    t.teardown(() => {
      if (!t.passed && !hasFailed) t.log(bed.cluster.logs());
      hasFailed ||= !t.passed;
    });
    await work(t);
  });
}

const logOf = (host: string) => readFileSync(join(bed.cluster.directory, `${host}.log`), "utf8");
const tasksOf = (service: string) => running(bed.cluster, service);
const inTask = (id: string, command: readonly string[]) => [
  "nsenter",
  `--net=/run/netns/${sandboxOfTask(id)}`,
  ...command,
];

/** Runs on the host, because the command connects to the managers itself. */
async function doctor(host: string): Promise<string> {
  const tsctl = [process.execPath, join(BUILD, "src/cli/main.js"), "-s", bed.cluster.socketOf(host)];
  return (await bed.run(host, [...tsctl, "doctor"])).stdout;
}

/** Returns how many bytes of a large answer have arrived, followed by any error. */
async function download(host: string, prefix: readonly string[], url: string, seconds = 30): Promise<string> {
  const curl = ["curl", "--noproxy", "*", "-sSo", "/dev/null", "-w", "%{size_download}", "--max-time", `${seconds}`];
  const { stdout, stderr } = await bed.run(host, [...prefix, ...curl, `${url}/bytes/${BYTES}`]);
  return stdout + stderr;
}

/** Waits until the only task of "shop" answers through every host, and checks that no node has ever left the mesh. */
async function untilWhole(t: ExecutionContext): Promise<void> {
  const { cluster } = bed;
  await cluster.untilReady();
  for (const host of HOSTS) {
    const ways = [...logOf(host).matchAll(/overlay traffic via (.*)/g)].map(([, way]) => way);
    t.deepEqual([...new Set(ways)], [`${tailnet.address(host)} (${LINK})`]);
    const url = `http://${cluster.host(host).address}:8080`;
    await cluster.until(`${host} answers`, async () => (await download(CLIENT, [], url, 5)) === `${BYTES}`);
    t.true((await bed.tsctl("node", "inspect", host)).includes(`${tailnet.address(host)}:2377`));
  }
}

test.before(async (t) => {
  t.timeout(600_000);
  bed = await HttpsBed.start({
    tag: `vp${process.pid % 10_000}`,
    hosts: HOSTS,
    managers: HOSTS,
    isFresh: true,
    timeoutMs: 60_000,
  });
  tailnet = new Tailnet(bed.cluster, [...HOSTS, CLIENT], CA);
});

test.after.always(() => bed?.remove());

step("a cluster begins on an interface that appears after the daemons have started", async (t) => {
  const { cluster } = bed;
  const init = ["init", "--advertise-addr", LINK];
  const early = await cluster.outcomeMeanwhile(init);
  t.is(early.status, 1);
  t.regex(oneLine(early.stderr), /tailscale0: .*network interface/);
  for (const host of [...HOSTS, CLIENT]) await tailnet.up(host);
  await bed.tsctl(...init);
  const token = (await bed.tsctl("join-token", "--quiet", "manager")).trim();
  const joining = ["join", "--token", token, `${tailnet.address("host1")}:2377`];
  cluster.control(joining, "host2");
  cluster.control([...joining, "--listen-addr", LINK], "host3");
  const networks = NETWORKS.flatMap(([name, option]) => {
    const options = option ? ["--opt", `com.docker.network.driver.mtu=${option}`] : [];
    cluster.control(["network", "create", ...options, name]);
    return ["--network", name];
  });
  await bed.enable();
  await bed.point(SHOP);
  const on = (host: string) => ["--constraint", `node.hostname==${host}`, ...networks];
  await Promise.all([
    bed.createService("shop", { host: SHOP }, [...on("host2"), "--publish", "8080:8000"], BACKEND),
    bed.tsctl("service", "create", "--name", "echo", ...on("host3"), "--publish", "9000:9000/udp", "--", ...ECHO),
  ]);
  await bed.untilServed(SHOP);
  await untilWhole(t);
});

step("large messages pass in both directions, and the nodes stay calm meanwhile", async (t) => {
  const { cluster } = bed;
  const leader = await leaderSeenBy(cluster.socket);
  const logged = HOSTS.map((host) => logOf(host).length);
  const upload = join(cluster.directory, "upload");
  writeFileSync(upload, Buffer.alloc(BYTES));
  const sendTo = async (address: string) => {
    const via = ["--connect-to", `::${address}:`];
    t.is(await download(CLIENT, [], `http://${address}:8080`), `${BYTES}`, address);
    t.is((await bed.curl(...via, `https://${SHOP}/bytes/${BYTES}`)).length, BYTES, address);
    for (const url of [`http://${address}:8080/`, `https://${SHOP}/`]) {
      t.regex(await bed.curl(...via, "--data-binary", `@${upload}`, url), new RegExp(`"bodyBytes":${BYTES},`), address);
    }
    const send = async (size: string) => (await bed.run(CLIENT, [...ECHO, address, size])).stdout;
    for (const size of ["1200", "8000"]) t.is(await send(size), size, address);
    // The client's link has room for this one, and the overlay has not. The first such datagram only teaches the client the MTU of the path.
    await send("1250");
    t.is(await send("1250"), "1250", address);
  };
  for (const host of HOSTS) await Promise.all([cluster.host(host).address, tailnet.address(host)].map(sendTo));
  const shop = tasksOf("shop")[0]!.id;
  const echo = tasksOf("echo")[0]!.id;
  for (const [network, , mtu] of NETWORKS) {
    const dig = (name: string) => inTask(echo, ["dig", "+short", "@127.0.0.11", `${name}.${network}`]);
    const [shopAt, echoAt, taskAt] = ["shop", "echo", "tasks.shop"].map((name) =>
      cluster.run("host3", dig(name)).trim(),
    );
    const link = /dev (\S+)/.exec(cluster.run("host3", inTask(echo, ["ip", "route", "get", taskAt!])))![1]!;
    t.regex(cluster.run("host3", inTask(echo, ["ip", "link", "show", link])), new RegExp(`mtu ${mtu} `), network);
    t.is((await bed.run("host2", inTask(shop, [...ECHO, echoAt!, "8000"]))).stdout, "8000", network);
    t.is(await download("host3", inTask(echo, []), `http://${shopAt}:8000`), `${BYTES}`, network);
  }
  const texts = Array.from({ length: 12 }, (_, at) => `${at}`.padEnd(250, "x"));
  await bed.pebble.setTexts("long.example.test", texts);
  for (const flags of [["+tcp"], ["+bufsize=4096"], ["+noedns"]]) {
    const dig = ["dig", "+short", ...flags, "@127.0.0.11", "TXT", "long.example.test"];
    t.is(cluster.run("host3", inTask(echo, dig)).trim().split("\n").length, texts.length, flags.join());
  }
  t.deepEqual(await leaderSeenBy(cluster.socket), leader);
  for (const [at, host] of HOSTS.entries()) {
    t.notRegex(logOf(host).slice(logged[at]), /cannot be reached|unreachable|is down|raft:|settings have changed/);
  }
  t.is((await bed.tsctl("net", "members")).match(/2\/2 alive +2\/2 reachable/g)?.length, HOSTS.length);
});

step("the checks name what the mesh changes, and nothing else", async (t) => {
  const { cluster } = bed;
  const check = async () => (await cluster.outcomeMeanwhile(["net", "check"])).stdout;
  const found = await check();
  t.regex(found, /network larger +packets of 1450 bytes are lost/);
  t.regex(found, /tailscale set --snat-subnet-routes=false/);
  for (const host of HOSTS) tailnet.stopMasquerading(host);
  await Promise.all(["shop", "echo"].map((name) => bed.tsctl("service", "update", "--network-rm", "larger", name)));
  t.regex(await check(), /^all \d+ probes succeeded\n$/);
  t.notRegex(await doctor("host2"), /FAIL|tailscale/);

  await bed.tsctl("network", "create", "--ipv6", "six");
  await bed.tsctl("service", "create", "--detach", "--name", "six", "--network", "six", "--", ...ECHO);
  await cluster.until("the MTU is too small for a task with IPv6", async () =>
    /IPv6 networks not supported on 3 nodes/.test(await bed.tsctl("service", "ps", "--no-trunc", "six")),
  );
  await bed.tsctl("service", "rm", "six");
});

step("a node stays on the mesh while its interface is gone", async (t) => {
  await tailnet.down("host2");
  await bed.cluster.until("host2 has noticed it", () => logOf("host2").includes("settings have changed"));
  const report = await doctor("host2");
  t.regex(report, /tailscale0 with the address 100\.64\.0\.2 is\s+missing/);
  await tailnet.up("host2");
  await bed.cluster.until("host2 has noticed that too", () => logOf("host2").includes(`${LINK} present`));
  await untilWhole(t);
  t.is(logOf("host2").match(/overlay traffic via/g)?.length, 1, "the agent has not restarted");
});

step("after a power failure the daemons start before the mesh", async (t) => {
  const { cluster } = bed;
  await Promise.all(HOSTS.map((host) => cluster.powerOff(host)));
  for (const host of HOSTS) {
    await tailnet.down(host);
    cluster.heal(host);
    const logged = logOf(host).length;
    await cluster.startWaiting(host);
    await cluster.until(`${host} runs`, () => logOf(host).slice(logged).includes(`(${host}) runs`));
  }
  for (const host of HOSTS) await tailnet.up(host);
  await untilWhole(t);
  await bed.untilServed(SHOP);
});

step("the only manager runs tasks without the mesh, and leaves it when it is told to", async (t) => {
  const { cluster } = bed;
  await Promise.all(["host2", "host3"].map((host) => cluster.powerOff(host)));
  await bed.tsctl("init", "--force-new-cluster");
  await cluster.stopDaemon("host1");
  await tailnet.down("host1");
  await cluster.startDaemon("host1", "--advertise-addr", LINK);
  await bed.createService("local", { host: "local.test" }, [
    "--constraint",
    "node.hostname==host1",
    "--publish",
    "8081:8000",
  ]);
  const { address } = cluster.host("host1");
  const url = `http://${address}:8081`;
  await cluster.until("the task answers", async () => (await download(CLIENT, [], url, 5)) === `${BYTES}`);

  await cluster.stopDaemon("host1");
  await cluster.startDaemon("host1", "--advertise-addr", "eth0");
  await cluster.until("host1 uses eth0", () => logOf("host1").includes(`overlay traffic via ${address} (eth0)`));
  // Until then doctor warns that the mesh's firewall rules block the addresses of these nodes.
  await bed.tsctl("node", "rm", "--force", "host2", "host3");
  await cluster.until("doctor no longer names the mesh", async () => !(await doctor("host1")).includes(LINK));
  t.regex(await doctor("host1"), /this host can be a node/);
});
