/**
 * Kills a command in a container together with its descendants. Process 1 of a container adopts every orphan, and PostgreSQL takes a child that
 * dies by a signal, or with a status above 1, for a crashed server process and drops all sessions. See docs/design/runtimes.md.
 *
 * A shell that reaps `a` in the line `a; b` would go on to `b`, so it first gets a signal that makes it exit. A shell
 * that no signal ends in this way is only stopped again, and on a busy host it may have started `b` by then.
 */
import { existsSync, readdirSync } from "node:fs";
import { constants } from "node:os";
import { setImmediate as nextTurn } from "node:timers/promises";
import { pause } from "../../../async/timeout.js";
import { END_NOTICE } from "../contract.js";
import {
  isAlive,
  type ProcessIdentity,
  type ProcessStat,
  readStat,
  signalProcess,
} from "../process/process-identity.js";
import { readProcessFile } from "../process/procfs.js";

/** The time limit for ending a command. It is reached when the container is paused, or a program does not wait for its children. */
const DEADLINE_MS = 10_000;
const POLL_INTERVAL_MS = 5;
/** How long a parent is watched without a break, so that it is stopped again before it can start another program. */
const WATCH_MS = 20;
/** A parent that has not reaped its children after this time counts as blocked. */
const BLOCKED_MS = 1000;
/** How many processes are looked at before other work gets its turn. */
const BATCH = 200;

/** Whether the container's process 1 must not adopt a process that was killed. */
export function isHarmedByOrphans(firstPid: number): boolean {
  return /^post(gres|master)$/.test(readStat(firstPid)?.program ?? "");
}

/**
 * Kills a process and its descendants.
 * @param avoidsOrphans has each process reaped by its own parent. Where that fails, the rest of the tree keeps running.
 */
export async function killTree(root: ProcessIdentity, avoidsOrphans: boolean): Promise<void> {
  const deadline = performance.now() + DEADLINE_MS;
  let tree: readonly ProcessStat[] = [];
  const waiting = new Set<number>();
  signalProcess(root, `SIG${END_NOTICE}`);
  while (isAlive(root) && performance.now() < deadline) {
    tree = await stopTree(root, waiting, deadline);
    const parent = tree.find(({ pid }) => pid === tree.at(-1)!.parentPid);
    if (avoidsOrphans && performance.now() >= deadline) break;
    if (!avoidsOrphans || !parent) {
      for (const one of tree.toReversed()) signalProcess(one, "SIGKILL");
      return until(() => !isAlive(root), deadline);
    }
    const children = tree.filter(({ parentPid }) => parentPid === parent.pid);
    if (!exitsAfterReaping(parent)) {
      await killChildren(parent, children, tree, deadline);
    } else if (children.length === 1 && waiting.has(parent.pid)) {
      signalProcess(parent, "SIGINT");
      await killChildren(parent, children, tree, deadline);
    } else {
      // After SIGINT it may reap only one child, and only if it is waiting. The newest is the one that keeps it from going on.
      const older = children.sort((a, b) => b.startTicks - a.startTicks || b.pid - a.pid).slice(1);
      await killChildren(parent, older, tree, deadline);
      signalProcess(parent, "SIGCONT");
      await until(() => !isAlive(parent) || isAsleep(readStat(parent.pid)), deadline);
    }
    waiting.delete(parent.pid);
  }
  for (const one of tree) signalProcess(one, "SIGCONT");
}

/** Whether a process has children, including those that it has not reaped. */
export async function hasChildren(root: ProcessIdentity): Promise<boolean> {
  return (await treeOf(root)).length > 1;
}

/**
 * Stops a tree, so that it cannot change.
 * @param waiting receives the processes that were asleep
 * @returns its processes, the deepest last
 */
async function stopTree(
  root: ProcessIdentity,
  waiting: Set<number>,
  deadline: number,
): Promise<readonly ProcessStat[]> {
  const stopped = new Set<number>();
  for (;;) {
    const tree = await treeOf(root);
    // The parent of vfork(2) cannot stop before its child has started a program, and does not run either.
    const isStill = ({ pid, state }: ProcessStat) =>
      "TtZX".includes(state) || (state === "D" && tree.some(({ parentPid }) => parentPid === pid));
    // A process that stopped during this scan may have a child that the scan has missed.
    if (tree.every((one) => stopped.has(one.pid) && isStill(one)) || performance.now() >= deadline) return tree;
    for (const one of tree) {
      if (isAsleep(one)) waiting.add(one.pid);
      signalProcess(one, "SIGSTOP");
    }
    await pause(POLL_INTERVAL_MS);
    for (const one of tree) if (isStill(readStat(one.pid) ?? one)) stopped.add(one.pid);
  }
}

/** Kills children of a stopped process, which have none of their own, and lets it run until it has reaped them. */
async function killChildren(
  parent: ProcessStat,
  children: readonly ProcessStat[],
  tree: readonly ProcessStat[],
  deadline: number,
): Promise<void> {
  for (const child of children) signalProcess(child, "SIGKILL");
  await until(() => !children.some(isAlive), deadline);
  const areReaped = () => !children.some(({ pid }) => existsSync(`/proc/${pid}`));
  if (!signalProcess(parent, "SIGCONT")) return;
  for (const endMs = performance.now() + WATCH_MS; !areReaped() && performance.now() < endMs;);
  // su stops itself when it learns that its child was stopped.
  const isDone = () => areReaped() || !signalProcess(parent, "SIGCONT");
  if (!areReaped()) await until(isDone, Math.min(performance.now() + BLOCKED_MS, deadline));
  if (!isDone()) {
    // It may be writing to a process that is stopped. One without children can run without the risk of an orphan.
    for (const one of tree) if (!tree.some(({ parentPid }) => parentPid === one.pid)) signalProcess(one, "SIGCONT");
    await until(isDone, deadline);
  }
  signalProcess(parent, "SIGSTOP");
}

/** Whether SIGINT lets a process reap a child and then ends it. dash and BusyBox's ash do that, except in subshells. */
function exitsAfterReaping({ pid }: ProcessStat): boolean {
  const status = readProcessFile(pid, "status") ?? "";
  const has = (mask: string, signal: number) =>
    (BigInt(`0x${new RegExp(`^${mask}:\\s(\\w+)`, "m").exec(status)?.[1] ?? 0}`) >> BigInt(signal - 1)) % 2n === 1n;
  const isShell = /^([^\0]*\/)?(sh|dash|ash|busybox\0sh)\0/.test(readProcessFile(pid, "cmdline") ?? "");
  const { SIGINT, SIGCHLD } = constants.signals;
  // bash may be named sh. It blocks SIGCHLD alone, whereas the others block all signals or none.
  const isBash = has("SigBlk", SIGCHLD) && !has("SigBlk", SIGINT);
  return isShell && !isBash && has("SigCgt", SIGINT);
}

/** Lists a process and its descendants, level by level. Not every kernel lists the children of a process, so all processes are read. */
async function treeOf(root: ProcessIdentity): Promise<readonly ProcessStat[]> {
  const all: ProcessStat[] = [];
  for (const [at, pid] of readdirSync("/proc").map(Number).filter(Number.isInteger).entries()) {
    if (at % BATCH === BATCH - 1) await nextTurn();
    const stat = readStat(pid);
    if (stat) all.push(stat);
  }
  const tree = all.filter(({ pid, startTicks }) => pid === root.pid && startTicks === root.startTicks);
  for (const { pid } of tree) tree.push(...all.filter(({ parentPid }) => parentPid === pid));
  return tree;
}

/** "D" is also the state of a shell that waits in vfork(2). */
function isAsleep(stat: ProcessStat | undefined): boolean {
  return stat?.state === "S" || stat?.state === "D";
}

async function until(condition: () => boolean, deadline: number): Promise<void> {
  while (!condition() && performance.now() < deadline) await pause(POLL_INTERVAL_MS);
}
