/** Tests what `why` says about the results of route checks, and what ends a problem that was sent. */

import test from "ava";
import { Service, type Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupOverview } from "../../../src/api/generated/tswarm/v1/backups.js";
import { IngressStatus } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { CheckOutcome, type CheckResult } from "../../../src/api/generated/tswarm/v1/route_checks.js";
import { viewerSnapshot } from "../../../src/dashboard/server/hidden-values.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { observe } from "../../../src/manager/features/monitoring/notifications/conditions.js";
import { type AlertState, planAlerts } from "../../../src/manager/features/monitoring/notifications/plan.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { writeUpdate } from "../../../src/model/status/update-report.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NO_PINS } from "../../../src/operations/volumes/pins.js";
import { ago, DOWN, NOW_MS, node, service, task } from "../sample-cluster.js";
import { checked, type IngressFacts, routed, SHOP, serving } from "../sample-ingress.js";

type Result = Partial<CheckResult>;

const WELL: Result = { outcome: CheckOutcome.CHECK_PASSED, status: 200, goodStatus: 200, hasPassed: true };
const NEVER: Result = { outcome: CheckOutcome.CHECK_BAD_STATUS, status: 500 };
const BROKEN: Result = { ...WELL, ...NEVER };
const STARTING: Result = { ...NEVER, status: 503, goodStatus: 200, isRequired: true };
const ERRORS: IngressFacts = { lastMinute: [100, 30], errorsNow: 5 };
const WEB = routed("web");

function site(
  results: readonly Result[],
  facts: IngressFacts = {},
  web = routed("web", {}, results.length),
): ClusterObjects {
  const tasks = results.map((result, at) => checked(task(web, { slot: at + 1, created: 300 }), result));
  return serving([web], { tasks, ...facts });
}

function update(state: UpdateState, hasOldTask: boolean, result = STARTING): ClusterObjects {
  const next = { ...WEB, spec: { ...WEB.spec!, task: service("next").spec!.task }, specVersion: { index: 2 } };
  const isUndone = state === UpdateState.ROLLBACK_COMPLETED;
  const fresh = checked(task(next, isUndone ? { state: TaskState.SHUTDOWN } : {}), result);
  const old: readonly Task[] = hasOldTask ? [checked(task(WEB, { created: 900 }), WELL)] : [];
  const blocker = { kind: "check", taskId: fresh.id, text: "answers 503" } as const;
  const message = writeUpdate(
    state === UpdateState.PAUSED
      ? { kind: "paused", cause: { kind: "deadline", deadline: "1m", blocker } }
      : { kind: "updating", wait: blocker },
  );
  const fields = isUndone
    ? { ...WEB, updateStatus: { state, completedAt: ago(5) } }
    : { ...next, previousSpec: WEB.spec, updateStatus: { state, message, startedAt: ago(60) } };
  return serving([Service.fromPartial(fields)], { tasks: [fresh, ...old] });
}

/** A service that names a check and has no route, in a cluster whose proxy is off. */
function hostless(results: readonly Result[]): ClusterObjects {
  const api = routed("api", { check: "/up" }, results.length);
  delete api.spec!.annotations!.labels["tswarm.http.host"];
  const own = results.map((one) => ({ ...one, url: "http://localhost:8000/up", isCustom: true }));
  return { ...site(own, {}, api), ingress: IngressStatus.fromPartial({ settings: {} }) };
}

const IN_STACK = routed("shop_web");
IN_STACK.spec!.annotations!.labels[STACK_LABEL] = "shop";

const CASES: Readonly<Record<string, readonly [ClusterObjects, ...RegExp[]]>> = {
  "all pass, one with 404": [site([WELL, { ...WELL, status: 404 }])],
  "one of two fails": [
    site([WELL, BROKEN]),
    /^sent error route-check: 2 of 2 replicas run, but 1 task fails its route check \| web.2 on h1 answers 500 at \S+ and gets no requests \| tsctl service logs/,
  ],
  "most fail, and so do requests": [
    site([BROKEN, WELL, BROKEN], ERRORS),
    /each of web.1 on h1, web.3 on h1 .* because most tasks fail/,
  ],
  "requests fail long after a task has left the rotation": [
    site([WELL, BROKEN], ERRORS),
    /route-check/,
    /^sent warning route-traffic/,
  ],
  "other pages fail beside a passing check": [site([WELL], ERRORS), /^sent warning route-traffic/],
  "a replica starts": [
    site([WELL, STARTING]),
    /^shown warning route-check.* gets no requests until it passes the check; another task serves .* may still be starting/,
  ],
  "the only replica starts": [site([STARTING], ERRORS), /^shown error route-check/],
  "no first result comes": [site([{ goodStatus: 200 }]), /^shown error .* has not answered yet/],
  "it has never passed": [
    site([{ ...NEVER, route: "api" }]),
    /^shown warning route-answer.* --label-add tswarm.http.routes.api.check=\/PATH web$/,
  ],
  "it has never passed, in a stack": [
    site([NEVER], {}, IN_STACK),
    /set "tswarm.http.check=\/PATH" in deploy.labels of web .* tsctl stack deploy/,
  ],
  "it has always answered 400": [site([{ ...WELL, status: 400 }]), /^shown warning route-answer.* ALLOWED_HOSTS/],
  "the label's path is not found": [
    site([{ ...WELL, status: 404, isCustom: true }]),
    /^shown warning route-answer.* misspelled/,
  ],
  "without a route, all pass": [hostless([WELL])],
  "without a route, a failing task stays behind the virtual IP": [
    hostless([WELL, BROKEN]),
    /^sent error route-check.* api.2 on h1 answers 500 at http:..localhost:8000.up, and still gets requests/,
  ],
  "without a route, a replica starts": [hostless([WELL, STARTING]), /^shown warning route-check.* until it passes/],
  "without a route, it has never passed": [hostless([NEVER]), /^shown warning route-answer.* never passed/],
  "an update waits beside an old task": [
    update(UpdateState.UPDATING, true),
    /^shown warning update-stalled: its update waits, because a new task does not pass its HTTP route check.* answers 503 .* tsctl service rollback web$/,
  ],
  "an update waits without one": [
    update(UpdateState.UPDATING, false),
    /^shown error update-stalled.* tsctl service logs/,
  ],
  "an update is paused": [
    update(UpdateState.PAUSED, false),
    /^sent error update-stalled: its update is paused.* not migrating its data.* tsctl service rollback web$/,
  ],
  "an update is paused at a new path": [
    update(UpdateState.PAUSED, true, { ...NEVER, isCustom: true }),
    /^sent error update-stalled.* the label tswarm.http.check/,
  ],
  "the task has passed since the pause": [
    update(UpdateState.PAUSED, false, WELL),
    /^sent warning update-stalled.* now passes its route check.* tsctl service update web$/,
  ],
  "an update was rolled back": [
    update(UpdateState.ROLLBACK_COMPLETED, true),
    /^sent warning update-rolled-back.* route check: web.1 on h1 answers 503/,
  ],
};

for (const [title, [objects, ...expected]] of Object.entries(CASES)) {
  test(`why: ${title}`, (t) => {
    const snapshot = snapshotOf(objects);
    const problems = findProblems(snapshot, NOW_MS);
    const lines = problems.map((one) => {
      const how = observe(snapshot, [one], NOW_MS).conditions.length > 0 ? "sent" : "shown";
      return `${how} ${one.severity} ${one.kind}: ${one.summary} | ${one.cause} | ${one.command}`;
    });
    t.is(lines.length, expected.length, lines.join("\n"));
    for (const [at, pattern] of expected.entries()) t.regex(lines[at]!, pattern);
    t.deepEqual(findProblems(viewerSnapshot(snapshot), NOW_MS), problems);
  });
}

test("the pages of the service, the host and the task have the problem, and that of another task has not", (t) => {
  for (const result of [BROKEN, { ...WELL, status: 400 }]) {
    const snapshot = snapshotOf(site([result, WELL]));
    const [bad = "", good = ""] = snapshot.tasks.keys();
    for (const [kind, id] of [
      ["service", WEB.id],
      ["host", SHOP],
      ["task", bad],
    ] as const)
      t.deepEqual(describe(snapshot, { kind, id }, NOW_MS).problems, findProblems(snapshot, NOW_MS));
    const { problems, findings } = describe(snapshot, { kind: "task", id: good }, NOW_MS);
    t.deepEqual(problems, []);
    t.true(findings.some(({ text }) => text === `web.2 on h1 answers 200 at https://${SHOP}/`));
  }
});

test("the answer of an old task is marked, because its replacement has the same name", (t) => {
  const snapshot = snapshotOf(update(UpdateState.UPDATING, true));
  const { findings } = describe(snapshot, { kind: "service", id: WEB.id }, NOW_MS);
  t.true(findings.some(({ text }) => text === `web.1 on h1 answers 200 at https://${SHOP}/ (the old task)`));
});

const ENDINGS: Readonly<Record<string, readonly [ClusterObjects, ...string[]]>> = {
  "it passes": [site([WELL]), `its route check passes at https://${SHOP}/`],
  "its new task has no result": [site([{ goodStatus: 200 }])],
  "another path fails too": [site([{ ...NEVER, isCustom: true }])],
  "its node is down": [{ ...site([BROKEN]), nodes: [node("h1", DOWN)] }],
  "the check is removed": [
    serving([WEB]),
    "its tasks no longer have a route check, so it is unknown whether they still fail",
  ],
  "the route is removed": [serving([service("web")]), "no route passes requests to it any more"],
  "the service is removed": [serving([]), "it no longer exists"],
};

for (const [title, [after, ...expected]] of Object.entries(ENDINGS)) {
  test(`the end of a failing check: ${title}`, (t) => {
    let state: AlertState = { alerts: [], changes: new Map() };
    const ends = [site([BROKEN]), site([BROKEN]), after, after].flatMap((objects) => {
      const snapshot = snapshotOf({ ...objects, pins: NO_PINS, backups: BackupOverview.fromPartial({}) });
      const plan = planAlerts(state, observe(snapshot, findProblems(snapshot, NOW_MS), NOW_MS), NOW_MS, 60_000);
      state = plan;
      return plan.ended.map(({ now }) => now);
    });
    t.deepEqual(ends, expected);
  });
}
