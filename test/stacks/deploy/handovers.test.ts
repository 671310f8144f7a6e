/** Tests the order in which a renamed service takes over, against a real manager. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { serviceName } from "../../../src/manager/calls/names.js";
import { routeTable } from "../../../src/manager/features/ingress/route-table.js";
import { isOnNode } from "../../../src/manager/task-rules/task-life.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { containerOf } from "../../../src/model/workload.js";
import { execute, start } from "../../cli/run.js";
import { TestCluster } from "../../manager/test-cluster.js";

const WAIT = "--verify 0s --timeout 120s";
/** No rule of the manager keeps two of these apart, so only the deployment's order does. */
const APP = { image: "app:1", volumes: ["/srv/uploads:/uploads"] };
const WEB = { ...APP, ports: ["8080:80"] };

async function startShop(t: ExecutionContext, first: object) {
  t.timeout(300_000);
  const cluster = await TestCluster.start(t, 1);
  const { store } = cluster.manager;
  const agent = cluster.agents[0]!;
  const args = (line: string) => ["-s", cluster.socket, ...line.split(" ")];
  const deploy = (services: object) => {
    writeFileSync(join(cluster.dir, "compose.yaml"), JSON.stringify({ services }));
    return `stack deploy --prune --resolve-image never ${WAIT} -c ${cluster.dir}/compose.yaml shop`;
  };
  const run = async (line: string, status = 0) => {
    const outcome = await execute(args(line));
    t.is(outcome.status, status, `${line}: ${outcome.stderr}`);
    return outcome;
  };
  const living = () => store.view((read) => read.all("task").filter(isOnNode));
  const names = () =>
    living()
      .map((task) => task.serviceAnnotations!.name)
      .sort();
  let hasOverlapped = false;
  store.watch([{ kind: "task" }], () => {
    hasOverlapped ||= names().includes("shop_old") && names().includes("shop_new");
  });
  await run(deploy(first));
  return {
    cluster,
    agent,
    deploy,
    run,
    living,
    begin: (line: string) => start(args(line)),
    service: (name: string) => store.view((read) => read.all("service").find((one) => serviceName(one) === name)),
    expect: (...expected: readonly string[]) => t.deepEqual([names(), hasOverlapped], [expected, false]),
    /** Makes the tasks of a service end in, or stay in, a state. */
    keepIn(name: string, state: TaskState) {
      agent.outcome = (task) => (task.serviceAnnotations?.name === name ? state : TaskState.RUNNING);
    },
  };
}

for (const mode of ["replicated", "global"]) {
  test.serial(`a ${mode} service hands over its port and its memory, and comes back`, async (t) => {
    const settings = { mode, resources: { reservations: { memory: "6G" } }, restart_policy: { condition: "none" } };
    const web = { ...WEB, deploy: settings };
    const { run, deploy, expect, keepIn, service } = await startShop(t, { old: web });
    const { id, spec } = service("shop_old")!;
    keepIn("shop_new", TaskState.FAILED);
    t.regex(
      (await run(`${deploy({ new: web })} --rollback-on-failure`, 1)).stderr,
      /^tsctl: .* failed, and was rolled back$/m,
    );
    t.like(service("shop_old"), { id, spec });
    expect("shop_old");
    keepIn("shop_new", TaskState.RUNNING);
    const { stdout } = await run(deploy({ new: web }));
    t.is(stdout, "service shop_old stopped\nservice shop_new created\nservice shop_old removed\n");
    expect("shop_new");
    const back = await run(`stack rollback --yes ${WAIT} shop`);
    t.regex(back.stdout, /^stop service shop_new before shop_old takes port 8080\/tcp$/m);
    expect("shop_old");
  });
}

test.serial("a predecessor runs until all successors have a node, and the first has its dependencies", async (t) => {
  const { run, deploy, living, keepIn, begin, expect } = await startShop(t, { old: WEB });
  const before = living();
  const nowhere = { ...WEB, depends_on: ["tool"], deploy: { placement: { constraints: ["node.hostname==none"] } } };
  const { stderr } = await run(deploy({ tool: APP, new: nowhere }), 1);
  t.regex(
    oneLine(stderr),
    /nothing was changed: .*shop_new cannot start, so it does not replace service shop_old; .*constraints.*; the old service shop_old keeps running\n$/,
  );
  t.deepEqual(living(), before);
  keepIn("shop_cache", TaskState.STARTING);
  const waiting = begin(deploy({ cache: { image: "cache" }, new: { ...WEB, depends_on: ["cache"] } }));
  await waiting.untilError("cache: 0 of 1");
  waiting.signal("SIGINT");
  t.is((await waiting.outcome).stdout, "service shop_cache created\n");
  await run(deploy({ old: WEB }));
  expect("shop_old");
});

test.serial("an existing service gives the port back before its predecessor returns", async (t) => {
  // The manager's clock stands still, so an update that is monitored would never end.
  const api = { image: "api:1", deploy: { update_config: { failure_action: "continue" } } };
  const { agent, run, deploy, expect, service } = await startShop(t, { old: WEB, api });
  agent.outcome = ({ spec }) => (containerOf(spec)?.image === "api:2" ? TaskState.FAILED : TaskState.RUNNING);
  const taking = { image: "api:2", ports: WEB.ports, deploy: { restart_policy: { condition: "none" } } };
  const { stdout, stderr } = await run(`${deploy({ api: taking })} --rollback-on-failure`, 1);
  t.is(stdout, "service shop_old stopped\nservice shop_api updated\n");
  t.regex(stderr, /^tsctl: .* failed, and was rolled back$/m);
  expect("shop_api", "shop_old");
  t.is(service("shop_old")?.endpoint?.ports[0]?.publishedPort, 8080);
});

for (const way of ["the new file", "the old file", "a rollback"]) {
  test.serial(`after Ctrl-C while the predecessor stops, ${way} gets the stack running`, async (t) => {
    const { agent, deploy, living, begin, expect, service } = await startShop(t, { old: WEB });
    const { id } = living()[0]!;
    // The agent takes the task for ended, and so does not report its stop.
    agent.reported.set(id, TaskState.SHUTDOWN);
    const first = begin(deploy({ new: WEB }));
    await first.untilError("waiting for the tasks of shop_old to end");
    first.signal("SIGINT");
    t.regex(
      (await first.outcome).stderr,
      /shop_old stays stopped, .*deploy again with --prune; .*"tsctl stack rollback shop"/,
    );
    t.is(service("shop_new"), undefined);
    const name = way === "the new file" ? "new" : "old";
    const second = begin(way === "a rollback" ? `stack rollback --yes ${WAIT} shop` : deploy({ [name]: WEB }));
    if (name === "new") await second.untilError("waiting for the tasks of shop_old to end");
    await agent.report(id, TaskState.SHUTDOWN);
    t.like(await second.outcome, { status: 0 });
    expect(`shop_${name}`);
    t.is(service(`shop_${name}`)?.endpoint?.ports[0]?.publishedPort, 8080);
  });
}

test.serial("a successor gets the route at once, and a predecessor that returns runs no pre-start step", async (t) => {
  const labels = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80", "tswarm.http.certificate": "none" };
  const web = { ...APP, deploy: { labels } };
  const { cluster, agent, run, deploy, begin, service, expect } = await startShop(t, { other: { image: "other" } });
  const steps = new Set<string>();
  agent.outcome = ({ id, jobIteration, serviceAnnotations }) => {
    if (jobIteration) steps.add(id);
    return jobIteration
      ? TaskState.COMPLETE
      : serviceAnnotations?.name === "shop_new"
        ? TaskState.STARTING
        : TaskState.RUNNING;
  };
  const old = { ...web, pre_start: [{ command: "migrate" }] };
  await run(deploy({ old }));
  const renaming = begin(deploy({ new: web }));
  await renaming.untilError("new: 0 of 1");
  const routed = () => cluster.manager.store.view(routeTable).routes[0]?.shares.map(({ serviceId }) => serviceId);
  t.deepEqual(routed(), [service("shop_new")!.id]);
  renaming.signal("SIGINT");
  await renaming.outcome;
  await run(deploy({ old }));
  expect("shop_old");
  t.is(steps.size, 1);
});
