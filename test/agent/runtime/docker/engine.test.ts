/** Tests what happens to containers when their engine fails. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { chosenEngine } from "../../../../scripts/fabric/engine-choice.js";
import { until as poll } from "../../../../scripts/fabric/poll.js";
import { ContainerFiles } from "../../../../src/agent/engine/container-files.js";
import { runtimePath } from "../../../../src/agent/engine/oci-runtime.js";
import { type TaskController, TaskError } from "../../../../src/agent/runtime/contract.js";
import type { DockerExecutor } from "../../../../src/agent/runtime/docker/docker-executor.js";
import type { Task } from "../../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../../src/api/generated/docker/swarmkit/v1/types.js";
import { systemClock } from "../../../../src/async/clock.js";
import { TASK_LABEL, UMASK_LABEL } from "../../../../src/model/labels/spec-labels.js";
import { EXCLUSIVE_LABEL } from "../../../../src/model/labels/task-label.js";
import { endedFromOutside } from "../../../../src/model/status/task-facts.js";
import { slowTest } from "../../../slow-test.js";
import { type EngineBed, never, untilTrapped, withEngineBed } from "../engine-bed.js";
import { runs } from "../task-bed.js";
import { ContainerWorker } from "./container-worker.js";
import { EngineProxy } from "./engine-proxy.js";

let bed: EngineBed;
withEngineBed((started) => (bed = started));

/** A command that exits with 0 on SIGTERM, and with 3 once the file /end exists. */
const OBEDIENT = ["sh", "-c", "trap 'exit 0' TERM; until [ -e /end ]; do sleep 0.1; done; exit 3"];
const LIVE_RESTORE = /its setting live-restore keeps them$/;
const UNKNOWN = /its exit status is unknown$/;

slowTest(
  "an engine that stops or is killed ends its tasks: they have failed, however well their programs ended",
  async (t) => {
    await setLiveRestore(false);
    for (const end of ["stop", "kill"] as const) {
      const controller = await begin(t, bed.agent());
      const ended = controller.wait();
      await bed.engine[end]();
      if (end === "stop") await ended;
      await bed.engine.restart();
      const { code, message } = await ended;
      // The engine may send SIGKILL to a container that has not exited yet.
      t.true(code === 143 || code === 137, `${end}: ${code}`);
      t.regex(message!, LIVE_RESTORE, end);
      await controller.remove();
    }
  },
);

slowTest("tasks that an engine restart ended are reported so, even before its events are watched again", async (t) => {
  await setLiveRestore(false);
  const proxy = await EngineProxy.start(join(bed.folder, "back.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  const controller = await begin(
    t,
    bed.agent((line) => t.log(line), { socketPath: proxy.socket }),
  );
  const ended = controller.wait();
  let isBack = false;
  let isInspected = false;
  let isRefused = false;
  proxy.trouble = (request, query) => {
    // Let queries for past events through. Only requests that follow the event stream fail.
    if (request === "GET /events" && query.includes("until=")) return undefined;
    if (request === "GET /events") {
      const isEnough = isRefused;
      isRefused = isInspected;
      return isEnough ? undefined : "error";
    }
    if (!/^GET \/containers\/\w{64}\/json$/.test(request)) return undefined;
    isInspected = isBack;
    return isBack ? undefined : "error";
  };
  await bed.engine.kill();
  await bed.engine.restart();
  isBack = true;
  t.regex((await ended).message!, LIVE_RESTORE);
  await controller.remove();
});

slowTest("with live-restore, tasks keep running while the engine is down and report their own exit", async (t) => {
  await setLiveRestore(true);
  const executor = bed.agent();
  const controller = await begin(t, executor);
  const ended = controller.wait();
  await bed.engine.kill();
  await bed.engine.restart();
  await endByItself(controller);
  t.deepEqual(await ended, { code: 3 });
  await controller.remove();
});

slowTest("while the engine is down, starts and stops wait and report the reason", async (t) => {
  await setLiveRestore(true);
  const executor = bed.agent();
  const worker = await ContainerWorker.start(bed, executor, (line) => t.log(line));
  t.teardown(() => worker.stop());
  const old = task();
  const young = task();
  worker.assign(old);
  await worker.reached(old, TaskState.RUNNING);
  await bed.engine.stop();
  worker.assign({ ...old, desiredState: TaskState.SHUTDOWN }, young);
  for (const one of [old, young]) {
    const { state, err } = await worker.told(one, (status) => status.err !== "");
    t.regex(err, /the Docker Engine at .* does not run: start it$/);
    t.true(state < TaskState.COMPLETE);
  }
  await until(executor, () => executor.describe().problem !== undefined);
  await bed.engine.restart();
  await worker.reached(old, TaskState.SHUTDOWN);
  t.is((await worker.reached(young, TaskState.RUNNING)).err, "");
  worker.assign();
  await until(executor, async () => (await executor.list()).length === 0);
  t.is(bed.docker("ps", "--all", "--quiet"), "");
});

slowTest("without an engine, a task ends with its process, also for the next agent", async (t) => {
  await setLiveRestore(true);
  const beginWorker = () => ContainerWorker.start(bed, bed.agent(), (line) => t.log(line));
  let worker = await beginWorker();
  t.teardown(() => worker.stop());
  const annotations = { labels: { [EXCLUSIVE_LABEL]: "true" } };
  const make = (desiredState = TaskState.RUNNING) => bed.task({}, { desiredState, annotations });
  const started = [make(), make(), make(), make()] as const;
  const [killed, reused, rebooted, alive] = started;
  const waiting = make(TaskState.READY);
  const unchecked = { healthcheck: { test: ["CMD", "true"], interval: { seconds: 3600 } } };
  const starting = bed.task(unchecked, { desiredState: TaskState.RUNNING, annotations });
  const folderOf = ({ id }: Task) => join(bed.folder, "run/containers", id);
  const recordOf = (one: Task) => new ContainerFiles(join(bed.folder, "run"), one.id).process();
  const kill = (one: Task) => process.kill(recordOf(one)!.pid, "SIGKILL");
  const fails = async (one: Task, reason: RegExp) => {
    const status = await worker.reached(one, TaskState.FAILED);
    t.regex(status.err, reason);
    t.true(endedFromOutside({ ...one, status }));
  };
  worker.assign(...started, starting, waiting);
  for (const one of [...started, waiting]) await worker.reached(one, one.desiredState);
  await poll("the last task has a process", () => recordOf(starting) !== undefined);

  await bed.engine.kill();
  worker.assign(...started, starting, { ...waiting, desiredState: TaskState.SHUTDOWN });
  for (const one of [killed, starting]) kill(one);
  for (const one of [killed, starting]) await fails(one, UNKNOWN);
  await worker.reached(waiting, TaskState.SHUTDOWN);

  await worker.stop();
  for (const one of [reused, rebooted]) kill(one);
  writeFileSync(join(folderOf(reused), "process"), JSON.stringify({ ...recordOf(reused), pid: process.pid }));
  rmSync(folderOf(rebooted), { recursive: true });
  worker = await beginWorker();
  await fails(reused, UNKNOWN);
  await fails(rebooted, /its host was restarted$/);
  t.deepEqual(worker.states(alive), ["RUNNING"]);
  t.true(runs(recordOf(alive)!.pid));

  await bed.engine.restart();
  kill(alive);
  t.is((await worker.reached(alive, TaskState.FAILED)).err, "task: non-zero exit (137)");
  worker.assign();
  await poll("the containers are removed", () => bed.docker("ps", "--all", "--quiet") === "");
});

slowTest("with live-restore, a job waits two minutes for its exit status, and a kill needs no engine", async (t) => {
  await setLiveRestore(true);
  const job = () => ({ ...task(), jobIteration: { index: 0 } });
  const executor = bed.agent();
  const clock = { ...systemClock, steady: () => systemClock.steady() * 40 };
  const awaited = job();
  const patient = await begin(t, executor, awaited);
  const late = await begin(t, bed.agent(undefined, { clock }), job());
  const killed = await begin(t, executor);
  const result = patient.wait();
  await bed.engine.stop();
  for (const { pid } of [patient, late]) process.kill(pid, "SIGTERM");
  const { code, message } = await late.wait();
  t.is(code, 255);
  t.regex(message!, UNKNOWN);
  await killed.terminate();
  t.false(runs(killed.pid));
  await bed.engine.restart();
  // Docker 28 records 255 for a container that has ended while its containerd was down too.
  const ofTask = ["--all", "--quiet", "--filter", `label=${TASK_LABEL}=${awaited.id}`];
  const recorded = Number(bed.docker("inspect", "--format", "{{.State.ExitCode}}", bed.docker("ps", ...ofTask)));
  t.deepEqual(await result, { code: chosenEngine().release === "bookworm" ? 0 : recorded });
  for (const controller of [patient, late, killed]) await controller.remove();
});

slowTest("a hung engine is reported, and its tasks run as long as their processes", async (t) => {
  const executor = bed.agent((line) => t.log(line), { engineTimeoutMs: 2000 });
  const controller = await begin(t, executor);
  const ended = controller.wait();
  const dead = await begin(t, executor);
  process.kill(bed.engine.pid, "SIGSTOP");
  try {
    process.kill(dead.pid, "SIGTERM");
    await until(executor, () => /has not responded for 2 seconds/.test(executor.describe().problem ?? ""));
    t.is(executor.describe().problemKind, "hangs");
    t.regex((await dead.wait()).message!, UNKNOWN);
  } finally {
    process.kill(bed.engine.pid, "SIGCONT");
  }
  await dead.remove();
  await until(executor, () => executor.describe().problem === undefined);
  await endByItself(controller);
  t.deepEqual(await ended, { code: 3 });
  await controller.remove();
});

slowTest("an end whose event is lost is noticed at the next poll, which lists no other container", async (t) => {
  const proxy = await EngineProxy.start(join(bed.folder, "mute.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  const lists: string[] = [];
  proxy.trouble = (request, query) => {
    if (request === "GET /containers/json") lists.push(new URLSearchParams(query).get("filters")!);
    return request === "GET /events" && !query.includes("until") ? "mute" : undefined;
  };
  const executor = bed.agent((line) => t.log(line), { socketPath: proxy.socket, engineTimeoutMs: 4000 });
  const controller = await begin(t, executor);
  const ended = controller.wait();
  lists.length = 0;
  await endByItself(controller);
  t.deepEqual(await ended, { code: 3 });
  t.deepEqual(new Set(lists.map((filters) => Object.keys(JSON.parse(filters)).join())), new Set(["id,status"]));
  await controller.remove();
});

slowTest("status 500 for read requests does not change the state of tasks", async (t) => {
  const proxy = await EngineProxy.start(join(bed.folder, "trouble.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  const executor = bed.agent((line) => t.log(line), { socketPath: proxy.socket });
  const controller = executor.controller(task());
  proxy.trouble = (request) => (request === "GET /containers/json" ? "error" : undefined);
  const error = await controller.prepare(never, () => {}).catch((reason: unknown) => reason);
  t.true(error instanceof TaskError && !error.fatal);
  t.regex(String(error), /web\.1: the disk is on fire/);
  proxy.trouble = () => undefined;
  const { containerId } = await bed.launch(controller);
  const ended = controller.wait();
  let refused = 0;
  proxy.trouble = (request) => (/^GET .*\/json/.test(request) && ++refused < 5 ? "error" : undefined);
  // The container may end, and kill the command, before that has exited.
  bed.docker("exec", "--detach", containerId!, "touch", "/end");
  t.deepEqual(await ended, { code: 3 });
  t.true(refused >= 5);
  await controller.remove();
});

slowTest("an older engine at the same socket is asked in its own version", async (t) => {
  const proxy = await EngineProxy.start(join(bed.folder, "version.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  proxy.version = "1.51";
  const controller = await begin(
    t,
    bed.agent((line) => t.log(line), { socketPath: proxy.socket }),
  );
  const ended = controller.wait();
  proxy.version = undefined;
  proxy.disconnect();
  await controller.shutdown().catch(() => controller.shutdown());
  t.is((await ended).code, 0);
  await controller.remove();
});

slowTest("a umask is sent in a version of the API that has it, and an older engine creates no container", async (t) => {
  const proxy = await EngineProxy.start(join(bed.folder, "umask.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  const prepare = async (version: string, umask: string) => {
    proxy.version = version;
    const executor = bed.agent(t.log, { socketPath: proxy.socket });
    const controller = executor.controller(bed.task({ labels: { [UMASK_LABEL]: umask } }));
    await controller.prepare(never, () => {}).finally(() => controller.remove());
  };
  const sent = () =>
    proxy.creations.flatMap(({ url, body }) =>
      body.includes(UMASK_LABEL) ? [[url.split("/")[1], JSON.parse(body).HostConfig.Umask]] : [],
    );
  await t.throwsAsync(prepare("1.55", "027"), { message: /too old for a umask.*upgrade the Docker Engine/ });
  await prepare("1.57", "027");
  await prepare("1.56", "0000");
  t.deepEqual(sent(), [
    ["v1.56", 0o027],
    ["v1.56", 0],
  ]);
});

function task() {
  return bed.task({ args: OBEDIENT }, { desiredState: TaskState.RUNNING });
}

async function begin(
  t: ExecutionContext,
  executor: DockerExecutor,
  one: Task = task(),
): Promise<TaskController & { readonly pid: number }> {
  const controller = executor.controller(one);
  const { pid } = await bed.launch(controller);
  t.true(pid > 0);
  await untilTrapped(pid);
  return Object.assign(controller, { pid });
}

async function endByItself(controller: TaskController): Promise<void> {
  const command = ["touch", "/end"];
  const session = await controller.exec!({ command, env: [], dir: "", user: "", stdin: false });
  await session.exit;
}

/** Waits for a condition, checking it periodically and after each change that the executor reports. */
async function until(executor: DockerExecutor, isSo: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isSo())) {
    await new Promise<void>((resolve) => {
      const end = executor.onChange(done);
      const timer = setTimeout(done, 100);
      function done(): void {
        clearTimeout(timer);
        end();
        resolve();
      }
    });
  }
}

async function setLiveRestore(isOn: boolean): Promise<void> {
  if (bed.docker("info", "--format", "{{.LiveRestoreEnabled}}") === String(isOn)) return;
  const runtimes = { tswarm: { path: runtimePath(bed.folder) } };
  writeFileSync(bed.engine.configFile, JSON.stringify({ runtimes, "live-restore": isOn }));
  await bed.engine.restart();
}
