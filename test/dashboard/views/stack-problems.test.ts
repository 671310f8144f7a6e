import test from "ava";
import { groupProblems, tellingLine } from "../../../src/dashboard/views/stack-problems.js";
import type { WordedProblem } from "../../../src/diagnosis/problem.js";

function problem(key: string, command: string, more: Partial<WordedProblem> = {}): WordedProblem {
  const subject = { kind: "service", id: key, name: key } as const;
  return { kind: "release-unfinished", key, severity: "error", subject, summary: "", cause: "", command, ...more };
}

const GROUPS: Readonly<Record<string, readonly [problems: readonly WordedProblem[], groups: string]>> = {
  "three problems with the same advice are one, led by the failed task": [
    [problem("route", "rollback"), problem("web", "rollback", { taskId: "t" }), problem("release", "rollback")],
    "web route release",
  ],
  "problems with different advice stay apart, in their order": [
    [problem("volume", "restore"), problem("web", "rollback", { taskId: "t" })],
    "volume | web",
  ],
  "problems without advice stay apart": [[problem("a", ""), problem("b", "")], "a | b"],
  "a problem joins the outage that explains it": [
    [problem("route", "why", { dependsOn: ["web"] }), problem("web", "logs")],
    "web route",
  ],
  "a warning explains no outage": [
    [problem("route", "why", { dependsOn: ["web"] }), problem("web", "logs", { severity: "warning" })],
    "route | web",
  ],
};

for (const [title, [problems, expected]] of Object.entries(GROUPS)) {
  test(title, (t) => {
    const groups = groupProblems(problems).map((group) => group.map(({ key }) => key).join(" "));
    t.is(groups.join(" | "), expected);
  });
}

test("the line that is shown names the error, and is no frame of a stack trace", (t) => {
  t.is(tellingLine(["Error: no key", "    at failIfMissing (app.js:1)", "Node.js v22"]), "Error: no key");
  t.is(tellingLine(["Traceback:", '  File "app.py"', "KeyError: 'KEY'", "Worker exiting"]), "KeyError: 'KEY'");
  t.is(tellingLine(["starting", "bye"]), "bye");
  t.is(tellingLine([]), undefined);
});
