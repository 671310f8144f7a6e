/** Plays what the diagnosis finds over time, and checks which messages follow. */

import test from "ava";
import {
  NodeStatus_State,
  TaskState,
  UpdateStatus_UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupOverview, BackupRun_Phase as RunPhase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { ClusterImage } from "../../../src/api/generated/tswarm/v1/cluster_images.js";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import type { WordedProblem } from "../../../src/diagnosis/problem.js";
import { CLUSTER } from "../../../src/diagnosis/wording.js";
import { observe } from "../../../src/manager/features/monitoring/notifications/conditions.js";
import { messageOf } from "../../../src/manager/features/monitoring/notifications/message.js";
import { type AlertState, planAlerts } from "../../../src/manager/features/monitoring/notifications/plan.js";
import { waitMs } from "../../../src/manager/features/monitoring/notifications/sender.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NO_PINS } from "../../../src/operations/volumes/pins.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { overview, run, status } from "../../diagnosis/sample-backups.js";
import { DOWN, idOf, NOW_MS, node, restarting, service, task } from "../../diagnosis/sample-cluster.js";
import { routed, serving } from "../../diagnosis/sample-ingress.js";
import { notYetText, unhealthyText } from "../../task-errors.js";

/** For so many seconds the cluster has these objects, and these problems besides those that follow from them. */
type Phase = readonly [seconds: number, problems?: readonly WordedProblem[], objects?: ClusterObjects];

const STEP_S = 5;
const ANSWERED = { pins: NO_PINS, backups: BackupOverview.fromPartial({}) };

/** @returns a line for each message: its second, and the objects whose problems begin (+) and end (-) */
function play(phases: readonly Phase[]): readonly string[] {
  let state: AlertState = { alerts: [], changes: new Map() };
  const lines: string[] = [];
  let second = 0;
  for (const [seconds, problems = [], objects] of [...phases, [120] as Phase]) {
    const snapshot = snapshotOf({ ...ANSWERED, ...objects });
    for (const end = second + seconds; second < end; second += STEP_S) {
      const nowMs = NOW_MS + second * 1000;
      const seen = observe(snapshot, [...findProblems(snapshot, nowMs), ...problems], nowMs);
      const plan = planAlerts(state, seen, nowMs, STEP_S * 1000);
      const names = [
        ...plan.begun.map((one) => `+${one.subject.name}`),
        ...plan.ended.map((one) => `-${one.subject.name}`),
      ];
      if (names.length > 0) lines.push(`${second} ${names.join(" ")}`);
      state = plan;
    }
  }
  return lines;
}

/** The kinds by the last word of a key. */
const KINDS: Readonly<Record<string, WordedProblem["kind"]>> = {
  failing: "tasks-failing",
  unplaced: "tasks-unplaced",
  "given-up": "tasks-given-up",
  update: "update-stalled",
  disk: "node-disk",
  path: "node-path",
  down: "node-down",
  "limit-memory": "task-limit",
  s3: "backup-fault",
  move: "move-failed",
  labels: "ignored-label",
};

function problem(path: string, more: Partial<WordedProblem> = {}): WordedProblem {
  const [kind, name, ...rest] = path.split("/") as ["node" | "service", string];
  const about = { key: [kind, idOf(name), ...rest].join("/"), subject: { kind, id: idOf(name), name } };
  const texts = { summary: "s", cause: "c", command: "tsctl why" };
  return { ...about, ...texts, kind: KINDS[rest.at(-1)!]!, severity: "error", sinceMs: undefined, ...more };
}

const web = problem("service/web/failing");
const db = problem("service/db/unplaced");
const disk = problem("node/h1/disk");
const path = problem("node/h1/path");
const backup = problem("volume/data/backup/s3");
const failing = (lastTenSeconds: number) =>
  serving([routed("web")], { lastMinute: [600, 500], errorsNow: lastTenSeconds });
const fullTable = (isPast: boolean): ClusterObjects => {
  const report = HealthReport.fromPartial({ network: { conntrack: { used: 100, limit: 100, isPast } } });
  return { nodes: [node("h1")], reports: new Map([[idOf("h1"), { report, askedMs: 0, answeredMs: 0 }]]) };
};
const down = (...numbers: number[]) => ({ nodes: numbers.map((one) => node(`h${one}`, DOWN)) });
const silent = { nodes: [node("h1", { status: { state: NodeStatus_State.UNKNOWN } })] };
const reporting = (unchecked?: string[]): ClusterObjects => ({
  nodes: [node("h1", {}, AGENT_LABELS)],
  reports: new Map([
    [
      idOf("h1"),
      unchecked ? { report: HealthReport.fromPartial({ unchecked }), askedMs: 0, answeredMs: 0 } : { problem: "late" },
    ],
  ]),
});
const paused = (count: number): ClusterObjects => {
  const report = HealthReport.fromPartial({ host: { pause: { count, durationMs: 8000 } } });
  return { nodes: [node("h1")], reports: new Map([[idOf("h1"), { report, askedMs: 0, answeredMs: 0 }]]) };
};
const lookUps = (...names: string[]): ClusterObjects => {
  const report = HealthReport.fromPartial({ network: { nameServers: [{ address: "192.0.2.53" }] } });
  const reports = new Map(names.map((name) => [idOf(name), { report, askedMs: 0, answeredMs: 0 }]));
  return { nodes: names.map((name) => node(name)), reports };
};
const updating = service("web", {}, { updateStatus: { state: UpdateStatus_UpdateState.UPDATING } });
const starting = (seconds: number): Phase => {
  const slow = task(updating);
  const waits = problem("service/web/update", { taskId: slow.id, sinceMs: 0 });
  return [seconds, [waits], { nodes: [node("h1")], services: [updating], tasks: [slow] }];
};
const lacking = (problem: string): ClusterObjects => ({
  images: [ClusterImage.fromPartial({ digest: "sha256:1", problem, services: ["web"] })],
});
const times = (count: number, ...phases: Phase[]) => Array.from({ length: count }, () => phases).flat();

// biome-ignore format: a table
const CASES: readonly (readonly [string, readonly Phase[], readonly string[]])[] = [
  ["a lasting problem is sent once, and so is its end", [[600, [web]]], ["60 +web", "660 -web"]],
  ["a problem that passes within a minute is not sent", [[60, [web]]], []],
  ["short problems that are far apart do not add up", times(5, [40, [web]], [60]), []],
  ["a crash loop that flickers is one problem", times(10, [20, [web]], [10]), ["90 +web", "350 -web"]],
  ["a problem's own age counts", [[100, [{ ...web, sinceMs: NOW_MS - 10_000 }]]], ["50 +web", "160 -web"]],
  ["the time that a node needs to find a fault counts", [[100, [{ ...disk, kind: "gossip", key: "cluster/gossip" }]]], ["30 +h1", "160 -h1"]],
  ["an old time alone sends nothing", [[25, [{ ...web, sinceMs: 0 }]]], []],
  ["tasks that fail in one way after another are one problem", [[30, [web]], [100, [problem("service/web/update")]], [100, [problem("service/web/given-up")]]], ["60 +web", "290 -web"]],
  ["a warning that becomes an error is sent again", [[100, [{ ...web, severity: "warning" }]], [100, [web]]], ["60 +web", "160 +web", "260 -web"]],
  ["a blocked tunnel, silence and death are one problem", [[10, [path]], [90, [], silent], [200, [], down(1)], [10, [path]]], ["60 +h1", "370 -h1"]],
  ["a node that dies long after its tunnel was blocked is sent again", [[200, [path]], [100, [], down(1)]], ["60 +h1", "260 +h1", "360 -h1"]],
  ["joining the problems of nodes neither ends nor repeats them", [[100, [], down(1, 2, 3)], [100, [], down(1, 2, 3, 4)], [100, [], down(2, 3, 4)]], ["30 +h1 +h2 +h3", "130 +h4", "260 -h1", "360 -h2 -h3 -h4"]],
  ["problems that begin almost together share a message", [[10, [web]], [90, [web, db]]], ["70 +web +db", "160 -web -db"]],
  ["a message does not wait long for others", [[15, [web]], [85, [web, db]]], ["60 +web", "75 +db", "160 -web -db"]],
  ["a node that does not answer keeps its problems", [[100, [disk], reporting([])], [200, [], reporting()]], ["60 +h1", "360 -h1"]],
  ["a node that can no longer check keeps its problems", [[100, [disk], reporting([])], [200, [], reporting(["disk"])]], ["60 +h1", "360 -h1"]],
  ["what a node could never check keeps nothing", [[100, [disk], reporting(["x"])], [200, [], reporting(["x"])]], ["60 +h1", "160 -h1"]],
  ["a node that is down keeps its problems", [[100, [disk]], [200, [], down(1)]], ["60 +h1", "130 +h1", "360 -h1 -h1"]],
  ["backups that cannot be listed keep their problems", [[100, [backup]], [200, [], { backups: undefined }]], ["60 +data", "360 -data"]],
  ["a problem that becomes part of a node's has not ended", [[100, [web]], [200, [problem("node/h1/down", { affected: [web.subject] })]]], ["60 +web", "160 +h1", "360 -web -h1"]],
  ["a crash loop whose cause is found later is one problem", [[100, [web]], [100, [problem("service/web/limit-memory", { taskId: "t" })]]], ["60 +web", "260 -web"]],
  ["a name server that fails for a second node has not recovered for the first", [[100, [], lookUps("h1")], [100, [], lookUps("h1", "h2")]], ["60 +h1", "160 +h2", "260 -h1 -h2"]],
  ["one pause of a host is not sent", [[600, [], paused(1)]], []],
  ["repeated pauses are sent, and have no end", [[600, [], paused(2)]], ["60 +h1"]],
  ["a failed move has no end", [[900, [problem("volume/data/move", { summary: "its move has failed" })]]], ["60 +data"]],
  ["a burst of failed requests is not sent, although it is shown for a minute", [[55, [], failing(100)], [50, [], failing(0)]], []],
  ["a table that was full for less than a minute is not sent", [[55, [], fullTable(false)], [60, [], fullTable(true)]], []],
  ["a table that fills again and again is sent", times(4, [20, [], fullTable(false)], [20, [], fullTable(true)]), ["120 +h1", "200 -h1"]],
  ["requests that go on failing are sent", [[100, [], failing(100)]], ["60 +web", "160 -web"]],
  ["a rollout of tasks that start slowly is not sent", [starting(50), starting(50), starting(50)], []],
  ["a problem whose cause is reworded goes on", [[100, [], lacking("node h2 is slow")], [100, [], lacking("node h3 is slow")]], ["60 +cluster", "260 -cluster"]],
  ["a rule that fails resolves nothing that it might have found", [[100, [web]], [200, [{ ...web, kind: "rule-failed", key: "cluster/rule/x", subject: CLUSTER }]]], ["60 +web", "160 +cluster", "360 -web -cluster"]],
  ["a rollout that hangs is sent", [starting(50), starting(100)], ["110 +web", "210 -web"]],
];

for (const [title, phases, expected] of CASES) test(title, (t) => void t.deepEqual(play(phases), expected));

test("an upgrade sends no problem again, and resolves it under the id that was sent", (t) => {
  const ids = ["images/node h2 is slow", `node/${idOf("h1")}/reachability`];
  const stored = { subject: CLUSTER, isEvent: false, unchecked: 0, summary: "s", sinceMs: 0 };
  let state: AlertState = {
    alerts: [
      { ...stored, id: ids[0]!, state: "warning", severity: "warning" },
      { ...stored, id: ids[1]!, state: "down", severity: "error" },
    ],
    changes: new Map(),
  };
  const entries = [{ ...lacking("node h2 is slow"), ...down(1) }, {}].flatMap((objects) =>
    Array.from({ length: 30 }, () => {
      const snapshot = snapshotOf({ ...ANSWERED, ...objects });
      const plan = planAlerts(state, observe(snapshot, findProblems(snapshot, NOW_MS), NOW_MS), NOW_MS, 5000);
      state = plan;
      return messageOf(plan, { name: "team", errorsOnly: false }, { id: "", timeMs: 0 })?.entries ?? [];
    }).flat(),
  );
  t.deepEqual(
    entries.map((one) => [one.status, ...one.ids]),
    ids.map((id) => ["resolved", id]),
  );
});

test("a thousand warnings leave room for an error", (t) => {
  const many = Array.from({ length: 1000 }, (_, at) => problem(`service/s${at}/labels`, { severity: "warning" }));
  const [first, second] = play([
    [70, many],
    [70, [web, ...many]],
  ]);
  t.is(first!.split("+").length - 1, 400);
  t.is(second, "130 +web");
});

test("the output of health checks and dump commands is not sent", (t) => {
  const output = "PRIVATE: a; PRIVATE";
  const app = service("app");
  const checks = [1, 127, undefined].flatMap((status) => [
    restarting(app, unhealthyText(3, { status, output }, 1000)),
    [task(app, { state: TaskState.STARTING, err: notYetText({ status, output }, 1000), created: 200 })],
  ]);
  const problems = [
    ...checks.flatMap((tasks) => findProblems(snapshotOf({ nodes: [node("h1")], services: [app], tasks }), NOW_MS)),
    ...[
      "node h1: the dump command exited with status 1",
      "the dump command wrote nothing to its standard output",
    ].flatMap((error) => {
      const backups = overview(status({ run: run(RunPhase.FAILED, { error: `${error}: ${output}` }) }));
      return findProblems(snapshotOf({ backups }), NOW_MS);
    }),
  ];
  const causes = observe(snapshotOf({}), problems, NOW_MS).conditions.map((one) => one.problem.cause);
  t.is(causes.length, 8);
  t.notRegex(causes.join("\n"), /PRIVATE/);
  t.regex(causes[0]!, /^its health check fails: .* exited with status 1$/);
});

test("the wait after failures doubles up to a limit, and follows Retry-After", (t) => {
  t.deepEqual(
    [0, 1, 2, 3, 2000].map((failures) => waitMs(false, failures) / 1000),
    [1, 5, 10, 20, 300],
  );
  t.deepEqual(
    [0, 1, 9].map((failures) => waitMs(true, failures) / 1000),
    [60, 5, 60],
  );
  t.deepEqual(
    [1000, 90_000, 1e9].map((askedMs) => waitMs(false, 1, askedMs) / 1000),
    [5, 90, 3600],
  );
});
