/** Tests what a node keeps of failed tasks, with real files. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { FailureLogs } from "../../../src/agent/logs/failure-logs.js";
import { type KeptFailure, surplusFailures } from "../../../src/agent/logs/failure-retention.js";
import { FileLogs } from "../../../src/agent/logs/file-logs.js";
import { OutputRecorder } from "../../../src/agent/logs/output-recorder.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  RestartPolicy_RestartCondition as Restart,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { timestampOf } from "../../../src/api/time.js";

async function bed(t: ExecutionContext, state: TaskState, output: string) {
  const stateDir = mkdtempSync(join(tmpdir(), "tswarm-failures-"));
  const taskFolder = join(stateDir, "tasks", "t1");
  mkdirSync(taskFolder, { recursive: true });
  writeFileSync(join(taskFolder, "stderr"), output);
  const log = (line: string) => t.fail(line);
  const logs = new FileLogs(new OutputRecorder({ folder: join(stateDir, "tasks"), keptBytes: 1 << 20, log }));
  await logs.start();
  t.teardown(async () => {
    await logs.stop();
    rmSync(stateDir, { recursive: true });
  });
  const task = Task.fromPartial({
    id: "t1",
    serviceId: "web",
    spec: { restart: { condition: Restart.ON_FAILURE } },
    status: { state, timestamp: timestampOf(Date.now()) },
  });
  const startAgent = async () => {
    const options = { stateDir, log, tasks: () => [task], logsOf: () => logs, findRemoved: async () => [] };
    const failures = new FailureLogs(options);
    t.teardown(() => failures.stop());
    await failures.start();
    failures.catchUp();
    await failures.saving(task.id);
    return failures;
  };
  return { folder: join(stateDir, "failure-logs"), taskFolder, startAgent };
}

test("the last lines outlast the task's files and the agent, and only their service gets them", async (t) => {
  const output = `${"early\n".repeat(100)}${"x".repeat(5000)}\nno end of line`;
  const { folder, taskFolder, startAgent } = await bed(t, TaskState.FAILED, output);
  await (await startAgent()).stop();
  rmSync(taskFolder, { recursive: true });
  writeFileSync(join(folder, "damaged"), "\xff\xff\xff");
  const failures = await startAgent();
  const lines = [...Array(28).fill("early"), `${"x".repeat(1000)}…`, "no end of line"];
  t.deepEqual((await failures.get("web", "t1"))?.lines, lines);
  t.is(await failures.get("other", "t1"), undefined);
  t.deepEqual(readdirSync(folder), ["t1"]);
  t.is(statSync(join(folder, "t1")).mode & 0o777, 0o600);
});

for (const state of [TaskState.COMPLETE, TaskState.SHUTDOWN]) {
  test(`nothing is written for a task that ends as ${TaskState[state]}`, async (t) => {
    const { folder, startAgent } = await bed(t, state, "done\n");
    await startAgent();
    t.false(existsSync(folder));
  });
}

const failure = (second: number, slot: number, firstTaskId: string): KeptFailure => ({
  taskId: `t${second}`,
  serviceId: "web",
  slot,
  firstTaskId,
  time: timestampOf(second * 1000),
  exitCode: 1,
});
const surplus = (all: readonly KeptFailure[], second: number) =>
  surplusFailures(all, second * 1000).map(({ taskId }) => taskId);

test("a slot keeps its first failure and the three latest, for seven days", (t) => {
  const series = [1, 2, 3, 4, 5, 6].map((second) => failure(second, 1, second === 1 ? "" : "t1"));
  t.deepEqual(surplus(series, 10), ["t2", "t3"]);
  t.deepEqual(surplus(series, 7 * 86_400 + 4), ["t1", "t2", "t3", "t4"]);
});

test("a node keeps 200 failures, and gives up the first ones last", (t) => {
  const slots = Array.from({ length: 101 }, (_, slot) => slot);
  const all = slots.flatMap((slot) => [failure(slot, slot, ""), failure(1000 + slot, slot, `t${slot}`)]);
  t.deepEqual(surplus(all, 2000), ["t1000", "t1001"]);
});
