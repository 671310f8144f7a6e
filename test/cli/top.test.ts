/** Tests how `tsctl top` adds up and prints the answers of nodes. */
import test from "ava";
import { UsageHistoryResponse } from "../../src/api/generated/tswarm/v1/usage.js";
import { nodeTable, serviceTable, sparkline, taskTable } from "../../src/cli/top/tables.js";
import { clusterUsage, gapLines } from "../../src/diagnosis/usage/cluster-usage.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, node, service, task } from "../diagnosis/sample-cluster.js";

const HOSTS = ["production-worker-fra-1", "h2", "h3", "h4"];
const web = service("monitoring_blackbox-exporter", { resources: { limits: { nanoCpus: 8e9, memoryBytes: 2 ** 29 } } });
const tasks = HOSTS.map((on, at) => task(web, { on, slot: at + 1 }));
const answer = (at: number, cpuPercent: number[]) =>
  UsageHistoryResponse.fromPartial({
    host: { cpus: 64, cpuPercent: 3210, totalMemoryBytes: 2 ** 38, memoryBytes: 2 ** 37 },
    disks: [{ usedBytes: 1, totalBytes: 10 }, { usedBytes: 9, totalBytes: 10 }, {}],
    tasks: [{ taskId: tasks[at]!.id, cpuPercent: 600, memoryBytes: 2 ** 28, oomKills: 2 }],
    serviceGraphs: { [web.id]: { cpuPercent }, removed: {} },
  });
const replies = [
  answer(0, [Number.NaN, 0, 400, 800]),
  answer(1, [-1, Number.NaN, 400, 800]),
  { problem: "down" },
  UsageHistoryResponse.create(),
];
const usage = clusterUsage(
  snapshotOf({ nodes: HOSTS.map((name) => node(name)), services: [web], tasks }),
  replies.map((reply, at) => [idOf(HOSTS[at]!), reply]),
  { hostSteps: 10, serviceSteps: 10, taskSteps: 10 },
);

test("a service is the sum of the nodes that have answered, and the others are named", (t) => {
  t.is(usage.services.length, 1);
  t.like(usage.services[0], { runningTasks: 2, oomKills: 4, cpuPercent: { used: 1200, limit: 1600 } });
  t.is(sparkline(usage.services[0]!.cpuPercent), "·▁▅█······");
  t.deepEqual(gapLines(usage), [
    "figures are missing from h3: down",
    "figures are missing from h4: its agent has only just started",
  ]);
});

test("at 80 columns graphs are left out for long names, and names and figures stay whole", (t) => {
  const text = nodeTable(usage.nodes, 80) + serviceTable(usage.services, 80) + taskTable(usage.tasks, 80);
  t.notRegex(text, /^.{81}/m);
  t.regex(text, /^h2 +3210%\/6400% +·{10} +128G\/256G +·{10} +90%$/m);
  t.regex(text, /^monitoring[\w-]+\.2 +600%\/800% +(?:·{10} +)?256M\/512M +h2$/m);
});
