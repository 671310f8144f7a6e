/** Tests what retiring and draining say before their first change, and while they wait. */

import test, { type ExecutionContext } from "ava";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { CONFIG_PLUGIN } from "../../src/model/network/lan-networks.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { stopDelay } from "../../src/operations/nodes/drain-plan.js";
import { nodeId, TestCluster } from "../manager/test-cluster.js";
import { taskOf } from "./fixtures.js";
import { DB } from "./pinned-shop.js";
import { execute } from "./run.js";

/** Starts two nodes, of which only host2 has the configuration of the macvlan network lan. */
async function withLan(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 2);
  const { store } = cluster.manager;
  await store.update((tx) => {
    for (const node of tx.all("node")) {
      const config = node.id === nodeId(2) ? [{ type: CONFIG_PLUGIN, name: "wired" }] : [];
      const plugins = [{ type: "Network", name: "macvlan" }, { type: "Runtime", name: "container" }, ...config];
      const engine = { engineVersion: "", labels: {}, ...node.description!.engine, plugins };
      tx.update("node", { ...node, description: { ...node.description!, engine } });
    }
  });
  await cluster.createNetwork("lan", {
    driverConfig: { name: "macvlan" },
    configFrom: { $case: "network", value: "wired" },
  });
  const tsctl = (line: string) => execute(["-s", cluster.socket, ...line.split(" ")]);
  const create = async (flags: string) => {
    const { status, stderr } = await tsctl(`service create -d --name tv --no-resolve-image --image a ${flags}`);
    t.is(status, 0, stderr);
    await cluster.manager.idle();
  };
  return { store, tsctl, create };
}

const NIGHTLY = "-l tswarm.schedule=@daily --mode";
for (const [flags, reason] of [
  ["--network lan", /lack the network configuration named wired/],
  [`${NIGHTLY} replicated-job --network lan`, /lack the network configuration named wired/],
  [`${NIGHTLY} replicated-job --constraint node.hostname==host2`, /constraints not satisfied/],
  [`${NIGHTLY} global-job --constraint node.hostname==host2`, /constraints not satisfied/],
] as const) {
  test(`the only node for a service with ${flags} is not retired, and its drain warns`, async (t) => {
    const { store, tsctl, create } = await withLan(t);
    await create(flags);
    const isRefused = async (line: string) => {
      const { status, stderr } = await tsctl(line);
      t.is(status, 1);
      t.regex(
        oneLine(stderr),
        /^tsctl: nothing was changed: no other active node can run service tv; no suitable node .*\n$/,
      );
      t.regex(stderr, reason);
    };
    await isRefused("node retire --dry-run host2");
    await isRefused("node retire host2");
    t.is(store.view((read) => read.get("node", nodeId(2)))?.spec?.availability, Availability.ACTIVE);
    const drain = await tsctl("node update --availability drain host2");
    t.is(drain.status, 0);
    t.regex(
      drain.stderr,
      /warning: a task of tv will stay pending after the drain, because no other node can run the task/,
    );
    t.regex(drain.stderr, reason);
    await isRefused("node retire host2");
  });
}

test("the plan of an update counts only the nodes that have the service's networks", async (t) => {
  const { tsctl, create } = await withLan(t);
  await create("--network lan");
  const { stdout } = await tsctl("service plan --replicas 4 tv");
  t.regex(stdout, /host2/);
  t.notRegex(stdout, /host1/);
});

test("the wait for a task names its cause", (t) => {
  const old = taskOf(DB, 1, TaskState.RUNNING);
  const next = taskOf(DB, 1, TaskState.PENDING, { nodeId: "", status: { state: TaskState.PENDING, err: "no room" } });
  t.is(stopDelay(old, [old]), "");
  t.is(
    stopDelay(old, [old, next]),
    ": it keeps running until its replacement is ready; the replacement is pending (no room)",
  );
  t.regex(stopDelay({ ...old, desiredState: TaskState.SHUTDOWN }, []), /then has 10s to exit$/);
});
