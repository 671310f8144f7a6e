/** Controls a one-off task. It gets its command from a caller, does not start without one, and is killed when that caller disconnects. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { abortable, within } from "../../async/timeout.js";
import { projectRunOf, taskLabel, toolboxTargetId } from "../../model/labels/task-label.js";
import { containerVariables, variableLabels } from "../../model/secrets/secret-variables.js";
import type { OnProgress } from "../../model/status/task-report.js";
import { containerOf } from "../../model/workload.js";
import {
  type ExecSession,
  type ExecSpec,
  type ProcessTable,
  type StartedTask,
  type TaskArchives,
  type TaskController,
  TaskError,
  type TaskExit,
  type TaskSandbox,
  type TaskUsage,
} from "../runtime/contract.js";

/** A caller attaches as soon as it hears of the task's node. */
const ATTACH_TIMEOUT_MS = 60_000;

interface Caller {
  readonly spec: ExecSpec;
  readonly gone: AbortSignal;
  connect(session: ExecSession): void;
}

export class OneOffController implements TaskController {
  readonly #task: Task;
  readonly #controllerOf: (task: Task) => TaskController;
  readonly #attached: Promise<Caller>;
  #onAttach: (caller: Caller) => void = () => {};
  #caller: Caller | undefined;
  #inner: TaskController;

  /** @param task with its templates expanded, so that the command stays as it was typed @throws TaskError */
  constructor(task: Task, controllerOf: (task: Task) => TaskController) {
    this.#task = task;
    this.#controllerOf = controllerOf;
    this.#inner = controllerOf(task);
    this.#attached = new Promise((resolve) => {
      this.#onAttach = resolve;
    });
  }

  async attach(spec: ExecSpec, gone: AbortSignal): Promise<ExecSession> {
    if (this.#caller)
      this.#fail(
        "another client has already started the command of this one-off task; a one-off task runs only one command, so start a new one-off task",
      );
    const mayRunImage = toolboxTargetId(this.#task) || projectRunOf(this.#task);
    if (spec.command.length === 0 && !mayRunImage) this.#fail("no command specified");
    this.#inner = this.#controllerOf(withCommand(this.#task, spec));
    const connected = new Promise<ExecSession>((connect) => {
      this.#caller = { spec, gone, connect };
      this.#onAttach(this.#caller);
    });
    return abortable(connected, gone);
  }

  async prepare(signal: AbortSignal, progress: OnProgress): Promise<void> {
    if (!(await abortable(within(ATTACH_TIMEOUT_MS, this.#attached), signal))) this.#fail("no client has attached");
    await this.#inner.prepare(signal, progress);
  }

  async hostname(): Promise<string> {
    return (await this.#inner.hostname?.()) ?? this.#task.id.slice(0, 12);
  }

  async start(sandbox: TaskSandbox): Promise<StartedTask> {
    const caller = this.#caller;
    const inner = this.#inner;
    try {
      if (!caller || caller.gone.aborted) this.#fail("its client has disconnected");
      // A container is connected before it starts, so that no output is lost. A process waits, and the command runs beside it.
      const early = await inner.connect?.(caller.spec);
      caller.gone.addEventListener("abort", () => early?.close());
      const started = await inner.start(sandbox);
      const session = early ?? (await inner.exec!(caller.spec));
      const close = () => {
        session.close();
        // The removal of the task tries again.
        inner.terminate().catch(() => {});
      };
      if (caller.gone.aborted) close();
      else caller.connect({ ...sessionOf(session), close });
      // The size of a terminal can be set only once it exists.
      if (early && caller.spec.terminal) await early.resize(caller.spec.terminal);
      return started;
    } catch (error) {
      await inner.terminate().catch(() => {});
      // A second attempt might run the command twice.
      throw new TaskError((error as Error).message, true, (error as TaskError).known);
    }
  }

  async wait(): Promise<TaskExit> {
    // The caller was connected to an earlier agent.
    if (!this.#caller) await this.#inner.terminate();
    return this.#inner.wait();
  }

  isRunning(): Promise<boolean> {
    return this.#inner.isRunning();
  }

  shutdown(): Promise<void> {
    return this.#inner.shutdown();
  }

  terminate(): Promise<void> {
    return this.#inner.terminate();
  }

  remove(): Promise<void> {
    return this.#inner.remove();
  }

  detach(): void {
    this.#inner.detach();
  }

  async exec(spec: ExecSpec): Promise<ExecSession> {
    return this.#inner.exec!(spec);
  }

  async archives(): Promise<TaskArchives> {
    return this.#inner.archives!();
  }

  async ownNamespace(): Promise<string | undefined> {
    return this.#inner.ownNamespace?.();
  }

  async usage(): Promise<TaskUsage> {
    return this.#inner.usage!();
  }

  async processes(): Promise<ProcessTable> {
    return this.#inner.processes!();
  }

  #fail(reason: string): never {
    throw new TaskError(`${taskLabel(this.#task)}: ${reason}`, true);
  }
}

function sessionOf(session: ExecSession): Omit<ExecSession, "close"> {
  const { stdin, stdout, stderr, exit } = session;
  return {
    stdin,
    stdout,
    stderr,
    exit,
    resize: (size) => session.resize(size),
    signal: (name) => session.signal(name),
  };
}

/** Makes the command that of a task's container. Any other task stays as it is. */
function withCommand(task: Task, { command, env, dir, user, stdin, terminal }: ExecSpec): Task {
  const container = containerOf(task.spec);
  if (!container) return task;
  const nameOf = (text: string) => text.split("=", 1)[0]!;
  const isKept = (name: string) => !env.some((text) => nameOf(text) === name);
  const fromSecrets = Object.entries(containerVariables(container)).filter(([name]) => isKept(name));
  const value = {
    ...container,
    // As with exec, the command of a toolbox runs by itself. Without one, the image's own runs.
    ...(toolboxTargetId(task) ? { command } : { args: command }),
    env: [...container.env.filter((text) => isKept(nameOf(text))), ...env],
    labels: variableLabels(Object.fromEntries(fromSecrets), container.labels),
    dir: dir || container.dir,
    user: user || container.user,
    tty: terminal !== undefined,
    openStdin: stdin,
  };
  return { ...task, spec: { ...task.spec!, runtime: { $case: "container", value } } };
}
