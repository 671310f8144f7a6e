/** Tests the plan of `tsctl upgrade`, and how it judges a host's health. */
import test from "ava";
import { Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  TaskState,
  UpdateStatus_UpdateState as UpdateState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ManagerState, ManagerStatusResponse } from "../../src/api/generated/tswarm/v1/manager.js";
import { timestampOf } from "../../src/api/time.js";
import type { NodeFacts } from "../../src/cli/upgrade/cluster.js";
import { pendingForManager, pendingForNode, stoppedTask } from "../../src/cli/upgrade/health.js";
import { type HostFacts, readFacts } from "../../src/cli/upgrade/hosts.js";
import { type PlannedHost, planUpgrade, type UpgradeOptions } from "../../src/cli/upgrade/plan.js";
import { planText } from "../../src/cli/upgrade/plan-text.js";
import { lineOf } from "./setup/hosts.js";

const OLD = "0.7.0";
const NEW = "0.8.0+20270101000000.bbbbbbbbbbbb";
const EARLIER_BUILD = "0.8.0+20261231000000.aaaaaaaaaaaa";
const LATER_BUILD = "0.8.0+20270102000000.cccccccccccc";

function node(name: string, more: Partial<NodeFacts> = {}): NodeFacts {
  const manager = name === "m1" ? "leader" : name.startsWith("m") ? "reachable" : undefined;
  return {
    id: name,
    name,
    version: OLD,
    isDocker: false,
    isReady: true,
    manager,
    engineProblem: "",
    proxy: undefined,
    ...more,
  };
}

function factsOf(name: string): HostFacts {
  return readFacts(`system Debian\nmachine x86_64\nsystemd\nformat deb\nmembership {"nodeId":"${name}"}
version ${OLD}\nfrom deb\nunit active\nfree 9000000\nfree 8000000\n`);
}

interface Case {
  /** The default is three managers and a worker. */
  readonly names?: string;
  /** What the nodes run and their hosts have, unless the case says otherwise. */
  readonly has?: string;
  readonly nodes?: Readonly<Record<string, Partial<NodeFacts>>>;
  /** A text is why the login has failed, and null stands for a host that is not known. */
  readonly hosts?: Readonly<Record<string, Partial<HostFacts> | string | null>>;
  readonly options?: Partial<UpgradeOptions>;
  /** The hosts that get the package, in order; one that is only checked is in brackets. */
  readonly work?: string;
  readonly left?: RegExp;
  readonly problem?: RegExp;
}

function plan({ names = "m1 m2 m3 w1", has = OLD, nodes = {}, hosts = {}, options }: Case) {
  const all = names.split(" ");
  const planned = all.flatMap((label): PlannedHost[] => {
    const host = hosts[label];
    if (host === null) return [];
    return [
      typeof host === "string"
        ? { label, failure: host, expectedId: label }
        : { label, facts: { ...factsOf(label), installed: nodes[label]?.version ?? has, ...host } },
    ];
  });
  const facts = all.map((name) => node(name, { version: has, ...nodes[name] }));
  return planUpgrade(facts, planned, { version: NEW, areNamed: false, mayDowngrade: false, level: 1, ...options });
}

const DOWN = { isReady: false };
const AWAY = { isReady: false, manager: "unreachable" } as const;
const NAMED = { areNamed: true };
const BACK = { version: OLD, mayDowngrade: true };
const RISEN = { level: 2 };
const REFUSED = { ...DOWN, version: "0.5.0" };
const OLD_MANAGER = { ...AWAY, version: "0.6.0" };
const FIVE = "m1 m2 m3 m4 m5 w1";
const CASES: Readonly<Record<string, Case>> = {
  "managers come first, and the leader last among them": { work: "m2 m3 m1 w1" },
  "one manager": { names: "m1 w1", work: "m1 w1" },
  "two managers": { names: "m1 m2", work: "m2 m1" },
  "an earlier build of the release is replaced": {
    names: "m1",
    hosts: { m1: { installed: EARLIER_BUILD } },
    work: "m1",
  },
  "a host with the files is checked before the next": { hosts: { m3: { installed: NEW } }, work: "(m3) m2 m1 w1" },
  "an unfinished installation is repeated first": {
    hosts: { m3: { installed: NEW, isUnfinished: true } },
    work: "m3 m2 m1 w1",
  },
  "an unfinished installation is repeated on a node that is down": {
    nodes: { w1: DOWN },
    hosts: { w1: { isUnfinished: true } },
    work: "m2 m3 m1 w1",
  },
  "an unreachable manager goes first, which costs no vote": {
    nodes: { m3: { manager: "unreachable" } },
    work: "m3 m2 m1 w1",
  },
  "three managers cannot spare a second": {
    nodes: { m3: AWAY },
    hosts: { m3: "no route" },
    problem: /^m2: .*quorum.*m3 is/,
  },
  "four managers cannot spare a second": { names: "m1 m2 m3 m4", nodes: { m4: AWAY }, problem: /^m2: .*quorum/ },
  "five managers can, and one that is down keeps no worker waiting": {
    names: "m1 m2 m3 m4 m5 w1",
    nodes: { m5: AWAY },
    hosts: { m5: "no route" },
    work: "m2 m3 m4 m1 w1",
    left: /^m5: this node is down/,
  },
  "a worker that is down is left out": { nodes: { w1: DOWN }, work: "m2 m3 m1", left: /^w1: this node is down/ },
  "unless it is named": { nodes: { w1: DOWN }, options: NAMED, work: "m2 m3 m1 w1" },
  "a node that is down may have the version": {
    nodes: { w1: { ...DOWN, version: NEW } },
    hosts: { w1: "no route" },
    work: "m2 m3 m1",
  },
  "a ready node must accept the login": {
    hosts: { w1: "refused" },
    problem: /^w1: refused; if the host's address has changed/,
  },
  "a node without an address": {
    hosts: { w1: null },
    work: "m2 m3 m1",
    left: /^w1: this node's SSH address is not known/,
  },
  "another build counts, also on a node that was not named": {
    nodes: { w1: { version: EARLIER_BUILD } },
    hosts: { w1: null },
    options: NAMED,
    work: "m2 m3 m1",
    left: /^w1: this node's host was not named$/,
  },
  "workers wait for a manager that is left out": {
    hosts: { m3: null },
    work: "m2 m1",
    left: /\nw1: managers must be upgraded before workers; upgrade m3/,
  },
  "Docker's manager keeps no worker waiting": {
    nodes: { m3: { isDocker: true, version: "28.5.2" } },
    work: "m2 m1 w1",
    left: /^m3: this node runs Docker/,
  },
  "an installation by npm": {
    hosts: { w1: { installedFormat: "" } },
    work: "m2 m3 m1",
    left: /^w1: .*not installed from a package/,
  },
  "an installation from the archive": {
    hosts: { w1: { installedFormat: "tar", system: { ...factsOf("").system, format: "tar" } } },
    work: "m2 m3 m1 w1",
  },
  "an rpm without dnf": {
    hosts: { w1: { installedFormat: "rpm", system: { ...factsOf("").system, format: "tar" } } },
    work: "m2 m3 m1",
    left: /^w1: tsctl cannot install/,
  },
  "a stopped unit stays stopped": {
    hosts: { w1: { isStarted: false } },
    work: "m2 m3 m1",
    left: /^w1: tswarmd is stopped/,
  },
  "a newer build": { hosts: { w1: { installed: LATER_BUILD } }, problem: /^w1: .* is newer .*--allow-downgrade$/ },
  "a newer release on a node without an address": {
    nodes: { w1: { version: "0.10.0" } },
    hosts: { w1: null },
    problem: /^w1: .* is newer/,
  },
  "a downgrade that is asked for": {
    hosts: { w1: { installed: "0.9.0" } },
    options: { mayDowngrade: true },
    work: "m2 m3 m1 w1",
  },
  "a full disk": { hosts: { w1: { freeBytes: 1 << 20 } }, problem: /^w1: .*free some space$/ },
  "a named host of another cluster": {
    hosts: { w1: { nodeId: "other" } },
    options: NAMED,
    problem: /^w1: .*another cluster/,
  },
  "a named host in no cluster": {
    hosts: { w1: { nodeId: "" } },
    options: NAMED,
    problem: /^w1: this host is in no cluster/,
  },
  "a host under two names": {
    hosts: { w1: { nodeId: "m2" } },
    options: NAMED,
    problem: /^w1: this is the same node as m2/,
  },
  "another machine at a saved address is not changed": {
    hosts: { w1: { nodeId: "other" } },
    work: "m2 m3 m1",
    left: /^w1: /,
  },

  "a step over one release": { has: "0.6.0", problem: /^m2: .* 0.6.0, .*; first upgrade to 0.7.0, with the tsctl of/ },
  "a step over two": { has: "0.5.1", problem: /first upgrade to 0.6.0, then to 0.7.0,/ },
  "a patch release is no step": { has: "0.7.3", options: { version: "0.8.2" }, work: "m2 m3 m1 w1" },
  "a package two releases ahead": { options: { version: "0.9.0" }, problem: /first upgrade to 0.8.0,/ },
  "a package one release ahead": { has: NEW, options: { ...RISEN, version: "0.9.0" }, work: "m2 m3 m1 w1" },
  "an old cluster needs the tsctl of its next release": {
    has: "0.6.0",
    options: { version: OLD },
    problem: /use tsctl 0.7.0/,
  },
  "an old worker that is ready forbids the step, although it is not named": {
    nodes: { w1: { version: "0.6.0" } },
    hosts: { w1: null },
    options: NAMED,
    problem: /^w1: .*first upgrade to 0.7.0/,
  },
  "so does an old leader whose agent is down": {
    nodes: { m1: { ...DOWN, version: "0.6.0" } },
    problem: /^m1: .*first upgrade/,
  },
  "a refused worker goes straight to this release": {
    has: NEW,
    nodes: { w1: REFUSED },
    hosts: { m1: null, m2: null, m3: null },
    options: { ...NAMED, ...RISEN },
    work: "w1",
  },
  "also when it is not named": { has: NEW, nodes: { w1: REFUSED }, options: RISEN, work: "(m2) (m3) (m1) w1" },
  "an old worker that is switched off is left out": {
    nodes: { w1: REFUSED },
    hosts: { w1: "no route" },
    work: "m2 m3 m1",
    left: /^w1: this node is down with tswarm 0.5.0, which cannot run beside 0.8.0; .*"tsctl upgrade USER@HOST"$/,
  },
  "an old manager that is switched off forbids the upgrade of the others": {
    names: FIVE,
    nodes: { m5: OLD_MANAGER },
    hosts: { m5: "no route" },
    problem: /^m5: this manager is down with tswarm 0.6.0, and must not come back .*"tsctl node demote m5"$/,
  },
  "as does one whose unit is stopped, which must not start as it is": {
    names: FIVE,
    nodes: { m5: OLD_MANAGER },
    hosts: { m5: { isStarted: false } },
    problem: /^m5: tswarmd is stopped; on the host, install the new package, and then run/,
  },
  "an old manager is upgraded before the others": {
    nodes: { m3: { ...OLD_MANAGER, manager: "reachable" } },
    work: "m3 m2 m1 w1",
  },
  "beside upgraded managers it is named, but keeps no worker waiting": {
    has: NEW,
    nodes: { m3: OLD_MANAGER, w1: REFUSED },
    hosts: { m1: null, m2: null, m3: null },
    options: NAMED,
    work: "w1",
    left: /^m3: .* must not come back/,
  },
  "a node that has never said what it runs": {
    nodes: { w1: { ...DOWN, version: "" } },
    options: NAMED,
    work: "m2 m3 m1 w1",
  },

  "a downgrade before the level has risen": { has: NEW, options: BACK, work: "m2 m3 m1 w1" },
  "a downgrade halfway": { nodes: { m2: { version: NEW } }, options: BACK, work: "(m3) (m1) (w1) m2" },
  "a downgrade of the host on which the upgrade has failed": {
    nodes: { m2: AWAY },
    hosts: { m2: { installed: NEW } },
    options: BACK,
    work: "(m3) (m1) (w1) m2",
  },
  "a downgrade of one worker needs no manager's": {
    has: NEW,
    hosts: { m1: null, m2: null, m3: null },
    options: { ...BACK, ...NAMED },
    work: "w1",
    left: /^m2: this node's host was not named/,
  },
  "a downgrade after the level has risen": {
    has: NEW,
    options: { ...BACK, ...RISEN },
    problem:
      /^cluster: tswarm 0.7.0 cannot run in this cluster, .* needs 0.8.0 or later; the way back is a recovery from backups;[^\n]*$/,
  },
  "which does not advise --allow-downgrade": {
    has: NEW,
    options: { version: OLD, ...RISEN },
    problem: /^cluster: [^\n]*$/,
  },
  "an earlier build of the level's release": {
    has: LATER_BUILD,
    options: { mayDowngrade: true, ...RISEN },
    work: "m2 m3 m1 w1",
  },
  "a downgrade over one release": { has: "0.9.0", options: BACK, problem: /^m2: .*; first downgrade to 0.8.0\n/ },
  "also of a node that is down": {
    nodes: { w1: { ...DOWN, version: "0.9.0" } },
    options: BACK,
    problem: /^w1: .*first downgrade to 0.8.0$/,
  },
  "a downgrade to a release before the previous one": {
    options: { ...BACK, version: "0.6.0" },
    problem: /^cluster: this tsctl installs no release before 0.7.0/,
  },
  "a level that this tsctl does not know": {
    has: "0.9.0",
    options: { ...BACK, level: 99 },
    problem: /^cluster: .*update tsctl$/,
  },
};

for (const [title, one] of Object.entries(CASES)) {
  test(`plan: ${title}`, (t) => {
    const { steps, problems } = plan(one);
    t.regex(problems.map(lineOf).join("\n"), one.problem ?? /^$/);
    if (one.problem) return;
    const work = steps.flatMap(({ node, action }) =>
      action === "install" ? node.name : action === "check" ? `(${node.name})` : [],
    );
    t.is(work.join(" "), one.work!);
    t.regex(
      steps.flatMap(({ node, reason }) => (reason ? `${node.name}: ${reason}` : [])).join("\n"),
      one.left ?? /^$/,
    );
  });
}

test("the plan says what a restart of one of two managers costs, within 80 columns", (t) => {
  const text = planText(plan({ names: "m1 m2" }).steps, NEW, 1, true);
  t.regex(text, /fewer than three managers.*Unlock each manager/s);
  t.true(text.split("\n").every((line) => line.length <= 80));
  t.notRegex(planText(plan({}).steps, NEW, 1, false), /fewer than three|Unlock/);
});

test("the plan of an upgrade says when the way back ends", (t) => {
  const says = (one: Case, version: string, level: number) =>
    /level rises with the first .* or after a day.* back to 0.7.0.* recovery from backups/.test(
      planText(plan(one).steps, version, level, false).replaceAll(/\s+/g, " "),
    );
  t.true(says({}, NEW, 1));
  t.false(says({ has: NEW }, NEW, 1), "nothing is installed");
  t.false(says({ has: NEW, options: BACK }, OLD, 1), "a downgrade");
  t.false(says({ options: { version: "0.7.1" } }, "0.7.1", 1), "a patch release");
  t.false(says({ has: EARLIER_BUILD }, NEW, 2), "the level has risen");
});

test("a node is healthy when it is ready with the build, and its manager, engine and proxy work", (t) => {
  const goal = (now: Partial<NodeFacts>, before: Partial<NodeFacts> = {}) =>
    pendingForNode(node("m2", before), node("m2", { version: NEW, ...now }), NEW)?.goal;
  t.is(goal({ proxy: { isCurrent: true, problem: "" } }), undefined);
  t.is(goal(DOWN), "the node to be ready");
  t.is(goal({ version: EARLIER_BUILD }), "the new agent");
  t.is(goal({ manager: "unreachable" }), "its manager");
  t.is(goal({ engineProblem: "no answer" }), "its engine");
  t.is(goal({ engineProblem: "no engine" }, { engineProblem: "no engine" }), undefined);
  t.is(goal({ proxy: { isCurrent: false, problem: "" } }), "its HTTPS proxy");
});

test("a manager is healthy when it is unlocked and has caught up", (t) => {
  const goal = (more: object) =>
    pendingForManager(
      ManagerStatusResponse.fromPartial({ state: ManagerState.MANAGER_RUNNING, commit: 9, applied: 9, ...more }),
    )?.goal;
  t.is(goal({}), undefined);
  t.is(goal({ state: ManagerState.MANAGER_LOCKED }), "its manager to be unlocked");
  const behind = [
    { state: ManagerState.MANAGER_STARTING },
    { applied: 8 },
    { lostQuorum: true },
    { peers: [{ self: true, recovering: true }] },
  ];
  for (const status of behind) t.is(goal(status), "its manager to catch up");
});

test("a task that stops counts, unless something else explains it", (t) => {
  const nowMs = 1e12;
  const service = (index: number, more: object = {}) =>
    Service.fromPartial({ id: "web", spec: { annotations: { name: "web" } }, meta: { version: { index } }, ...more });
  const task = (state: TaskState, desiredState: TaskState = TaskState.RUNNING, agoMs = 0) =>
    Task.fromPartial({
      id: `t${agoMs}`,
      serviceId: "web",
      slot: 1,
      desiredState,
      status: { state, timestamp: timestampOf(nowMs - agoMs) },
    });
  const stopped = (before: readonly Task[], after: readonly Task[], services = [service(1)], first = service(1)) =>
    stoppedTask({ tasks: before, services: [first] }, { tasks: after, services }, nowMs);
  const running = task(TaskState.RUNNING);
  const failed = (agoMs: number) => task(TaskState.FAILED, TaskState.SHUTDOWN, agoMs);
  t.is(stopped([running], [running]), undefined);
  for (const after of [[], [failed(0)], [task(TaskState.RUNNING, TaskState.SHUTDOWN)]]) {
    t.is(stopped([running, failed(3_600_000)], after), 'task web.1 has stopped; for the cause, run "tsctl why web"');
  }
  t.is(stopped([running, failed(60_000)], []), undefined, "it has failed before");
  t.is(stopped([task(TaskState.RUNNING, TaskState.COMPLETE)], []), undefined, "a job");
  t.is(stopped([running], [], [service(2)]), undefined, "its service was changed");
  t.is(stopped([running], [], []), undefined, "its service was removed");
  const updating = service(1, { updateStatus: { state: UpdateState.UPDATING } });
  t.is(stopped([running], [], [updating], updating), undefined, "its service is being updated");
});
