/** Tests how one object is found and explained, and the page that shows it. */

import { setTimeout as sleep } from "node:timers/promises";
import test from "ava";
import { NetworkAttachment } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  Mount_Type as MountType,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupOverview } from "../../../src/api/generated/tswarm/v1/backups.js";
import { HistoryEvent } from "../../../src/api/generated/tswarm/v1/history.js";
import { IngressStatus } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { ItemState, NodeObservation, type ObservedItem } from "../../../src/api/generated/tswarm/v1/link.js";
import { NotificationsService } from "../../../src/api/generated/tswarm/v1/notifications.js";
import { ScheduleStatus } from "../../../src/api/generated/tswarm/v1/schedules.js";
import { clusterPage, explanationJson, explanationPage } from "../../../src/cli/why/page.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { chooseEvents, explain } from "../../../src/diagnosis/explain/explain.js";
import type { Explanation, Target } from "../../../src/diagnosis/explain/explanation.js";
import { findTarget } from "../../../src/diagnosis/explain/find-target.js";
import { driftProblems } from "../../../src/diagnosis/network/drift-problems.js";
import type { WordedProblem } from "../../../src/diagnosis/problem.js";
import { leaderGaps } from "../../../src/diagnosis/sources/sources.js";
import { takeSnapshot } from "../../../src/diagnosis/take-snapshot.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { USER_STOP_LABEL } from "../../../src/model/stacks/user-stop.js";
import { splitWords } from "../../../src/model/text/split-words.js";
import { type Connection, RpcError, TimeoutError } from "../../../src/operations/connection.js";
import { Status } from "../../../src/operations/rpc-status.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NO_PINS } from "../../../src/operations/volumes/pins.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { DOWN, idOf, NOW_MS, node, restarting, service, task } from "../sample-cluster.js";

const H1 = node("h1");
const WEB = service("web");
const AGENT = service("agent", {}, { spec: { mode: { $case: "global", value: {} } } });
const CRASHED = task(WEB, { state: TaskState.FAILED, err: "task: non-zero exit (139)", created: 900, changed: 800 });
const RUNNING = task(WEB, { created: 800 });
const ON_H1 = task(AGENT, { slot: 0 });
const SNAPSHOT = snapshotOf({
  nodes: [H1, node("db", { id: idOf("n1") }), node("twin", { id: idOf("n2") }), node("twin", { id: idOf("n3") })],
  services: [WEB, AGENT, service("db")],
  tasks: [CRASHED, RUNNING, ON_H1],
  pins: NO_PINS,
});

const EMPTY_LISTS = new Proxy({}, { get: (_, key) => (key === "then" ? undefined : []) });

test("a word finds a service, a task or a node", (t) => {
  const found = (word: string, kind?: "node") => findTarget(SNAPSHOT, word, kind).id;
  t.is(found("web"), WEB.id);
  t.is(found("H1"), H1.id);
  t.is(found("web.1"), RUNNING.id);
  t.is(found(`web.1.${CRASHED.id}`), CRASHED.id);
  t.is(found(CRASHED.id.slice(0, 12)), CRASHED.id);
  t.is(found("agent.h1"), ON_H1.id);
  t.is(found("db", "node"), idOf("n1"));
  t.throws(() => found("db"), { message: "db is the name of a service and of a node" });
  t.throws(() => found("twin"), { message: /twin is ambiguous \(2 matches\)/ });
  t.throws(() => found("web.2"), { message: "no such service, task or node: web.2" });
  t.throws(() => found("web", "node"), { message: "no such node: web" });
});

test("an old failure is the task's own, and not that of its service", (t) => {
  t.deepEqual(describe(SNAPSHOT, { kind: "service", id: WEB.id }, NOW_MS).problems, []);
  const { problems, findings } = describe(SNAPSHOT, { kind: "task", id: CRASHED.id }, NOW_MS);
  t.like(problems, [{ severity: "warning", command: `tsctl service logs ${CRASHED.id}`, taskId: CRASHED.id }]);
  t.regex(problems[0]!.cause, /status 139 \(SIGSEGV, a segmentation fault\) after about a minute/);
  t.regex(findings[0]!.text, /its slot now has task \w+, which is running/);
});

test("a node that is down is a warning for a service with ports in the routing mesh, and for no other", (t) => {
  const problemsWith = (...modes: readonly PublishMode[]) => {
    const ports = modes.map((publishMode) => ({ publishedPort: 8080, targetPort: 80, publishMode }));
    const web = service("web", {}, { endpoint: { ports } });
    const tasks = [{ ...task(web), networks: [NetworkAttachment.fromPartial({ addresses: ["10.0.0.5/24"] })] }];
    const snapshot = snapshotOf({ nodes: [H1, node("h3", DOWN)], services: [web], tasks });
    return describe(snapshot, { kind: "service", id: web.id }, NOW_MS).problems;
  };
  const summary = "the node is down, so published ports may not answer there";
  t.like(problemsWith(PublishMode.INGRESS), [{ severity: "warning", subject: { name: "h3" }, summary }]);
  t.deepEqual([problemsWith(PublishMode.HOST), problemsWith()], [[], []]);
});

test("no text has an environment value or a volume option", (t) => {
  const options = { type: "cifs", device: "//files/share", o: "username=bob,password=hunter22" };
  const mounts = [{ volumeOptions: { driverConfig: { options } } }];
  const db = service("db", { runtime: { $case: "container", value: { image: "db:1", env: ["KEY=s3cr3t"], mounts } } });
  for (const [of, err] of [
    [db, "task: unhealthy: the check exited with status 1: s3cr3t or hunter22 is wrong for //files/share"],
    [WEB, "failed to mount local volume: mount //files/share:/data, data: password=hunter22: permission denied"],
  ] as const) {
    const snapshot = snapshotOf({ nodes: [H1], services: [of], tasks: restarting(of, err) });
    const text = JSON.stringify(describe(snapshot, { kind: "service", id: of.id }, NOW_MS));
    t.regex(text, /\(hidden\)(?: is wrong|: permission denied)/);
    t.notRegex(text, /s3cr3t|hunter22|files\/share/);
  }
});

test("drift counts when it lasts, and concerns the service", (t) => {
  const seen = (...items: Partial<ObservedItem>[]) => [
    NodeObservation.fromPartial({ nodeId: H1.id, result: { items } }),
  ];
  const own = {
    kind: "destination",
    place: "ingress",
    key: "10.0.0.5",
    state: ItemState.ITEM_MISSING,
    serviceId: WEB.id,
  };
  const other = { ...own, key: "10.0.0.6", serviceId: AGENT.id };
  const scope = { serviceId: WEB.id };
  t.deepEqual(driftProblems(SNAPSHOT, scope, seen(own), seen({ ...own, key: "10.0.0.7" })), []);
  t.deepEqual(driftProblems(SNAPSHOT, scope, seen(other), seen(other)), []);
  t.like(driftProblems(SNAPSHOT, scope, seen(own, other), seen(own, other)), [
    { summary: "1 kernel object drifted", command: "tsctl net inspect web" },
  ]);
});

test("the command for a firewall has all rules that the same connections need, each once", (t) => {
  const commandFor = (...blocked: readonly (readonly [key: string, remedy: string])[]) => {
    const items = blocked.map(([key, remedy]) => ({ kind: "firewall", state: ItemState.ITEM_DIFFERENT, key, remedy }));
    const seen = [NodeObservation.fromPartial({ nodeId: H1.id, result: { items } })];
    return splitWords(driftProblems(SNAPSHOT, {}, seen, seen)[0]!.command)?.at(-1);
  };
  t.is(commandFor(["to tasks", "ufw a"], ["from tasks", "ufw b"], ["tunnels", "ufw c"]), "ufw a && ufw b");
  t.is(commandFor(["to tasks", "firewall-cmd a"], ["from tasks", "firewall-cmd a"]), "firewall-cmd a");
  t.is(commandFor(["tunnels", "nft a"], ["tunnels", "iptables b"], ["IPsec", "nft c"]), "nft a && iptables b");
});

test("where the operator restricts forwarding, the advice is not made a part of a command", (t) => {
  const blocked = { kind: "firewall", state: ItemState.ITEM_DIFFERENT };
  const items = [
    { ...blocked, key: "to tasks", found: "blocked by a rule", remedy: "admit each port", isRestricted: true },
    { ...blocked, key: "from tasks", remedy: "ufw route allow in on tswarm0" },
  ];
  const seen = [NodeObservation.fromPartial({ nodeId: H1.id, result: { items } })];
  const { cause, command } = driftProblems(SNAPSHOT, {}, seen, seen)[0]!;
  t.is(cause, "to tasks: blocked by a rule; admit each port");
  t.regex(command, /tsctl doctor$/);
});

test("a crash loop does not push the last change off the page", (t) => {
  const event = (message: string, author = "") => ({ timeMs: 0, message, author, warning: false });
  const shown = (messages: readonly string[]) =>
    chooseEvents([event("updated", "ada on h1"), ...messages.map((one) => event(one))]).map(({ message }) => message);
  t.deepEqual(shown([..."ababab"]), ["updated", "a", "b"]);
  t.deepEqual(shown([..."abcdefgh"]), ["updated", ..."defgh"]);
});

test("the last change is on the page after hundreds of crashes", async (t) => {
  const events = [
    HistoryEvent.fromPartial({ message: "updated", author: { name: "ada", kind: "user", node: "h1" } }),
    ...Array.from({ length: 500 }, () => HistoryEvent.fromPartial({ message: "failed" })),
  ];
  const manager = {
    staleMs: 0,
    call: async () => ({ nodes: [] }),
    async *stream(_method: unknown, { last }: { readonly last: number }) {
      yield { events: events.slice(-last), caughtUp: true };
    },
  } as unknown as Connection;
  const { history } = await explain(manager, SNAPSHOT, { kind: "service", id: WEB.id }, NOW_MS, 60_000);
  t.deepEqual(
    history.map(({ message }) => message),
    ["updated", "failed"],
  );
});

test("right after a drain, neither the cluster nor the node is said to be at rest", (t) => {
  const tasks = [task(WEB, { desired: TaskState.SHUTDOWN }), task(WEB, { state: TaskState.PENDING, created: 1 })];
  const snapshot = snapshotOf({ nodes: [H1], services: [WEB], tasks, pins: NO_PINS });
  t.regex(clusterPage(snapshot, [], NOW_MS).replaceAll(/\s+/g, " "), /the service web is not ready yet\./);
  t.true(describe(snapshot, { kind: "node", id: H1.id }, NOW_MS).isChanging);
});

test("the page of a service that is changing does not say that nothing is wrong", (t) => {
  const tasks = [task(WEB, { state: TaskState.PENDING, created: 1 })];
  const { subject, summary } = describe(
    snapshotOf({ nodes: [H1], services: [WEB], tasks }),
    { kind: "service", id: WEB.id },
    NOW_MS,
  );
  const empty = { problems: [], findings: [], history: [], logs: undefined, unanswered: [], command: "" };
  const page = explanationPage({ ...empty, subject, summary, verdict: "changing" }, NOW_MS);
  t.is(
    page.replaceAll(/\s+/g, " ").trim(),
    "Service web: 0 of 1 replicas run. A change is under way, and its outcome is not known yet.",
  );
});

test("a stopped service of a stack is named, and does not count as ready", (t) => {
  const labels = { [STACK_LABEL]: "shop", [USER_STOP_LABEL]: "1" };
  const mode = { $case: "replicated", value: { replicas: 0 } } as const;
  const stopped = service("shop_db", {}, { spec: { annotations: { name: "shop_db", labels }, mode } });
  const web = service(
    "shop_web",
    {},
    { spec: { annotations: { name: "shop_web", labels: { [STACK_LABEL]: "shop" } } } },
  );
  const snapshot = snapshotOf({ nodes: [H1], services: [stopped, web], tasks: [task(web)], pins: NO_PINS });
  t.like(describe(snapshot, { kind: "stack", id: "shop" }, NOW_MS), {
    summary: '1 of 1 service ready, and shop_db stopped by "tsctl stop"',
    isChanging: false,
  });
});

test("a source that is late is missing, and one that Docker's leader lacks is not", async (t) => {
  const pageWith = async (listTargets: (timeoutMs: number) => Promise<never>) => {
    const call = async ({ path }: { readonly path: string }, _: unknown, timeoutMs: number) =>
      path === NotificationsService.listTargets.path ? listTargets(timeoutMs) : EMPTY_LISTS;
    const snapshot = await takeSnapshot({ staleMs: 0, call } as unknown as Connection, 1000);
    return clusterPage(snapshot, [], NOW_MS);
  };
  const late = async (timeoutMs: number) => {
    await sleep(timeoutMs);
    throw new TimeoutError("late");
  };
  t.regex(await pageWith(late), /^Nothing is known to be wrong.*leader {2}no answer in time about notifications/s);
  t.regex(await pageWith(() => Promise.reject(new RpcError("unknown", Status.UNIMPLEMENTED))), /^Nothing is wrong/);
});

test("the tasks of a called service whose node is late are missing evidence", async (t) => {
  const [web, db] = ["web", "db"].map((name) => service(name, { networks: [{ target: "shop" }] }));
  const nodes = ["h1", "h2"].map((name) => node(name, {}, AGENT_LABELS));
  const snapshot = snapshotOf({
    nodes,
    services: [web!, db!],
    tasks: [task(web!), task(db!, { on: "h2" })],
    pins: NO_PINS,
  });
  const call = async (_: unknown, { nodeId }: { readonly nodeId?: string }) => {
    if (nodeId === idOf("h2")) throw new TimeoutError("late");
    return EMPTY_LISTS;
  };
  const manager = { staleMs: 0, call, async *stream() {} } as unknown as Connection;
  const { unanswered } = await explain(manager, snapshot, { kind: "service", id: web!.id }, NOW_MS, 60_000);
  t.deepEqual(
    unanswered.filter(({ source }) => source === "agent"),
    [{ source: "agent", reason: "connections of db.1: no answer in time" }],
  );
});

test("what the leader has not told is named, where it may hide a problem", (t) => {
  const mounts = [{ type: MountType.VOLUME, source: "data" }];
  const db = service("db", { runtime: { $case: "container", value: { image: "db:1", mounts } } });
  const labelled = (name: string, labels: Record<string, string>) => ({ annotations: { name, labels } });
  const site = service(
    "site",
    {},
    { spec: labelled("site", { "tswarm.http.host": "a.test", "tswarm.http.port": "80" }) },
  );
  const mode = { $case: "replicatedJob", value: {} } as const;
  const job = service("job", {}, { spec: { ...labelled("job", { "tswarm.schedule": "@daily" }), mode } });
  const silent: ClusterObjects = { nodes: [H1], services: [WEB, db, site, job], pins: NO_PINS };
  const gaps = (objects: ClusterObjects, target?: Target) =>
    leaderGaps(snapshotOf(objects), target).map(({ source }) => source);
  t.deepEqual(gaps({ ...silent, pins: undefined }), ["ingress", "volumes", "backups", "schedules"]);
  t.deepEqual(
    [WEB, db, site, job].map(({ id }) => gaps(silent, { kind: "service", id })),
    [[], ["backups"], ["ingress"], ["schedules"]],
  );
  t.deepEqual(gaps(silent, { kind: "node", id: H1.id }), ["ingress"]);
  const schedules = [ScheduleStatus.fromPartial({ serviceId: job.id })];
  const tasks = [WEB, db, site].map((one) => task(one));
  const told = { ...silent, tasks, ingress: IngressStatus.create(), backups: BackupOverview.create(), schedules };
  t.is(clusterPage(snapshotOf(told), [], NOW_MS), "Nothing is wrong with 4 services and 1 node.\n");
  t.regex(
    clusterPage(snapshotOf({ ...told, backups: undefined }), [], NOW_MS),
    /^Nothing is known to be wrong with .*\n\nWhat could not be checked:\n {2}backups /,
  );
});

test("sources that never answer are named, and their streams are closed", async (t) => {
  const signals: (AbortSignal | undefined)[] = [];
  const never = new Promise<never>(() => {});
  const silent = {
    staleMs: 0,
    call: () => never,
    stream(_method: unknown, _request: unknown, signal?: AbortSignal) {
      signals.push(signal);
      return { [Symbol.asyncIterator]: () => ({ next: () => never }) };
    },
  } as unknown as Connection;
  const { verdict, unanswered } = await explain(silent, SNAPSHOT, { kind: "node", id: H1.id }, NOW_MS, 1);
  t.is(verdict, "ok");
  t.deepEqual(
    unanswered.map(({ source }) => source),
    ["data plane", "history"],
  );
  t.deepEqual(
    signals.map((signal) => signal?.aborted),
    [true],
  );
});

const CRASH: WordedProblem = {
  kind: "tasks-failing",
  key: "k",
  severity: "error",
  subject: { kind: "service", id: "s", name: "web" },
  summary: "0 of 1 replicas run",
  cause: "it crashes, because image web:1 exits with status 1; the service connects to db",
  command: "tsctl service logs web",
  sinceMs: NOW_MS - 14_000,
  taskId: "t",
};

test("a problem says what failed in its first line, and has a line for each clause and command", (t) => {
  const problem: WordedProblem = {
    ...CRASH,
    severity: "warning",
    subject: { kind: "volume", id: "db", name: "db" },
    summary: "its backup has failed",
    cause: 'the dump command exited with status 1; the last backup is old; to list the backups, run "tsctl backup ls"',
    output: "no role; try again",
    command: "tsctl backup create db",
  };
  t.is(
    clusterPage(snapshotOf({}), [problem], NOW_MS).split("\n\n")[0]!.trimEnd(),
    `Warning about volume db: its backup has failed
  Cause: the dump command exited with status 1.
         The last backup is old.
         To list the backups:
           tsctl backup ls
  Output: no role; try again
  Since: 14 seconds ago
  Next:  tsctl backup create db`,
  );
});

test("a rule of a firewall keeps its semicolons", (t) => {
  const cause = "blocked by nft chain in { policy drop; }";
  t.true(clusterPage(snapshotOf({}), [{ ...CRASH, cause }], NOW_MS).includes(`  Cause: ${cause}.\n`));
});

test("the error in the log stands with its problem, and is no new key of the JSON", (t) => {
  const output = { taskId: "t", task: "web.1", node: "h1", lines: ["    at main (app.js:1)"] };
  const logs = { ...output, excerpt: ["Error: SECRET_KEY is empty"] };
  const explanation: Explanation = {
    subject: { kind: "service", id: "s", name: "web" },
    verdict: "error",
    summary: CRASH.summary,
    problems: [CRASH],
    findings: [{ source: "scheduler", isWrong: false, text: "its tasks are on h1" }],
    history: [],
    logs,
    firstFailure: { ...logs, timeMs: NOW_MS - 14_000, exitCode: 1 },
    unanswered: [],
    command: CRASH.command,
  };
  t.is(
    explanationPage(explanation, NOW_MS),
    `Service web: 0 of 1 replicas run.

Error in service web: it crashes, because image web:1 exits with status 1.
  The service connects to db.
  The log of web.1 on h1 says:
    | Error: SECRET_KEY is empty
  Since: 14 seconds ago

What the cluster knows:
  scheduler  its tasks are on h1

The first failure, 14 seconds ago on h1 with status 1, had the same output.

Last output of web.1 on h1:
  |     at main (app.js:1)

Next step:
  tsctl service logs web
`,
  );
  t.deepEqual(explanationJson(explanation).logs, output);
});

test("of several problems, each has its command, and the closing step names the problem that it is for", (t) => {
  const node = { kind: "node", id: "n", name: "h1" } as const;
  const ofNode = { ...CRASH, subject: node, summary: "its clock is wrong", command: "tsctl doctor" };
  const explanation: Explanation = {
    subject: { kind: "service", id: "s", name: "web" },
    verdict: "error",
    summary: CRASH.summary,
    problems: [ofNode, CRASH],
    findings: [],
    history: [],
    logs: undefined,
    unanswered: [],
    command: ofNode.command,
  };
  t.deepEqual(explanationPage(explanation, NOW_MS).match(/^(?:Error [^:]+| {2}Next:.*|Next step.*\n.*)/gm), [
    "Error on node h1",
    "  Next:  tsctl doctor",
    "Error in service web",
    "  Next:  tsctl service logs web",
    'Next step for the error "its clock is wrong" on node h1:\n  tsctl doctor',
  ]);
});

test("a page fits 80 columns, controls no terminal, and ends with a command that can be pasted", (t) => {
  const long = `${"x".repeat(200)} \u001b[2J ${"word ".repeat(40)}`;
  const command = `tsctl service update --constraint-rm 'node.labels.zone==a b' --publish-add 8080:80 ${"s".repeat(40)}`;
  const subject = { kind: "service", id: "s", name: "web" } as const;
  const explanation: Explanation = {
    subject,
    verdict: "error",
    summary: "0 of 1 replicas run",
    problems: [
      {
        kind: "tasks-failing",
        key: "k",
        severity: "error",
        subject,
        summary: long,
        cause: long,
        command,
        sinceMs: NOW_MS,
      },
    ],
    findings: [{ source: "data plane", isWrong: true, text: long }],
    history: [{ timeMs: NOW_MS, message: long, author: "root on h1", warning: false }],
    logs: { taskId: "t", task: "web.1", node: "h1", lines: [long, "end"], excerpt: [long] },
    unanswered: [{ source: "logs", reason: long }],
    command,
  };
  const page = explanationPage(explanation, NOW_MS);
  t.deepEqual(
    page.split("\n").filter((line) => line.length > 80 || line.includes("\u001b")),
    [],
  );
  t.deepEqual(splitWords(page.split("Next step:\n")[1]!.replaceAll("\\\n", "")), splitWords(command));
});
