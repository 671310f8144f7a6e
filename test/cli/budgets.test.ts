/** Tests what users of a real manager see while a command waits for the budget of members. */

import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { processService, TestCluster } from "../manager/test-cluster.js";
import { execute, start } from "./run.js";

const ONLY_ONE = "and only 1 member may be away at a time";

async function startCluster(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 3);
  // Members count only when their nodes have been there for a while.
  await cluster.pass(5000);
  const words = (line: string) => ["-s", cluster.socket, ...line.split(" ")];
  return { cluster, tsctl: (line: string) => execute(words(line)), begin: (line: string) => start(words(line)) };
}

/** Starts the global service db, whose member on host3 is unhealthy. */
async function withUnhealthyMember(t: ExecutionContext) {
  const started = await startCluster(t);
  const { cluster } = started;
  const annotations = { name: "db", labels: { "tswarm.max-unavailable": "1" } };
  const { id } = await cluster.createService(
    processService("db", 0, { annotations, mode: { $case: "global", value: {} } }),
  );
  const agent = cluster.agents[2]!;
  const task = (await cluster.untilRunning(id, 3)).find(({ nodeId }) => nodeId === agent.nodeId)!;
  await agent.report(task.id, TaskState.RUNNING, "", "started; unhealthy");
  await cluster.until("it is unhealthy", () =>
    cluster.tasks(id).some(({ status }) => status!.message.includes("unhealthy")),
  );
  return { ...started, id, heal: () => agent.report(task.id, TaskState.RUNNING, "", "started") };
}

test("a drain returns only when its member has stopped, and says what it waits for", async (t) => {
  const { cluster, id, tsctl, begin, heal } = await withUnhealthyMember(t);
  const wait = `db.host2 cannot stop yet: db.host3 is unhealthy, ${ONLY_ONE}\n`;
  const late = await tsctl("--timeout 2s node update --availability drain host2");
  t.is(late.status, 1);
  t.is(
    oneLine(late.stderr),
    `${wait}tsctl: stopped waiting after 2 s (--timeout); the drain of node host2 continues; do not shut node host2 down while it still runs task db.host2; to see the tasks of the node, run "tsctl node ps host2"\n`,
  );
  t.regex((await tsctl("why db")).stdout, /db\.\S+ still runs on the drained node host2/);
  const drain = begin("node update --availability drain host2");
  await drain.untilError(wait);
  await heal();
  t.like(await drain.outcome, { status: 0, stdout: "host2\n" });
  t.is(cluster.tasks(id).filter(({ status }) => status!.state === TaskState.RUNNING).length, 2);
});

test("--ignore-budget ends the wait of a drain, and needs one", async (t) => {
  const { cluster, id, tsctl } = await withUnhealthyMember(t);
  t.like(await tsctl("node update --availability pause --ignore-budget host2"), { status: 2 });
  t.like(await tsctl("node update --availability drain --ignore-budget host2"), { status: 0 });
  t.is(cluster.running(id).length, 2);
});

test("--ignore-budget is refused where a backup or a move is cancelled", async (t) => {
  const { tsctl } = await startCluster(t);
  const stderr = "tsctl: --ignore-budget cannot be combined with --cancel\n";
  for (const command of ["backup create", "volume move"]) {
    t.like(await tsctl(`${command} data --cancel --ignore-budget`), { status: 2, stderr });
  }
});

test("--force is an ordinary update, which only --ignore-budget lets pass", async (t) => {
  const { cluster, tsctl, begin } = await startCluster(t);
  const create = (name: string) => tsctl(`service create -q --name ${name} -l tswarm.group=etcd -- true`);
  for (const name of ["e1", "e2"]) t.is((await create(name)).status, 0);
  for (const agent of cluster.agents) agent.outcome = () => TaskState.STARTING;
  t.is((await tsctl("service update -d --force e1")).status, 0);
  await cluster.until("e1 is starting", () => /STARTING/.test(cluster.describe()));
  for (const agent of cluster.agents) agent.outcome = () => TaskState.RUNNING;
  const update = begin("service update --force --update-monitor 0s e2");
  await update.untilError(`(e1.1 is starting, ${ONLY_ONE})`);
  t.like(await tsctl("service update -d --ignore-budget e2"), { status: 0, stdout: "e2\n" });
  await cluster.until("e2 is replaced", () => /e2\.1\.\S+ \S+ SHUTDOWN/.test(cluster.describe()));
  // The monitor period begins when the new task runs, and the clock stands still afterwards.
  await cluster.until("its new task runs", () => /e2\.1\.\S+ \S+ RUNNING → RUNNING/.test(cluster.describe()));
  await cluster.pass(10_000);
  t.is((await update.outcome).status, 0);
});

for (const [labels, error] of [
  ["-l tswarm.max-unavailable=0", /label tswarm.max-unavailable: "0" is not a number from 1 to 9999/],
  ["-l tswarm.max-unavailable=50%", /"50%" is not a number/],
  ["-l tswarm.group=a/b", /label tswarm.group: "a\/b" is not a name/],
  ["-l tswarm.group=etcd --mode replicated-job", /a job cannot have the label .*are for services that keep running/s],
] as const) {
  test(`${labels} is refused`, async (t) => {
    const { tsctl } = await startCluster(t);
    const { status, stderr } = await tsctl(`service create -d --name db ${labels} -- true`);
    t.is(status, 1);
    t.regex(stderr, error);
  });
}
