import test from "ava";
import type { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  UpdateConfig_UpdateOrder as Order,
  RestartPolicy_RestartCondition as Restart,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  lines,
  type NodeRow,
  oldTask as old,
  reconcile as reconcileService,
  replicated,
  statusSince,
  type TaskRow,
  taskSpec,
  timers,
} from "./service-model.js";

const NODES = { a: "ready", b: "ready", c: "ready" } as const;
const two = taskSpec("two");
/** When the update began. */
const BEGAN = 90;

const young = (slot: number, more: Partial<TaskRow> = {}): TaskRow =>
  old(slot, { id: `new${slot}`, spec: two, version: 2, at: 100, since: 101, update: BEGAN, ...more });
const stopped = (slot: number) => old(slot, { state: "SHUTDOWN", wanted: "SHUTDOWN" });

type Config = NonNullable<Parameters<typeof replicated>[1]>;

function service(update: Config["update"] = {}, state?: UpdateState, more: Config = {}): Service {
  const config = { monitor: { seconds: 5 }, parallelism: 1, ...update };
  const base = replicated(3, { task: two, update: config, rollback: config, ...more }, 2);
  return state === undefined ? base : { ...base, updateStatus: statusSince(state, BEGAN) };
}

const labelled = (one: Service, deadline: string): Service => ({
  ...one,
  spec: {
    ...one.spec!,
    annotations: { name: "web", labels: { "tswarm.update.progress-deadline": deadline }, indices: [] },
  },
});

const previous = (one: Service): Service => ({
  ...one,
  previousSpec: replicated(3).spec,
  previousSpecVersion: { index: 1 },
});

const reconcile = (
  one: Service,
  tasks: readonly TaskRow[],
  now = 200,
  nodes: Readonly<Record<string, NodeRow>> = NODES,
) => reconcileService(one, tasks, { now, nodes });

const { UPDATING, PAUSED, COMPLETED, ROLLBACK_STARTED, ROLLBACK_PAUSED } = UpdateState;

test("an outdated task starts an update", (t) => {
  t.deepEqual(lines(reconcile(service(), [old(1), old(2), old(3)])), ["update in progress"]);
  t.deepEqual(lines(reconcile(service({}, COMPLETED), [old(1), old(2), old(3)])), ["update in progress"]);
});

test("the first slot is replaced", (t) => {
  t.deepEqual(lines(reconcile(service({}, UPDATING), [old(1), old(2), old(3)])), ["create 1 READY"]);
});

test("the next slot waits for the first to run", (t) => {
  const rest = [old(2), old(3)];
  const going = service({}, UPDATING);
  t.deepEqual(lines(reconcile(going, [stopped(1), young(1, { state: "READY", wanted: "READY" }), ...rest])), [
    "new1 → RUNNING",
  ]);
  t.deepEqual(lines(reconcile(going, [stopped(1), young(1, { state: "STARTING" }), ...rest])), []);
  t.deepEqual(lines(reconcile(going, [stopped(1), young(1), ...rest])), ["create 2 READY"]);
});

test("a new task starts at once, without the delay of a restart, but not before the old one has stopped", (t) => {
  const going = service({}, UPDATING);
  const tasks = [old(1, { wanted: "SHUTDOWN" }), young(1, { state: "READY", wanted: "READY" }), young(2), young(3)];
  t.deepEqual(lines(reconcile(going, tasks, 100)), ["new1 waits for task old1 to stop"]);
  t.deepEqual(lines(reconcile(going, [stopped(1), ...tasks.slice(1)], 100)), ["new1 → RUNNING"]);
});

test("between slots the update's delay passes, after a failure too", (t) => {
  const going = service({ delay: { seconds: 30 }, failureAction: FailureAction.CONTINUE }, UPDATING);
  for (const first of [young(1), young(1, { state: "FAILED", wanted: "SHUTDOWN", failed: BEGAN })]) {
    const early = reconcile(going, [stopped(1), first, old(2), old(3)], 130);
    t.false(lines(early).some((line) => line.includes("create 2")));
    t.true(timers(early).includes(131));
    t.true(lines(reconcile(going, [stopped(1), first, old(2), old(3)], 131)).includes("create 2 READY"));
  }
});

test("parallelism: so many at a time, 0 for all", (t) => {
  t.is(lines(reconcile(service({ parallelism: 2 }, UPDATING), [old(1), old(2), old(3)])).length, 2);
  t.deepEqual(lines(reconcile(service({ parallelism: 0 }, UPDATING), [old(1), old(2), old(3)])), [
    "create 1 READY",
    "create 2 READY",
    "create 3 READY",
  ]);
});

test("slots that do not run are replaced first", (t) => {
  const tasks = [old(1), old(2), old(3, { state: "PENDING", node: "" })];
  t.deepEqual(lines(reconcile(service({}, UPDATING), tasks)), ["old3 → SHUTDOWN, create 3 READY"]);
  const lost = [old(1), old(2, { node: "b" }), old(3)];
  const nodes = { ...NODES, b: "down" } as const;
  t.deepEqual(lines(reconcile(service({}, UPDATING), lost, 200, nodes)), ["old2 → SHUTDOWN, create 2 READY"]);
});

test("an update completes once, after all tasks are replaced and the monitor period has passed", (t) => {
  const tasks = [stopped(1), young(1), stopped(2), young(2), stopped(3), young(3, { since: 196 })];
  const watched = reconcile(service({}, UPDATING), tasks);
  t.deepEqual(lines(watched), []);
  t.deepEqual(timers(watched), [201]);
  t.deepEqual(lines(reconcile(service({}, UPDATING), tasks, 201)), ["update completed"]);
  t.deepEqual(lines(reconcile(service({}, COMPLETED), tasks, 201)), []);
  t.deepEqual(lines(reconcile(service({}, ROLLBACK_STARTED), tasks, 201)), ["rollback completed"]);
});

test("an update that ignores failures skips the monitor period", (t) => {
  const tasks = [young(1), young(2), young(3, { since: 199 })];
  t.deepEqual(lines(reconcile(service({ failureAction: FailureAction.CONTINUE }, UPDATING), tasks)), [
    "update completed",
  ]);
});

test("a delay longer than the monitor's time lets the monitor wait for a second more", (t) => {
  const tasks = [young(1), young(2), young(3, { since: 190 })];
  const slow = service({ delay: { seconds: 10 } }, UPDATING);
  t.deepEqual(timers(reconcile(slow, tasks, 199)), [200]);
  t.deepEqual(timers(reconcile(slow, tasks, 200)), [201]);
  t.deepEqual(lines(reconcile(slow, tasks, 201)), ["update completed"]);
});

test("a failing new task pauses the update, and its slot is still reconciled", (t) => {
  const tasks = [stopped(1), young(1, { state: "FAILED" }), old(2), old(3)];
  t.deepEqual(lines(reconcile(service({}, UPDATING), tasks)), [
    "new1 → SHUTDOWN, create 1 READY",
    "update paused due to failure or early termination of task new1",
  ]);
});

test("a task that ends too soon after it came up has failed, also when it is done", (t) => {
  const tasks = [stopped(1), young(1, { state: "COMPLETE" }), old(2), old(3)];
  t.true(
    lines(reconcile(service({}, UPDATING), tasks)).includes(
      "update paused due to failure or early termination of task new1",
    ),
  );
});

for (const condition of [Restart.NONE, Restart.ON_FAILURE]) {
  test(`a task that completes under the restart condition ${Restart[condition]} has not failed`, (t) => {
    const once = taskSpec("two", { restart: { condition } });
    const done = (slot: number) => young(slot, { spec: once, state: "COMPLETE" });
    const steps = (update: Config["update"], tasks: readonly TaskRow[]) =>
      lines(reconcile(service(update, UPDATING, { task: once }), tasks));
    t.deepEqual(steps({}, [stopped(1), done(1), old(2), old(3)]), ["create 2 READY", "new1 → SHUTDOWN"]);
    const ended = [1, 2, 3].map((slot) => ({ ...done(slot), wanted: "SHUTDOWN" }) as const);
    t.deepEqual(steps({ failureAction: FailureAction.ROLLBACK }, ended), ["update completed"]);
    t.true(steps({ order: Order.START_FIRST }, [old(1), done(1), old(2), old(3)]).includes("old1 → SHUTDOWN"));
  });
}

test("failures are tolerated up to a share of all slots that are updated", (t) => {
  const half = service({ maxFailureRatio: 0.5 }, UPDATING);
  const failed = (slot: number) => young(slot, { state: "FAILED", wanted: "SHUTDOWN", failed: BEGAN });
  const retry = (slot: number) => young(slot, { id: `retry${slot}`, at: 110, since: 190 });
  t.deepEqual(lines(reconcile(half, [stopped(1), failed(1), retry(1), old(2), old(3)])), ["create 2 READY"]);
  t.deepEqual(lines(reconcile(half, [stopped(1), failed(1), retry(1), stopped(2), failed(2), retry(2), old(3)])), [
    "update paused due to failure or early termination of task new2",
  ]);
});

test("failure action continue: the update goes on", (t) => {
  const going = service({ failureAction: FailureAction.CONTINUE }, UPDATING);
  const tasks = [stopped(1), young(1, { state: "REJECTED" }), old(2), old(3)];
  t.deepEqual(lines(reconcile(going, tasks)), ["create 2 READY", "new1 → SHUTDOWN, create 1 READY"]);
});

test("failure action rollback: the previous specification comes back", (t) => {
  const tasks = [stopped(1), young(1, { state: "FAILED" }), old(2), old(3)];
  const going = service({ failureAction: FailureAction.ROLLBACK }, UPDATING);
  const pass = reconcile(previous(going), tasks);
  t.true(pass.steps.flat().some(({ kind }) => kind === "roll-back"));
  t.true(lines(pass).includes("update rolled back due to failure or early termination of task new1"));
  t.true(
    lines(reconcile(going, tasks)).includes(
      "update paused due to failure or early termination of task new1; there is no previous spec to roll back to",
    ),
  );
});

test("a rollback that fails is paused, never rolled back", (t) => {
  const tasks = [stopped(1), young(1, { state: "FAILED" }), old(2), old(3)];
  for (const failureAction of [FailureAction.ROLLBACK, FailureAction.PAUSE]) {
    const pass = reconcile(previous(service({ failureAction }, ROLLBACK_STARTED)), tasks);
    t.true(lines(pass).includes("rollback paused due to failure or early termination of task new1"));
    const change = pass.steps.flat().find(({ kind }) => kind === "update-status");
    t.is(change?.kind === "update-status" ? change.status.state : undefined, ROLLBACK_PAUSED);
  }
});

test("a rollback goes by its own settings", (t) => {
  const going = service({}, ROLLBACK_STARTED, { rollback: { parallelism: 0, monitor: { seconds: 5 } } });
  t.is(lines(reconcile(going, [old(1), old(2), old(3)])).length, 3);
});

test("a rollback keeps a running task of the old specification, and cancels its replacement", (t) => {
  const back = service({}, ROLLBACK_STARTED);
  const kept = young(1, { id: "kept", at: 1, update: 7 });
  const called = old(1, { id: "called off", at: 100, update: 80 });
  t.deepEqual(lines(reconcile(back, [kept, { ...called, state: "PREPARING" }, young(2), young(3)])), [
    "called off → SHUTDOWN",
    "rollback completed",
  ]);
});

test("a paused update makes no progress, but its slots are still reconciled", (t) => {
  t.deepEqual(lines(reconcile(service({}, PAUSED), [old(1), old(2), old(3)])), []);
  t.deepEqual(lines(reconcile(service({}, ROLLBACK_PAUSED), [old(1), old(2), old(3, { state: "FAILED" })])), [
    "old3 → SHUTDOWN, create 3 READY like old3",
  ]);
});

test("start-first: the old task stops when the new one runs, not before", (t) => {
  const first = service({ order: Order.START_FIRST, failureAction: FailureAction.CONTINUE }, UPDATING);
  t.deepEqual(lines(reconcile(first, [old(1), young(2), young(3)])), ["create 1 RUNNING"]);
  t.deepEqual(lines(reconcile(first, [old(1), young(1, { state: "STARTING" }), young(2), young(3)])), []);
  t.deepEqual(lines(reconcile(first, [old(1), young(1), young(2), young(3)])), ["old1 → SHUTDOWN", "update completed"]);
});

test("start-first behaves like stop-first when no task is running", (t) => {
  const first = service({ order: Order.START_FIRST }, UPDATING);
  t.deepEqual(lines(reconcile(first, [old(1, { state: "STARTING" }), young(2), young(3)])), [
    "old1 → SHUTDOWN, create 1 READY",
  ]);
});

test("start-first: a newer update cancels the previous one's tasks that are not running yet", (t) => {
  const first = service({ order: Order.START_FIRST }, UPDATING);
  const between = young(1, { id: "between", spec: taskSpec("between"), version: 1, state: "STARTING", update: 5 });
  t.deepEqual(lines(reconcile(first, [old(1), between, young(2), young(3)])), ["between → SHUTDOWN, create 1 RUNNING"]);
});

test("start-first: when the new task fails, the next does not wait for the old one, which is meant to run on", (t) => {
  const going = service({ order: Order.START_FIRST, maxFailureRatio: 1 }, UPDATING);
  const failed = young(1, { state: "FAILED", wanted: "SHUTDOWN", failed: BEGAN });
  const retry = young(1, { id: "retry1", state: "READY", wanted: "READY", at: 195, update: undefined });
  t.deepEqual(lines(reconcile(going, [old(1), failed, retry, young(2), young(3)])).slice(0, 1), ["retry1 → RUNNING"]);
});

test("start-first: a slot whose new task failed and may not be restarted keeps its old one, and is not tried again", (t) => {
  const never = taskSpec("two", { restart: { condition: 0 } });
  const config = { order: Order.START_FIRST, failureAction: FailureAction.CONTINUE };
  const rest = [young(2, { spec: never }), young(3, { spec: never })];
  const failed = young(1, { spec: never, state: "FAILED" });
  t.deepEqual(lines(reconcile(service(config, UPDATING, { task: never }), [old(1), failed, ...rest])).slice(0, 1), [
    "new1 → SHUTDOWN",
  ]);
  const after = { ...failed, wanted: "SHUTDOWN", failed: BEGAN } as const;
  t.deepEqual(lines(reconcile(service(config, COMPLETED, { task: never }), [old(1), after, ...rest])), []);
});

test("a task of the update that lost its node has not failed: what replaces it is the update's", (t) => {
  const nodes = { ...NODES, b: "down" } as const;
  const going = service({}, UPDATING);
  const lost = young(1, { node: "b", state: "STARTING" });
  const pass = reconcile(going, [stopped(1), lost, old(2), old(3)], 200, nodes);
  t.deepEqual(lines(pass), ["new1 → SHUTDOWN, create 1 READY"]);
  const replacement = young(1, { id: "replacement", state: "FAILED", at: 150 });
  const next = [stopped(1), { ...lost, wanted: "SHUTDOWN" } as const, replacement, old(2), old(3)];
  t.true(
    lines(reconcile(going, next, 200, nodes)).includes(
      "update paused due to failure or early termination of task replacement",
    ),
  );
});

const stuck = young(1, { state: "PENDING", node: "", err: "no suitable node (insufficient resources on 3 nodes)" });

test("an update that makes no progress ends, with the reason", (t) => {
  const tasks = [stopped(1), stuck, old(2), old(3)];
  t.deepEqual(timers(reconcile(service({}, UPDATING), tasks)), [700]);
  const message =
    "after no progress for 10m: task new1 is pending (no suitable node (insufficient resources on 3 nodes))";
  t.deepEqual(lines(reconcile(service({}, UPDATING), tasks, 700)), [`update paused ${message}`]);
  t.deepEqual(lines(reconcile(service({}, ROLLBACK_STARTED), tasks, 700)), [`rollback paused ${message}`]);
  const back = previous(service({ failureAction: FailureAction.ROLLBACK }, UPDATING));
  t.deepEqual(lines(reconcile(back, tasks, 700)), [`update rolled back ${message}`]);
  t.deepEqual(
    lines(reconcile(service({ failureAction: FailureAction.CONTINUE }, UPDATING), tasks, 700)),
    [`update paused ${message}`],
    "what cannot be placed is not gone on with: slot after slot would be empty",
  );
});

test("a slot that has never found a node holds up an update only if no other has found one", (t) => {
  const going = service({}, UPDATING);
  t.deepEqual(lines(reconcile(going, [stuck, old(2), old(3)])), ["create 2 READY"]);
  t.deepEqual(lines(reconcile(going, [stuck, young(2), young(3)])), ["update completed"]);
  t.deepEqual(lines(reconcile(going, [{ ...stuck, err: "" }, old(2), old(3)])), [], "it may yet find one");
  t.deepEqual(lines(reconcileService(going, [stuck, old(2), old(3)], { now: 200, nodes: NODES, history: 1 })), []);
  const all = [1, 2, 3].map((slot) => ({ ...stuck, id: `new${slot}`, slot }));
  t.regex(lines(reconcile(going, all, 700)).join(), /^update paused after no progress/);
});

test("start-first: a proven version takes over the old task's host port, while another replica serves", (t) => {
  const plan = (state: UpdateState, others: readonly TaskRow[], now = 130, hostPort = 80) => {
    const slot = [old(1, { hostPort }), { ...stuck, hostPort: 80 }];
    return lines(reconcile(service({ order: Order.START_FIRST }, state), [...slot, ...others], now));
  };
  const takeover = ["new1 → SHUTDOWN, create 1 READY"];
  t.deepEqual(plan(UPDATING, [young(2), young(3)]), takeover);
  t.deepEqual(plan(ROLLBACK_STARTED, [old(2), old(3)]), takeover);
  t.deepEqual(plan(UPDATING, [young(2), young(3)], 129), []);
  t.deepEqual(plan(UPDATING, [young(2), young(3)], 130, 81), []);
  t.deepEqual(plan(UPDATING, [old(2), old(3)]), []);
  t.deepEqual(plan(ROLLBACK_STARTED, [old(2, { state: "STARTING" }), old(3, { state: "STARTING" })]), []);
});

test("the deadline is the service's, counts from the last progress, and can be switched off", (t) => {
  const tasks = [stopped(1), stuck, stopped(2), young(2, { since: 190 }), old(3)];
  const both = service({ parallelism: 2, maxFailureRatio: 1 }, UPDATING);
  const quick = labelled(both, "30s");
  t.deepEqual(timers(reconcile(quick, tasks)), [220]);
  t.deepEqual(lines(reconcile(quick, [...tasks.slice(0, 4), young(3, { state: "STARTING", at: 195 })], 226)), [
    "update paused after no progress for 30s: task new1 is pending (no suitable node (insufficient resources on 3 nodes))",
  ]);
  t.deepEqual(timers(reconcile(labelled(both, "0"), tasks)), []);
  t.deepEqual(timers(reconcile(labelled(both, "soon"), tasks)), [790], "what cannot be read counts for nothing");
});

test("an advancing image pull counts as progress, however long it takes; a failing one does not", (t) => {
  const pulling = (since: number, err?: string) =>
    [
      stopped(1),
      young(1, { state: "PREPARING", since, ...(err === undefined ? {} : { err }) }),
      old(2),
      old(3),
    ] as const;
  t.deepEqual(lines(reconcile(service({}, UPDATING), pulling(2000), 2500)), []);
  t.deepEqual(timers(reconcile(service({}, UPDATING), pulling(2000), 2500)), [2600]);
  t.deepEqual(lines(reconcile(service({}, UPDATING), pulling(2000, "no registry answers"), 2500)), [
    "update paused after no progress for 10m: task new1 is preparing (no registry answers)",
  ]);
});

test("a slot that is scaled away, or added meanwhile, is no part of the update", (t) => {
  const going = service({}, UPDATING);
  t.deepEqual(lines(reconcile(going, [young(1), young(2)])), ["create 3 RUNNING", "update completed"]);
});

test("what only looks different is not replaced: another version, replicas, a placement that still fits", (t) => {
  const same = replicated(3, {}, 9);
  t.deepEqual(lines(reconcile(same, [old(1), old(2), old(3)])), []);
  const placed = replicated(3, { task: taskSpec("one", { placement: { constraints: ["node.id!=c"] } }) }, 9);
  t.deepEqual(lines(reconcile(placed, [old(1), old(2), old(3)])), []);
  t.deepEqual(lines(reconcile(placed, [old(1), old(2), old(3, { node: "c" })])), ["update in progress"]);
});

test("a task that waits for a node is replaced when the placement changes", (t) => {
  const placed = replicated(1, { task: taskSpec("one", { placement: { constraints: ["node.id!=c"] } }) }, 9);
  t.deepEqual(lines(reconcile(placed, [old(1, { node: "", state: "PENDING" })])), ["update in progress"]);
});

test("another password for the registry replaces only what is not pulled yet", (t) => {
  const withPassword = taskSpec("one", {
    runtime: { $case: "container", value: { image: "one", pullOptions: { registryAuth: "secret" } } },
  });
  const one = replicated(2, { task: withPassword }, 9);
  t.deepEqual(lines(reconcile(one, [old(1), old(2, { state: "READY" })])), []);
  t.deepEqual(lines(reconcile(one, [old(1), old(2, { state: "PREPARING" })])), ["update in progress"]);
});

test("after a change of the password, a placement that still fits replaces nothing", (t) => {
  const task = taskSpec("one", {
    runtime: { $case: "container", value: { image: "one", pullOptions: { registryAuth: "secret" } } },
    placement: { constraints: ["node.id!=c"] },
  });
  const one = replicated(2, { task }, 9);
  t.deepEqual(lines(reconcile(one, [old(1), old(2)])), []);
  t.deepEqual(lines(reconcile(one, [old(1), old(2, { node: "c" })])), ["update in progress"]);
});

test("a forced update replaces unchanged tasks", (t) => {
  const forced = replicated(1, { task: taskSpec("one", { forceUpdate: 1 }) }, 9);
  t.deepEqual(lines(reconcile(forced, [old(1)])), ["update in progress"]);
});
