import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { TaskError } from "../../../src/agent/runtime/contract.js";
import type { WorkerOptions } from "../../../src/agent/worker/worker.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { EXCLUSIVE_LABEL } from "../../../src/model/labels/task-label.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import {
  assignedTask,
  complete,
  FakeClock,
  FakeExecutor,
  FakeNetwork,
  type Faults,
  incremental,
  Journal,
  runWorker,
} from "./fakes.js";

type Refusal = WorkerOptions["refusal"];

interface Bed extends Awaited<ReturnType<typeof runWorker>> {
  readonly network: FakeNetwork;
  readonly executor: FakeExecutor;
  readonly clock: FakeClock;
  /** Restarts the agent with the same disk and the same executor. */
  again(networkFaults?: Faults, refusal?: Refusal): Promise<Bed>;
}

async function makeBed(
  t: ExecutionContext,
  before?: Bed,
  startsAtOnce?: number,
  faults: Faults = {},
  refusal?: Refusal,
): Promise<Bed> {
  const stateDir = before?.stateDir ?? temporaryDirectory(t);
  const journal = new Journal();
  const network = new FakeNetwork(journal, faults);
  const executor = new FakeExecutor(journal);
  if (before) {
    for (const id of before.executor.running.keys()) executor.begin(id);
    for (const id of before.executor.traces) executor.traces.add(id);
  }
  const clock = new FakeClock();
  const node = await runWorker(t, journal, { stateDir, executors: [executor], network, clock, startsAtOnce, refusal });
  const bed: Bed = {
    ...node,
    network,
    executor,
    clock,
    async again(networkFaults, refusal) {
      await node.worker.stop();
      return await makeBed(t, bed, undefined, networkFaults, refusal);
    },
  };
  return bed;
}

/** Resolves when the worker is waiting on the fake clock. */
async function paused({ clock }: Bed): Promise<void> {
  await until("the worker pauses", () => clock.pauses.length > 0);
}

/** Assigns the task "one", and waits until it runs. */
async function runOne({ worker, journal }: Pick<Bed, "worker" | "journal">): Promise<Task> {
  const task = assignedTask("one");
  worker.apply(complete([task]));
  await journal.seen("RUNNING one");
  return task;
}

const wanting = (task: Task, desiredState: TaskState): Task => ({ ...task, desiredState });

test("a task advances through its states, and is reported as running only when it is in rotation", async (t) => {
  const { worker, journal, statuses } = await makeBed(t);
  await runOne({ worker, journal });
  t.deepEqual(journal.of("one"), [
    "ACCEPTED",
    "PREPARING",
    "prepare",
    "READY",
    "STARTING",
    "connect",
    "start",
    "activate",
    "RUNNING",
  ]);
  t.deepEqual(statuses.get("one")!.runtimeStatus, {
    $case: "container",
    value: { containerId: "", pid: 42, exitCode: 0 },
  });
  t.is(statuses.get("one")!.message, "started");
});

test("a task that is to stop leaves the rotation first, and its sandbox goes last", async (t) => {
  const { worker, journal } = await makeBed(t);
  const task = await runOne({ worker, journal });
  worker.apply(incremental("1", "2", [wanting(task, TaskState.SHUTDOWN)]));
  await journal.seen("SHUTDOWN one");
  t.deepEqual(journal.of("one").slice(9), ["drain", "shutdown", "withdraw", "release", "SHUTDOWN"]);
});

test("a task that exits is withdrawn before its exit is reported, and its sandbox lingers", async (t) => {
  const bed = await makeBed(t);
  const { worker, journal, executor, clock, statuses } = bed;
  const task = await runOne({ worker, journal });
  executor.running.get("one")!.end({ code: 3, message: "out of memory: killed" });
  await journal.seen("FAILED one");
  t.deepEqual(journal.of("one").slice(9), ["withdraw", "FAILED"]);
  t.is(statuses.get("one")!.err, "task: non-zero exit (3): out of memory: killed");
  t.deepEqual(statuses.get("one")!.runtimeStatus?.value, { containerId: "", pid: 42, exitCode: 3 });
  worker.apply(incremental("1", "2", [wanting(task, TaskState.SHUTDOWN)]));
  await paused(bed);
  t.is(clock.pauses[0]!.durationMs, 3000);
  t.deepEqual(journal.of("one").slice(9), ["withdraw", "FAILED"]);
  clock.advance(3000);
  await journal.seen("release one");
  t.is(journal.of("one").at(-1), "release");
});

test("the task of a job gives up its sandbox, although it is never told to shut down", async (t) => {
  const bed = await makeBed(t);
  const { worker, journal, executor, clock } = bed;
  worker.apply(complete([assignedTask("one", { desiredState: TaskState.COMPLETE })]));
  await journal.seen("RUNNING one");
  executor.running.get("one")!.end({ code: 0 });
  await paused(bed);
  clock.advance(3000);
  await journal.seen("release one");
  t.deepEqual(journal.of("one").slice(9), ["withdraw", "COMPLETE", "release"]);
});

test("status 0 is COMPLETE", async (t) => {
  const { worker, journal, executor, statuses } = await makeBed(t);
  await runOne({ worker, journal });
  executor.running.get("one")!.end({ code: 0 });
  await journal.seen("COMPLETE one");
  t.is(statuses.get("one")!.message, "finished");
  t.is(statuses.get("one")!.err, "");
});

test("an unassigned task is stopped and removed, and nothing of it stays on disk", async (t) => {
  const { worker, journal, stateDir } = await makeBed(t);
  const task = await runOne({ worker, journal });
  worker.apply(incremental("1", "2", [], [task]));
  await journal.seen("remove one");
  t.deepEqual(journal.of("one").slice(9), ["drain", "shutdown", "withdraw", "release", "remove"]);
  await until("the worker's folder is empty", () => readdirSync(join(stateDir, "worker")).length === 0);
  t.deepEqual(worker.tasks(), []);
});

test("a task that is missing from a complete assignment message is removed", async (t) => {
  const { worker, journal } = await makeBed(t);
  worker.apply(complete([assignedTask("one"), assignedTask("two")]));
  await journal.seen("RUNNING one");
  worker.apply(complete([assignedTask("two")], "9"));
  await journal.seen("remove one");
  t.deepEqual(
    worker.tasks().map(({ id }) => id),
    ["two"],
  );
});

test("a task that waits in READY starts when it is told to, and touches the network only then", async (t) => {
  const { worker, journal } = await makeBed(t);
  const task = wanting(assignedTask("one"), TaskState.READY);
  worker.apply(complete([task]));
  await journal.seen("READY one");
  t.is(journal.of("one").at(-1), "READY");
  worker.apply(incremental("1", "2", [wanting(task, TaskState.RUNNING)]));
  await journal.seen("RUNNING one");
  t.true(journal.of("one").includes("connect"));
});

test("a fatal error rejects before the start and fails from the start on; others are tried again", async (t) => {
  const { worker, journal, executor, network, statuses, clock } = await makeBed(t);
  executor.faults.prepare = [new TaskError("web.1: no", true)];
  worker.apply(complete([assignedTask("one")]));
  await journal.seen("REJECTED one");
  t.is(statuses.get("one")!.err, "web.1: no");
  executor.faults.start = [new TaskError("web.1: never", true)];
  worker.apply(incremental("1", "2", [assignedTask("two")]));
  await journal.seen("FAILED two");
  t.deepEqual(journal.of("two").slice(-3), ["start", "withdraw", "FAILED"]);
  network.faults.connect = [new TaskError("no address yet", false), new Error("odd")];
  worker.apply(incremental("2", "3", [assignedTask("three")]));
  await journal.seen("STARTING three", 2);
  t.is(statuses.get("three")!.err, "no address yet");
  clock.advance(100);
  await journal.seen("STARTING three", 3);
  t.is(statuses.get("three")!.err, "odd");
  clock.advance(200);
  await journal.seen("RUNNING three");
  t.is(statuses.get("three")!.err, "");
});

test("a temporary error that lasts for a minute becomes fatal", async (t) => {
  const { worker, journal, executor, statuses, clock } = await makeBed(t);
  const full = () => new TaskError("ENOSPC: no space left on device", false);
  executor.faults.start = [full(), full(), full()];
  worker.apply(complete([assignedTask("one")]));
  await journal.seen("STARTING one", 2);
  t.is(statuses.get("one")!.err, "ENOSPC: no space left on device");
  clock.advance(59_000);
  await journal.seen("start one", 2);
  clock.advance(2000);
  await journal.seen("FAILED one");
  t.is(statuses.get("one")!.err, "ENOSPC: no space left on device");
});

const exclusiveTask = (id: string) => assignedTask(id, { annotations: { labels: { [EXCLUSIVE_LABEL]: "true" } } });

test("an exclusive task keeps its state until its runtime confirms its end, and then fails with the first reason", async (t) => {
  const bed = await makeBed(t);
  bed.executor.faults.start = [new TaskError("web.1: never", true)];
  bed.executor.faults.shutdown = [new Error("no answer")];
  bed.worker.apply(complete([exclusiveTask("one")]));
  await paused(bed);
  t.like(bed.statuses.get("one"), {
    state: TaskState.STARTING,
    err: "may still be running, so it is not replaced yet: no answer (web.1: never)",
  });
  bed.clock.advance(1000);
  await bed.journal.seen("FAILED one");
  t.is(bed.statuses.get("one")!.err, "web.1: never");
});

test("an exclusive task that never started is rejected although its runtime does not answer", async (t) => {
  const { worker, journal, executor, statuses } = await makeBed(t);
  executor.faults.prepare = [new TaskError("web.1: no", true)];
  executor.faults.shutdown = [new Error("no answer")];
  worker.apply(complete([exclusiveTask("one")]));
  await journal.seen("REJECTED one");
  t.is(statuses.get("one")!.err, "web.1: no");
});

test("a running exclusive task does not fail because the agent has lost its runtime", async (t) => {
  const bed = await makeBed(t);
  const spec = { runtime: { $case: "container", value: { image: "x" } } } as const;
  const { annotations } = exclusiveTask("one");
  bed.worker.apply(complete([assignedTask("one", { annotations, spec, status: { state: TaskState.RUNNING } })]));
  await paused(bed);
  t.is(bed.statuses.get("one")!.state, TaskState.RUNNING);
  t.regex(
    bed.statuses.get("one")!.err,
    /^may still be running, .* of runtime container \(available: process\); use a placement constraint/,
  );
});

for (const [known, expected] of [
  [TaskState.STARTING, "RUNNING"],
  [TaskState.FAILED, "SHUTDOWN"],
] as const) {
  test(`a restarted agent starts an exclusive task only on the managers' word: ${TaskState[known]} leads to ${expected}`, async (t) => {
    const first = await makeBed(t);
    first.network.faults.connect = [new Error("not yet"), new Error("not yet")];
    const task = exclusiveTask("one");
    const plain = assignedTask("plain");
    first.worker.apply(complete([task, plain]));
    await until("both wait", () => first.clock.pauses.length === 2);
    const { worker, journal, executor } = await first.again();
    await journal.seen("RUNNING plain");
    t.deepEqual([...executor.running.keys()], ["plain"]);
    worker.apply(complete([{ ...task, status: { ...task.status!, state: known } }]));
    await journal.seen(`${expected} one`);
    t.is(journal.of("one").includes("start"), expected === "RUNNING");
  });
}

test("the backoff ends at once when the task is unassigned", async (t) => {
  const { worker, journal, network } = await makeBed(t);
  network.faults.connect = [new TaskError("no address yet", false)];
  const task = assignedTask("one");
  worker.apply(complete([task]));
  await journal.seen("STARTING one", 2);
  worker.apply(incremental("1", "2", [], [task]));
  await journal.seen("remove one");
  t.deepEqual(journal.of("one").slice(-4), ["shutdown", "withdraw", "release", "remove"]);
});

test("a task of a runtime that this node has not is rejected by name", async (t) => {
  const { worker, journal, statuses } = await makeBed(t);
  worker.apply(complete([assignedTask("one", { spec: { runtime: { $case: "container", value: { image: "x" } } } })]));
  await journal.seen("REJECTED one");
  t.is(
    statuses.get("one")!.err,
    "web.1: this node cannot run tasks of runtime container (available: process); use a placement constraint to run the service on another node",
  );
  t.is(statuses.get("one")!.message, "resolving controller failed");
});

test("a policy rejects new tasks, stops running ones, and is not bypassed by a later update", async (t) => {
  const first = await makeBed(t);
  const good = assignedTask("good");
  first.worker.apply(complete([assignedTask("old"), good]));
  await Promise.all(["old", "good"].map((id) => first.journal.seen(`RUNNING ${id}`)));
  const { worker, journal, executor, statuses } = await first.again({}, async ({ id }) =>
    id === "good" ? undefined : "no",
  );
  const changed = { ...good, endpoint: { spec: undefined, ports: [], virtualIps: [{ networkId: "n", addr: "" }] } };
  worker.apply(complete([assignedTask("old"), changed, assignedTask("new"), assignedTask("../path")]));
  await Promise.all(["FAILED old", "REJECTED new", "activate good"].map((line) => journal.seen(line)));
  t.is(statuses.get("new")!.err, "web.1: no");
  t.deepEqual([...executor.running.keys()], ["good"]);
  t.deepEqual(
    worker
      .tasks()
      .map(({ id }) => [id, worker.controller(id) !== undefined])
      .sort(),
    [
      ["good", true],
      ["new", false],
      ["old", false],
    ],
  );
  t.deepEqual(worker.tasks().find(({ id }) => id === "good")!.endpoint, good.endpoint);
});

test("the agent goes on after a restart with no manager in reach: what runs is adopted and left alone", async (t) => {
  const first = await makeBed(t);
  await runOne(first);
  const second = await first.again();
  await second.journal.seen("activate one");
  t.deepEqual(second.journal.of("one"), ["connect", "activate"]);
  t.is(second.worker.statuses().get("one")!.state, TaskState.RUNNING);
  second.executor.running.get("one")!.end({ code: 2 });
  await second.journal.seen("FAILED one");
});

test("a task that ended while no agent ran is reported, and never put into rotation again", async (t) => {
  const first = await makeBed(t);
  await runOne(first);
  await first.worker.stop();
  first.executor.running.get("one")!.end({ code: 0 });
  const second = await first.again();
  await second.journal.seen("FAILED one");
  t.deepEqual(second.journal.of("one"), ["withdraw", "FAILED"]);
});

test("the network of an adopted task is tried until it works", async (t) => {
  const first = await makeBed(t);
  await runOne(first);
  const second = await first.again({ connect: [new Error("no bridge")], activate: [new Error("no rows")] });
  await paused(second);
  second.clock.advance(100);
  await second.journal.seen("activate one");
  await paused(second);
  second.clock.advance(200);
  await second.journal.seen("activate one", 2);
  t.deepEqual(second.journal.of("one"), ["connect", "connect", "activate", "connect", "activate"]);
  t.is(second.worker.statuses().get("one")!.state, TaskState.RUNNING);
});

test("an adopted task that ends while its network is not up yet stays out of rotation", async (t) => {
  const first = await makeBed(t);
  await runOne(first);
  const second = await first.again({ connect: [new Error("no bridge")] });
  await paused(second);
  second.executor.running.get("one")!.end({ code: 2 });
  await second.journal.seen("FAILED one");
  second.clock.advance(100);
  await second.journal.seen("withdraw one", 2);
  t.false(second.journal.of("one").includes("activate"));
});

test("resources of orphaned tasks are removed at start-up", async (t) => {
  const first = await makeBed(t);
  first.executor.traces.add("stray");
  const second = await first.again();
  await second.journal.seen("purge stray");
  t.deepEqual(await second.executor.list(), []);
});

test("a state file that holds no task is removed, the others count", async (t) => {
  const first = await makeBed(t);
  await runOne(first);
  await first.worker.stop();
  const folder = join(first.stateDir, "worker");
  writeFileSync(join(folder, "two.task"), "\xff\xff\xff rubbish");
  writeFileSync(join(folder, "one.task.new"), "half");
  const second = await first.again();
  t.deepEqual(
    second.worker.tasks().map(({ id }) => id),
    ["one"],
  );
  await second.worker.stop();
  t.deepEqual(readdirSync(folder), ["one.task"]);
});

test("an assignment message out of sequence requests a resync and changes nothing", async (t) => {
  const { worker, journal } = await makeBed(t);
  const task = assignedTask("one");
  t.is(worker.apply(incremental("0", "1", [task])), "resync");
  t.is(worker.apply(complete([task], "5")), "applied");
  await journal.seen("RUNNING one");
  t.is(worker.apply(incremental("6", "7", [], [task])), "resync");
  t.is(worker.apply(incremental("5", "6", [], [task])), "resync", "the chain is broken until a complete message");
  t.deepEqual(
    worker.tasks().map(({ id }) => id),
    ["one"],
  );
  t.is(worker.apply(complete([task], "8")), "applied");
  t.is(worker.apply(incremental("8", "9", [wanting(task, TaskState.SHUTDOWN)])), "applied");
  await journal.seen("SHUTDOWN one");
});

test("the number of concurrent starts is limited", async (t) => {
  const { worker, journal, executor } = await makeBed(t, undefined, 4);
  const tasks = Array.from({ length: 30 }, (_, index) => assignedTask(`t${index}`));
  worker.apply(complete(tasks));
  await Promise.all(tasks.map(({ id }) => journal.seen(`RUNNING ${id}`)));
  t.is(executor.mostStarting, 4);
});

test("a task that cannot be drained or whose sandbox cannot be removed is stopped all the same", async (t) => {
  const { worker, journal, network, clock } = await makeBed(t);
  const task = await runOne({ worker, journal });
  network.faults.drain = [new Error("nobody answers")];
  network.faults.release = [new Error("busy")];
  worker.apply(incremental("1", "2", [wanting(task, TaskState.SHUTDOWN)]));
  await journal.seen("SHUTDOWN one");
  await journal.seen("release one", 2);
  t.is(clock.pauses.length, 0);
});

test("a task that is unassigned and assigned again restarts once its old resources are removed", async (t) => {
  const { worker, journal } = await makeBed(t);
  const task = await runOne({ worker, journal });
  worker.apply(incremental("1", "2", [], [task]));
  worker.apply(incremental("2", "3", [task]));
  await journal.seen("RUNNING one", 2);
  const lines = journal.of("one");
  t.true(lines.indexOf("remove") < lines.lastIndexOf("ACCEPTED"));
});

test("stopping the worker leaves its tasks running", async (t) => {
  const { worker, journal, executor } = await makeBed(t);
  await runOne({ worker, journal });
  await worker.stop();
  t.deepEqual(journal.of("one").slice(9), ["detach"]);
  t.true(executor.running.has("one"));
});

/** Returns a step of the network that lasts until its signal is aborted. */
function lasting(journal: Journal, name: string) {
  return async ({ id }: Task, { signal }: { readonly signal?: AbortSignal } = {}) => {
    journal.write(`${name} ${id}`);
    await once(signal!, "abort");
    journal.write(`${name} ended ${id}`);
  };
}

test("a task that is to stop while it waits for its ports does not wait on, and never counts as running", async (t) => {
  const { worker, journal, network } = await makeBed(t);
  network.activate = lasting(journal, "activate");
  worker.apply(complete([assignedTask("one")]));
  await journal.seen("activate one");
  worker.apply(incremental("1", "2", [wanting(assignedTask("one"), TaskState.SHUTDOWN)]));
  await journal.seen("SHUTDOWN one");
  t.false(journal.lines.includes("RUNNING one"));
});

test("an agent that stops while a task's connections finish leaves the rest to the next one", async (t) => {
  const bed = await makeBed(t);
  bed.network.drain = lasting(bed.journal, "drain");
  bed.worker.apply(complete([assignedTask("one")]));
  await bed.journal.seen("RUNNING one");
  bed.worker.apply(incremental("1", "2", [wanting(assignedTask("one"), TaskState.SHUTDOWN)]));
  await bed.journal.seen("drain one");
  const next = await bed.again();
  await next.journal.seen("SHUTDOWN one");
  t.deepEqual(bed.journal.of("one").slice(-3), ["drain", "detach", "drain ended"]);
  t.deepEqual(next.journal.of("one").slice(0, 2), ["drain", "shutdown"]);
});
