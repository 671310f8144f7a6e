/**
 * Upgrades a cluster of the previous release that uses many features, host by host and under load, while clients try
 * what they may and what they may not.
 */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as wait } from "node:timers/promises";
import test, { type ExecutionContext } from "ava";
import { listenTcp, openNamespace } from "../../netns/index.js";
import { taskProcess } from "../../scripts/demo/task-process.js";
import { SteadyLoad, urlsAt } from "../../scripts/fabric/steady-load.js";
import type { Entry } from "../../src/manager/features/monitoring/notifications/message.js";
import { address6 } from "../agent/mesh/native-web.js";
import { HttpsBed } from "../https/bed.js";
import { KeepAliveLoad } from "../https/keep-alive-load.js";
import { HOSTS, OFFICE, OldCluster, OUTSIDE_PORT, SHOP, STRANGER } from "./full-upgrade/old-cluster.js";
import { certificateProbes, networkProbes, type Probe, portProbes, routeProbes } from "./full-upgrade/probes.js";
import { releasedBuild } from "./released-build.js";
import { running, STEADY_LEADER, tasks } from "./with-cluster.js";

const SERVICES = ["shop", "login", "site_web", "site_app", "site_db", "site_other"];
const PROBES_AT_ONCE = 12;
const LIMIT_MS = 300_000;

/** Runs each probe once. @returns those that have got something else than they must */
async function deviations(probes: readonly Probe[]): Promise<readonly string[]> {
  const left = [...probes];
  const found: string[] = [];
  const work = async () => {
    for (let probe = left.shift(); probe; probe = left.shift()) {
      const result = await probe.run();
      if (result !== probe.expected) found.push(`${probe.name}: ${result}, not ${probe.expected}`);
    }
  };
  await Promise.all(Array.from({ length: PROBES_AT_ONCE }, work));
  return found;
}

/** Repeats the probes that must not be admitted while something is done. @param lanes each goes through its probes in turn, at a rate */
async function admittedDuring(
  lanes: readonly (readonly [probes: readonly Probe[], intervalMs: number])[],
  work: () => Promise<void>,
): Promise<{ readonly tries: number; readonly admitted: readonly string[] }> {
  const results: Promise<readonly string[]>[] = [];
  const timers = lanes.map(([probes, intervalMs]) => {
    const forbidden = probes.filter(({ expected }) => expected !== "admitted");
    let turn = 0;
    return setInterval(() => {
      const { name, run } = forbidden[turn++ % forbidden.length]!;
      results.push(run().then((result) => (result === "admitted" ? [name] : [])));
    }, intervalMs);
  });
  await work().finally(() => timers.forEach(clearInterval));
  return { tries: results.length, admitted: (await Promise.all(results)).flat() };
}

/** Starts the office's web server, at both of its addresses. @returns the notifications that it has got, which grow */
async function serveOutside(t: ExecutionContext, { cluster }: HttpsBed) {
  const messages: { readonly test: boolean; readonly problems: readonly Entry[] }[] = [];
  const server = createServer(async (request, response) => {
    if (request.method === "POST") messages.push(JSON.parse(await text(request)));
    response.setHeader("connection", "close").end();
  });
  const office = cluster.host(OFFICE);
  using namespace = openNamespace(office.namespace);
  for (const address of [office.address, address6(office)]) {
    const listener = await listenTcp(namespace, { address, port: OUTSIDE_PORT }, (one) =>
      server.emit("connection", one),
    );
    t.teardown(() => void listener.close());
  }
  return messages;
}

async function upgrade({ cluster }: HttpsBed, host: string): Promise<void> {
  await cluster.install(host);
  // The managers have not missed the node, so only its log shows that its agent is back.
  await cluster.until(`the agent of ${host} has a session`, () => {
    const starts = readFileSync(`${cluster.directory}/${host}.log`, "utf8").split(`(${host}) runs`);
    return starts.length === 3 && /session \w+ with the dispatcher is established/.test(starts[2]!);
  });
  await cluster.untilLeader();
  await cluster.untilReady();
}

/** Checks that the schedules go on, and that what the release has stored can be used. */
async function checkFeatures(t: ExecutionContext, old: OldCluster, oldBackup: string): Promise<void> {
  const { bed } = old;
  const sinceMs = Date.now();
  const lines = (file: string) =>
    readFileSync(old.path(`steps/${file}`), "utf8")
      .trim()
      .split("\n");
  const until = (what: string, holds: () => boolean | Promise<boolean>) => bed.cluster.until(what, holds, LIMIT_MS);
  const backups = () => bed.tsctl("backup", "ls", "--quiet", "site_data");
  const before = await backups();
  await until("the job runs on its schedule", () => Number(lines("reports").at(-1)) * 1000 > sinceMs);
  await until("the volume is backed up on its schedule", () =>
    wait(2000).then(async () => (await backups()) !== before),
  );
  t.is(await bed.tsctl("backup", "fetch", "--backup", oldBackup, "site_data", "dump", "-"), "42\n");
  t.deepEqual(lines("log"), ["step"], "the pre-start step has not run again");

  const home = running(bed.cluster, "site_db")[0]!.node;
  await bed.tsctl("service", "update", "--force", "site_db");
  t.is(running(bed.cluster, "site_db")[0]!.node, home);
  t.is(
    await bed.tsctl("exec", "site_db.1", "--", "sh", "-c", "cat /data/rows; echo $PASSWORD"),
    "42\nof the database\n",
  );
  await bed.tsctl("service", "update", "--env-add", "VERSION=2", "site_web");
  t.deepEqual(lines("log"), ["step", "step"]);
}

test("an upgrade with many features restarts no task, and admits nobody new", async (t) => {
  t.timeout(2_400_000);
  const build = releasedBuild();
  const bed = await HttpsBed.start({
    tag: `fu${process.pid % 10_000}`,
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
  const old = new OldCluster(bed, build);
  for (const name of [...HOSTS, OFFICE, STRANGER]) {
    cluster.run(name, ["ip", "address", "add", `${address6(cluster.host(name))}/64`, "dev", "eth0", "nodad"]);
  }
  const messages = await serveOutside(t, bed);
  await old.useAllFeatures();
  await old.tsctl("backup", "create", "site_data");
  const oldBackup = (await bed.tsctl("backup", "ls", "--quiet", "site_data")).split("\n")[0]!;

  const routes = routeProbes(old);
  const addresses = [...portProbes(old), ...networkProbes(old)];
  const certificates = certificateProbes(old);
  const matrix = [...routes, ...addresses, ...certificates];
  // This uses up the rate limits.
  await deviations(routes.filter(({ name }) => name.includes("/limited")));
  t.deepEqual(await deviations(matrix), [], "before the upgrade");

  const state = () => ({
    tasks: SERVICES.flatMap((name) => tasks(cluster, name).map(({ id }) => id)).sort(),
    processes: SERVICES.flatMap((name) => running(cluster, name).map(({ id }) => taskProcess(id))).sort(),
  });
  const before = state();
  t.is(before.processes.length, 8);
  const published = new SteadyLoad(cluster, {
    from: OFFICE,
    urls: urlsAt(cluster, HOSTS, 8080),
    perSecond: 5,
    timeoutMs: 30_000,
  });
  // A real client has its own processor.
  const routed = new KeepAliveLoad(bed, SHOP, 15, -20);
  const lanes = [
    [routes, 50],
    [addresses, 20],
    [certificates, 3000],
  ] as const;
  // The leader goes first, so that its successor is of the release, and leads an upgraded node.
  for (const host of new Set([await cluster.untilLeader(), ...HOSTS])) {
    const { tries, admitted } = await admittedDuring(lanes, async () => {
      await upgrade(bed, host);
      await routed.untilMore(100);
    });
    t.log(`${tries} forbidden tries while ${host} was upgraded`);
    t.deepEqual(admitted, [], `while ${host} was upgraded`);
    t.deepEqual(await deviations(matrix), [], `after the upgrade of ${host}`);
  }
  await bed.tsctl("stack", "deploy", "-c", old.path("site.yaml"), "site");
  t.deepEqual(await deviations(matrix), [], "after the same file was deployed by this release");
  t.deepEqual(state(), before);
  await published.stop();
  const report = await routed.stop();
  t.log(`${matrix.length} probes, ${published.results.length} requests by a port and ${report.requests} by a route`);
  t.deepEqual(
    published.results.filter(({ answer }) => answer !== "1"),
    [],
  );
  t.like(report, { failed: 0, failures: [] });
  t.is(bed.pebble.issued(), 1, "the certificate was kept");

  await checkFeatures(t, old, oldBackup);
  t.deepEqual(await deviations([...portProbes(old), ...networkProbes(old)]), [], "with tasks of this release");
  await bed.tsctl("notify", "test", "phone");
  t.is(messages.filter((message) => message.test).length, 2);
  t.deepEqual(
    messages.flatMap(({ problems }) => problems).filter(({ severity }) => severity === "error"),
    [],
  );
});
