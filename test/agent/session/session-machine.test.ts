import test from "ava";
import { type SessionCommand, type SessionInput, SessionMachine } from "../../../src/agent/session/session-machine.js";
import { SessionMessage } from "../../../src/api/generated/docker/swarmkit/v1/dispatcher.js";
import { TaskState, TaskStatus } from "../../../src/api/generated/docker/swarmkit/v1/types.js";

const message = (sessionId: string) => SessionMessage.fromPartial({ sessionId });
const status = (state: TaskState) => TaskStatus.fromPartial({ state });

/** Creates a session state machine. `at` feeds it an input at a given time and returns the resulting commands. */
function machine(random = 0.5) {
  const core = new SessionMachine(() => random);
  return {
    core,
    at: (nowMs: number, input: SessionInput): readonly SessionCommand[] => core.step(nowMs, input),
    kinds: (nowMs: number, input: SessionInput) => core.step(nowMs, input).map(({ kind }) => kind),
  };
}

/** Creates a state machine whose session "s" opened at time 0 and whose first heartbeat was answered with a period of 5 s. */
function registered() {
  const bed = machine();
  bed.at(0, { kind: "start" });
  bed.at(0, { kind: "message", epoch: 1, message: message("s") });
  bed.at(0, { kind: "heartbeatAnswered", epoch: 1, periodMs: 5000 });
  return bed;
}

test("registration opens the session, learns its id, requests assignments and sends a heartbeat at once", (t) => {
  const { at, core } = machine();
  t.deepEqual(at(0, { kind: "start" }), [{ kind: "open", epoch: 1, sessionId: "" }]);
  t.deepEqual(at(1, { kind: "start" }), []);
  t.false(core.registered);
  const first = message("s");
  t.deepEqual(at(7, { kind: "message", epoch: 1, message: first }), [
    { kind: "registered", sessionId: "s" },
    { kind: "deliver", message: first },
    { kind: "assignments", epoch: 1, sessionId: "s" },
    { kind: "heartbeat", epoch: 1, sessionId: "s", timeoutMs: 5000 },
  ]);
  t.true(core.registered);
  const second = message("s");
  t.deepEqual(at(8, { kind: "message", epoch: 1, message: second }), [{ kind: "deliver", message: second }]);
});

test("the dispatcher's period rules the heartbeats, one at a time", (t) => {
  const { at, kinds, core } = registered();
  t.is(core.wakeAtMs, 5000);
  t.deepEqual(kinds(4999, { kind: "tick" }), []);
  t.deepEqual(kinds(5000, { kind: "tick" }), ["heartbeat"]);
  t.is(core.wakeAtMs, undefined, "one is under way");
  t.deepEqual(kinds(9000, { kind: "tick" }), []);
  at(9000, { kind: "heartbeatAnswered", epoch: 1, periodMs: 300 });
  t.is(core.wakeAtMs, 9300);
  t.deepEqual(at(9300, { kind: "tick" }), [{ kind: "heartbeat", epoch: 1, sessionId: "s", timeoutMs: 300 }]);
  at(9300, { kind: "heartbeatAnswered", epoch: 1, periodMs: 0 });
  t.is(core.wakeAtMs, 9600, "0 is no period");
});

/** Breaks the first session at time 0 and fails each retry at once. @returns the back-off delays in ms */
function pausesAfterLoss(tries: number, random: number): readonly number[] {
  const { at, core } = machine(random);
  at(0, { kind: "start" });
  at(0, { kind: "message", epoch: 1, message: message("s") });
  const pauses: number[] = [];
  let nowMs = 0;
  for (let epoch = 1; epoch <= tries; epoch++) {
    at(nowMs, { kind: "broken", epoch, reason: "gone", sessionInvalid: false });
    pauses.push(core.wakeAtMs! - nowMs);
    nowMs = core.wakeAtMs!;
    at(nowMs, { kind: "tick" });
  }
  return pauses;
}

test("the backoff doubles from 100 ms, capped at 1 s for the first ten seconds and at 8 s afterwards", (t) => {
  t.deepEqual(pausesAfterLoss(18, 1), [100, 200, 400, 800, ...Array(9).fill(1000), ...Array(5).fill(8000)]);
  t.deepEqual(pausesAfterLoss(6, 0), [50, 100, 200, 400, 500, 500]);
});

test("a reconnection offers the old session id, and the kind of failure is passed on", (t) => {
  const { at, core } = registered();
  for (const [epoch, silent] of [
    [1, true],
    [2, false],
  ] as const) {
    const [close] = at(core.wakeAtMs!, { kind: "broken", epoch, reason: "gone", sessionInvalid: false, silent });
    t.deepEqual(close, { kind: "close", epoch, failure: { silent } });
    t.deepEqual(at(core.wakeAtMs!, { kind: "tick" }), [{ kind: "open", epoch: epoch + 1, sessionId: "s" }]);
  }
});

test("a stable session resets the backoff, and a short-lived one does not", (t) => {
  const { at, core } = registered();
  const breakAndReturn = (nowMs: number, epoch: number) => {
    at(nowMs, { kind: "broken", epoch, reason: "gone", sessionInvalid: false });
    const pauseMs = core.wakeAtMs! - nowMs;
    at(nowMs + pauseMs, { kind: "tick" });
    at(nowMs + pauseMs, { kind: "message", epoch: epoch + 1, message: message("s") });
    return pauseMs;
  };
  t.is(breakAndReturn(1000, 1), 75);
  t.is(breakAndReturn(2000, 2), 150);
  t.is(breakAndReturn(3000, 3), 300);
  t.is(breakAndReturn(12_000, 4), 75);
});

test("an invalid session is forgotten, and what an earlier epoch says is ignored", (t) => {
  const { at, core } = registered();
  at(10, { kind: "broken", epoch: 1, reason: "session invalid", sessionInvalid: true });
  t.deepEqual(at(11, { kind: "broken", epoch: 1, reason: "again", sessionInvalid: false }), []);
  t.deepEqual(at(core.wakeAtMs!, { kind: "tick" }), [{ kind: "open", epoch: 2, sessionId: "" }]);
  t.deepEqual(at(90, { kind: "message", epoch: 1, message: message("s") }), []);
  t.false(core.registered);
});

test("a dispatcher that does not answer, or answers without an id, is left", (t) => {
  const silent = machine();
  silent.at(0, { kind: "start" });
  t.is(silent.core.wakeAtMs, 2000, "little patience while a leader may be elected");
  t.deepEqual(silent.at(2000, { kind: "tick" })[0], { kind: "close", epoch: 1, failure: { silent: true } });
  silent.at(20_000, { kind: "tick" });
  t.is(silent.core.wakeAtMs, 25_000, "more of it later");
  const nameless = machine();
  nameless.at(0, { kind: "start" });
  t.deepEqual(nameless.kinds(1, { kind: "message", epoch: 1, message: message("") }), ["close", "log"]);
});

test("statuses are batched, the newest of a task wins, and one batch is in flight at a time", (t) => {
  const { at, kinds, core } = registered();
  at(90, { kind: "status", taskId: "b", status: status(TaskState.NEW) });
  t.is(core.wakeAtMs, 90, "what comes alone is sent at once");
  t.is(kinds(90, { kind: "tick" })[0], "send");
  at(95, { kind: "statusesTaken", epoch: 1 });
  at(100, { kind: "status", taskId: "a", status: status(TaskState.READY) });
  at(105, { kind: "status", taskId: "b", status: status(TaskState.READY) });
  at(110, { kind: "status", taskId: "a", status: status(TaskState.STARTING) });
  t.is(core.wakeAtMs, 115);
  t.deepEqual(at(115, { kind: "tick" }), [
    {
      kind: "send",
      epoch: 1,
      sessionId: "s",
      batch: [
        { taskId: "a", status: status(TaskState.STARTING) },
        { taskId: "b", status: status(TaskState.READY) },
      ],
    },
  ]);
  at(120, { kind: "status", taskId: "a", status: status(TaskState.RUNNING) });
  t.deepEqual(kinds(200, { kind: "tick" }), []);
  t.deepEqual(kinds(201, { kind: "statusesTaken", epoch: 1 }), ["send"]);
});

test("that a task is being prepared is reported after half a second, unless it fails or gets ready sooner", (t) => {
  const { at, core } = registered();
  at(100, { kind: "status", taskId: "a", status: status(TaskState.ACCEPTED) });
  at(101, { kind: "status", taskId: "a", status: status(TaskState.PREPARING) });
  t.is(core.wakeAtMs, 600);
  at(200, { kind: "status", taskId: "a", status: status(TaskState.READY) });
  t.like(at(200, { kind: "tick" }), [{ batch: [{ taskId: "a", status: status(TaskState.READY) }] }]);
  at(210, { kind: "statusesTaken", epoch: 1 });
  at(400, { kind: "status", taskId: "b", status: { ...status(TaskState.PREPARING), err: "no such image" } });
  t.is(core.wakeAtMs, 400);
});

test("statuses wait while there is no session, and those under way when it broke are sent again unless newer ones came", (t) => {
  const { at, core } = registered();
  at(0, { kind: "status", taskId: "a", status: status(TaskState.READY) });
  at(0, { kind: "status", taskId: "b", status: status(TaskState.READY) });
  at(15, { kind: "tick" });
  at(16, { kind: "status", taskId: "b", status: status(TaskState.RUNNING) });
  at(20, { kind: "broken", epoch: 1, reason: "gone", sessionInvalid: false });
  at(core.wakeAtMs!, { kind: "tick" });
  const commands = at(200, { kind: "message", epoch: 2, message: message("s") });
  const send = commands.find((command) => command.kind === "send");
  t.deepEqual(send?.batch.map(({ taskId, status: { state } }) => [taskId, TaskState[state]]).sort(), [
    ["a", "READY"],
    ["b", "RUNNING"],
  ]);
});

test("a refused batch is sent one by one, and only what is refused alone is given up", (t) => {
  const { at } = registered();
  for (const taskId of ["a", "b", "c"]) at(0, { kind: "status", taskId, status: status(TaskState.READY) });
  at(15, { kind: "tick" });
  const sentIds = (commands: readonly SessionCommand[]) =>
    commands.flatMap((command) => (command.kind === "send" ? command.batch.map(({ taskId }) => taskId) : []));
  t.deepEqual(sentIds(at(16, { kind: "statusesRefused", epoch: 1, reason: "no" })), ["a"]);
  t.deepEqual(sentIds(at(17, { kind: "statusesTaken", epoch: 1 })), ["b"]);
  const refused = at(18, { kind: "statusesRefused", epoch: 1, reason: "not yours" });
  t.deepEqual(refused[0], {
    kind: "log",
    line: "the manager rejected the status report of task b: not yours; the managers may show an outdated state for this task",
  });
  t.deepEqual(sentIds(refused), ["c"]);
  t.deepEqual(at(19, { kind: "statusesTaken", epoch: 1 }), []);
});

test("lost assignments are asked for anew; lost again at once, the session is given up", (t) => {
  const { kinds } = registered();
  t.deepEqual(kinds(10, { kind: "resync", epoch: 1 }), ["log", "assignments"]);
  t.deepEqual(kinds(2000, { kind: "resync", epoch: 1 }), ["log", "assignments"]);
  t.deepEqual(kinds(2100, { kind: "resync", epoch: 1 }), ["close", "lost", "log"]);
});

test("a node that changed says so in a new session, without a pause and under the same id", (t) => {
  const { at, kinds } = registered();
  t.deepEqual(at(10, { kind: "descriptionChanged" }), [
    { kind: "close", epoch: 1 },
    { kind: "lost" },
    { kind: "open", epoch: 2, sessionId: "s" },
  ]);
  t.deepEqual(kinds(11, { kind: "descriptionChanged" }), []);
});

test("description changes in quick succession share one session, because the dispatcher rate-limits registrations", (t) => {
  const { at, kinds, core } = registered();
  at(10, { kind: "descriptionChanged" });
  at(20, { kind: "message", epoch: 2, message: message("s") });
  t.deepEqual(kinds(30, { kind: "descriptionChanged" }), []);
  t.deepEqual(kinds(900, { kind: "descriptionChanged" }), []);
  at(1000, { kind: "heartbeatAnswered", epoch: 2, periodMs: 60_000 });
  t.is(core.wakeAtMs, 4010);
  t.deepEqual(kinds(4009, { kind: "tick" }), []);
  t.deepEqual(kinds(4010, { kind: "tick" }), ["close", "lost", "open"]);
  at(4020, { kind: "message", epoch: 3, message: message("s") });
  t.deepEqual(
    kinds(9000, { kind: "descriptionChanged" }),
    ["close", "lost", "open"],
    "long after the last one: at once",
  );
});

test("after stop nothing happens any more, until start", (t) => {
  const { at, kinds, core } = registered();
  t.deepEqual(kinds(10, { kind: "stop" }), ["close", "lost"]);
  t.is(core.wakeAtMs, undefined);
  t.deepEqual(kinds(11, { kind: "broken", epoch: 1, reason: "cancelled", sessionInvalid: false }), []);
  t.deepEqual(kinds(20, { kind: "start" }), ["open"]);
  t.deepEqual(at(21, { kind: "message", epoch: 1, message: message("s") }), []);
});
