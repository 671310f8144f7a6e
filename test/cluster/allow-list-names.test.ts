/**
 * Runs real clients in a task whose list has only names. The host "router" stands for the internet: its name server
 * gives new addresses at each look-up, and its web server answers at all of them.
 */
import { execFile, execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { Socket } from "node:net";
import { join, resolve } from "node:path";
import type { ExecutionContext } from "ava";
import { connectTcp, listenTcp, openNamespace } from "../../netns/index.js";
import { sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { RCODE, TYPE } from "../../src/agent/dns/constants.js";
import { FakeUpstream, type Respond } from "../agent/dns/fake-upstream.js";
import { addressRecord, aliasRecord } from "../agent/dns/records.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { running, STEADY_LEADER, withCluster } from "./with-cluster.js";

const SOURCE = resolve(import.meta.dirname, "../../../test/cluster");
const NEEDS = ["nftables", "vxlan", "load-balancer", "native-speed"] as const;
/** The only name whose address stays, and an address that no name has. */
const [STEADY, STEADY_ADDRESS, STRANGER] = ["steady.example", "198.18.0.1", "198.18.0.2"];
/** The answer for this name does not fit into a datagram of 512 bytes. */
const LARGE = "large.mirror.example";
const LIST = [STEADY, "API.pay.example.", "pay.corp.example", "deb.example", "*.mirror.example", "host-gateway"]
  .map((entry) => `${entry}:80`)
  .join();
const PACKAGE = Buffer.from("the contents of a package");
const INDEX = `Package: hello
Version: 1
Architecture: all
Filename: hello.deb
Size: ${PACKAGE.length}
SHA256: ${createHash("sha256").update(PACKAGE).digest("hex")}
`;

interface Outcome {
  readonly hasFailed: boolean;
  readonly output: string;
}

type Run = (...command: readonly string[]) => Promise<Outcome>;

function changingZone(): Respond {
  let number = 0;
  const fresh = (): string => `198.19.${++number >> 8}.${number & 255}`;
  return ({ query, transport }) => {
    const { name, type } = query.questions[0]!;
    const key = name.toLowerCase().replace(/\.$/, "");
    if (!key.endsWith(".example") || key.startsWith("_")) return { rcode: RCODE.NXDOMAIN };
    if (type !== TYPE.A) return {};
    if (key === STEADY) return { answers: [addressRecord(name, STEADY_ADDRESS)] };
    if (key === LARGE && transport === "udp") return { truncated: true };
    if (key === LARGE) return { answers: Array.from({ length: 40 }, () => addressRecord(name, fresh())) };
    return { answers: [aliasRecord(name, "edge.cdn.example"), addressRecord("edge.cdn.example", fresh())] };
  };
}

/** Greets with the name that was called. `deb.example` redirects to a mirror, which has one package. */
const web: RequestListener = ({ headers: { host }, url = "" }, response) => {
  const file = { Packages: INDEX, "hello.deb": PACKAGE }[url.split("/").at(-1)!];
  if (host === "deb.example") response.writeHead(302, { location: `http://eu.cdn7.mirror.example${url}` }).end();
  else if (url === "/") response.end(`hello from ${host}`);
  else response.writeHead(file ? 200 : 404, { "content-length": file?.length ?? 0 }).end(file);
};

async function startInternet(t: ExecutionContext, cluster: Cluster): Promise<FakeUpstream> {
  const router = cluster.host("router");
  cluster.run("router", ["ip", "route", "add", "local", "198.18.0.0/15", "dev", "lo"]);
  cluster.run("host1", ["ip", "route", "add", "default", "via", router.address]);
  cluster.run("host1", ["sh", "-c", `echo nameserver ${router.address} >/etc/resolv.conf`]);
  const server = createServer({ keepAliveTimeout: 0, requestTimeout: 0, headersTimeout: 0 }, web);
  const sockets: Socket[] = [];
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
  });
  for (const host of [router, cluster.host("host1")]) {
    using namespace = openNamespace(host.namespace);
    const listener = await listenTcp(namespace, { address: "0.0.0.0", port: 80 }, (socket) => {
      sockets.push(socket);
      server.emit("connection", socket);
    });
    t.teardown(() => void listener.close());
  }
  using namespace = openNamespace(router.namespace);
  return await FakeUpstream.open(t, namespace, router.address, changingZone());
}

/** Runs programs in the task's namespaces, without the proxies that the machine's environment may name. */
function runnerIn(taskId: string): Run {
  const inside = ["-t", String(taskProcess(taskId)), "-n", "-m", "--"];
  return (...command) =>
    new Promise((done) => {
      const options = { env: { PATH: "/usr/sbin:/usr/bin:/sbin:/bin" }, timeout: 120_000 };
      execFile("nsenter", [...inside, ...command], options, (error, stdout, stderr) =>
        done({ hasFailed: error !== null, output: stdout + stderr }),
      );
    });
}

const curl = (host: string): readonly string[] => ["curl", "-q", "--silent", "--show-error", `http://${host}/`];

async function checkReplacement(t: ExecutionContext, cluster: Cluster, taskId: string, run: Run): Promise<void> {
  using namespace = openNamespace(sandboxOfTask(taskId));
  const socket = connectTcp(namespace, { address: STEADY_ADDRESS, port: 80 });
  t.teardown(() => void socket.destroy());
  const get = async (): Promise<string> => {
    socket.write(`GET / HTTP/1.1\r\nHost: ${STEADY}\r\n\r\n`);
    return String((await once(socket, "data", { signal: AbortSignal.timeout(60_000) }))[0]);
  };
  t.regex(await get(), /hello from/);
  t.false((await run(...curl(STRANGER))).hasFailed);
  await cluster.controlMeanwhile(["service", "update", "--label-add", `tswarm.allow-to=${LIST}`, "web"]);
  await cluster.until("the names have replaced public", async () => (await run(...curl(STRANGER))).hasFailed);
  t.regex(await get(), /hello from/, "the connection has outlived the change");
}

async function checkClients(t: ExecutionContext, cluster: Cluster, run: Run): Promise<void> {
  const musl = join(cluster.directory, "musl-client");
  execFileSync("musl-gcc", ["-static", "-o", musl, join(SOURCE, "musl-client.c")]);
  const fetching = "fetch(process.argv[1]).then((response) => response.text()).then(console.log)";
  const opening = "import sys, urllib.request; print(urllib.request.urlopen(sys.argv[1]).read().decode())";
  const clients: readonly (readonly [string, (host: string) => readonly string[], RegExp])[] = [
    ["curl", curl, /Could not resolve host/],
    ["Node", (host) => [process.execPath, "-e", fetching, `http://${host}/`], /ENOTFOUND/],
    ["Python", (host) => ["python3", "-c", opening, `http://${host}/`], /Name or service not known/],
    ["musl", (host) => [musl, host], /Name does not resolve/],
  ];
  for (const [client, command, unknown] of clients) {
    // Before its version 1.2.4, musl does not repeat a query by TCP.
    for (const host of ["api.pay.example", "a.b.mirror.example", ...(client === "musl" ? [] : [LARGE])]) {
      const { output } = await run(...command(host));
      t.true(output.includes(`hello from ${host}`), `${client}: ${output}`);
    }
    t.regex((await run(...command("api.other.example"))).output, unknown, client);
  }
  for (const host of ["pay", cluster.host("host1").address]) {
    t.is((await run(...curl(host))).output, `hello from ${host}`);
  }
}

async function checkApt(t: ExecutionContext, cluster: Cluster, run: Run): Promise<void> {
  const root = join(cluster.directory, "apt");
  const folders = ["etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/apt/lists/partial", "var/cache/apt"];
  for (const folder of folders) mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, "status"), "");
  writeFileSync(join(root, "etc/apt/sources.list"), "deb [trusted=yes] http://deb.example/debian ./\n");
  const settings = [`Dir "${root}"`, `Dir::State::status "${root}/status"`, 'APT::Sandbox::User "root"'];
  writeFileSync(join(root, "apt.conf"), `${settings.join(";\n")};\n`);
  for (const command of ["update --error-on=any", "download hello"]) {
    const apt = ["env", "-C", root, `APT_CONFIG=${root}/apt.conf`, "apt-get", ...command.split(" ")];
    const { hasFailed, output } = await run(...apt);
    t.false(hasFailed, output);
  }
  t.deepEqual(readFileSync(join(root, "hello_1_all.deb")), PACKAGE);
}

async function check(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const upstream = await startInternet(t, cluster);
  const flags = ["--name", "web", "--allow-to", "public:80", "--dns-search", "corp.example"];
  await cluster.controlMeanwhile(["service", "create", ...flags, "--", "sleep", "infinity"]);
  const { id } = running(cluster, "web")[0]!;
  const run = runnerIn(id);
  await checkReplacement(t, cluster, id, run);
  await checkClients(t, cluster, run);
  await checkApt(t, cluster, run);
  t.deepEqual(
    upstream.names().filter((name) => name.includes("other")),
    [],
    "no query for an unlisted name has left the node",
  );

  const [learned] = (await run("getent", "ahostsv4", "api.pay.example")).output.split(" ");
  await cluster.stopDaemon("host1", "SIGKILL");
  cluster.run("host1", ["nft", "flush", "ruleset"]);
  await cluster.startDaemon("host1");
  const hasRules = () => cluster.run("host1", ["nft", "list", "tables"]).includes("ip tswarm\n");
  const resolves = async () => !(await run(...curl("api.pay.example"))).hasFailed;
  await cluster.until("the daemon is back", async () => hasRules() && (await resolves()));
  t.is((await run(...curl(learned!))).output, `hello from ${learned}`);
  t.true((await run(...curl(STRANGER))).hasFailed);
  t.is(running(cluster, "web")[0]!.id, id);
}

kernelTest.serial(
  "curl, Node, Python, musl and apt reach the names of a list, and no others",
  { needs: NEEDS },
  (t) => {
    const setting = { hosts: ["host1"], clients: ["router"], ownMounts: true, daemonArguments: STEADY_LEADER };
    return withCluster(t, "an", setting, (cluster) => check(t, cluster));
  },
);
