/** Tests where the pages of `tsctl why` quote a task's log, and what they advise when it is empty. */
import test from "ava";
import { clusterPage, explanationPage } from "../../../src/cli/why/page.js";
import { endedTaskLogs } from "../../../src/diagnosis/explain/explain.js";
import type { Explanation, TaskOutput } from "../../../src/diagnosis/explain/explanation.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import type { Connection } from "../../../src/operations/connection.js";
import { ClientError } from "../../../src/operations/failure.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, node, restarting, service } from "../sample-cluster.js";

const WEB = service("web");
const SNAPSHOT = snapshotOf({
  nodes: [node("h1")],
  services: [WEB],
  tasks: restarting(WEB, "task: non-zero exit (1)"),
});
const CRASH = findProblems(SNAPSHOT, NOW_MS)[0]!;

function logOf(...lines: readonly string[]): TaskOutput {
  return { taskId: CRASH.taskId!, task: "web.1", node: "h1", lines, excerpt: lines.slice(-1) };
}

function servicePage(logs: TaskOutput, first?: TaskOutput, output?: string): string {
  const explanation: Explanation = {
    subject: { kind: "service", id: WEB.id, name: "web" },
    verdict: "error",
    summary: CRASH.summary,
    problems: [{ ...CRASH, output }],
    findings: [],
    history: [],
    logs,
    firstFailure: first && { ...first, timeMs: NOW_MS - 14_000, exitCode: 1 },
    unanswered: [],
    command: CRASH.command,
  };
  return explanationPage(explanation, NOW_MS);
}

test("the page of the cluster has the error of a task that has crashed, if its node tells it", async (t) => {
  const pageWith = async (call: () => Promise<unknown>): Promise<string> => {
    const manager = { staleMs: 0, call, async *stream() {} } as unknown as Connection;
    return clusterPage(SNAPSHOT, [CRASH], NOW_MS, await endedTaskLogs(manager, SNAPSHOT, [CRASH], 60_000));
  };
  t.regex(
    await pageWith(async () => ({ log: { lines: ["Error: no key"] }, tasks: [], nodes: [], services: [] })),
    /The log of web\.1 on h1 says:\n {4}\| Error: no key\n/,
  );
  t.notRegex(await pageWith(() => Promise.reject(new ClientError("no answer"))), /says:/);
});

test("an error that each run logs with another time is at the top, and once in the log", (t) => {
  const last = logOf("10:07 starting", "10:07 Error: no key");
  const page = servicePage(last, logOf("10:01 starting", "10:01 migrated", "10:02 Error: no key"), "Error: no key");
  t.is(page.match(/no key/g)?.length, 2, page);
  t.regex(page, /says:\n {4}\| 10:07 Error: no key\n/);
  t.regex(page, /also\slogged:\n {2}\| 10:01 migrated\n\n/);
});

test("another error of the first failure comes first", (t) => {
  t.regex(
    servicePage(logOf("Error: locked"), logOf("panic: index")),
    /logged:\n {4}\| panic: index\n {2}The latest log/,
  );
});

test("an empty log is not advised", (t) => {
  for (const page of [servicePage(logOf()), clusterPage(SNAPSHOT, [CRASH], NOW_MS, [logOf()])]) {
    t.regex(page, /has written no output.*tsctl service inspect --pretty web\n/s);
    t.notRegex(page, /service logs/);
  }
  t.regex(servicePage(logOf(), logOf("panic: index")), /tsctl service logs/);
});

test("a problem without a command has no next step", (t) => {
  t.notRegex(clusterPage(SNAPSHOT, [{ ...CRASH, command: "" }], NOW_MS), /Next/);
});
