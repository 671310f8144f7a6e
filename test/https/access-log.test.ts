/** Follows requests from real clients into the nodes' files, `tsctl ingress logs`, fail2ban, `why` and the metrics, through faults. Needs root. */

import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { accessLogPath } from "../../src/agent/ingress/access-log/log-file.js";
import { openConnection } from "../../src/client/open-connection.js";
import { LOCK_FILE } from "../../src/daemon/state/state-directory.js";
import { BUILD } from "../../src/host/installation.js";
import type { RequestLine } from "../../src/model/ingress/access-log.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { readAccessLogs } from "../../src/operations/ingress/access-log.js";
import { CLIENT } from "./bed.js";
import { useHttpsBed } from "./use-bed.js";

const SHOP = "shop.example.test";
/** Some servers read it as /admin, which has a route of its own. */
const AMBIGUOUS = "/off/%2e%2e/admin";
const bed = useHttpsBed(test, "hg", {
  hosts: ["host1", "host2"],
  daemonArguments: ["--metrics-addr", "127.0.0.1:9323"],
});

const fileOf = (node: string) => accessLogPath(join(bed().cluster.directory, node));
const get = (node: string, path: string, host = SHOP) => bed().curl(...bed().via(node), `http://${host}${path}`);
const logs = (...flags: readonly string[]) => bed().cluster.outcomeMeanwhile(["ingress", "logs", ...flags]);
const metrics = async (node: string) =>
  (await bed().run(node, ["curl", "--noproxy", "*", "-s", "http://127.0.0.1:9323/metrics"])).stdout;

async function linesOf(...flags: readonly string[]): Promise<readonly RequestLine[]> {
  const text = await bed().tsctl("ingress", "logs", "--format", "json", ...flags);
  return text.split("\n").flatMap((line) => (line ? (JSON.parse(line) as RequestLine) : []));
}

async function untilSays(ask: () => Promise<string>, words: RegExp): Promise<void> {
  await untilSeen(`${words} is said`, ask, (said) => words.test(said.replace(/\s+/g, " ")), bed().cluster.polling);
}

const untilWhySays = (words: RegExp, ...args: readonly string[]) => untilSays(() => bed().tsctl("why", ...args), words);

test.serial("refusals are counted while the access log is off", async (t) => {
  await bed().tsctl("update", "--dispatcher-heartbeat", "60s");
  await bed().enable();
  await bed().createService("shop", {
    host: SHOP,
    certificate: "none",
    "routes.admin.path": "/admin",
    "routes.admin.allow": "192.0.2.0/24",
  });
  for (const node of bed().nodes) await untilSays(() => get(node, "/"), /"service":"shop"/);
  await get("host1", "/[1-3]", "other.example.test");
  await Promise.all(bed().nodes.map((node) => get(node, AMBIGUOUS)));
  await untilWhySays(/Nothing is wrong.* refused \d+ requests in the last hour: .*2 with an ambiguous path/, "shop");
  await untilWhySays(/^Nothing is wrong.* The HTTPS proxy refused .* \d+ without a route/);
  t.regex(await metrics("host2"), /^tswarm_ingress_refusals_total\{cause="ambiguous-path"\} 1$/m);
  t.like(await logs(), { status: 1, stdout: "" });
  t.false(existsSync(fileOf("host1")));
});

test.serial(
  "the lines of all nodes are shown in the order of time, and fail2ban finds the refused client",
  async (t) => {
    await bed().enable("--access-log");
    for (const path of ["/1", "/2", "/3", "/4"])
      await get(["/1", "/3"].includes(path) ? "host2" : "host1", `${path}?token=secret`);
    await bed().cluster.until("all lines are there", async () => (await linesOf()).length === 4);
    const client = bed().cluster.host(CLIENT).address;
    t.deepEqual(
      (await linesOf()).map((line) => `${line.node} ${line.client} ${line.path} ${line.service}`),
      ["host2", "host1", "host2", "host1"].map((node, at) => `${node} ${client} /${at + 1} shop`),
    );
    t.regex(
      (await logs("--node", "host2", "--tail", "1")).stdout,
      /^\S+Z host2 \S+ 200 GET shop.example.test\/3 \d+B \d+ms shop\n$/,
    );
    t.deepEqual(
      (await linesOf("--grep", "GET \\S+/[23] ")).map(({ path }) => path),
      ["/2", "/3"],
    );
    t.deepEqual(await linesOf("--service", "shop", "--client", client, "--status", "5xx"), []);
    for (const wrong of [
      "--status=6xx",
      "--client=me",
      "--path=api",
      "--since=soon",
      "--service=none",
      "--http-host=a/b",
    ]) {
      t.regex(oneLine((await logs(wrong)).stderr), /^tsctl: .*(6xx|me|api|soon|none|a\/b)/);
    }

    await bed().tsctl("service", "update", "--label-add", "tswarm.http.allow=192.0.2.0/24", "shop");
    await untilSays(() => get("host1", "/"), /403/);
    const forged = '","client":"192.0.2.7","status":403,"cause":"forbidden"}';
    await bed().curl(...bed().via("host1"), "--user-agent", forged, `http://other.example.test/`);
    await bed().cluster.until("both are written", async () => (await linesOf("--refused")).length === 2);
    const filter = join(bed().cluster.directory, "tswarm.conf");
    copyFileSync(join(BUILD, "../packaging/fail2ban-filter.txt"), filter);
    const command = [join(BUILD, "fail2ban/usr/bin/fail2ban-regex"), "--out", "ip", fileOf("host1"), filter];
    const env = { ...process.env, PYTHONPATH: join(BUILD, "fail2ban/usr/lib/python3/dist-packages") };
    t.is(execFileSync("python3", command, { env, encoding: "utf8" }), `${client}\n`);
    await untilWhySays(/Nothing is wrong.* 1 not allowed \(403\)/, SHOP);
    await bed().tsctl("service", "update", "--label-rm", "tswarm.http.allow", "shop");
    for (const node of bed().nodes) await untilSays(() => get(node, "/"), /"service":"shop"/);
  },
);

test.serial("a follower gets each line once through a restart of the agent, which others are told of", async (t) => {
  const { cluster } = bed();
  const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: 60_000 });
  const ended = new AbortController();
  const shown: string[] = [];
  const warnings: string[] = [];
  const { proxies } = await bed().status();
  const filter = { hosts: [], services: [], clients: [], statuses: [], paths: ["/restart"], isRefused: false };
  const following = readAccessLogs(connection, {
    request: { follows: true, filter },
    nodes: proxies,
    nodesNow: async () => proxies,
    signal: ended.signal,
    show: async (lines) => void shown.push(...lines),
    warn: (text) => void warnings.push(text),
  });
  t.teardown(async () => {
    ended.abort();
    await following;
    connection.close();
  });
  await get("host2", "/restart/[1-100]");
  await cluster.until("the first lines are shown", () => shown.length === 100);
  await cluster.stopDaemon("host2");
  await get("host2", "/restart/[101-200]");
  await cluster.startDaemon("host2");
  await get("host2", "/restart/[201-300]");
  await cluster.until("all lines are shown", () => shown.length >= 300);
  t.is(new Set(shown.map((line) => (JSON.parse(line) as RequestLine).path)).size, 300);
  t.is(shown.length, 300);
  t.deepEqual(
    warnings.map((text) => text.split(":")[0]),
    ["cannot read the access log of node host2", "node host2 answers again"],
  );

  await cluster.stopDaemon("host2");
  const { status, stdout, stderr } = await logs();
  t.regex(stderr, /^tsctl: warning: cannot read the access log of node host2: /);
  t.regex(stdout, / host1 /);
  t.is(status, 1);
  await cluster.startDaemon("host2");
  await cluster.untilReady();
});

test.serial("a full disk fails no request, and the lost lines are counted", async (t) => {
  const { cluster } = bed();
  const folder = dirname(fileOf("host1"));
  mkdirSync(folder, { recursive: true });
  cluster.run("host1", ["mount", "-t", "tmpfs", "-o", "size=64k", "small", folder]);
  t.teardown(() => void cluster.run("host1", ["umount", "--lazy", folder]));
  await bed().run("host1", ["dd", "if=/dev/zero", `of=${folder}/filler`]);
  t.is((await get("host1", "/full/[1-50]")).match(/"service":"shop"/g)?.length, 50);
  await untilSays(() => metrics("host1"), /tswarm_ingress_access_log_lost_lines_total 50 /);
  await untilWhySays(/access log: in the last hour, 50 lines got lost because the disk was full/, "host1");
  t.regex(oneLine((await logs("--node", "host1")).stderr), /node host1: .* the disk was full/);
  cluster.run("host1", ["rm", `${folder}/filler`]);
  await get("host1", "/again");
  await untilSays(async () => (await logs("--node", "host1")).stderr, /node host1 at \S+: 50 lines got lost/);
  t.like(await linesOf("--node", "host1"), [{ path: "/again" }]);
});

test.serial("an agent that hangs delays no request, and each line is either written or counted", async (t) => {
  const { cluster } = bed();
  const agent = Number(readFileSync(join(cluster.directory, "host2", LOCK_FILE), "utf8").split(" ")[0]);
  const load = ["h2load", "--h1", "-n", "50000", "-c", "8", "-H", ":authority: other.example.test"];
  process.kill(agent, "SIGSTOP");
  const { stdout } = await bed().run(CLIENT, [...load, `http://${cluster.host("host2").address}/flood`]);
  process.kill(agent, "SIGCONT");
  t.regex(stdout, / 50000 4xx/);
  let lost = 0;
  await cluster.until("all lines are accounted for", () => {
    const text = readFileSync(fileOf("host2"), "utf8");
    lost = Number(/"warning":"(\d+) lines got lost/.exec(text)?.[1]);
    return text.split('"path":"/flood"').length - 1 + lost === 50_000;
  });
  t.true(lost > 0);
});

test.serial("query strings are written when asked for, and nothing once the log is off", async (t) => {
  await bed().enable("--access-log-queries");
  await get("host2", "/with?a=b");
  await untilSays(async () => readFileSync(fileOf("host2"), "utf8"), /"path":"\/with\?a=b"/);
  await bed().enable("--no-access-log");
  await get("host2", AMBIGUOUS);
  await untilSays(() => metrics("host2"), /refusals_total\{cause="ambiguous-path"\} 2 /);
  t.notRegex(readFileSync(fileOf("host2"), "utf8"), /\/off/);
  t.regex(
    await bed().tsctl("ingress", "inspect", "--format", "json"),
    /"accessLog": ?false,\s*"accessLogQueries": ?false/,
  );
});
