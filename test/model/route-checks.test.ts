/** Tests how the answers to a route check are judged, and what a task takes over from earlier ones. */
import test from "ava";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { CheckOutcome, type CheckResult } from "../../src/api/generated/tswarm/v1/route_checks.js";
import { taskToJson } from "../../src/engine-api/swarm/convert/task.js";
import { continuedResult, inheritedResult } from "../../src/model/ingress/check-history.js";
import { passes } from "../../src/model/ingress/check-results.js";
import { type CheckState, checkIntervalMs, judgeAnswer } from "../../src/model/ingress/check-verdict.js";
import { writeReport } from "../../src/model/status/task-report.js";
import { mayRunSchemaMigration } from "../../src/model/updates/awaited-checks.js";
import { BROKEN_AT_START, BROKEN_LATER, PASSING, REQUIRED, UNASKED, withResult } from "../check-results.js";

const CHECK = { route: "", port: 8000, url: "https://a.test/", isCustom: false };

const STRICT: CheckResult = { ...REQUIRED, isStrict: true };

/** The status 0 is a time-out, and the verdicts have a sign for each answer. */
const ANSWERS: Record<string, readonly [CheckResult, readonly number[], verdicts: string, isSuspect?: true]> = {
  "APIs and logins pass": [REQUIRED, [404, 401, 302, 426, 501], "+++++"],
  "a start fails at once": [REQUIRED, [503, 0, 200], "--+"],
  "three errors in a row fail": [PASSING, [500, 500, 200, 500, 502, 504, 200], "+++++-+"],
  "two time-outs fail": [PASSING, [0, 0], "+-"],
  "one time-out fails beside a visitor's": [PASSING, [0], "-", true],
  "one error does not": [PASSING, [500, 500], "+-", true],
  "a new rejection fails": [REQUIRED, [400, 421], "--"],
  "a rejection as before passes": [{ ...REQUIRED, goodStatus: 400 }, [400], "+"],
  "a first release may reject": [UNASKED, [400, 400], "++"],
  "a new project must keep its page": [STRICT, [404, 403, 401], "--+"],
  "also after a redirect": [{ ...STRICT, goodStatus: 302 }, [404], "-"],
  "an API of a new project may lack one": [{ ...STRICT, goodStatus: 404 }, [404, 403], "++"],
  "a 429 stands for the error before it": [REQUIRED, [500, 429, 429, 200], "---+"],
  "also across a time-out": [REQUIRED, [503, 0, 429], "---"],
  "also in a task that has passed": [PASSING, [500, 429, 429], "++-"],
  "also for a new agent": [BROKEN_AT_START, [429], "-"],
  "a 429 stands for the pass before it": [PASSING, [429, 429, 429], "+++"],
  "a first 429 passes, and excuses no lost page": [STRICT, [429, 404, 404, 404], "+++-"],
};

for (const [title, [result, statuses, expected, isSuspect]] of Object.entries(ANSWERS)) {
  test(`answers: ${title}`, (t) => {
    let state = { result, failures: 0 };
    const verdicts = statuses.map((status) => {
      const failure = status === 0 ? CheckOutcome.CHECK_TIMED_OUT : undefined;
      state = judgeAnswer(state, { status, failure, isRedirected: false }, isSuspect);
      return passes(state.result) ? "+" : "-";
    });
    t.is(verdicts.join(""), expected);
  });
}

/** Counts the checks of a task that always gives one answer. */
function checksWithin(limitMs: number, status: number): number {
  let state: CheckState = { result: REQUIRED, failures: 0 };
  let count = 0;
  for (let ms = 0; ms <= limitMs; ms += checkIntervalMs(state, ms), count++)
    state = judgeAnswer(state, { status, isRedirected: false });
  return count;
}

test("a task that keeps answering with an error is asked less and less often", (t) => {
  t.deepEqual([checksWithin(60_000, 500), checksWithin(600_000, 500)], [7, 25]);
  t.true(checksWithin(60_000, 502) > 40, "a start is followed closely");
});

function task(version: number, result: CheckResult, state = TaskState.RUNNING): Task {
  return Task.fromPartial({
    meta: { createdAt: { seconds: version } },
    specVersion: { index: version },
    annotations: withResult(result),
    desiredState: TaskState.RUNNING,
    status: { state },
  });
}

const ended = (version: number, result: CheckResult): Task => task(version, result, TaskState.FAILED);

const EARLIER: Record<string, readonly [readonly Task[], isRequired: boolean, goodStatus: number]> = {
  "no task": [[], false, 0],
  "a version that passes": [[task(2, PASSING)], true, 200],
  "a broken version": [[ended(1, PASSING), task(2, BROKEN_AT_START)], false, 200],
  "a broken version beside a good one": [[task(1, PASSING), task(2, BROKEN_AT_START)], true, 200],
  "a version that has broken since": [[task(2, BROKEN_LATER)], false, 200],
  "a version that never answered": [[ended(2, REQUIRED)], true, 200],
  "a crash of the same broken version": [[ended(3, BROKEN_AT_START)], true, 200],
  "another port and host": [[task(2, { ...PASSING, port: 81, url: "http://b.test/" })], true, 200],
  "another path": [[task(2, { ...PASSING, url: "https://a.test/x" })], true, 0],
  "another route": [[task(2, { ...PASSING, route: "api", port: 81 })], false, 0],
};

for (const [title, [others, isRequired, goodStatus]] of Object.entries(EARLIER)) {
  test(`version 3 after ${title}`, (t) => {
    t.deepEqual(inheritedResult(CHECK, task(3, UNASKED), others), { ...UNASKED, isRequired, goodStatus });
  });
}

for (const [title, others, isBetweenTasks, expected] of [
  ["an update of a version that passes", [task(2, PASSING)], true, true],
  ["an update of a broken version", [task(2, BROKEN_LATER)], true, undefined],
  ["a crash of a task that has passed", [ended(3, { ...PASSING, mustPassFirst: true })], false, undefined],
  ["a crash of an update's task that has not", [ended(3, { ...BROKEN_AT_START, mustPassFirst: true })], false, true],
] as const) {
  test(`after ${title}, the only task ${expected ? "must" : "need not"} pass before it gets requests`, (t) => {
    t.is(inheritedResult(CHECK, task(3, UNASKED), others, undefined, isBetweenTasks).mustPassFirst, expected);
  });
}

test("a deployment's baseline counts for more than what the old task answers meanwhile", (t) => {
  const begun = (old: CheckResult, works: boolean): CheckResult =>
    inheritedResult(CHECK, task(3, UNASKED), [task(2, old)], { works, goodStatus: 302 });
  t.like(begun(BROKEN_LATER, true), { isRequired: true, goodStatus: 302 });
  t.like(begun(REQUIRED, false), { isRequired: false });
  t.like(begun(PASSING, false), { isRequired: true });
});

test("a rollback need not have the page of a later version", (t) => {
  t.is(inheritedResult(CHECK, task(1, UNASKED), [task(2, PASSING)]).goodStatus, 0);
});

test("another path begins anew, and frees no task that has yet to pass", (t) => {
  const url = "https://a.test/health";
  t.deepEqual(continuedResult(CHECK, [BROKEN_LATER]), BROKEN_LATER);
  t.deepEqual(continuedResult({ ...CHECK, url }, [BROKEN_LATER]), { ...UNASKED, url });
  t.deepEqual(continuedResult({ ...CHECK, url }, [BROKEN_AT_START]), { ...UNASKED, url, isRequired: true });
});

const STARTING: CheckResult = { ...BROKEN_AT_START, status: 503 };

function listeningOn(...listening: readonly string[]): Task {
  const silent = task(2, REQUIRED);
  const ports = { silent: ["8000/tcp"], listening, loopback: [] };
  return { ...silent, status: { ...silent.status!, ...writeReport({ ports }) } };
}

for (const [title, tasks, expected] of [
  ["an old task passes", [task(1, PASSING), task(1, BROKEN_LATER), task(2, STARTING)], false],
  ["the old task has stopped", [ended(1, PASSING), task(2, STARTING)], true],
  ["the old task fails too", [task(1, BROKEN_LATER), task(2, STARTING)], true],
  ["only a new task passes", [task(2, PASSING), task(2, STARTING)], true],
  ["the new task answers 500", [ended(1, PASSING), task(2, BROKEN_AT_START)], false],
  ["the new task has answered 500 before", [task(2, { ...STARTING, hasAnsweredWrongly: true })], false],
  ["the new task has passed before", [task(2, { ...STARTING, hasPassed: true })], false],
  ["the new task does not listen", [listeningOn()], true],
  ["the new task listens on another port", [listeningOn("9000/tcp")], false],
  ["the new task has crashed beside a failing old one", [task(1, BROKEN_LATER), ended(2, REQUIRED)], false],
] as const) {
  test(`a migration is ${expected ? "" : "not "}suspected when ${title}`, (t) => {
    t.is(mayRunSchemaMigration(tasks), expected);
  });
}

test("docker sees a task start until it has passed", (t) => {
  const Status = { State: "starting", Err: "answers 500 at https://a.test/" };
  t.like(taskToJson(task(1, BROKEN_AT_START), 44), { Status });
  for (const result of [PASSING, BROKEN_LATER, UNASKED])
    t.like(taskToJson(task(1, result), 44), { Status: { State: "running" } });
});
