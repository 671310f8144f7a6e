import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { NEVER_HEALTHY_LABEL } from "../../../src/model/labels/task-label.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, node, restarting, service, task } from "../sample-cluster.js";

const NO_CURL =
  /the program "curl" is missing in image web:1; install it.* \| tsctl service update --no-healthcheck web$/;
const FAILS = /^its health check fails: .* \| tsctl service ps --no-trunc web$/;
const RESULTS: readonly (readonly [result: string, expected: RegExp])[] = [
  ["1: /bin/sh: curl: not found", NO_CURL],
  ["127: /bin/sh: 1: curl: not found", NO_CURL],
  ["1: /bin/sh: line 1: curl: command not found", NO_CURL],
  ["127: /bin/sh: line 1: /check: No such file or directory", /the program "\/check" is missing/],
  ['126: OCI runtime exec failed: exec: "curl": executable file not found in $PATH: unknown', NO_CURL],
  ['126: exec: "/bin/sh": stat /bin/sh: no such file or directory: unknown', /write its test as \["CMD"/],
  ['126: exec: "curl -f localhost": executable file not found in $PATH', /write its test as \["CMD"/],
  ["127", /its program is missing/],
  ["1: wget: server returned error: HTTP/1.1 404 Not Found", FAILS],
  ["1: user: not found", FAILS],
  ["1: cat: /ready: No such file or directory", FAILS],
];

for (const [result, expected] of RESULTS) {
  test(`a health check that exits with status ${result}`, (t) => {
    const web = service("web");
    const tasks = restarting(web, `task: unhealthy: the check exited with status ${result}`);
    const [problem] = findProblems(snapshotOf({ nodes: [node("h1")], services: [web], tasks }), NOW_MS);
    t.regex(`${problem?.cause} | ${problem?.command}`, expected);
  });
}

const HINT = "; it was killed before it was ever healthy; .* start_period \\(--health-start-period\\)";

for (const [name, result, periodS, ranS, expected] of [
  ["without a start period", "1", 0, 90, `${HINT} \\| tsctl service update --health-start-period 5m web$`],
  ["with a short start period", "1", 300, 390, `${HINT} \\| tsctl service update --health-start-period 13m web$`],
  ["with an ample start period", "1", 780, 870, `${HINT} \\| tsctl service ps --no-trunc web$`],
  [
    "whose check's program is missing",
    "127",
    0,
    90,
    "turn the check off \\| tsctl service update --no-healthcheck web$",
  ],
] as const) {
  test(`a task ${name} that was never healthy`, (t) => {
    const healthcheck = { startPeriod: { seconds: periodS } };
    const web = service("web", { runtime: { $case: "container", value: { image: "web:1", healthcheck } } });
    const err = `task: unhealthy: the check exited with status ${result}`;
    const annotations = { name: "", indices: [], labels: { [NEVER_HEALTHY_LABEL]: "true" } };
    const failed = { ...task(web, { state: TaskState.FAILED, err, created: ranS + 7, changed: 2 }), annotations };
    const tasks = [failed, task(web, { state: TaskState.READY, created: 2 })];
    const [problem] = findProblems(snapshotOf({ nodes: [node("h1")], services: [web], tasks }), NOW_MS);
    t.regex(`${problem?.cause} | ${problem?.command}`, new RegExp(expected));
  });
}
