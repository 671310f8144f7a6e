/**
 * Upgrades a cluster of the previous release host by host, while clients call a published port and a route. One manager
 * is taken back halfway, and a worker is down meanwhile. Then the previous tsctl is tried against the result.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { isSlow, SteadyLoad, urlsAt } from "../../scripts/fabric/steady-load.js";
import { LEVEL_FILE } from "../../src/daemon/state/level-file.js";
import { release } from "../deployments/registry-bed.js";
import { BACKEND, CLIENT, HttpsBed } from "../https/bed.js";
import { KeepAliveLoad } from "../https/keep-alive-load.js";
import { releasedBuild } from "./released-build.js";
import { type Tsctl, tsctlOf, UpgradedProject } from "./upgraded-project.js";
import { running, STEADY_LEADER, tasks } from "./with-cluster.js";

const MANAGERS = ["host1", "host2", "host3"];
const WORKER = "host4";
const ON_MANAGERS = ["--constraint", "node.role==manager"];
const SERVICES = ["web", "shop", "db", "office", "monitor", "notes_app"];
const SHOP = "shop.example.test";
/** The previous release sends such a route to its proxies in another form than this one. */
const OFFICE_LABELS = [`host=${SHOP}`, "port=8000", "path=/office", "path-match=exact", "allow=192.0.2.0/24"].map(
  (label) => `tswarm.http.${label}`,
);
const PORT = 8080;
/** How many requests of each kind are awaited between two steps. */
const REQUESTS = 40;

async function createServices(bed: HttpsBed, releasedTsctl: Tsctl, project: UpgradedProject): Promise<void> {
  const create = (name: string, ...args: readonly string[]) =>
    releasedTsctl.run("service", "create", "--name", name, "--update-monitor", "200ms", ...args);
  await releasedTsctl.run(...bed.enableArguments());
  await bed.point(SHOP, MANAGERS);
  await bed.cluster.engines.load(makeImage({ tags: ["web:1", "web:2"], ...release("1") }));
  const container = [...ON_MANAGERS, "--no-resolve-image", "--image", "web:1"];
  const route = ["--http-host", SHOP, "--http-port", "8000"];
  await Promise.all([
    project.deployWithRelease(),
    create("web", "--replicas", "3", "--publish", `${PORT}:80`, "--pre-start", "true", ...container),
    create("db", "--mount", "source=data,target=/data", ...container),
    create("shop", "--replicas", "2", ...ON_MANAGERS, ...route, "--env", "VERSION=1", "--", ...BACKEND),
    create("office", ...ON_MANAGERS, ...OFFICE_LABELS.flatMap((label) => ["--label", label]), "--", ...BACKEND),
    create("monitor", "--mode", "global", "--constraint", "node.role==worker", "--", "/bin/sleep", "infinity"),
  ]);
  await bed.untilServed(SHOP);
  await bed.untilServed(SHOP, { path: "/office", holds: ({ status }) => status === 403 });
  for (const url of urlsAt(bed.cluster, MANAGERS, PORT)) {
    await bed.cluster.until(`${url} answers`, async () => (await bed.curl(`${url}?[1-6]`)) === "1\n".repeat(6));
  }
}

/** Restarts a host's daemon with a build, and waits for its agent. SIGUSR2 announces the restart, as a package does. */
async function install(cluster: Cluster, host: string, build: string): Promise<void> {
  const log = (): string => readFileSync(join(cluster.directory, `${host}.log`), "utf8");
  await cluster.stopDaemon(host, "SIGUSR2");
  const startsBefore = log().split(`(${host}) runs`).length;
  await cluster.install(host, build);
  // The managers have not missed the node, so only its log shows that its agent is back.
  await cluster.until(`the agent of ${host} has a session`, () => {
    const sinceStart = log().split(`(${host}) runs`)[startsBefore] ?? "";
    return /session \w+ with the dispatcher is established/.test(sinceStart);
  });
}

async function untilNodes(cluster: Cluster, expected: Readonly<Record<string, RegExp>>): Promise<void> {
  await cluster.until(`the nodes are ${Object.entries(expected).join("; ")}`, async () => {
    const format = "{{.Hostname}} {{.Status}} {{.ManagerStatus}}";
    const lines = (await cluster.outcomeMeanwhile(["node", "ls", "--format", format])).stdout.split("\n");
    const lineOf = (host: string): string => lines.find((line) => line.startsWith(`${host} `)) ?? "";
    return Object.entries(expected).every(([host, state]) => state.test(lineOf(host)));
  });
}

const READY_MANAGERS = Object.fromEntries(MANAGERS.map((host) => [host, /Ready (Leader|Reachable)/]));

function hostsWithLevel(cluster: Cluster): readonly string[] {
  return cluster.hosts.map(({ name }) => name).filter((name) => existsSync(join(cluster.stateDir(name), LEVEL_FILE)));
}

async function checkOfficeClosed(t: ExecutionContext, bed: HttpsBed, hosts: readonly string[]): Promise<void> {
  for (const host of hosts) {
    t.like(await bed.request(host, SHOP, { path: "/office" }), { status: 403 }, host);
    t.like(await bed.echo(host, SHOP, { path: "/office/hours" }), { version: "1" }, host);
    // The rules of a path that was protected before the upgrade do not begin to cover its suffixes.
    t.like(await bed.echo(host, SHOP, { path: "/office.json" }), { version: "1" }, host);
  }
}

/** The worker has missed the upgrade, and the level has risen. */
async function returnWorker(t: ExecutionContext, bed: HttpsBed, tsctl: Tsctl): Promise<void> {
  const { cluster } = bed;
  await cluster.startDaemon(WORKER);
  await untilNodes(cluster, { [WORKER]: /Ready/ });
  // Only upgraded agents can have started these tasks and passed their route on, so all have taken over by then.
  await bed.createService("blog", { host: SHOP, path: "/blog" }, ["--mode", "global"]);
  await bed.untilServed(SHOP, { path: "/blog", holds: ({ body }) => body.includes('"service":"blog"') });
  t.deepEqual(
    tasks(cluster, "blog")
      .map(({ node }) => node)
      .sort(),
    MANAGERS,
  );
  await checkOfficeClosed(t, bed, bed.nodes);
  const { text } = await tsctl.outcome("why");
  t.regex(text, /host4.*gets no new tasks until it is upgraded.*tsctl upgrade root@/s);
}

test("an upgrade from the previous release restarts no task and fails no request", async (t) => {
  t.timeout(1_200_000);
  const released = releasedBuild();
  const bed = await HttpsBed.start({
    tag: `ul${process.pid % 10_000}`,
    hosts: [...MANAGERS, WORKER],
    managers: MANAGERS,
    engines: {},
    build: released,
    daemonArguments: STEADY_LEADER,
  });
  const { cluster } = bed;
  t.teardown(async () => {
    if (!t.passed) t.log(cluster.logs());
    await bed.remove();
  });
  const [releasedTsctl, tsctl] = [tsctlOf(bed, released), tsctlOf(bed, BUILD)];
  const project = new UpgradedProject(t, cluster, releasedTsctl, tsctl);
  await createServices(bed, releasedTsctl, project);

  const workload = () => ({
    tasks: SERVICES.flatMap((name) => tasks(cluster, name).map(({ id }) => id)).sort(),
    processes: SERVICES.flatMap((name) => running(cluster, name).map(({ id }) => taskProcess(id))).sort(),
  });
  const before = workload();
  t.is(before.processes.length, 9);
  const urls = urlsAt(cluster, MANAGERS, PORT);
  const published = new SteadyLoad(cluster, { from: CLIENT, urls, perSecond: 10, timeoutMs: 30_000 });
  // A real client has its own processor. One that waits behind a starting manager sends requests after a GOAWAY that it has not read yet.
  const addresses = MANAGERS.map((host) => cluster.host(host).address);
  const routed = new KeepAliveLoad(bed, SHOP, 30, -20, addresses);
  const untilMoreRequests = async (): Promise<void> => {
    const goal = published.results.length + REQUESTS;
    await routed.untilMore(REQUESTS);
    await cluster.until("requests go on", () => published.results.length >= goal);
  };
  let installations = 0;
  const step = async (host: string, build: string): Promise<void> => {
    await install(cluster, host, build);
    installations++;
    await untilNodes(cluster, READY_MANAGERS);
    await untilMoreRequests();
    await checkOfficeClosed(t, bed, MANAGERS);
  };

  await untilMoreRequests();
  await cluster.stopDaemon(WORKER);
  // The leader goes first, so that its successor is of the release, and leads an upgraded node.
  const leader = await cluster.untilLeader();
  const [second, third] = MANAGERS.filter((host) => host !== leader) as [string, string];
  await step(leader, BUILD);
  t.not(await cluster.untilLeader(), leader);
  await project.checkHalfway();
  await step(second, BUILD);
  await step(second, released);
  await step(third, BUILD);
  await step(second, BUILD);
  await untilNodes(cluster, { [WORKER]: /Down/ });
  t.deepEqual(hostsWithLevel(cluster), [], "a downgrade is possible until the first deployment");

  await project.checkUnchanged();
  await cluster.until("the managers' hosts know the level", () => hostsWithLevel(cluster).length === MANAGERS.length);
  await returnWorker(t, bed, tsctl);
  await project.checkReleasedRefusals();
  await install(cluster, WORKER, BUILD);
  await cluster.until("the worker gets new tasks", () => running(cluster, "blog").length === 4);
  await untilMoreRequests();
  t.deepEqual(workload(), before);
  await project.checkRestartInOwnContainer();

  await Promise.all([
    releasedTsctl.run("service", "update", "--env-add", "VERSION=2", "shop"),
    project.deployImageWithRelease(),
  ]);
  await untilMoreRequests();
  await published.stop();
  const report = await routed.stop();
  t.log(`${published.results.length} requests by the published port, and ${report.requests} by the route`);
  t.log(`${published.results.filter(isSlow).length} needed a second SYN`);
  t.deepEqual(
    published.results.filter(({ answer }) => answer !== "1"),
    [],
  );
  // The two versions configure HAProxy differently, so each installation reloads it once, and its clients connect again.
  const connections = routed.connections + installations * (routed.connections / MANAGERS.length);
  t.like(report, { failed: 0, failures: [], versions: ["1", "2"], connections });
  t.is(bed.pebble.issued(), 1, "the certificate was kept");
});
