/** Upgrades a cluster of a release host by host, while clients call a published port and a route. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { isSlow, SteadyLoad, urlsAt } from "../../scripts/fabric/steady-load.js";
import { release } from "../deployments/registry-bed.js";
import { BACKEND, CLIENT, HttpsBed } from "../https/bed.js";
import { KeepAliveLoad } from "../https/keep-alive-load.js";
import { releasedBuild } from "./released-build.js";
import { running, STEADY_LEADER, tasks } from "./with-cluster.js";

const HOSTS = ["host1", "host2", "host3"];
const SERVICES = ["web", "shop", "db"];
const SHOP = "shop.example.test";
const PORT = 8080;
/** How many requests of each kind are awaited between two steps. */
const REQUESTS = 60;

/** Runs on host1, and fails unless the command succeeds. @returns its standard error */
type Tsctl = (...args: readonly string[]) => Promise<string>;

export interface Site {
  readonly cluster: Cluster;
  readonly releasedTsctl: Tsctl;
  readonly tsctl: Tsctl;
}

interface Upgrade {
  /** How often the upgrade reloads each proxy, because its configuration differs. */
  readonly reloads: number;
  /** What stops the daemons. A release that knows SIGUSR2 announces its restart, as in an upgrade of its package. */
  readonly signal: "SIGTERM" | "SIGUSR2";
  /** Runs under the release. @returns a check for the upgraded cluster */
  prepare?(site: Site): Promise<() => Promise<void>>;
}

export async function upgradeUnderLoad(t: ExecutionContext, { reloads, signal, prepare }: Upgrade): Promise<void> {
  t.timeout(1_200_000);
  const build = releasedBuild();
  const bed = await HttpsBed.start({
    tag: `ul${process.pid % 10_000}`,
    hosts: HOSTS,
    managers: HOSTS,
    engines: {},
    build,
    daemonArguments: STEADY_LEADER,
  });
  const { cluster } = bed;
  t.teardown(async () => {
    if (!t.passed) t.log(cluster.logs());
    await bed.remove();
  });
  const tsctlOf =
    (folder: string): Tsctl =>
    async (...args) => {
      const tsctl = [process.execPath, join(folder, "src/cli/tsctl.cjs"), "-s", cluster.socket];
      const { status, stderr } = await bed.run("host1", [
        "env",
        `DOCKER_CONFIG=${cluster.directory}`,
        ...tsctl,
        ...args,
      ]);
      if (status !== 0) throw new Error(`tsctl ${args.join(" ")} of ${folder} ended with status ${status}: ${stderr}`);
      return stderr;
    };
  const releasedTsctl = tsctlOf(build);
  const create = (name: string, ...args: readonly string[]) =>
    releasedTsctl("service", "create", "--name", name, "--update-monitor", "200ms", ...args);

  await releasedTsctl(...bed.enableArguments());
  await bed.point(SHOP);
  await cluster.engines.load(makeImage({ tags: ["web:1"], ...release("1") }));
  const image = ["--no-resolve-image", "--image", "web:1"];
  const [check] = await Promise.all([
    prepare?.({ cluster, releasedTsctl, tsctl: tsctlOf(BUILD) }),
    create("web", "--replicas", "3", "--publish", `${PORT}:80`, "--pre-start", "true", ...image),
    create("db", "--mount", "source=data,target=/data", ...image),
    create(
      "shop",
      ...["--replicas", "2", "--http-host", SHOP, "--http-port", "8000"],
      "--env",
      "VERSION=1",
      "--",
      ...BACKEND,
    ),
  ]);
  await bed.untilServed(SHOP);
  const urls = urlsAt(cluster, HOSTS, PORT);
  for (const url of urls) {
    await cluster.until(`${url} answers`, async () => (await bed.curl(`${url}?[1-6]`)) === "1\n".repeat(6));
  }

  const allTasks = () => SERVICES.flatMap((name) => tasks(cluster, name).map(({ id }) => id)).sort();
  const processes = () => SERVICES.flatMap((name) => running(cluster, name).map(({ id }) => taskProcess(id))).sort();
  const before = { tasks: allTasks(), processes: processes() };
  t.is(before.processes.length, 6);
  const published = new SteadyLoad(cluster, { from: CLIENT, urls, perSecond: 10, timeoutMs: 30_000 });
  // A real client has its own processor. One that waits behind a starting manager sends requests after a GOAWAY that it has not read yet.
  const routed = new KeepAliveLoad(bed, SHOP, 30, -20);
  const untilMoreRequests = async () => {
    const goal = published.results.length + REQUESTS;
    await routed.untilMore(REQUESTS);
    await cluster.until("requests go on", () => published.results.length >= goal);
  };

  await untilMoreRequests();
  // The leader goes first, so that its successor is of the release, and leads an upgraded node.
  const leader = await cluster.untilLeader();
  for (const host of new Set([leader, ...HOSTS])) {
    await cluster.stopDaemon(host, signal);
    await cluster.install(host);
    // The managers have not missed the node, so only its log shows that its agent is back.
    await cluster.until(`the agent of ${host} has a session`, () => {
      const starts = readFileSync(join(cluster.directory, `${host}.log`), "utf8").split(`(${host}) runs`);
      return starts.length === 3 && /session \w+ with the dispatcher is established/.test(starts[2]!);
    });
    await cluster.untilLeader();
    await cluster.untilReady();
    await untilMoreRequests();
  }
  // Only upgraded agents can have started these tasks and passed their route on, so all have taken over by then.
  await bed.createService("blog", { host: SHOP, path: "/blog" }, ["--mode", "global"]);
  await bed.untilServed(SHOP, { path: "/blog", holds: ({ body }) => body.includes('"service":"blog"') });
  await untilMoreRequests();
  await check?.();
  t.deepEqual({ tasks: allTasks(), processes: processes() }, before);

  await bed.tsctl("service", "update", "--env-add", "VERSION=2", "shop");
  await untilMoreRequests();
  await published.stop();
  const report = await routed.stop();
  t.log(`${published.results.length} requests by the published port, and ${report.requests} by the route`);
  t.log(`${published.results.filter(isSlow).length} needed a second SYN`);
  t.deepEqual(
    published.results.filter(({ answer }) => answer !== "1"),
    [],
  );
  // A proxy that is reloaded answers one more request on each connection, with "Connection: close".
  t.like(report, { failed: 0, failures: [], versions: ["1", "2"], connections: (1 + reloads) * routed.connections });
  t.is(bed.pebble.issued(), 1, "the certificate was kept");
}
