/** Tests the problem of a task whose container is paused. */
import test from "ava";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { HealthReport } from "../../src/api/generated/tswarm/v1/node_reports.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, node, service, task } from "./sample-cluster.js";

const CONTAINER = "0123456789ab";

for (const [title, state, containerId, isFound] of [
  ["a task that runs", TaskState.RUNNING, `${CONTAINER}cdef; reboot`, true],
  ["a task that has ended since", TaskState.SHUTDOWN, CONTAINER, false],
] as const) {
  test(`the paused container of ${title} is ${isFound ? "a" : "no"} problem`, (t) => {
    const [h1, web] = [node("h1"), service("web")];
    const frozen = task(web, { state });
    Object.assign(frozen.status!, { runtimeStatus: { $case: "container", value: { containerId } } });
    const report = HealthReport.fromPartial({ frozenTasks: { ids: [frozen.id, "unknown"] } });
    const reports = new Map([[h1.id, { report, askedMs: NOW_MS, answeredMs: NOW_MS }]]);
    const problems = findProblems(snapshotOf({ nodes: [h1], services: [web], tasks: [frozen], reports }), NOW_MS);
    const found = problems.filter(({ kind }) => kind === "task-frozen");
    t.is(found.length, isFound ? 1 : 0);
    if (isFound) t.regex(found[0]!.command, new RegExp(`docker unpause ${CONTAINER}['"]?$`));
  });
}
