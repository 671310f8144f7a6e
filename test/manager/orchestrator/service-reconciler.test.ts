/** Tests what triggers a reconciler, and that the cost of a change depends only on what it concerns. */
import test from "ava";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ServiceReconciler } from "../../../src/manager/orchestrator/service-reconciler.js";
import type { ServiceStoreView } from "../../../src/manager/orchestrator/service-store-view.js";
import { around, lines, outcome, replicated, statusSince, type TaskRow, taskSpec, tasksOf } from "./service-model.js";

const NODES = { a: "ready" } as const;

/** Builds a reconciler that has made its first pass over the given tasks. `looks.nodes` counts its node lookups. */
function reconciler(service: Service, rows: readonly TaskRow[]) {
  const tasks = new Map(tasksOf(rows).map((task) => [task.id, task]));
  const looks = { nodes: 0 };
  const view: ServiceStoreView = {
    ...around(1000, NODES),
    node: (id) => {
      looks.nodes++;
      return around(1000, NODES).node(id);
    },
    historyLimit: 5,
    nodes: () => [],
    task: (id) => tasks.get(id),
    tasksOf: () => [...tasks.values()],
  };
  const one = new ServiceReconciler("web", service);
  outcome(one.pass(view));
  const change = (id: string, by: Partial<Pick<Task, "desiredState">> & { readonly state?: TaskState }) => {
    const previous = tasks.get(id)!;
    const { state = previous.status!.state, ...fields } = by;
    const object = { ...previous, ...fields, status: { ...previous.status!, state } };
    tasks.set(id, object);
    return one.handleTask({ kind: "task", action: "update", object, previous });
  };
  return { one, view, looks, change, pass: () => lines(outcome(one.pass(view))) };
}

const running = (count: number): readonly TaskRow[] =>
  Array.from({ length: count }, (_, i) => ({ id: `t${i + 1}`, slot: i + 1, node: "a", state: "RUNNING" }));

test("a reconciler is idle after a full pass", (t) => {
  t.false(reconciler(replicated(3), running(3)).one.isDirty);
});

test("a task's startup does not trigger reconciliation; its end or a new desired state does", (t) => {
  const starting = running(2).map((row) => ({ ...row, state: "PREPARING" }) as const);
  const { one, change } = reconciler(replicated(2), starting);
  t.false(change("t1", { state: TaskState.STARTING }));
  t.false(change("t1", { state: TaskState.RUNNING }));
  t.false(one.isDirty);
  t.true(change("t1", { state: TaskState.FAILED }));
  const other = reconciler(replicated(2), starting);
  t.true(other.change("t2", { desiredState: TaskState.SHUTDOWN }));
});

test("a task that starts running during an update triggers reconciliation", (t) => {
  const updateStatus = statusSince(UpdateState.UPDATING, 9);
  const service = { ...replicated(2, { task: taskSpec("two") }, 2), updateStatus };
  const rows: readonly TaskRow[] = [
    { id: "t1", slot: 1, node: "a", state: "STARTING", spec: taskSpec("two"), version: 2, update: 9, at: 990 },
    { id: "t2", slot: 2, node: "a", state: "RUNNING" },
  ];
  const { change, pass } = reconciler(service, rows);
  t.true(change("t1", { state: TaskState.RUNNING }));
  t.deepEqual(pass(), ["create 2 READY"]);
});

test("one change among a thousand slots reconciles one slot", (t) => {
  const { change, pass, looks } = reconciler(replicated(1000), running(1000));
  looks.nodes = 0;
  change("t500", { state: TaskState.FAILED });
  t.deepEqual(pass(), ["t500 → SHUTDOWN, create 500 READY"]);
  t.true(looks.nodes < 10, `${looks.nodes} looks at nodes`);
});

test("a new specification resyncs all slots; an allocator's write does not", (t) => {
  const service = replicated(1000);
  const { one, pass, view, looks } = reconciler(service, running(1000));
  looks.nodes = 0;
  one.handleService({ ...service, endpoint: { spec: undefined, ports: [], virtualIps: [] } });
  t.deepEqual(pass(), []);
  t.is(looks.nodes, 0);
  one.handleService({ ...replicated(1001), specVersion: { index: 7 } });
  t.deepEqual(pass(), ["create 1001 RUNNING"]);
  t.is(looks.nodes, 0, "more of the same");
  one.handleService(replicated(1001, { task: taskSpec("two") }, 8));
  t.deepEqual(
    lines(outcome(one.pass(view))).filter((line) => line.startsWith("update")),
    ["update in progress"],
  );
  t.true(looks.nodes > 500);
});

test("thousands of slots are created in several passes, which yield regularly", (t) => {
  const one = new ServiceReconciler("web", replicated(5000));
  const view: ServiceStoreView = {
    ...around(1000, NODES),
    historyLimit: 5,
    nodes: () => [],
    task: () => undefined,
    tasksOf: () => [],
  };
  t.is(outcome(one.pass(view)).steps.length, 2000);
  t.true(one.isDirty);
  const { one: large, view: look } = reconciler(replicated(1000), running(1000));
  large.resyncAll();
  let pauses = 0;
  for (const work = large.pass(look); !work.next().done;) pauses++;
  t.true(pauses >= 1000 / 50, `${pauses} pauses`);
});
