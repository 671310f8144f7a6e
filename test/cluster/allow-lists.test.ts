/** Follows both allow lists from tsctl to the packets, with real daemons. The host "router" stands for the internet. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ExecutionContext } from "ava";
import { taskProcess } from "../../scripts/demo/task-process.js";
import { type Cluster, CONTROL } from "../../scripts/fabric/cluster.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { kernelTest } from "../kernel/kernel-test.js";
import { running, STEADY_LEADER, withCluster } from "./with-cluster.js";

const SOURCE = resolve(import.meta.dirname, "../../../test/cluster");
const SERVER = [process.execPath, `${SOURCE}/six-server.mjs`];
const PROBE = [process.execPath, `${SOURCE}/six-probe.mjs`];
const NEEDS = ["nftables", "ipv6", "vxlan", "load-balancer", "native-speed"] as const;
const [OFFICE, STRANGER, PRIVATE] = ["203.0.113.7", "198.51.100.9", "172.31.9.9"];
const HOSTS = ["host1", "host2"] as const;
const METRICS = "127.0.0.1:9323";
const CLOSED = "tswarm.allow-from=none";
const REFUSED = "error ECONNREFUSED";

function setUpHosts(cluster: Cluster): void {
  const router = cluster.host("router").address;
  for (const address of [OFFICE, STRANGER, PRIVATE])
    cluster.run("router", ["ip", "address", "add", address, "dev", "lo"]);
  for (const host of HOSTS) {
    cluster.run(host, ["ip", "route", "add", "default", "via", router]);
    cluster.run(host, ["sh", "-c", `echo nameserver ${router} >/etc/resolv.conf`]);
  }
  const file = (name: string) => join(cluster.directory, name);
  const unused = ["username", "database", "pidfile", "zonelistfile", "xfrdfile"].map((name) => `${name}: ""`);
  const server = [`ip-address: ${router}`, `xfrdir: ${cluster.directory}`, "logfile: /dev/null", ...unused];
  const zone = ["zone:", "name: example.net", `zonefile: ${file("zone")}`];
  writeFileSync(file("zone"), `$TTL 60\n@ SOA ns root 1 60 60 60 60\n@ NS ns\napi A ${OFFICE}\nother A ${STRANGER}\n`);
  writeFileSync(
    file("nsd.conf"),
    ["server:", ...server, "remote-control:", "control-enable: no", ...zone, ""].join("\n"),
  );
  cluster.spawn("router", ["nsd", "-d", "-c", file("nsd.conf")]);
  for (const host of ["router", "host2"]) cluster.spawn(host, ["env", `TASK_NAME=${host}`, ...SERVER]);
}

/** Returns whether a client gets an answer at the mesh's port of each host, and at the port in host mode. */
function answers(cluster: Cluster, client: string, port = 8080): readonly boolean[] {
  const urls = [
    ...HOSTS.map((host) => `${cluster.host(host).address}:${port}`),
    `${cluster.host("host1").address}:${port + 1}`,
  ];
  const curl = (url: string) => `curl --silent --max-time 10 --interface ${client} ${url} || true`;
  return urls.map((url) => cluster.run("router", ["sh", "-c", curl(url)]) === `web ${client}`);
}

/** Asks as a program of the service's task does. */
function ask(cluster: Cluster, service: string, ...question: readonly (string | number)[]): unknown {
  const inside = ["-t", String(taskProcess(running(cluster, service)[0]!.id)), "-n", "-m", "--", ...PROBE];
  return JSON.parse(execFileSync("nsenter", [...inside, JSON.stringify([question])], { encoding: "utf8" }))[0];
}

function reaches(cluster: Cluster, host: string): boolean {
  return ask(cluster, "web", "get", host, 4) !== REFUSED;
}

function untilWithoutDrift(cluster: Cluster): Promise<void> {
  const inspect = ["net", "inspect", "--exit-code", "web"];
  return cluster.until("both nodes answer without drift", () => cluster.outcome(inspect).status === 0);
}

/** Repeats some calls until `net inspect --watch` has printed some lines. */
async function untilWatched(
  t: ExecutionContext,
  cluster: Cluster,
  lines: readonly string[],
  call: () => void,
): Promise<void> {
  const command = [process.execPath, CONTROL, "-s", cluster.socketOf("host1"), "net", "inspect", "web", "--watch"];
  const watch = cluster.spawn("host1", command);
  const ended = once(watch, "exit");
  let text = "";
  watch.stdout!.on("data", (bytes: Buffer) => {
    text += bytes.toString();
  });
  try {
    await cluster.until("each refusal is printed", () => {
      call();
      return lines.every((line) => text.includes(`  ${line}\n`));
    });
  } finally {
    t.log(text.split("\n", 12).join("\n"));
    watch.kill("SIGINT");
    await ended;
  }
}

async function checkReports(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const lines = [
    `${STRANGER} -> host2:8080  not in tswarm.allow-from`,
    `${STRANGER} -> web.1:8081  not in tswarm.allow-from`,
    `web.1 -> ${PRIVATE}:80  not in tswarm.allow-to`,
  ];
  await untilWatched(t, cluster, lines, () => {
    answers(cluster, STRANGER);
    reaches(cluster, PRIVATE);
  });
  await untilWithoutDrift(cluster);
  const stdout = cluster.control(["net", "inspect", "web"]);
  t.is(stdout.match(/tswarm\.allow-from has refused [1-9]\d* connections?\n/g)?.length, 2, stdout);
  t.regex(stdout, /tswarm\.allow-to has refused [1-9]/);
  for (const name of ["web", "shop"]) {
    const overview = (await cluster.onScreen(["net", "inspect", name])).stdout;
    t.regex(overview, new RegExp(`^tswarm\\.allow-from( of web)?: ${OFFICE} \\(\\d+ refused\\)$`, "m"));
    t.regex(overview, new RegExp(`^${STRANGER} +web:8080 +\\d+ +\\d+[sm] ago +not in allow-from$`, "m"));
    t.regex(overview, new RegExp(`^web +${PRIVATE}:80 +\\d+ +\\d+[sm] ago +not in allow-to$`, "m"));
  }
}

/** No call is made while `why` runs. */
function checkHistory(t: ExecutionContext, cluster: Cluster): void {
  const problems = (): string => {
    const { problems } = JSON.parse(cluster.outcome(["why", "web", "--format", "json"]).stdout);
    return (problems as readonly { readonly summary: string }[]).map(({ summary }) => summary).join("\n");
  };
  for (let call = 0; call < 3; call++) t.is(ask(cluster, "web", "get", PRIVATE, 4, 25), REFUSED);
  t.regex(problems(), new RegExp(`its outgoing traffic to ${PRIVATE}:25 is being blocked`));
  t.notRegex(problems(), new RegExp(STRANGER));
  const ofCluster = cluster.outcome(["why"]).stdout;
  t.regex(ofCluster.replace(/\s+/g, " "), /web: its outgoing traffic to .* is being blocked/);
  t.notRegex(ofCluster, new RegExp(STRANGER));
  const metrics = cluster.run("host1", ["curl", "--silent", "--max-time", "10", `${METRICS}/metrics`]);
  for (const list of ["allow-from", "allow-to"]) {
    t.regex(metrics, new RegExp(`^tswarm_allow_list_refusals_total\\{service="web",list="${list}"\\} [1-9]`, "m"));
  }
}

/** Begins with a short list of names, and completes it from what was refused. */
async function checkNames(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const [listed, other] = ["api.example.net", "other.example.net"];
  const opens = (name: string) => () => String(ask(cluster, "web", "get", name, 4)).startsWith("router ");
  cluster.control(["service", "update", "--allow-to-add", `${listed}:80`, "web"]);
  await cluster.until("the listed name is open", opens(listed));
  const causes = {
    "typo.example.net:80": /web asked for typo.example.net, which tswarm.allow-to does not list/,
    [`${listed}:25`]: /but only at port 80, not for port 25/,
    [`${STRANGER}:80`]: /No DNS look-up of a listed name has returned that address/,
    [`${cluster.host("host1").address}:5432`]: /--allow-to-add host-gateway:5432 web/,
  };
  const checks = Object.entries(causes).map(async ([to, cause]) => {
    const { stdout } = await cluster.outcomeMeanwhile(["net", "check", "web", to]);
    t.log(stdout);
    t.regex(stdout.replace(/\s+/g, " "), cause);
  });
  await Promise.all(checks);
  await untilWatched(t, cluster, [`web.1 -> ${other}  name not in tswarm.allow-to`], opens(other));
  const overview = (await cluster.onScreen(["net", "inspect", "web"])).stdout;
  t.log(overview);
  t.notRegex(overview, /typo|name not found/);
  const why = () => cluster.outcome(["why", "web"]).stdout.replace(/\s+/g, " ");
  t.log(cluster.outcome(["why", "web"]).stdout);
  t.regex(why(), /web asked for other.example.net, which tswarm.allow-to does not list/);
  const [, advice = ""] = /To allow it: tsctl (.* other.example.net web)$/m.exec(overview) ?? [];
  cluster.control(advice.split(" "));
  await cluster.until("the added name is open", opens(other));
  t.true(opens(listed)());
  t.notRegex(why(), /asked for/);
}

/** The server is recognized by its command. */
async function checkDatabase(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const server = join(cluster.directory, "postgres");
  symlinkSync(process.execPath, server);
  const ports = ["--publish", "8090:80", "--publish", "mode=host,published=8091,target=80"];
  const place = ["--constraint", "node.hostname==host1", "--env", "TASK_NAME=web"];
  const created = cluster.outcome(["service", "create", "--name", "pg", ...ports, ...place, "--", server, SERVER[1]!]);
  t.is(created.status, 0, created.stderr);
  t.regex(created.stderr.replace(/\s+/g, " "), /ports 8090-8091\/tcp admit only private addresses/);
  await cluster.until("the LAN is served", () => answers(cluster, PRIVATE, 8090).every(Boolean));
  t.deepEqual(answers(cluster, STRANGER, 8090), [false, false, false]);
  const checked = (client: string) => cluster.outcome(["net", "check", client, "8090"]).stdout.replace(/\s+/g, " ");
  t.regex(checked(STRANGER), /pg is a database, so its port 8090 admits only private addresses/);
  t.notRegex(checked(PRIVATE), /is a database, so/);
  t.notRegex(cluster.outcome(["why", "pg"]).stdout, /every address/);

  cluster.control(["service", "update", "--detach", "--allow-from-add", `${STRANGER}:8090`, "pg"]);
  await cluster.until("the entry holds", () => answers(cluster, STRANGER, 8090).join() === "true,true,false");
  t.deepEqual(answers(cluster, PRIVATE, 8090), [false, false, true]);
  cluster.control(["service", "rm", "pg"]);
}

async function check(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const create = (name: string, ...more: readonly string[]) => {
    const place = ["--network", "shop", "--constraint", "node.hostname==host1", "--env", `TASK_NAME=${name}`];
    cluster.control(["service", "create", "--name", name, ...place, ...more, "--", ...SERVER]);
  };
  const update = (...labels: readonly string[]) =>
    cluster.control(["service", "update", ...labels.flatMap((label) => ["--label-add", `tswarm.${label}`]), "web"]);
  await checkDatabase(t, cluster);
  cluster.control(["network", "create", "shop"]);
  create("db", "--allow-to", "public", "--dns", cluster.host("router").address);
  create("web", "--publish", "8080:80", "--publish", "mode=host,published=8081,target=80");
  const [first] = running(cluster, "web");
  await cluster.until("every client is served", () => answers(cluster, STRANGER).every(Boolean));
  t.true(reaches(cluster, PRIVATE));

  update(`allow-from=${OFFICE}`, "allow-to=public");
  const holds = () => !answers(cluster, STRANGER).includes(true) && !reaches(cluster, PRIVATE);
  await cluster.until("the lists hold", holds);
  t.deepEqual(answers(cluster, OFFICE), [true, true, true]);
  t.deepEqual(
    ["api.example.net", "db", cluster.host("host2").address].map((host) => reaches(cluster, host)),
    [true, true, false],
  );
  t.regex(String(ask(cluster, "db", "get", "web", 4)), /^web /, "the service's own networks are not affected");
  t.regex(String(ask(cluster, "db", "A", "api.example.net")), /^error /, "the list covers the task's name server");
  await checkReports(t, cluster);
  checkHistory(t, cluster);

  await cluster.stopDaemon("host2", "SIGKILL");
  const narrow = (): string => {
    const { status, stderr } = cluster.outcome(["service", "update", "--label-add", CLOSED, "web"]);
    return `${status} ${oneLine(stderr)}`;
  };
  t.regex(narrow(), /^1 .*the new restrictions of web are stored, but node host2 may still apply the earlier ones/s);
  t.false(answers(cluster, OFFICE)[0]);
  await cluster.startDaemon("host2");
  t.regex(narrow(), /^0 /);
  t.deepEqual(answers(cluster, OFFICE), [false, false, false]);
  update(`allow-from=${OFFICE}`);
  await cluster.stopDaemon("host1", "SIGKILL");
  t.deepEqual(answers(cluster, STRANGER), [false, false, false]);
  await cluster.startDaemon("host1");
  await untilWithoutDrift(cluster);
  t.true(holds());

  update(`allow-from=${STRANGER}:8080`, "allow-to=none");
  await cluster.until(
    "the new lists hold",
    () => answers(cluster, OFFICE).join() === "false,false,true" && !reaches(cluster, OFFICE),
  );
  t.deepEqual(answers(cluster, STRANGER), [true, true, true]);
  t.is(ask(cluster, "web", "A", "api.example.net"), "error ENOTFOUND");
  t.true(reaches(cluster, "db"));
  await checkNames(t, cluster);
  t.deepEqual(
    running(cluster, "web").map(({ id }) => id),
    [first!.id],
  );
}

kernelTest.serial("a service's lists hold on every node, and change while its task runs", { needs: NEEDS }, (t) =>
  withCluster(
    t,
    "al",
    {
      hosts: HOSTS,
      clients: ["router"],
      ownMounts: true,
      daemonArguments: [...STEADY_LEADER, "--metrics-addr", METRICS],
    },
    (cluster) => {
      setUpHosts(cluster);
      return check(t, cluster);
    },
  ),
);
