import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, type TaskStatus } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { makeTaskBed, processTask, runs } from "../runtime/task-bed.js";
import { complete } from "./fakes.js";
import { startWorker } from "./process-worker.js";

const wanted = (id: string, command: readonly string[]): Task => ({
  ...processTask(id, command),
  desiredState: TaskState.RUNNING,
});
const pidOf = (status: TaskStatus | undefined) => status!.runtimeStatus!.value.pid;

test("from assignment to removal with a real process", async (t) => {
  const bed = makeTaskBed(t);
  const { worker, journal, statuses } = await startWorker(t, bed);
  worker.apply(complete([wanted("one", ["sleep", "600"])]));
  await journal.seen("RUNNING one");
  const pid = pidOf(statuses.get("one"));
  t.true(runs(pid));
  worker.apply(complete([]));
  await journal.seen("release one");
  await until("the task's folder is removed", () => !existsSync(join(bed.stateDir, "tasks", "one")));
  t.false(runs(pid));
  t.deepEqual(bed.pids("one"), []);
});

test("a running task survives an agent restart as the same process, and one that ended is reported", async (t) => {
  const bed = makeTaskBed(t);
  const first = await startWorker(t, bed);
  const end = join(bed.stateDir, "end");
  const ends = wanted("ends", ["sh", "-c", `until [ -e ${end} ]; do sleep 0.05; done; exit 3`]);
  first.worker.apply(complete([wanted("stays", ["sleep", "600"]), ends]));
  await first.journal.seen("RUNNING stays");
  await first.journal.seen("RUNNING ends");
  const pid = pidOf(first.statuses.get("stays"));
  await first.stop();
  writeFileSync(end, "");
  await until("the task has ended", () => bed.pids("ends").length === 0);
  const second = await startWorker(t, bed);
  await second.journal.seen("FAILED ends");
  t.is(second.statuses.get("ends")!.err, "task: non-zero exit (3)");
  await second.journal.seen("activate stays");
  t.true(runs(pid));
  t.is(pidOf(second.worker.statuses().get("stays")), pid);
});

test("a missing program rejects the task with a readable message", async (t) => {
  const bed = makeTaskBed(t);
  const { worker, journal, statuses } = await startWorker(t, bed);
  worker.apply(complete([wanted("one", ["nodee"])]));
  await journal.seen("REJECTED one");
  t.regex(statuses.get("one")!.err, /^web\.1: command not found: nodee \(looked in \/usr\/local\/sbin:.*\)$/);
});

test("a process that nobody assigned is gone soon after the agent starts", async (t) => {
  const bed = makeTaskBed(t);
  const stray = await bed.started(["sleep", "600"]);
  stray.detach();
  const pids = bed.pids(stray.id);
  t.true(pids.length > 0);
  await startWorker(t, bed);
  await until("the process is removed", () => !existsSync(join(bed.stateDir, "tasks", stray.id)));
  t.false(pids.some(runs));
});

test("fifty tasks assigned at once all come up", async (t) => {
  const bed = makeTaskBed(t);
  const { worker, journal } = await startWorker(t, bed);
  const tasks = Array.from({ length: 50 }, (_, index) => wanted(`t${index}`, ["sleep", "600"]));
  const from = performance.now();
  worker.apply(complete(tasks));
  await Promise.all(tasks.map(({ id }) => journal.seen(`RUNNING ${id}`)));
  t.log(`assigned to RUNNING, 50 tasks: ${(performance.now() - from).toFixed()} ms`);
  t.is(tasks.filter(({ id }) => bed.pids(id).length === 2).length, 50);
});
