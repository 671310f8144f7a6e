import { deepStrictEqual } from "node:assert";
import test from "ava";
import * as fc from "fast-check";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  UpdateStatus_UpdateState as UpdateState,
  UpdateStatus,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { isPausedByPreStop } from "../../../src/model/hooks/early-pre-stop.js";
import { isPausedByStep } from "../../../src/model/hooks/pre-start.js";
import { viewerService } from "../../../src/model/secrets/viewer-forms.js";
import { checksumOf } from "../../../src/model/status/sentence-table.js";
import {
  type Blocker,
  quoteOf,
  readUpdate,
  readUpdateFailure,
  startedUpdate,
  type UpdateCause,
  type UpdateReport,
  withWait,
  writeUpdate,
  writeUpdateFailure,
} from "../../../src/model/status/update-report.js";
import { forAll } from "../../for-all.js";

const STEP = { step: 1, steps: 2 };
const FAILED: UpdateCause = { kind: "task-failed", taskId: "abc" };
const ROUTE: Blocker = { kind: "route", taskId: "abc", text: "80 yet" };
const late = (blocker: Blocker): UpdateReport => ({
  kind: "paused",
  cause: { kind: "deadline", deadline: "10m", blocker },
});

// biome-ignore format: a table
const SENTENCES: Readonly<Record<string, UpdateReport>> = {
  "update in progress": { kind: "updating" },
  "update in progress; waiting, because task abc accepts no connections on its routed port 80 yet": { kind: "updating", wait: ROUTE },
  "rollback in progress; waiting, because db.1 cannot stop yet: db.2 is starting": { kind: "rolling-back", wait: { kind: "budget", member: "db.1", text: "db.2 is starting" } },
  "update completed": { kind: "completed" },
  "update paused due to failure or early termination of task abc; there is no previous spec to roll back to": { kind: "paused", cause: FAILED, obstacle: { kind: "no-previous" } },
  "update paused due to failure or early termination of task abc; the previous version has never started, so there is nothing to roll back to": { kind: "paused", cause: FAILED, obstacle: { kind: "never-started" } },
  "update paused due to failure or early termination of task abc; it is not rolled back, because the previous version's volume a was removed": { kind: "paused", cause: FAILED, obstacle: { kind: "cannot-run", text: "volume a was removed" } },
  "update paused due to failure or early termination of task abc; it is not rolled back automatically, because that would open a.test again": { kind: "paused", cause: FAILED, obstacle: { kind: "would-open", text: "a.test" } },
  "update rolled back due to failure or early termination of task abc; access stays restricted by the update's label a; it loses its user again": { kind: "rolled-back", cause: FAILED, kept: "label a", lost: "its user" },
  "update paused after no progress for 10m: task abc is ready, held in ready (a (b))": late({ kind: "task", taskId: "abc", state: "ready", isHeld: true, why: "a (b)" }),
  "update paused after no progress for 10m: pre-start step 1 of 2 has not started: no suitable node": late({ kind: "waiting-step", ...STEP, error: "no suitable node" }),
  'update paused after no progress for 10m: pre-start step 1 of 2 is still running; see "service logs a"': late({ kind: "running-step", ...STEP, job: "a" }),
  'update paused because pre-start step 1 of 2 failed: exit 3; see "service logs a"': { kind: "paused", cause: { kind: "step-failed", ...STEP, quote: "exit 3", logsOf: "a" } },
  "update paused because the job of pre-start step 1 of 2 was removed": { kind: "paused", cause: { kind: "step-removed", ...STEP } },
  "update paused because db.1 has not handed over, and keeps running: exit 3": { kind: "paused", cause: { kind: "not-handed-over", member: "db.1", quote: "exit 3" } },
  "update paused for lack of progress in 10m": { kind: "paused", cause: { kind: "other", quote: "for lack of progress in 10m" } },
  "manually requested rollback": { kind: "requested", request: { kind: "previous" } },
  "manually requested rollback to revision 3": { kind: "requested", request: { kind: "revision", number: 3 } },
  "manually requested rollback to release 12": { kind: "requested", request: { kind: "release", number: 12 } },
  "manually requested rollback after a failed deployment": { kind: "requested", request: { kind: "deployment" } },
  "rollback resumed with new registry credentials": { kind: "rollback-resumed" },
  "rollback paused because this version has never passed its steps": { kind: "rollback-paused", cause: { kind: "steps-not-passed" } },
  "rollback completed; access stays restricted by the update's labels a, b": { kind: "rollback-completed", kept: "labels a, b" },
  "pre-start step 1 of 2 is next": { kind: "step-next", ...STEP },
  "pre-start step 1 of 2 is running as a": { kind: "step-running", ...STEP, job: "a" },
  "pre-start step 1 of 2 is waiting: no suitable node": { kind: "step-waiting", ...STEP, error: "no suitable node" },
  "runs on its schedule": { kind: "on-schedule" },
  "has no schedule, and does not run until its next update": { kind: "off-schedule" },
  "": { kind: "other", quote: "" },
};

for (const [message, report] of Object.entries(SENTENCES)) {
  test(`the words on the wire: ${message}`, (t) => {
    t.is(writeUpdate(report), message);
    t.deepEqual(readUpdate({ message }), report);
  });
}

const OWN = Object.keys(SENTENCES);
const WORDS = OWN.flatMap((message) => message.split(/[ ;:,]+/));
/** Free text of the worst kind: our own sentences, their clauses and their words. */
const text = fc
  .array(
    fc.oneof(
      fc.constantFrom(...OWN.flatMap((one) => [one, ...one.split(/(?=[;:])/)])),
      fc.constantFrom(")", "\n", " ", ...WORDS),
    ),
  )
  .map((parts) => parts.join(""));
const name = fc.stringMatching(/^[a-z0-9][\w.-]{0,12}$/);
const number = fc.nat();
const step = { step: number, steps: number };

/** @param optional the fields that may be absent */
function of<T>(kind: string, fields: object = {}, optional: object = {}): fc.Arbitrary<T> {
  const all: Record<string, fc.Arbitrary<unknown>> = { kind: fc.constant(kind), ...fields, ...optional };
  return fc.record(all, { requiredKeys: ["kind", ...Object.keys(fields)] }) as fc.Arbitrary<T>;
}

const wait = fc.oneof(of<Blocker>("route", { taskId: name, text }), of<Blocker>("budget", { member: name, text }));
const blocker = fc.oneof(
  wait,
  of("task", { taskId: name, state: name }, { isHeld: fc.constant(true), why: text }),
  of("running-step", { ...step, job: name }),
  of("waiting-step", step, { error: text }),
);
const cause = fc.oneof(
  of("task-failed", { taskId: name }),
  { arbitrary: of("deadline", { deadline: name, blocker }), weight: 4 },
  of("not-handed-over", { member: name, quote: text }),
  of("step-failed", { ...step, quote: text }, { logsOf: name }),
  of("step-removed", step),
  of("steps-not-passed"),
);
const obstacle = fc.oneof(
  of("no-previous"),
  of("never-started"),
  of("cannot-run", { text }),
  of("would-open", { text }),
);
const request = fc.oneof(of("previous"), of("deployment"), of("revision", { number }), of("release", { number }));
const report = fc.oneof(
  ...["updating", "rolling-back", "rollback-resumed"].map((kind) => of<UpdateReport>(kind, {}, { wait })),
  of<UpdateReport>("paused", { cause }, { obstacle }),
  of<UpdateReport>("rolled-back", { cause }, { kept: text, lost: text, wait }),
  of<UpdateReport>("requested", { request }, { wait }),
  of<UpdateReport>("rollback-paused", { cause }, { kept: text }),
  of<UpdateReport>("rollback-completed", {}, { kept: text }),
  of<UpdateReport>("step-waiting", { ...step, error: text }),
);

/** The writer may turn a semicolon of free text into a comma. */
const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value).replaceAll(";", ","));
const RUNS = { numRuns: 1000 };

test("a report survives writing and reading, whatever its free text says", async (t) => {
  await forAll(t, [report, name], RUNS, (one, service) => {
    deepStrictEqual(plain(readUpdate({ message: writeUpdate(one) })), plain(one));
    const failure = { kind: "update-paused", service, report: one } as const;
    deepStrictEqual(plain(readUpdateFailure({ message: writeUpdateFailure(failure) })), plain(failure));
  });
});

test("the data of a status says what its message says, and is read in place of words that are nonsense", async (t) => {
  await forAll(t, [report, fc.constantFrom(ROUTE, undefined)], RUNS, (one, awaited) => {
    const written = withWait(one, awaited);
    const data = { ...startedUpdate(UpdateState.PAUSED, written, 0).report, checksum: checksumOf("nonsense", "") };
    const sent = UpdateStatus.encode(UpdateStatus.fromPartial({ message: "nonsense", report: data })).finish();
    deepStrictEqual(readUpdate(UpdateStatus.decode(sent)), readUpdate({ message: writeUpdate(written) }));
  });
});

test("data that is stale, incomplete or of an unknown kind gives way to the message", (t) => {
  const status = startedUpdate(UpdateState.PAUSED, late(ROUTE), 0);
  t.deepEqual(readUpdate({ ...status, message: "update completed" }), { kind: "completed" });
  for (const change of [{ kind: "newer" }, { cause: undefined }, { obstacle: { kind: "newer" } }])
    t.deepEqual(readUpdate({ ...status, report: { ...status.report!, ...change } }), late(ROUTE));
});

test("any message can be read, and the leader has nothing to change after it has written a wait once", async (t) => {
  await forAll(t, [text, fc.constantFrom(ROUTE, undefined)], RUNS, (message, awaited) => {
    const noted = (one: string): string => writeUpdate(withWait(readUpdate({ message: one }), awaited));
    return noted(noted(message)) === noted(message);
  });
});

const paused = (one: UpdateReport, env: readonly string[] = []): Service =>
  Service.fromPartial({
    spec: { task: { runtime: { $case: "container", value: { env: [...env] } } } },
    updateStatus: startedUpdate(UpdateState.PAUSED, one, 0),
  });

test("a hidden value changes nothing but what is quoted", async (t) => {
  await forAll(t, [report, fc.constantFrom(...WORDS)], RUNS, (one, value) => {
    const shown = readUpdate(viewerService(paused(one, [`A=${value}`])).updateStatus);
    const unquoted = { quote: () => "" };
    return writeUpdate(shown, unquoted) === writeUpdate(one, unquoted);
  });
  const failed = paused(late({ kind: "waiting-step", ...STEP, error: "bad start" }), ["MODE=start"]);
  t.is(quoteOf(readUpdate(viewerService(failed).updateStatus)), "bad (hidden)");
  t.notRegex(JSON.stringify(viewerService(failed)), /bad start/);
  t.true(isPausedByStep(viewerService(failed)));
});

test("a task's error does not pass for a pre-start step or a hook", (t) => {
  const why = "a pre-start step 1 of 2 has not handed over, and keeps running: no";
  const service = paused(late({ kind: "task", taskId: "abc", state: "pending", why }));
  t.false(isPausedByStep(service));
  t.false(isPausedByPreStop(service));
});
