/** Tests what `why` and notifications say of tasks that run without getting traffic. */
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { observe } from "../../../src/manager/features/monitoring/notifications/conditions.js";
import { writeReport } from "../../../src/model/status/task-report.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { DOWN, NOW_MS, node, service, type TaskFacts, task } from "../sample-cluster.js";

const PRIMARY = { message: "started; primary" };
const STANDBY = { message: "started; standby" };
const UNHEALTHY = {
  message: "started; unhealthy",
  err: "task: unhealthy: 3 checks in a row failed, the last exited with status 1: no quorum",
};

function examine(...members: readonly TaskFacts[]) {
  return examineWith({}, members);
}

function examineWith(labels: Readonly<Record<string, string>>, members: readonly TaskFacts[]) {
  const runtime = { $case: "container", value: { image: "db", labels } } as const;
  const db = service(
    "db",
    { runtime },
    {
      spec: {
        mode: { $case: "replicated", value: { replicas: members.length } },
        annotations: { name: "db" },
      },
    },
  );
  const tasks = members.map((facts, at) => task(db, { slot: at + 1, on: `h${at + 1}`, ...facts }));
  const snapshot = snapshotOf({ nodes: [node("h1"), node("h2"), node("lost", DOWN)], services: [db], tasks });
  const problems = findProblems(snapshot, NOW_MS).filter(({ subject }) => subject.kind === "service");
  return { problems, sent: observe(snapshot, problems, NOW_MS).conditions.map(({ problem }) => problem.cause) };
}

for (const [title, members] of Object.entries<readonly TaskFacts[]>({
  "a primary and a standby": [PRIMARY, STANDBY],
  "two primaries of a service that may have several": [PRIMARY, PRIMARY],
  "a change of the primary": [{ ...STANDBY, changed: 5 }, STANDBY],
  "a primary that is stopping": [{ ...PRIMARY, desired: TaskState.SHUTDOWN }, STANDBY],
  "a primary that has just stopped": [{ state: TaskState.SHUTDOWN, changed: 5 }, STANDBY],
  "a standby that does not listen": [PRIMARY, { message: "started; standby; nothing listens on 80/tcp" }],
})) {
  test(`no problem: ${title}`, (t) => {
    t.deepEqual(examine(...members).problems, []);
  });
}

test("an unhealthy task is named with its check's output, which is not sent", (t) => {
  const { problems, sent } = examine(PRIMARY, UNHEALTHY);
  const cause =
    "db.2 on h2 gets no traffic while its health check fails: 3 checks in a row failed, the last exited with status 1";
  t.like(problems, [
    { severity: "warning", summary: "2 of 2 replicas run, but 1 is unhealthy", cause, output: "no quorum" },
  ]);
  t.deepEqual(sent, [cause]);
});

test("it is an error when all tasks are unhealthy", (t) => {
  const { problems } = examine(UNHEALTHY, UNHEALTHY);
  t.deepEqual(
    problems.map(({ severity, summary }) => [severity, summary]),
    [["error", "2 of 2 replicas run, but 2 are unhealthy"]],
  );
});

test("a service without a primary is named, also when that was on a lost node", (t) => {
  t.like(examine(STANDBY, STANDBY).problems, [
    { severity: "error", summary: "2 of 2 replicas run, but none is the primary" },
  ]);
  t.like(examine(STANDBY, { ...PRIMARY, on: "lost" }).problems, [
    { summary: "1 of 2 replicas run, but none is the primary" },
  ]);
});

for (const how of ["exited with status 127", "took longer than 3s"]) {
  test(`a primary check that ${how} is quoted, but its output is not sent`, (t) => {
    const { problems, sent } = examine({ ...STANDBY, err: `task: the primary check ${how}: sh: curl: not found` });
    const cause = `no task gets its traffic; in db.1 on h1, the primary check ${how}`;
    t.like(problems, [{ cause, output: "sh: curl: not found" }]);
    t.deepEqual(sent, [cause]);
  });
}

const SINGLE = { "com.tswarm.primary-check": "is-primary", "com.tswarm.primary-check.single": "true" };
const OLD_PRIMARY = { ...STANDBY, err: writeReport({ failure: { kind: "superseded" } }).err };

test("two primaries are named where there should be a single one", (t) => {
  for (const other of [OLD_PRIMARY, PRIMARY]) {
    t.like(examineWith(SINGLE, [other, PRIMARY]).problems, [{ summary: "2 of 2 replicas run, but 2 are primaries" }]);
  }
  t.deepEqual(examineWith(SINGLE, [STANDBY, PRIMARY]).problems, []);
});

test("the command that decides is named when the successor is lost", (t) => {
  const { problems } = examineWith(SINGLE, [STANDBY, OLD_PRIMARY, { ...PRIMARY, on: "lost" }]);
  t.regex(`${problems[0]?.cause}: ${problems[0]?.command}`, /only in db.2 on h2, .*: tsctl task promote \S+$/);
});
