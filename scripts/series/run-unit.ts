/** Runs one unit of `npm run all`, and judges how it has ended. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, closeSync, openSync, readFileSync } from "node:fs";
import { setTimeout as wait } from "node:timers/promises";
import { processesOf, tracesOnMachine } from "../../test/leaks/traces.js";
import type { Result } from "./plan.js";
import type { Unit } from "./units.js";

export interface UnitRun {
  readonly project: string;
  readonly log: string;
  readonly limitMs: number;
  /** Whether nothing else makes namespaces, mounts and folders meanwhile, so that all new ones are this unit's. */
  readonly isAlone: boolean;
  readonly signal: AbortSignal;
}

/** The time that processes get to exit and release their resources. */
const GRACE_MS = 5000;
const POLL_INTERVAL_MS = 250;
/** What test/skip-without.ts and test/kernel/kernel-test.ts add to the title of a test that they skip. */
const REASON = / \((this machine lacks|needs) .*\)$/;

export async function runUnit(unit: Unit, run: UnitRun): Promise<Pick<Result, "failure" | "skipped">> {
  const mark = `${process.pid}/${unit.name}`;
  const marked = () => processesOf(mark).filter((line) => /^process \d+: /.test(line));
  const traces = () => (run.isAlone ? [...tracesOnMachine(), ...processesOf(mark)] : marked());
  const before = new Set(traces());
  const left = () => traces().filter((line) => !before.has(line));

  const [script, ...args] = unit.script;
  const output = openSync(run.log, "w");
  const child = spawn("npm", ["run", script!, "--", ...args], {
    cwd: run.project,
    env: { ...process.env, ...unit.variables, TSWARM_TEST_RUN: mark },
    stdio: ["ignore", output, output],
    detached: true,
  });
  closeSync(output);
  const limit = AbortSignal.timeout(run.limitMs);
  const stop = () => kill(-child.pid!);
  for (const signal of [limit, run.signal]) signal.addEventListener("abort", stop);
  const [status] = (await once(child, "exit")) as [number | null];
  for (const signal of [limit, run.signal]) signal.removeEventListener("abort", stop);
  const hasHung = limit.aborted;

  const endMs = performance.now() + GRACE_MS;
  while (left().length > 0 && performance.now() < endMs) await wait(POLL_INTERVAL_MS);
  const leaks = left();
  for (const line of marked()) kill(Number(/\d+/.exec(line)![0]));
  appendFileSync(run.log, leaks.map((line) => `left behind: ${line}\n`).join(""));

  const skipped = skippedIn(readFileSync(run.log, "utf8"));
  if (hasHung) return { skipped, failure: `it was stopped after ${run.limitMs / 60_000} minutes` };
  if (status !== 0) return { skipped, failure: `it ended with status ${status}` };
  if (leaks.length > 0) return { skipped, failure: `it left something behind: ${leaks[0]}` };
  const unexplained = skipped.find((title) => !REASON.test(title));
  return unexplained ? { skipped, failure: "it skipped a test without naming what the machine lacks" } : { skipped };
}

/** Returns the titles of the tests that AVA's output lists as skipped. */
function skippedIn(output: string): readonly string[] {
  return [...new Set([...output.matchAll(/^ {2}- \[(?:skip|todo)\] (.*)$/gm)].map(([, title]) => title!))];
}

function kill(pid: number): void {
  try {
    process.kill(pid, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
