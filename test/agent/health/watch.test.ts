import test from "ava";
import type { CheckResult } from "../../../src/agent/health/health-text.js";
import { type HealthCheck, HealthWatch } from "../../../src/agent/health/health-watch.js";
import { writeFailure } from "../../../src/model/status/task-failure.js";
import { ManualClock } from "../../manager/manual-clock.js";

/** Advances the clock in steps of half a second, and lets the watch react to each. */
async function advance(clock: ManualClock, ms: number): Promise<void> {
  await settle();
  for (let passedMs = 0; passedMs < ms; passedMs += 500) {
    clock.advance(Math.min(500, ms - passedMs));
    await settle();
  }
}

/** Lets pending promise callbacks run. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 3; turn++) await new Promise((resolve) => setImmediate(resolve));
}

interface Bed {
  readonly clock: ManualClock;
  readonly watch: HealthWatch;
  /** The starts and ends of checks and the reported states, with times in seconds: "begin 30", "end 31", "healthy 31". */
  readonly journal: string[];
}

const times = { intervalMs: 30_000, timeoutMs: 10_000, retries: 2, startPeriodMs: 0, startIntervalMs: 5000 };

/** Starts a health watch. @param answers the result and duration of each check; any further check hangs */
function begin(
  answers: readonly (readonly [status: number | Error, seconds: number])[],
  options: {
    readonly phase?: "starting" | "healthy";
    readonly times?: Partial<typeof times>;
    readonly upMs?: number;
    /** The seconds at which a freeze begins and ends. */
    readonly frozen?: readonly [number, number];
  } = {},
): Bed {
  const clock = new ManualClock(0);
  const journal: string[] = [];
  const note = (what: string) => journal.push(`${what} ${clock.now() / 1000}`);
  const left = [...answers];
  const check: HealthCheck = {
    times: { ...times, ...options.times },
    runsForMs: () => options.upMs ?? 0,
    async check(over): Promise<CheckResult> {
      note("begin");
      const [status, seconds] = left.shift() ?? [0, Number.POSITIVE_INFINITY];
      await clock.pause(seconds * 1000, over);
      note(over.aborted ? "killed" : "end");
      if (status instanceof Error) throw status;
      return over.aborted ? { status: undefined, output: "half" } : { status, output: "out" };
    },
    close: () => note("close"),
  };
  const [from, to] = options.frozen ?? [Infinity, Infinity];
  const frozenAgoMs = () => (clock.now() < from * 1000 ? Infinity : Math.max(0, clock.now() - to * 1000));
  const watch = new HealthWatch(check, { clock, phase: options.phase ?? "starting", frozenAgoMs });
  void watch.healthy.then(() => note("healthy"));
  void watch.unhealthy.then((failure) => note(`${writeFailure(failure)} at`));
  return { clock, watch, journal };
}

test("a check that a freeze delays does not count, none begins during it, and a later failure counts", async (t) => {
  const { clock, journal } = begin([], { phase: "healthy", times: { retries: 1 }, frozen: [35, 80] });
  await advance(clock, 120_000);
  t.deepEqual(journal.slice(0, 5), ["healthy 0", "begin 30", "killed 40", "begin 100", "killed 110"]);
  t.regex(journal[5]!, /unhealthy.* at 110$/);
});

test("the next check comes an interval after the end of the one before", async (t) => {
  const { clock, journal } = begin([
    [0, 1],
    [0, 2],
  ]);
  await advance(clock, 70_000);
  t.deepEqual(journal, ["begin 30", "end 31", "healthy 31", "begin 61", "end 63"]);
});

test("a check is cancelled at its timeout, and the next one does not overlap with it", async (t) => {
  const { clock, journal } = begin([]);
  await advance(clock, 90_000);
  t.deepEqual(journal, [
    "begin 30",
    "killed 40",
    "begin 70",
    "killed 80",
    "task: unhealthy: 2 checks in a row failed, the last took longer than 10s: half at 80",
    "close 80",
  ]);
});

test("a check that cannot be done counts as failed, with the reason", async (t) => {
  const { clock, journal } = begin([
    [new Error("no pipe"), 0],
    [new Error("no pipe"), 0],
  ]);
  await advance(clock, 60_000);
  t.is(journal.at(-2), "task: unhealthy: 2 checks in a row failed, the last exited with status 126: no pipe at 60");
});

test("within the start period checks come at the start interval and do not count", async (t) => {
  const { clock, journal } = begin(
    [
      [1, 0],
      [1, 0],
      [1, 0],
      [0, 0],
    ],
    { times: { startPeriodMs: 12_000 } },
  );
  await advance(clock, 60_000);
  t.deepEqual(
    journal.filter((line) => !line.startsWith("end")),
    ["begin 5", "begin 10", "begin 15", "begin 45", "healthy 45"],
  );
});

test("the start period of a task that another agent started counts from the task's start", async (t) => {
  const { clock, journal } = begin([[1, 0]], { times: { startPeriodMs: 12_000, retries: 1 }, upMs: 20_000 });
  await advance(clock, 31_000);
  t.is(journal.at(-2), "task: unhealthy: the check exited with status 1: out at 30");
});

test("an adopted healthy task is healthy at once, and its failures count", async (t) => {
  const { clock, journal } = begin([[1, 0]], { phase: "healthy", times: { startPeriodMs: 99_000, retries: 1 } });
  await advance(clock, 31_000);
  t.deepEqual(journal, [
    "healthy 0",
    "begin 30",
    "end 30",
    "task: unhealthy: the check exited with status 1: out at 30",
    "close 30",
  ]);
});

test("a stopped watch reports nothing more, kills the running check and leaves no timer", async (t) => {
  const { clock, watch, journal } = begin([]);
  await advance(clock, 31_000);
  watch.stop();
  await advance(clock, 600_000);
  t.deepEqual(journal, ["begin 30", "killed 31", "close 31"]);
  t.is(clock.pending, 0);
});
