/** Plays a cluster over hours and days, and checks what a person reads. */
import test from "ava";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupOverview, BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { Silence, type SilenceScope } from "../../../src/api/generated/tswarm/v1/silences.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { observe } from "../../../src/manager/features/monitoring/notifications/conditions.js";
import {
  bodyOf,
  type Message,
  messageOf,
  titleOf,
} from "../../../src/manager/features/monitoring/notifications/message.js";
import {
  type Alert,
  type AlertState,
  planAlerts,
} from "../../../src/manager/features/monitoring/notifications/plan.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NO_PINS } from "../../../src/operations/volumes/pins.js";
import { overview, run, status } from "../../diagnosis/sample-backups.js";
import {
  ago,
  DOWN,
  idOf,
  manager,
  NOW_MS,
  node,
  pending,
  restarting,
  service,
  task,
} from "../../diagnosis/sample-cluster.js";

const STEP_S = 30;
const DAY = 1440;
type Stretch = readonly [minutes: number, objects: ClusterObjects | ((second: number) => ClusterObjects)];

function play(stretches: readonly Stretch[], errorsOnly = false, alerts: readonly Alert[] = []): readonly Message[] {
  let state: AlertState = { alerts, changes: new Map() };
  const messages: Message[] = [];
  let second = 0;
  for (const [minutes, objects] of stretches) {
    for (const end = second + 60 * minutes; second < end; second += STEP_S) {
      // Where nothing changes for days, only the first hour of each day has every look.
      if (minutes > DAY && (second / 60) % DAY > 60 && second % 600 !== 0) continue;
      const timeMs = NOW_MS + second * 1000;
      const snapshot = snapshotOf({
        nodes: [node("h1")],
        pins: NO_PINS,
        backups: BackupOverview.fromPartial({}),
        ...(typeof objects === "function" ? objects(second) : objects),
      });
      const plan = planAlerts(state, observe(snapshot, findProblems(snapshot, timeMs), timeMs), timeMs, STEP_S * 1000);
      const message = messageOf(plan, { name: "team", errorsOnly }, { id: "", timeMs });
      if (message) messages.push(message);
      state = plan;
    }
  }
  return messages;
}

/** @returns the minute and the title of each message */
function titles(...args: Parameters<typeof play>): readonly string[] {
  return play(...args).map((one) => `${Math.floor((one.timeMs - NOW_MS) / 60_000)} ${titleOf(one, "")}`);
}

const limited = (memoryBytes: number) =>
  service(
    "web",
    { resources: { limits: { memoryBytes } } },
    { spec: { annotations: { name: "web", labels: { [STACK_LABEL]: "shop" } } } },
  );
const web = limited(2 ** 26);
const well = { services: [web], tasks: [task(web)] };
const broken = { services: [web], tasks: [pending(web, "no suitable node")] };
const starting = (second: number) => ({
  services: [web],
  tasks: [task(web, { state: TaskState.STARTING, created: -600, changed: -second })],
});
const DRAINED = { spec: { availability: Availability.DRAIN } };
const down = (...names: string[]) => ({ nodes: names.map((name) => node(name, DOWN)) });
const drainedDown = { nodes: [node("h1", { ...DOWN, ...DRAINED })] };
const managers = (third = manager("h3", true, DRAINED)) => ({ nodes: [manager("h1"), manager("h2"), third] });
const reboot: readonly Stretch[] = [
  [5, managers(manager("h3", false, { ...DOWN, ...DRAINED }))],
  [5, managers()],
];
const failedBackup = {
  backups: overview(status({ volume: "data", serviceIds: [web.id], run: run(Phase.FAILED, { error: "no space" }) })),
};

const silenced = (objects: ClusterObjects, scope: Partial<SilenceScope>, untilMinute = 30): ClusterObjects => ({
  ...objects,
  silences: [Silence.fromPartial({ scope, until: ago(-60 * untilMinute) })],
});
const SHOP = { objectKind: "stack", objectName: "shop" };
const H1 = { objectKind: "node", nodeId: idOf("h1") };

function rolledBack(second: number, isRequested = false): ClusterObjects {
  const updateStatus = { state: UpdateState.ROLLBACK_COMPLETED, completedAt: ago(-second) };
  const next = service("web", {}, { specVersion: { index: 2 } });
  const failed = task(next, { state: TaskState.FAILED, err: "task: non-zero exit (3)", created: 70 });
  const rolled = service("web", {}, { updateStatus, ...(isRequested && { previousSpec: next.spec }) });
  return { services: [rolled], tasks: [failed, task(rolled)] };
}

const OUT_OF_MEMORY = "task: non-zero exit (137): out of memory";
const killedEvery =
  (minutes: number, now = web, err = OUT_OF_MEMORY) =>
  (second: number): ClusterObjects => {
    const kills = Math.floor(second / 60 / minutes);
    const at = (kill: number) => -60 * minutes * kill;
    const killed = Array.from({ length: kills }, (_, kill) =>
      task(web, { state: TaskState.FAILED, err, created: at(kill), changed: at(kill + 1) }),
    );
    const state = kills > 0 && second === -at(kills) ? TaskState.READY : TaskState.RUNNING;
    return { services: [now], tasks: [...killed.slice(-4), task(now, { state, created: at(kills) })] };
  };

/** The task goes on running, and its node reports each kill for 5 minutes. */
function childKilledEvery11Minutes(second: number): ClusterObjects {
  const ageMs = (second % 660) * 1000;
  const tasks = ageMs < 300_000 ? [{ taskId: well.tasks[0]!.id, killed: { ageMs } }] : [];
  const report = HealthReport.fromPartial({ resources: { tasks } });
  return { ...well, reports: new Map([[idOf("h1"), { report, askedMs: 0, answeredMs: 0 }]]) };
}

const ERROR = "Error: service web: 0 of 1 replicas run";
const AGAIN = "Still an error: service web: 0 of 1 replicas run";
const RESOLVED = "Resolved: service web: 1 of 1 replicas run";
const ROLLED_BACK = "Warning: service web: its update has failed, and was rolled back";
const KILLED = "Warning: service web: a task ran out of memory, and was killed and replaced";
const REPEATED = "Warning: service web: its tasks fail again and again";
const CALM = "Resolved: service web: its tasks no longer fail";
const CRASH = "task: non-zero exit (1)";
const UNHEALTHY = "task: unhealthy: the check exited with status 1";
const NODE_DOWN = "Error: node h1: the node is down";

// biome-ignore format: a table
const CASES: readonly (readonly [string, readonly Stretch[], readonly string[], errorsOnly?: boolean])[] = [
  ["an automatic rollback is one message", [[120, rolledBack(0)]], [`0 ${ROLLED_BACK}`]],
  ["each automatic rollback is sent, even if the next update follows at once", [[0.5, rolledBack(0)], [0.5, well], [9, rolledBack(60)]], [`0 ${ROLLED_BACK}`, `1 ${ROLLED_BACK}`]],
  ["a rollback that was asked for is none", [[10, rolledBack(0, true)]], []],
  ["a kill for memory every 11 minutes is one message", [[300, killedEvery(11)], [10, well]], [`12 ${KILLED}`]],
  ["a kill every three hours is not sent each time", [[DAY, killedEvery(180)]], [`181 ${KILLED}`, "361 Warning: service web: its tasks run out of memory and are killed again and again"]],
  ["a crash every 11 minutes is one message, and a new version ends it", [[300, killedEvery(11, web, CRASH)], [10, well]], [`22 ${REPEATED}`, `301 ${CALM}`]],
  ["a failed health check every 5 hours is one message", [[DAY, killedEvery(300, web, UNHEALTHY)]], [`600 ${REPEATED}`]],
  ["crashes end after an hour without one", [[34, killedEvery(11, web, CRASH)], [70, killedEvery(11, web, CRASH)(34 * 60)]], [`22 ${REPEATED}`, `94 ${CALM}`]],
  ["short restarts are not sent to a target for errors", [[100, killedEvery(11, web, CRASH)]], [], true],
  ["a process of a task that is killed every 11 minutes is one message, and one end", [[60, childKilledEvery11Minutes], [70, well]], ["1 Warning: service web: its processes are killed at the memory limit", "121 Resolved: service web: its tasks stay within their limits"]],
  ["the kills of a former limit do not count", [[60, killedEvery(11, limited(2 ** 27))]], []],
  ["a crash loop for lack of memory is no second problem", [[10, { services: [web], tasks: restarting(web, OUT_OF_MEMORY) }]], [`1 ${ERROR}`]],

  ["an end says what is true now", [[10, broken], [5, well]], [`0 ${ERROR}`, `11 ${RESOLVED}`]],
  ["an outage does not end while the new task only starts", [[10, broken], [10, starting], [5, well]], [`0 ${ERROR}`, `21 ${RESOLVED}`]],
  ["a removed service is not resolved", [[10, broken], [5, {}]], [`0 ${ERROR}`, "11 Removed: service web: it no longer exists"]],
  ["a removed node is not resolved", [[10, down("h1")], [5, { nodes: [] }]], [`0 ${NODE_DOWN}`, "11 Removed: node h1: it no longer exists"]],
  ["the reboot of a drained manager is a warning", reboot, ["0 Warning: node h3: the node is down and drained", "6 Resolved: node h3: the node is ready, and still drained"]],

  ["an error is repeated once a day", [[2.5 * DAY, broken]], [`0 ${ERROR}`, `${DAY} ${AGAIN}`, `${2 * DAY} ${AGAIN}`]],
  ["a warning is not repeated", [[1.5 * DAY, drainedDown]], ["0 Warning: node h1: the node is down and drained"]],
  ["errors of the same hour share their reminder", [[30, broken], [1.5 * DAY, { ...broken, nodes: [node("h1"), node("h2", DOWN)] }]], [`0 ${ERROR}`, "30 Error: node h2: the node is down", `${DAY} Still an error: node h2: the node is down (and 1 more)`]],

  ["a problem within a silence is not sent", [[20, silenced(broken, SHOP)], [20, well]], []],
  ["a problem that outlasts its silence is sent then", [[40, silenced(broken, SHOP)]], [`30 ${ERROR}`]],
  ["one that was sent before its silence is sent again after it", [[5, broken], [2 * DAY, silenced(broken, SHOP, 2 * DAY)]], [`0 ${ERROR}`, `${2 * DAY} ${AGAIN}`]],
  ["the end of what was sent is not silenced", [[5, broken], [5, silenced(broken, SHOP)], [30, silenced(well, SHOP)]], [`0 ${ERROR}`, `11 ${RESOLVED}`]],
  ["a silence of another stack hides nothing", [[5, silenced(broken, { ...SHOP, objectName: "blog" })]], [`0 ${ERROR}`]],
  ["a silence of a stack covers its volumes", [[5, silenced({ ...well, ...failedBackup }, SHOP)]], []],
  ["a silence of a stack covers no node", [[5, silenced({ ...well, ...down("h1") }, SHOP)]], [`0 ${NODE_DOWN}, and web is missing replicas`]],
  ["a silence of a node covers what follows from its outage", [[5, silenced({ ...well, ...down("h1") }, H1)]], []],
  ["a silence of another kind hides nothing", [[5, silenced(down("h1"), { ...H1, problem: "clock" })]], [`0 ${NODE_DOWN}`]],
  ["a silence of a problem's id covers it whatever its cause", [[5, silenced(broken, { problem: `service/${web.id}/tasks` })]], []],

  ["a target for errors gets no warning, nor its end", reboot, [], true],
  ["a target for errors gets the end of an error", [[10, broken], [5, well]], [`0 ${ERROR}`, `11 ${RESOLVED}`], true],
  ["a target for errors hears of a warning that has become one", [[5, drainedDown], [5, down("h1")], [5, {}]], [`6 ${NODE_DOWN}`, "11 Resolved: node h1: the node is ready"], true],
];

for (const [title, stretches, expected, errorsOnly] of CASES) {
  test(title, (t) => void t.deepEqual(titles(stretches, errorsOnly), expected));
}

test("a rollback names the failure of the new version", (t) => {
  t.regex(play([[1, rolledBack(0)]])[0]!.entries[0]!.cause, /^web\.1 of the new version failed: .*exits with status 3/);
});

test("a cause has a line for each fact, but stays one line in JSON", (t) => {
  const [message] = play([[2, { ...well, ...down("h1") }]]) as [Message];
  t.regex(
    bodyOf(message, message.timeMs, 1000),
    /^Cause: [^;\n]+\.\nIf the host is off, start it first\.\nService web [^;\n]+\.\nNext step: ssh \S+ systemctl status tswarmd$/,
  );
  const { cause, command } = message.entries[0]!;
  t.regex(cause, /^[^\n]+; [^\n]+$/);
  t.regex(command, /^ssh \S+ systemctl status tswarmd$/);
});

test("an end says how long the problem lasted, and keeps the released values", (t) => {
  for (const [after, removed] of [
    [well, false],
    [{}, true],
  ] as const) {
    const [begun, ended] = play([
      [10, broken],
      [5, after],
    ]) as [Message, Message];
    t.regex(
      bodyOf(ended, ended.timeMs, 1000),
      /^The problem lasted 10 minutes, from \S+Z\.\nIt was: 0 of 1 replicas run$/,
    );
    const { ids, summary, since } = begun.entries[0]!;
    t.like(ended.entries, [{ status: "resolved", ids, summary, since, cause: "", command: "", removed }]);
  }
});

test("a volume is removed only when nothing names it", (t) => {
  const backedUp = { backups: overview(status({ volume: "data" })) };
  t.regex(
    titles([
      [5, failedBackup],
      [5, backedUp],
    ])[1]!,
    /^6 Resolved: volume data: its backups have no fault/,
  );
  t.regex(
    titles([
      [5, failedBackup],
      [5, {}],
    ])[1]!,
    /^6 Removed: volume data/,
  );
});

test("of many nodes that are down, only the silenced one is left out", (t) => {
  const [message] = play([[5, silenced(down("h1", "h2", "h3", "h4"), H1)]]);
  t.deepEqual(
    message!.entries[0]!.ids,
    ["h2", "h3", "h4"].map((name) => `node/${idOf(name)}/reachability`),
  );
});

test("an old error of an earlier release is repeated a day after the upgrade, and not at once", (t) => {
  const subject = { kind: "service", id: web.id, name: "web" } as const;
  const stored = { id: `service/${web.id}/tasks`, subject, isEvent: false, unchecked: 0, summary: "s", sinceMs: 0 };
  const alerts = [{ ...stored, state: "error", severity: "error" } as const];
  t.deepEqual(titles([[1.5 * DAY, broken]], false, alerts), [`${DAY} ${AGAIN}`]);
});
