/** Plays the lives of a service's tasks, with the leader's labels and its short history, and looks at each minute. */
import test from "ava";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import type { Problem } from "../../../src/diagnosis/problem.js";
import { seriesLabels } from "../../../src/model/failure-series.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, node, service, type TaskFacts, task } from "../sample-cluster.js";

const WEB = service("web");
const JOB = service("web", {}, { spec: { mode: { $case: "replicatedJob", value: { totalCompletions: 1 } } } });
const CRASH = { state: TaskState.FAILED, err: "task: non-zero exit (1)" };
const HOUR = 60;

/** For so many minutes a task lives, and then it ends so. */
type Life = number | readonly [minutes: number, end: TaskFacts];

interface Story {
  readonly slots: readonly (readonly Life[])[];
  readonly of?: Service;
  /** The service's specification by now. */
  readonly now?: Service;
  readonly historyLimit?: number;
  /** How many minutes a task needs until it runs. */
  readonly start?: number;
  readonly isOldLeader?: boolean;
}

function problemsAt(minute: number, story: Story): readonly Problem[] {
  const { slots, of = WEB, now = of, historyLimit = 5, start = 0, isOldLeader } = story;
  const nowMs = NOW_MS + minute * 60_000;
  const tasks = slots.flatMap((lives, at) => {
    let history: readonly Task[] = [];
    let labels = {};
    let born = 0;
    const add = (facts: TaskFacts, changed: number) => {
      const made = task(of, { slot: at + 1, created: -60 * born, changed: -60 * changed, ...facts });
      history = [...history, { ...made, annotations: { name: "", indices: [], labels } }].slice(-historyLimit);
    };
    for (const life of lives) {
      const [minutes, end] = typeof life === "number" ? [life, CRASH] : life;
      if (born + minutes > minute) break;
      add(end, born + minutes);
      if (!isOldLeader) labels = seriesLabels(history.at(-1)!, history, nowMs);
      born += minutes;
    }
    if (minute < born + start) add({ state: TaskState.STARTING }, born);
    else add({}, born + start);
    return history;
  });
  return findProblems(snapshotOf({ nodes: [node("h1")], services: [now], tasks }), nowMs);
}

/** @returns the minutes at which the kinds of the problems change */
function changes(story: Story, minutes: number): readonly string[] {
  const lines: string[] = [];
  let last = "";
  for (let minute = 0; minute <= minutes; minute += minutes > 10 * HOUR ? HOUR : 1) {
    const kinds = problemsAt(minute, story)
      .map(({ kind }) => kind)
      .join(" ");
    if (kinds !== last) lines.push(`${minute} ${kinds || "well"}`);
    last = kinds;
  }
  return lines;
}

const times = (count: number, ...lives: readonly Life[]) => Array.from({ length: count }, () => lives).flat();
const every = (minutes: number, end: TaskFacts) => ({ slots: [times(4, [minutes, end])] });
const BURST = times(5, 0.1);
const KILL = { ...CRASH, err: "task: non-zero exit (137): out of memory: killed" };
const R = "repeated-failures";

// biome-ignore format: a table
const STORIES: readonly (readonly [string, Story, minutes: number, readonly string[]])[] = [
  ["a crash every 11 minutes lasts until an hour after the last", { slots: [times(9, 11)] }, 200, [`22 ${R}`, "159 well"]],
  ["so it does under a leader that sets no labels", { slots: [times(9, 11)], isOldLeader: true }, 200, [`22 ${R}`, "159 well"]],
  ["so it does without a task history", { slots: [times(9, 11)], historyLimit: 1 }, 200, [`22 ${R}`, "159 well"]],
  ["slow restarts are part of it", { slots: [times(4, 11)], start: 3 }, 60, ["11 tasks-failing", "14 well", `22 ${R}`]],
  ["a restart that hangs is not", { slots: [[11, 11]], start: 30 }, 40, ["5 tasks-stuck", "11 tasks-failing", `22 ${R}`, "27 tasks-failing"]],
  ["lives around ten minutes do not change it", { slots: [[11, 11, 9, 12, 8, 9, 11]] }, 100, [`22 ${R}`]],
  ["bursts that fill the history do not hide it", { slots: [times(4, 20.5, ...BURST)] }, 100, ["21 tasks-failing", "22 well", `42 ${R}`]],
  ["a crash each day lasts until two days after the last", { slots: [times(3, 24 * HOUR)] }, 130 * HOUR, [`${48 * HOUR} ${R}`, `${120 * HOUR} well`]],
  ["the longest pause decides when it ends", { slots: [[11, 100, 11]] }, 400, [`111 ${R}`, "322 well"]],
  ["replicas that crash in turn add up", { slots: [[15], [30]] }, 100, [`30 ${R}`, "90 well"]],
  ["failed health checks count", every(20, { ...CRASH, err: "task: unhealthy: the check exited with status 1" }), 90, [`40 ${R}`]],
  ["kills for memory count beside crashes", { slots: [[[20, KILL], 20, [20, KILL]]] }, 90, ["20 memory-kills", `40 ${R}`]],
  ["kills for memory alone keep their kind", every(20, KILL), 90, ["20 memory-kills"]],

  ["one crash is none", { slots: [[11]] }, 60, []],
  ["crashes three days apart are none", { slots: [times(2, 72 * HOUR)] }, 150 * HOUR, []],
  ["replicas that crash together are one failure", { slots: [[30], [30.5], [31]] }, 60, []],
  ["a crash loop is one failure", { slots: [[30, ...times(6, 1.5)]] }, 100, ["32 tasks-failing", "42 well"]],
  ["crashes at the start and one later are one", { slots: [[0.1, 0.1, 30]] }, 60, []],
  ["the failures of an earlier version are none", { slots: [times(4, 11)], now: service("web", { forceUpdate: 1 }, { specVersion: { index: 2 } }) }, 60, []],
  ["tasks that an update or a drain has stopped are none", every(11, { state: TaskState.SHUTDOWN }), 60, []],
  ["tasks that were lost with their nodes are none", every(11, { state: TaskState.ORPHANED }), 60, []],
  ["reboots are none", every(11, { ...CRASH, err: "task: non-zero exit (143): its host was restarted" }), 60, []],
  ["a worker that exits with status 0 is none", every(11, { state: TaskState.COMPLETE }), 60, []],
  ["the attempts of a job are none", { slots: [times(4, 11)], of: JOB }, 60, []],
];

for (const [title, story, minutes, expected] of STORIES) {
  test(title, (t) => t.deepEqual(changes(story, minutes), expected));
}

test("the problem names the last failure, and is an error only while a replica is missing", (t) => {
  const story = { slots: [times(3, 11)], start: 1 };
  const [problem] = problemsAt(38, story);
  t.like(problem, {
    severity: "warning",
    summary: "its tasks fail again and again",
    cause:
      "it crashes, because image web:1 exits with status 1 after 10 minutes; tasks have failed at least 3 times, most recently web.1, 5 minutes ago",
    command: `tsctl service logs --tail 50 ${problem?.pastTaskId}`,
    sinceMs: NOW_MS + 11 * 60_000,
  });
  t.like(problemsAt(33, story), [
    { key: problem!.key, severity: "error", summary: "its tasks fail again and again, and 0 of 1 replicas run" },
  ]);
});
