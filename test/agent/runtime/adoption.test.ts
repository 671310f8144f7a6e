import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { Launcher } from "../../../src/agent/runtime/process/launcher.js";
import { Lifeline } from "../../../src/agent/runtime/process/lifeline.js";
import { ProcessExecutor } from "../../../src/agent/runtime/process/process-executor.js";
import { TaskFiles } from "../../../src/agent/runtime/process/task-files.js";
import { cgroupFolders, cgroupPids, makeTaskBed, processTask, runs, type TaskBed } from "./task-bed.js";

/** Starts tasks from a separate agent process, then kills that agent. @returns the commands' pids */
async function startAndKillAgent(bed: TaskBed, commands: Readonly<Record<string, readonly string[]>>) {
  const order = {
    stateDir: bed.stateDir,
    nodeId: bed.nodeId,
    sandbox: bed.sandbox,
    tasks: Object.entries(commands).map(([id, command]) => ({ id, command })),
  };
  const program = fileURLToPath(new URL("agent-child.js", import.meta.url));
  const agent = spawn(process.execPath, [program, JSON.stringify(order)], { stdio: ["ignore", "pipe", "inherit"] });
  const exit = once(agent, "exit");
  const [line] = (await once(agent.stdout, "data")) as [Buffer];
  agent.kill("SIGKILL");
  await exit;
  return JSON.parse(String(line)) as readonly number[];
}

const up = (script: string) => ["sh", "-c", script];

test("tasks survive a killed agent and are adopted by the next one", async (t) => {
  const bed = makeTaskBed(t);
  const go = join(bed.stateDir, "go");
  const [pid] = await startAndKillAgent(bed, { one: up(`echo up; while ! [ -e ${go} ]; do sleep 0.01; done; exit 5`) });
  t.true(runs(pid!));
  const task = bed.executor.controller(processTask("one", ["unused"]));
  t.true(await task.isRunning());
  t.is((await task.start(bed.sandbox)).pid, pid!);
  const exit = task.wait();
  const touch = await bed.started(["touch", go]);
  await touch.wait();
  t.deepEqual(await exit, { code: 5 });
});

test("the next agent reports the exit of a task that ended while no agent ran", async (t) => {
  const bed = makeTaskBed(t);
  await startAndKillAgent(bed, { one: up("exit 6") });
  // The supervisor records the exit shortly after the task's processes are gone, and its parent notices a moment later.
  await until(() => cgroupPids(bed.nodeId, "one").length === 0 && !isAlive(supervisorOf(bed)));
  await Lifeline.attach(join(bed.stateDir, "tasks", "one", "lifeline"))?.ended;
  const task = bed.executor.controller(processTask("one", ["sh"]));
  t.false(await task.isRunning());
  t.is((await task.wait()).code, 6);
});

test("an adopted task is stopped with its grace, and removed", async (t) => {
  const bed = makeTaskBed(t);
  await startAndKillAgent(bed, {
    one: up("trap 'echo bye; exit 4' TERM; echo up; while :; do sleep 600 & wait; done"),
  });
  await bed.said("one", "up");
  const task = bed.executor.controller(processTask("one", ["sh"]));
  await task.shutdown();
  t.is((await task.wait()).code, 4);
  t.is(bed.output("one").stdout, "up\nbye\n");
  await task.remove();
  t.deepEqual(await bed.executor.list(), []);
});

test("the adopting agent sees at once when the supervisor of an adopted task is killed", async (t) => {
  const bed = makeTaskBed(t);
  const [pid] = await startAndKillAgent(bed, { one: ["sleep", "600"] });
  const task = bed.executor.controller(processTask("one", ["sleep", "600"]));
  await task.start(bed.sandbox);
  process.kill(supervisorOf(bed), "SIGKILL");
  t.is((await task.wait()).code, 137);
  await until(() => !runs(pid!));
  t.false(runs(pid!));
});

for (const victim of ["supervisor", "command"] as const) {
  test(`a task whose ${victim} is killed has ended only when its last process has`, async (t) => {
    const bed = makeTaskBed(t);
    const task = await bed.started(up("for i in $(seq 40); do setsid sleep 600 & done; echo up; wait"));
    await bed.said(task.id, "up");
    const pids = bed.pids(task.id);
    const { pid } = await task.start(bed.sandbox);
    const exit = task.wait();
    process.kill(victim === "command" ? pid : supervisorOf(bed, task.id), "SIGKILL");
    t.is((await exit).code, 137);
    t.deepEqual(bed.pids(task.id), []);
    t.true(pids.length > 40);
  });
}

test("a task whose files are lost is ended before it is reported to have left no trace", async (t) => {
  const bed = makeTaskBed(t);
  await startAndKillAgent(bed, { one: ["sleep", "600"] });
  for (const name of ["lifeline", "pid"]) rmSync(join(bed.stateDir, "tasks", "one", name));
  await t.throwsAsync(bed.executor.controller(processTask("one", ["sleep"])).wait(), { message: /no trace/ });
  t.deepEqual(bed.pids("one"), []);
});

test("a launch that is performed after the task was stopped does not reach the command", async (t) => {
  const bed = makeTaskBed(t);
  const task = await bed.started(up("echo run; sleep 600"));
  await bed.said(task.id, "run");
  await task.shutdown();
  const tasks = join(bed.stateDir, "tasks");
  const files = new TaskFiles({ run: tasks, state: tasks }, task.id);
  const launcher = new Launcher();
  t.teardown(() => launcher.stop());
  await launcher.startTask("web.1", files, bed.sandbox.namespacePath);
  await until(() => !Lifeline.isHeld(files.lifeline) || bed.output(task.id).stdout !== "run\n");
  t.is(bed.output(task.id).stdout, "run\n");
});

test("a dead task whose supervisor's pid was reused is not taken for running, and the other process is not signalled", async (t) => {
  const bed = makeTaskBed(t);
  const bystander = spawn("sleep", ["600"]);
  t.teardown(() => bystander.kill("SIGKILL"));
  const task = await bed.started(["sleep", "600"]);
  await task.terminate();
  const other = new ProcessExecutor({ ...bed, log: (line) => t.log(line) }).controller(processTask(task.id, ["sleep"]));
  const pidFile = join(bed.stateDir, "tasks", task.id, "pid");
  const [, startTicks] = readFileSync(pidFile, "utf8").trim().split(" ");
  writeFileSync(pidFile, `${bystander.pid} ${startTicks}\n`);
  t.false(await other.isRunning());
  await other.shutdown();
  await other.remove();
  t.true(runs(bystander.pid!));
  t.false(existsSync(pidFile));
});

test("an executor that starts finds the tasks of an earlier one, and purges those that nobody wants", async (t) => {
  const bed = makeTaskBed(t);
  const [one, two] = await startAndKillAgent(bed, { one: ["sleep", "600"], two: ["sleep", "600"] });
  t.deepEqual([...(await bed.executor.list())].sort(), ["one", "two"]);
  await bed.executor.purge("two");
  t.false(runs(two!));
  t.true(runs(one!));
});

for (const call of ["prepare", "start"] as const) {
  test(`a node that leaves in the middle of "${call}" keeps no cgroup, file or process`, async (t) => {
    const bed = makeTaskBed(t);
    const leaving = new ProcessExecutor({ ...bed, log: (line) => t.log(line) });
    const ids = Array.from({ length: 20 }, (_, at) => `t${at}`);
    const tasks = ids.map((id) => leaving.controller(processTask(id, ["sleep", "600"])));
    if (call === "start") await Promise.all(tasks.map((task) => task.prepare()));
    // The calls are staggered, so that the stop meets them at different steps.
    const calls: Promise<unknown>[] = [];
    for (const task of tasks) {
      calls.push((call === "start" ? task.start(bed.sandbox) : task.prepare()).catch(() => undefined));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await leaving.stop();
    await Promise.all((await bed.executor.list()).map((id) => bed.executor.purge(id)));
    await Promise.all(calls);
    t.deepEqual(
      ids.flatMap((id) => cgroupFolders(bed.nodeId, id)),
      [],
    );
    t.deepEqual(await bed.executor.list(), []);
  });
}

test("a prepared task starts although a restart of the host has taken its files", async (t) => {
  const bed = makeTaskBed(t);
  const task = bed.controller(["sh", "-c", "exit 4"]);
  await task.prepare();
  rmSync(join(bed.stateDir, "tasks", task.id), { recursive: true });
  await task.start(bed.sandbox);
  t.deepEqual(await task.wait(), { code: 4 });
});

function supervisorOf({ stateDir }: { readonly stateDir: string }, taskId = "one"): number {
  return Number(readFileSync(join(stateDir, "tasks", taskId, "pid"), "utf8").split(" ")[0]);
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
}
