/** Starts the program into which a dump is loaded, waits until it takes clients, and stops it cleanly. */
import { constants } from "node:os";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { systemClock } from "../../async/clock.js";
import { abortable, pause } from "../../async/timeout.js";
import { withLoadOutput } from "../../model/status/program-output.js";
import { readWorkload } from "../../model/workload.js";
import type { StartedTask, TaskController, TaskExit } from "../runtime/contract.js";
import { parseSignal } from "../runtime/exit-status.js";
import { ErrorTail } from "./dump-command.js";

/** A task that the node runs for itself, in a sandbox with no interface but the loopback. */
export interface IsolatedTask {
  readonly task: Task;
  readonly controller: TaskController;
  /** Starts the prepared task. */
  start(): Promise<StartedTask>;
  /** Whether a program listens on a TCP port that is not bound to the loopback. */
  isListening(): boolean;
  /** Returns the last lines of the task's output. */
  lastLines(): Promise<readonly string[]>;
}

/** The limit on the first start, with the scripts that initialize a database. */
const START_MINUTES = 15;
/** How long a program that declares no port gets to listen on one. */
const LISTEN_MS = 30_000;
/** A database listens a moment before it accepts sessions, and a health check may have passed before that. */
const SETTLE_MS = 2000;
const POLL_MS = 100;
/** The signals with which images ask their programs to stop. */
const STOP_SIGNALS = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"] as const;

/** Starts a prepared task, does some work once it is ready, and stops it. @throws Error with one line; the task may then still run */
export async function whileServing(
  server: IsolatedTask,
  work: (signal: AbortSignal) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const { controller, task } = server;
  const name = `service ${task.serviceAnnotations?.name}`;
  const failure = async (text: string): Promise<Error> => {
    const output = new ErrorTail();
    for (const line of await server.lastLines()) output.add(line);
    return new Error(withLoadOutput(`${name} ${text}`, output.text));
  };
  const started = await server.start();
  const exit = controller.wait();
  const ended = new AbortController();
  void Promise.allSettled([exit]).then(() => ended.abort());
  const running = AbortSignal.any([signal, ended.signal]);
  try {
    const problem = await untilReady(server, started, running);
    if (problem !== undefined) throw await failure(problem);
    await work(running);
    running.throwIfAborted();
  } catch (error) {
    if (signal.aborted || !ended.signal.aborted) throw error;
    throw await failure(`${exitText(await exit)} on the new volume, where it has no network`);
  }
  await abortable(controller.shutdown(), signal);
  const end = await abortable(exit, signal);
  if (isClean(end, task)) return;
  const advice =
    end.code === 128 + constants.signals.SIGKILL ? "; check the service's stop signal and grace period" : "";
  throw await failure(`${exitText(end)} when it was stopped, so its data may be incomplete${advice}`);
}

/**
 * The images of databases initialize a volume with a temporary server, which may pass the health check. That server listens only on a unix socket or on
 * the loopback, so the port is awaited first.
 * @returns why the task is not ready; undefined when it is
 */
async function untilReady(
  server: IsolatedTask,
  started: StartedTask,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { controller } = server;
  const sinceMs = performance.now();
  const until = async (holds: () => boolean): Promise<boolean> => {
    while (!holds()) {
      if (performance.now() > sinceMs + START_MINUTES * 60_000) return false;
      await pause(POLL_MS, signal);
      signal.throwIfAborted();
    }
    return true;
  };
  const hasWaited = () => !started.declaresTcpPort && performance.now() > sinceMs + LISTEN_MS;
  if (!(await until(() => server.isListening() || hasWaited()))) {
    return `has not listened on a TCP port within ${START_MINUTES} minutes`;
  }
  const health = controller.health?.({ clock: systemClock, phase: "starting" });
  let verdict: boolean | undefined = health ? undefined : true;
  void health?.healthy.then(() => (verdict ??= true));
  void health?.unhealthy.then(() => (verdict ??= false));
  // A load may keep the program too busy for its checks, so they count no longer.
  await until(() => verdict !== undefined).finally(() => health?.stop());
  if (verdict === undefined) return `has not become healthy within ${START_MINUTES} minutes`;
  if (verdict !== true) return "fails its health check on the new volume, where it has no network";
  await pause(SETTLE_MS, signal);
  signal.throwIfAborted();
  return undefined;
}

function isClean({ code }: TaskExit, { spec }: Task): boolean {
  const own = parseSignal(readWorkload(spec).settings.stopSignal) ?? "SIGTERM";
  return code === 0 || [own, ...STOP_SIGNALS].some((name) => code === 128 + constants.signals[name]);
}

function exitText({ code, message }: TaskExit): string {
  return `exited with status ${code}${message ? ` (${message})` : ""}`;
}
