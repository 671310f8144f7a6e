/** The compliance suite for runtimes: real processes, containers of a real engine, and the fakes of simulations. */

import { text as textOf } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import type { TaskSandbox } from "../../../../src/agent/runtime/contract.js";
import {
  type Executor,
  type StartedTask,
  type TaskController,
  TaskError,
} from "../../../../src/agent/runtime/contract.js";
import type { Task } from "../../../../src/api/generated/docker/swarmkit/v1/objects.js";

export type Behaviour =
  /** The task runs until it is told to stop, then exits at once. */
  | "runs"
  /** The task soon exits by itself. */
  | "ends"
  /** The task cannot start, because there is nothing to run. */
  | "impossible"
  /** Only SIGKILL ends the task. */
  | "stubborn";

export interface RuntimeBed {
  readonly sandbox: TaskSandbox;
  /** Creates a new executor, like that of an agent that restarts on the same host. */
  agent(): Executor;
  /** Creates a new task with this behaviour. */
  task(behaviour: Behaviour): Task;
  /** The exit status of a task that ends by itself. */
  readonly ownStatus: number;
  /** Waits for the work, advancing the clock if time is simulated. */
  until<Result>(work: Promise<Result>): Promise<Result>;
}

/** This timeout only catches hangs, since an engine on a busy machine is slow. */
const LIMIT_MS = 300_000;
const never = () => new AbortController().signal;

export interface RealRuntimeBed extends RuntimeBed {
  /** Resolves when a stubborn task ignores its stop signal: a moment after its start it may not yet. */
  untilStubborn(taskId: string): Promise<void>;
}

type MakeBed<Bed> = (t: ExecutionContext) => Promise<Bed>;

function checker<Bed>(title: string, makeBed: MakeBed<Bed>) {
  return (name: string, body: (t: ExecutionContext, bed: Bed) => Promise<void>) =>
    test.serial(`${title}: ${name}`, async (t) => {
      t.timeout(LIMIT_MS);
      await body(t, await makeBed(t));
    });
}

export function testRuntime(title: string, makeBed: MakeBed<RuntimeBed>): void {
  const check = checker(title, makeBed);

  check("a task runs from its preparation until it is stopped, and leaves nothing", async (t, bed) => {
    const executor = bed.agent();
    const task = bed.task("runs");
    const controller = executor.controller(task);
    const { pid } = await begin(bed, controller);
    t.true(pid > 0);
    t.true(await bed.until(controller.isRunning()));
    t.deepEqual(await bed.until(executor.list()), [task.id]);
    const ended = controller.wait();
    await bed.until(controller.shutdown());
    t.is((await bed.until(ended)).code, 143);
    t.false(await bed.until(controller.isRunning()));
    await bed.until(controller.remove());
    t.deepEqual(await bed.until(executor.list()), []);
  });

  check("a task that ends by itself says how, also to an agent that was not there", async (t, bed) => {
    const task = bed.task("ends");
    const controller = bed.agent().controller(task);
    await begin(bed, controller);
    t.is((await bed.until(controller.wait())).code, bed.ownStatus);
    controller.detach();
    const later = bed.agent().controller(task);
    t.false(await bed.until(later.isRunning()));
    t.is((await bed.until(later.wait())).code, bed.ownStatus);
    await bed.until(later.remove());
  });

  check("a task outlives its agent, and the next one takes it over", async (t, bed) => {
    const task = bed.task("runs");
    const first = bed.agent().controller(task);
    const started = await begin(bed, first);
    first.detach();
    const executor = bed.agent();
    const second = executor.controller(task);
    t.true(await bed.until(second.isRunning()));
    t.deepEqual(await bed.until(second.start(bed.sandbox)), started);
    await bed.until(second.terminate());
    t.is((await bed.until(second.wait())).code, 137);
    await bed.until(second.remove());
    t.deepEqual(await bed.until(executor.list()), []);
  });

  check("a task that cannot run fails with a fatal error", async (t, bed) => {
    const controller = bed.agent().controller(bed.task("impossible"));
    const error = await begin(bed, controller).catch((reason: unknown) => reason);
    t.true(error instanceof TaskError && error.fatal, String(error));
    await bed.until(controller.remove());
  });

  check("calls of a controller are idempotent", async (t, bed) => {
    const executor = bed.agent();
    const controller = executor.controller(bed.task("runs"));
    const started = await begin(bed, controller);
    t.deepEqual(await begin(bed, controller), started);
    for (const end of [() => controller.shutdown(), () => controller.terminate(), () => controller.remove()]) {
      await bed.until(end());
      await bed.until(end());
    }
    t.deepEqual(await bed.until(executor.list()), []);
  });

  check("a running orphaned task is killed and removed", async (t, bed) => {
    const task = bed.task("runs");
    const lost = bed.agent().controller(task);
    await begin(bed, lost);
    lost.detach();
    const executor = bed.agent();
    await bed.until(executor.purge(task.id));
    t.deepEqual(await bed.until(executor.list()), []);
    t.false(await bed.until(executor.controller(task).isRunning()));
  });
}

/** Declares the tests of {@link testRuntime}, plus those that need real tasks: signals, the sandbox and exec. */
export function testRealRuntime(title: string, makeBed: MakeBed<RealRuntimeBed>): void {
  testRuntime(title, makeBed);
  const check = checker(title, makeBed);

  check("a task that ignores its stop signal is killed after its grace", async (t, bed) => {
    const task = bed.task("stubborn");
    const controller = bed.agent().controller(task);
    await begin(bed, controller);
    await bed.untilStubborn(task.id);
    await controller.shutdown();
    t.true(controller.wasKilled);
    t.is((await controller.wait()).code, 137);
    await controller.remove();
  });

  check("a command runs in the task, within its sandbox, and ends with its own status", async (t, bed) => {
    const controller = bed.agent().controller(bed.task("runs"));
    await begin(bed, controller);
    const command = ["sh", "-c", 'cat; cat /etc/resolv.conf; echo "$COLOUR" >&2; exit 7'];
    const session = await controller.exec!({ command, env: ["COLOUR=blue"], dir: "", user: "", stdin: true });
    session.stdin.end("from outside\n");
    const [output, errors] = await Promise.all([session.stdout, session.stderr].map(textOf));
    t.is(output, `from outside\n${bed.sandbox.resolvConf}`);
    t.is(errors, "blue\n");
    t.is(await session.exit, 7);
    t.true((await controller.usage!()).memoryBytes > 0);
    t.true((await controller.processes!()).rows.length > 0);
    await controller.terminate();
    await controller.remove();
  });
}

async function begin(bed: RuntimeBed, controller: TaskController): Promise<StartedTask> {
  await bed.until(controller.prepare(never(), () => {}));
  return bed.until(controller.start(bed.sandbox));
}
