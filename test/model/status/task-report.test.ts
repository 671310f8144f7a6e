import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, TaskStatus } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { viewerTask } from "../../../src/model/secrets/viewer-forms.js";
import { BEGINNINGS, type Failure } from "../../../src/model/status/task-failure.js";
import {
  conflictsText,
  readReport,
  type TaskReport,
  type TaskStep,
  writeReport,
} from "../../../src/model/status/task-report.js";
import { forAll } from "../../for-all.js";

const STARTED: TaskStep = { kind: "plain", text: "started" };

/** Released versions and Docker have stored these sentences, so the two tables never change with the writer. */
// biome-ignore format: a table
const MESSAGES: readonly (readonly [message: string, report: Partial<TaskReport>])[] = [
  ["started", { step: STARTED }],
  ["started; primary", { step: STARTED, readiness: "primary" }],
  ["moved; standby; its node is drained", { step: { kind: "plain", text: "moved; its node is drained" }, readiness: "standby" }],
  ["preparing: pulling web:1: 3 MB of 40 MB", { step: { kind: "progress", activity: "pulling web:1", amount: "3 MB of 40 MB" } }],
  ["post_start has run", { step: { kind: "hooks", key: "post_start", outcome: "succeeded" } }],
  ["post_start has failed", { step: { kind: "hooks", key: "post_start", outcome: "failed" } }],
  ["pre_stop is running; primary", { step: { kind: "hooks", key: "pre_stop", outcome: "running" }, readiness: "primary" }],
  ["ready to stop (for task abc); standby", { step: { kind: "pre-stop-answer", request: "abc", failure: "" }, readiness: "standby" }],
  ["pre_stop hook 1 exited with status 3 (for task abc)", { step: { kind: "pre-stop-answer", request: "abc", failure: "pre_stop hook 1 exited with status 3" } }],
  ["not restarted: its restart condition is none", { step: { kind: "not-restarted", reason: "its restart condition is none" } }],
  ["starts 2.5 s after task abc ended", { step: { kind: "restart-delay", delayMs: 2500, taskId: "abc" } }],
  ["started; Docker warns: no swap; standby", { step: STARTED, engineWarning: "no swap; standby" }],
  [
    "started; unhealthy; kept the application's version of a?b, c, d and 1 more; Docker warns: No swap.; nothing listens on 80/tcp, 53/udp; listens on 3000/tcp; only on loopback: 80/tcp",
    { step: STARTED, readiness: "unhealthy", conflicts: conflictsText(["a;b", "c", "d", "e"]), engineWarning: "No swap.", ports: { silent: ["80/tcp", "53/udp"], listening: ["3000/tcp"], loopback: ["80/tcp"] } },
  ],
];

// biome-ignore format: a table
const ERRORS: readonly (readonly [err: string, failure: Failure])[] = [
  ["task: non-zero exit (1)", { kind: "exit", exitStatus: 1 }],
  ["task: non-zero exit (137): out of memory: killed", { kind: "exit", exitStatus: 137, detail: "out of memory: killed", reason: "out-of-memory" }],
  ["task: non-zero exit (137): killed, probably out of memory at 1 GiB", { kind: "exit", exitStatus: 137, detail: "killed, probably out of memory at 1 GiB", reason: "probably-out-of-memory" }],
  ["task: non-zero exit (143): dockerexec: unhealthy container", { kind: "exit", exitStatus: 143, detail: "dockerexec: unhealthy container", reason: "unhealthy" }],
  ["task: non-zero exit (143): its host was restarted", { kind: "exit", exitStatus: 143, detail: "its host was restarted", reason: "outside" }],
  ["task: unhealthy: the check exited with status 1", { kind: "unhealthy", detail: "the check exited with status 1" }],
  ["task: unhealthy: the check exited with status 1: out of memory: its host was restarted", { kind: "unhealthy", detail: "the check exited with status 1", output: "out of memory: its host was restarted" }],
  ["task: unhealthy: the check exited with status 1: sh: curl: not found", { kind: "unhealthy", detail: "the check exited with status 1", output: "sh: curl: not found", reason: "missing-program", missing: "curl" }],
  ["task: unhealthy: the check exited with status 127", { kind: "unhealthy", detail: "the check exited with status 127", isNotFound: true, reason: "missing-program" }],
  ["task: not healthy yet: the last check took longer than 1s", { kind: "not-healthy-yet", detail: "the last check took longer than 1s" }],
  ["task: the primary check cannot be started", { kind: "primary-check", detail: "cannot be started" }],
  ["task: the primary check passes, but another task has taken its place", { kind: "superseded" }],
  ["task: post_start hook 2 took longer than 5s", { kind: "post_start", detail: "2 took longer than 5s" }],
  ["task: pre_stop hook 1 exited with status 1: No space left on device", { kind: "pre_stop", detail: "1 exited with status 1", output: "No space left on device", isWriteError: true }],
  ["may still be running, so it is not replaced yet: no answer", { kind: "uncertain-end", detail: "no answer" }],
  ...([
    ["No such image: web", { reason: "missing-image" }],
    ["volume data is missing on this node: restore it", { reason: "missing-volume", missing: "data" }],
    ["image a cannot be pulled: registry access denied: x: log in", { reason: "registry-login" }],
    ["image a cannot be pulled: registry access denied: x: log in, or check the image name", { reason: "missing-image" }],
    ["web.1: the Docker Engine at /run/docker.sock does not run: start it", { reason: "outside" }],
    ['web.1: exec: "sh": executable file not found in $PATH', { reason: "missing-command" }],
    ['web.1: exec: "/etc": permission denied', { reason: "unexecutable-command" }],
  ] as const).map(([err, reason]) => [err, { kind: "other", detail: err, ...reason }] as const),
];

/** Leaves out the fields that say nothing. */
function stated(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value, (_, field) => (field === false ? undefined : field)));
}

for (const [message, report] of MESSAGES) {
  test(`a message is read and written: ${message}`, (t) => {
    t.deepEqual(stated(readReport({ message })), { readiness: "ready", ...report });
    t.like(writeReport(report), { message, err: "" });
  });
}

for (const [err, failure] of ERRORS) {
  test(`an error is read and written: ${err}`, (t) => {
    t.deepEqual(stated(readReport({ err }).failure), failure);
    t.is(writeReport({ failure }).err, err);
  });
}

const textOf = (...pieces: readonly string[]) =>
  fc.array(fc.constantFrom(...pieces), { minLength: 1, maxLength: 5 }).map((some) => some.join(""));
const optional = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined });

const WORDS = ["a", " ", "é", "\n", "(", ")", "primary", "standby", "has run", "80/tcp", "$&"];
const TEXT = textOf(...WORDS, ": ");
/** What engines and programs say may look like any part of a status. */
const FOREIGN = textOf(...WORDS, "; primary", "; Docker warns: ", " exited with status 1: ", "task: unhealthy: ");
const PORTS = (minLength: number) =>
  fc.array(fc.constantFrom("80/tcp", "53/udp", "1/tcp6"), { minLength, maxLength: 8 });
const kind = <const K>(name: K) => fc.constant(name);

const STEPS: fc.Arbitrary<TaskStep> = fc.oneof(
  fc.record({ kind: kind("plain"), text: textOf(...WORDS, ": ", "; or ") }),
  fc.record({ kind: kind("progress"), activity: textOf(...WORDS), amount: optional(TEXT) }),
  fc.record({
    kind: kind("hooks"),
    key: fc.constantFrom("post_start", "pre_stop"),
    outcome: fc.constantFrom("running", "succeeded", "failed"),
  }),
  fc.record({ kind: kind("pre-stop-answer"), request: textOf("a", "1"), failure: fc.oneof(kind(""), TEXT) }),
  fc.record({ kind: kind("not-restarted"), reason: TEXT }),
);

const FAILURES: fc.Arbitrary<Failure> = fc.oneof(
  fc.record({ kind: kind("exit"), exitStatus: fc.nat(255), detail: optional(TEXT) }),
  fc.record({ kind: fc.constantFrom("other", "uncertain-end"), detail: TEXT }),
  fc.record({ kind: kind("superseded") }),
  fc.record({
    kind: fc.constantFrom("unhealthy", "not-healthy-yet", "primary-check", "post_start", "pre_stop"),
    detail: fc.constantFrom("1 exited with status 2", "the check took longer than 1.5s"),
    output: optional(FOREIGN),
  }),
);

const REPORTS: fc.Arbitrary<TaskReport> = fc.record({
  step: STEPS,
  readiness: fc.constantFrom("ready", "primary", "standby", "unhealthy"),
  conflicts: optional(fc.array(FOREIGN, { minLength: 1 }).map(conflictsText)),
  engineWarning: optional(FOREIGN),
  ports: optional(fc.record({ silent: PORTS(1), listening: PORTS(0), loopback: PORTS(0) })),
  failure: optional(FAILURES),
});

test("a report survives writing and reading, also without its field", async (t) => {
  await forAll(t, [REPORTS], { numRuns: 2000 }, (report) => {
    const written = writeReport(report);
    assert.deepEqual(stated(readReport({ ...written, report: undefined })), stated(report));
    const sent = TaskStatus.decode(TaskStatus.encode(TaskStatus.fromPartial(written)).finish());
    assert.equal(readReport(sent), sent.report);
    assert.deepEqual(writeReport(readReport(sent)), written);
  });
});

test("the sentences count when they were changed after the report, or when its codes are unknown", (t) => {
  const written = writeReport({ step: STARTED, readiness: "primary" });
  t.is(readReport({ ...written, message: "moved; standby" }).readiness, "standby");
  t.is(readReport({ ...written, err: "task: non-zero exit (3)" }).failure?.exitStatus, 3);
  t.is(readReport({ ...written, report: { ...written.report!, readiness: "newer" } }).readiness, "primary");
});

test("a viewer gets the codes of a report, and no value in its texts", (t) => {
  const failure = { kind: "unhealthy", detail: "a hunter2", output: "hunter2", missing: "hunter2" } as const;
  const status = writeReport({ failure: { ...failure, reason: "missing-program" } });
  const spec = { runtime: { $case: "container", value: { env: ["A=hunter2"] } } } as const;
  const seen = (err: string) =>
    viewerTask(Task.fromPartial({ spec, status: { ...status, err, state: TaskState.FAILED } })).status;
  t.is(readReport(seen(status.err)).failure?.reason, "missing-program");
  t.notRegex(JSON.stringify([seen(status.err), seen("")]), /hunter2/);
});

test("any error survives reading and writing", async (t) => {
  const ends = ["task: non-zero exit (1)", "task: non-zero exit (01)", " exited with status 1", ": "];
  await forAll(t, [textOf(...WORDS, ...ends, ...Object.values(BEGINNINGS))], { numRuns: 2000 }, (err) => {
    assert.equal(writeReport(readReport({ err })).err, err);
  });
});
