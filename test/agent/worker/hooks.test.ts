/** Hooks from assignment to end, with real processes and real time. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import type { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { HOOK_LABEL, type HookKey, writeHooks } from "../../../src/model/hooks/lifecycle-hooks.js";
import { PRE_STOP_FOR_LABEL } from "../../../src/model/labels/task-label.js";
import { makeTaskBed, processTask } from "../runtime/task-bed.js";
import { complete } from "./fakes.js";
import { startWorker } from "./process-worker.js";

const SERVE = "trap 'echo signal >>log; exit 0' TERM; touch up; until [ -e end ]; do sleep 0.05; done";
const UP = "until [ -e up ]; do sleep 0.02; done";
const GO = "until [ -e go ]; do sleep 0.02; done";

/** Starts a worker with one task. @param lines the shell lines of its hooks, which run in a folder of their own */
async function begin(
  t: ExecutionContext,
  lines: Partial<Record<HookKey, readonly string[]>>,
  graceSeconds = 60,
  refusal?: () => Promise<undefined>,
) {
  const bed = makeTaskBed(t);
  const env = Object.entries(lines).map(([key, own]) => {
    const hooks = own.map((line) => ({ command: ["sh", "-c", line], environment: { KEY: key } }));
    return `${HOOK_LABEL[key as HookKey]}=${writeHooks(hooks)}`;
  });
  const spec = { env, dir: bed.stateDir, stopGracePeriod: { seconds: graceSeconds, nanos: 0 } };
  const task: Task = { ...processTask("one", ["sh", "-c", SERVE], spec), desiredState: TaskState.RUNNING };
  const agent = await startWorker(t, bed, undefined, refusal);
  agent.worker.apply(complete([task]));
  const path = join(bed.stateDir, "log");
  return {
    ...agent,
    bed,
    asking: (request: string) => {
      const annotations = { name: "", indices: [], labels: { [PRE_STOP_FOR_LABEL]: request } };
      return complete([{ ...task, annotations }], request);
    },
    stopping: complete([{ ...task, desiredState: TaskState.SHUTDOWN }], "2"),
    log: () => (existsSync(path) ? readFileSync(path, "utf8").trim().split("\n").join() : ""),
    go: () => writeFileSync(join(bed.stateDir, "go"), ""),
  };
}

test("post_start runs before a task gets traffic, and pre_stop before it loses it", async (t) => {
  const { worker, journal, statuses, stopping, log, go } = await begin(t, {
    post_start: [`${UP}; echo $KEY >>log`, `${GO}; rm go; echo second >>log`],
    pre_stop: [`echo $KEY >>log; ${GO}`],
  });
  await until(() => log() === "post_start");
  t.like(statuses.get("one"), { state: TaskState.STARTING, message: "post_start is running" });
  t.false(journal.of("one").includes("activate"));
  go();
  await journal.seen("RUNNING one");
  worker.apply(stopping);
  await until(() => log() === "post_start,second,pre_stop");
  t.false(journal.of("one").includes("drain"));
  go();
  await journal.seen("SHUTDOWN one");
  t.is(log(), "post_start,second,pre_stop,signal");
  t.true(journal.of("one").includes("drain"));
  t.is(statuses.get("one")!.err, "");
});

test("a hook that is not run because the node's policy cannot be checked has failed", async (t) => {
  let isBroken = false;
  const { worker, journal, statuses, stopping, log } = await begin(
    t,
    { post_start: [UP], pre_stop: ["echo $KEY >>log"] },
    60,
    async () => {
      if (isBroken) throw new Error("no engine");
      return undefined;
    },
  );
  await journal.seen("RUNNING one");
  isBroken = true;
  worker.apply(stopping);
  await journal.seen("SHUTDOWN one");
  t.is(
    statuses.get("one")!.err,
    "task: pre_stop was not run, because the node cannot check whether the task is allowed under --no-host-access: no engine",
  );
  t.is(log(), "signal");
});

test("a failure of post_start stops the task, and no further hook runs", async (t) => {
  const hooks = { post_start: [UP, "echo no leader >&2; exit 3", "echo third >>log"] };
  const { bed, journal, statuses, log } = await begin(t, hooks);
  await journal.seen("FAILED one");
  t.is(statuses.get("one")!.err, "task: post_start hook 2 exited with status 3: no leader");
  t.is(log(), "signal");
  t.false(journal.of("one").includes("activate"));
  t.deepEqual(bed.pids("one"), []);
});

for (const [title, line, graceSeconds, err] of [
  ["fails", "echo no replica; exit 4", 60, "task: pre_stop hook 1 exited with status 4: no replica"],
  ["hangs", "sleep 611", 2, "task: pre_stop hook 1 took longer than 2s"],
  ["ends the task", "touch end; sleep 611", 60, ""],
] as const) {
  test(`a task stops when its pre_stop ${title}`, async (t) => {
    const hooks = { post_start: [UP], pre_stop: [line] };
    const { bed, worker, journal, statuses, stopping } = await begin(t, hooks, graceSeconds);
    await journal.seen("RUNNING one");
    worker.apply(stopping);
    await journal.seen("SHUTDOWN one");
    t.is(statuses.get("one")!.err, err);
    t.deepEqual(bed.pids("one"), []);
  });
}

test("a stop does not wait for post_start", async (t) => {
  const { worker, journal, statuses, stopping, log } = await begin(t, {
    post_start: [`${UP}; echo $KEY >>log; sleep 611`],
  });
  await until(() => log() === "post_start");
  worker.apply(stopping);
  await journal.seen("SHUTDOWN one");
  t.is(statuses.get("one")!.err, "");
});

test("the next agent repeats a hook that was interrupted, and none that has run", async (t) => {
  const first = await begin(t, { post_start: [`${UP}; echo $KEY >>log`], pre_stop: [`echo $KEY >>log; ${GO}`] });
  await first.journal.seen("RUNNING one");
  first.worker.apply(first.stopping);
  await until(() => first.log() === "post_start,pre_stop");
  await first.stop();
  const second = await startWorker(t, first.bed);
  second.worker.apply(first.stopping);
  await until(() => first.log() === "post_start,pre_stop,pre_stop");
  first.go();
  await second.journal.seen("SHUTDOWN one");
  t.is(first.log(), "post_start,pre_stop,pre_stop,signal");
});

test("a requested pre_stop leaves the task running, runs once for each request, and not again at the stop", async (t) => {
  const first = await begin(t, { post_start: [UP], pre_stop: ["echo $KEY | tee -a log; test -e go"] });
  await first.journal.seen("RUNNING one");
  first.worker.apply(first.asking("a"));
  await until(() => first.statuses.get("one")!.message === "pre_stop hook 1 exited with status 1 (for task a)");
  t.like(first.statuses.get("one"), { state: TaskState.RUNNING, err: "" });
  t.false(first.journal.of("one").includes("drain"));
  first.worker.apply(first.asking("a"));
  await first.stop();
  const { worker, statuses, journal } = await startWorker(t, first.bed);
  first.go();
  worker.apply(first.asking("b"));
  await until(() => statuses.get("one")?.message === "ready to stop (for task b)");
  worker.apply(first.stopping);
  await journal.seen("SHUTDOWN one");
  t.is(first.log(), "pre_stop,pre_stop,signal");
});

test("a stop waits for the requested pre_stop that is running", async (t) => {
  const hooks = { post_start: [UP], pre_stop: [`echo $KEY >>log; ${GO}; exit 3`] };
  const { worker, journal, statuses, asking, stopping, log, go } = await begin(t, hooks);
  await journal.seen("RUNNING one");
  worker.apply(asking("a"));
  await until(() => log() === "pre_stop");
  worker.apply(stopping);
  go();
  await journal.seen("SHUTDOWN one");
  t.is(log(), "pre_stop,signal");
  t.is(statuses.get("one")!.err, "task: pre_stop hook 1 exited with status 3");
});
