/** Faults after which the managers' records are not what happens on the hosts: a lost quorum, and a short interruption. */
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { until } from "../../../scripts/fabric/poll.js";
import { GOSSIP_PORT } from "../../../src/agent/gossip/group.js";
import { running, STEADY_LEADER, withCluster } from "../../cluster/with-cluster.js";
import { openDashboard } from "../open-dashboard.js";
import { runSuggested } from "./fault.js";

const MANAGERS = ["host1", "host2", "host3"];
const SETTING = { daemonArguments: STEADY_LEADER, timeoutMs: 180_000 };

function create(cluster: Cluster, name: string, ...flags: readonly string[]): void {
  cluster.control(["service", "create", "--name", name, ...flags, "--", "sleep", "3600"]);
}

/** Runs tsctl on host1 until its output, as one line, matches all patterns. */
async function untilSays(
  t: ExecutionContext,
  cluster: Cluster,
  command: string,
  ...patterns: readonly RegExp[]
): Promise<string> {
  let output = "";
  const matches = () => {
    ({ output } = runSuggested(cluster, `tsctl ${command}`));
    return patterns.every((pattern) => pattern.test(output.replace(/\s+/g, " ")));
  };
  await until(`${command} says ${patterns}`, matches, { limitMs: 120_000, intervalMs: 1000 }).finally(() =>
    t.log(output),
  );
  return output;
}

test.serial("why names two dead managers of three, also after a restart, and its way out works", async (t) => {
  await withCluster(t, "fq", { ...SETTING, hosts: [...MANAGERS, "host4"], managers: MANAGERS }, async (cluster) => {
    const says = (command: string, ...patterns: readonly RegExp[]) => untilSays(t, cluster, command, ...patterns);
    for (const [at, name] of ["api", "db", "queue", "web"].entries())
      create(cluster, name, "--constraint", `node.hostname==host${at + 1}`);
    const file = join(cluster.directory, "reader.pem");
    cluster.control(["cluster", "client-certificate", "--read-only", "--output", file, "reader"]);
    cluster.control(["debug", "transfer", "host2"], await cluster.untilLeader());
    await says("node ls", /host2 Ready Active Leader/);
    await Promise.all(["host2", "host3"].map((host) => cluster.powerOff(host)));

    const lost = [
      /no answer from the managers on host2, host3/,
      /No task of db, queue can be reached/,
      /host1: alive; 1 task running/,
    ];
    const page = await says("why", ...lost, /host4: alive by gossip; 1 task unknown/);
    t.notRegex(page, /^.{81}/m);
    t.is(cluster.outcome(["why"]).status, 1);
    await says(`-s ${cluster.remoteAddress("host1")} --certificate ${file} why`, ...lost);
    await says("why host2", /^Node host2: unreachable/);
    await says("why db", /^Service db: 1 task unreachable/);
    await says("node ls", /host1 Ready Active Reachable/, /host2 Down Active Unreachable/, /host4 Ready/);
    await says("service ls", /api replicated 1\/1/, /db replicated 0\/1/, /no leader/);

    const tab = await openDashboard(t, cluster);
    await tab.page.getByRole("link", { name: "Services 1 of 4 known to run" }).waitFor();
    for (const name of ["Unreachable db", "Unknown web ?/1"]) await tab.page.getByRole("link", { name }).waitFor();

    await cluster.stopDaemon("host1");
    await cluster.startDaemon("host1");
    await says("why", ...lost, /host4: alive by gossip/);

    const reopen = cluster.block("host1", { port: GOSSIP_PORT });
    await says("why", ...lost, /host4: unknown \(its host answers, but its agent answers no gossip heartbeats\)/);
    reopen();

    const [wayOut] = /tsctl init [\w-]+/.exec(page.replace(/\s+/g, " "))!;
    t.like(runSuggested(cluster, wayOut), { status: 0 });
    await says("why web", /1 of 1 replicas run/);
    await tab.page.getByRole("link", { name: "Running web" }).waitFor();
  });
});

test.serial("why names a manager that hangs on a host that is alive", async (t) => {
  const hosts = MANAGERS.slice(0, 2);
  await withCluster(t, "fm", { ...SETTING, hosts, managers: hosts }, async (cluster) => {
    // Nodes learn from the managers whom to gossip with.
    await untilSays(t, cluster, "net members", /host1 1\/1 alive/);
    cluster.pauseManager("host2");
    const page = await untilSays(t, cluster, "why", /no answer from the managers? on host2/, /host2: alive by gossip/);
    const { output } = runSuggested(cluster, /ssh .*/.exec(page)![0]);
    t.regex(output, /tswarmd at \S+\/manager\/swarmd\.sock did not respond/);
    cluster.continueManager("host2");
    await untilSays(t, cluster, "why", /if either manager fails/);
  });
});

test.serial("the history of an interruption says which task kept running, and which ran twice", async (t) => {
  await withCluster(t, "fi", { ...SETTING, hosts: ["host1", "host2"] }, async (cluster) => {
    const onHost2 = (name: string, ...flags: readonly string[]) => {
      cluster.control(["node", "update", "--availability", "pause", "host1"]);
      create(cluster, name, ...flags);
      cluster.control(["node", "update", "--availability", "active", "host1"]);
    };
    const history = (service: string, ...patterns: readonly RegExp[]) =>
      untilSays(t, cluster, `events --until 0s --filter service=${service}`, ...patterns);
    onHost2("db", "--label", "tswarm.at-most-one=true", "--constraint", "node.hostname==host2");
    onHost2("lock", "--label", "tswarm.at-most-one=true");
    onHost2("web");
    const before = running(cluster, "db").map(({ id }) => id);
    cluster.cut("host2");
    await history("web", /web\.1 on host1 is running; the original may still run on host2, which is down/);
    await untilSays(t, cluster, "why web.1", /running on host1 for \d+ seconds/);
    cluster.heal("host2");
    await history("web", /web\.1 on host2 was shut down; its replacement on host1 ran beside it for \d+ seconds/);
    for (const name of ["db", "lock"]) {
      const events = await history(
        name,
        /replacement task .* is cancelled before its start: .*the original keeps running on host2/,
      );
      t.notRegex(events, /(?<!replacement )task \w+\.1( on \w+)? (is stopped|was shut down)/);
    }
    t.deepEqual(
      running(cluster, "db").map(({ id }) => id),
      before,
    );

    // A task that has lost its power ran beside nothing.
    onHost2("api");
    await cluster.powerOff("host2");
    await untilSays(t, cluster, "why api.1", /running on host1 for \d+ seconds/);
    cluster.heal("host2");
    await cluster.startDaemon("host2");
    t.notRegex(await history("api", /api\.1 on host2 (failed|was shut down)/), /ran beside/);
  });
});
