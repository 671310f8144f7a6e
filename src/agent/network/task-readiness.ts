/**
 * Waits until a task is ready to get traffic, or has finished with what it got. No event reports either, so the agent polls the sockets of the task's
 * sandbox.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { LocalTask, PublishedPort } from "./local-task.js";

export interface SandboxSockets {
  /** Returns whether a client is connected to a program that listens in a sandbox. */
  readonly isServing: (sandboxId: string) => boolean;
  /** Returns those of the ports that no program in the sandbox listens on. */
  readonly silentPorts: (sandboxId: string, ports: readonly PublishedPort[]) => readonly PublishedPort[];
}

/** How long to wait for open connections of a draining task. It is short, because an idle keep-alive connection looks like a request in progress. */
const SERVE_DEADLINE_MS = 500;
/** How long to wait for a task to listen on its published ports. It trades refused requests of slow starters against the delay for tasks that never listen. */
const LISTEN_DEADLINE_MS = 5000;
/** The bounds of the polling backoff. They are short because the interval adds to the time that every start and stop takes. */
const INITIAL_POLL_MS = 5;
const MAX_POLL_MS = 40;

/**
 * Waits until the task listens on the ports that it publishes: a process that has started does not serve yet, and requests that
 * are sent to it would be refused. A task that never listens is put into rotation all the same, as it would be without this check.
 * @param task returns the task, or undefined when it was removed
 */
export function untilListening(task: () => LocalTask | undefined, { silentPorts }: SandboxSockets): Promise<void> {
  return until(task, LISTEN_DEADLINE_MS, ({ id, ingressPorts, hostPorts }) => {
    const ports = [...ingressPorts, ...hostPorts];
    return ports.length === 0 || silentPorts(id, ports).length === 0;
  });
}

/**
 * Waits until the task has answered its clients, because few programs finish their work when they are told to end. A client that keeps a
 * connection open for its next request is not waited for long.
 * @param task returns the task, or undefined when it was removed
 */
export function untilServed(task: () => LocalTask | undefined, { isServing }: SandboxSockets): Promise<void> {
  return until(task, SERVE_DEADLINE_MS, ({ id }) => !isServing(id));
}

/** Waits for a condition of a task's sandbox, until the time limit or until the task is removed. */
async function until(
  find: () => LocalTask | undefined,
  limitMs: number,
  holds: (task: LocalTask) => boolean,
): Promise<void> {
  const end = performance.now() + limitMs;
  for (let pauseMs = INITIAL_POLL_MS; performance.now() < end; pauseMs = Math.min(pauseMs * 2, MAX_POLL_MS)) {
    const task = find();
    if (!task || holds(task)) return;
    await pause(pauseMs);
  }
}
