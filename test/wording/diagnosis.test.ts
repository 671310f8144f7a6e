/** Tests that `tsctl why` and notifications decide the same when all of their sentences are nonsense. */
import test from "ava";
import { PullObstacles } from "../../src/api/generated/tswarm/v1/pull_checks.js";
import { describe } from "../../src/diagnosis/explain/describe.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { observe } from "../../src/manager/features/monitoring/notifications/conditions.js";
import { messageOf } from "../../src/manager/features/monitoring/notifications/message.js";
import { type AlertState, planAlerts } from "../../src/manager/features/monitoring/notifications/plan.js";
import { STACK_LABEL } from "../../src/model/labels/stack-labels.js";
import { readNodeNotes, writeNodeNotes } from "../../src/model/status/node-notes.js";
import { wasCanceled } from "../../src/model/status/sentence-facts.js";
import { readReport, taskRefusal, writeReport } from "../../src/model/status/task-report.js";
import { readUpdate, withUpdate } from "../../src/model/status/update-report.js";
import { type ClusterObjects, snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, service } from "../diagnosis/sample-cluster.js";
import { routed, serving } from "../diagnosis/sample-ingress.js";
import { HEALTHY, ONE_PROBLEM } from "../diagnosis/sample-problems.js";
import { garbled } from "./garbled.js";

const REAL = { describe, findProblems, observe, planAlerts, messageOf };
const MODULES = [
  "src/diagnosis/explain/describe.ts",
  "src/diagnosis/find-problems.ts",
  "src/manager/features/monitoring/notifications/conditions.ts",
  "src/manager/features/monitoring/notifications/message.ts",
  "src/manager/features/monitoring/notifications/plan.ts",
];
/** It lists the names of labels, with spaces between them. */
const SPARED = /\/label-names\.ts$/;
const TEXTS = ["summary", "cause", "command", "text", "now", "source"];

const PULLED = ["a", "b", "c"].map((name) => service(name));
const obstacles = PULLED.map(({ id }, at) => ({ serviceId: id, image: `r${at % 2}.example/app`, nodeIds: ["h1"] }));
const CLUSTERS: readonly ClusterObjects[] = [
  ...Object.values(HEALTHY),
  ...Object.values(ONE_PROBLEM).map(([objects]) => objects),
  serving([routed("web")], { lastMinute: [100, 60], errorsNow: 10 }),
  serving([routed("web", { weight: "0" })]),
  { services: PULLED, pullObstacles: PullObstacles.fromPartial({ obstacles }) },
];

function inStack(objects: ClusterObjects): ClusterObjects {
  const services = structuredClone([...(objects.services ?? [])]);
  for (const { spec } of services) spec!.annotations!.labels[STACK_LABEL] = "shop";
  return { ...objects, services };
}

/** The fixtures have statuses without reports, as Docker writes them. This adds the data that tswarm writes. */
function withReports(objects: ClusterObjects): ClusterObjects {
  const { tasks = [], services = [], nodes = [], pins } = objects;
  for (const { status } of tasks) {
    const refusal = taskRefusal(status);
    const report = { ...readReport(status), refusal: refusal.kind === "other" ? undefined : refusal };
    if (status) Object.assign(status, writeReport(report, status.err));
  }
  for (const { updateStatus: one } of services) if (one) Object.assign(one, withUpdate(one, readUpdate(one)));
  for (const { status } of nodes) if (status) Object.assign(status, writeNodeNotes(readNodeNotes(status)));
  for (const move of pins?.moves ?? []) Object.assign(move, { isCanceled: wasCanceled(move) });
  return objects;
}

/** Nonsense has as many letters as the words that it replaces, so a text without its letters shows which was chosen. */
function decisions(code: typeof REAL, objects: ClusterObjects): unknown {
  const snapshot = snapshotOf(objects);
  const problems = code.findProblems(snapshot, NOW_MS);
  const pages = (["service", "task", "node"] as const).flatMap((kind) =>
    [...snapshot[`${kind}s`].keys()].map((id) => code.describe(snapshot, { kind, id }, NOW_MS)),
  );
  let state: AlertState = { alerts: [], changes: new Map() };
  // The problems last for two checks, and then their objects are gone.
  const messages = [snapshot, snapshot, snapshotOf({}), snapshotOf({})].map((seen) => {
    const plan = code.planAlerts(state, code.observe(seen, code.findProblems(seen, NOW_MS), NOW_MS), NOW_MS, 90_000);
    state = plan;
    return code.messageOf(plan, { name: "ops", errorsOnly: false }, { id: "", timeMs: NOW_MS });
  });
  const masked = (key: string, value: string) => (TEXTS.includes(key) ? value?.replace(/[a-z]/gi, "x") : value);
  return JSON.parse(JSON.stringify({ problems, pages, messages }, masked));
}

test("problems, findings, advice and messages do not depend on their words", async (t) => {
  const nonsense = await garbled<typeof REAL>(MODULES, SPARED);
  for (const objects of structuredClone([...CLUSTERS, ...CLUSTERS.map(inStack)]).map(withReports)) {
    t.deepEqual(decisions(nonsense, objects), decisions(REAL, objects));
  }
  const crashing = snapshotOf(ONE_PROBLEM["a crash"]![0]);
  t.not(nonsense.findProblems(crashing, NOW_MS)[0]!.command, findProblems(crashing, NOW_MS)[0]!.command);
});
