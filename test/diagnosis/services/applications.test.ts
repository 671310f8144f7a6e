/** Tests the diagnosis of servers that have exited, of tasks that do not stop, and of failures after an update. */
import test from "ava";
import type { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  RestartPolicy_RestartCondition as Restart,
  TaskState as State,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { assessmentOf } from "../../../src/dashboard/views/problems.js";
import { serviceRow } from "../../../src/dashboard/views/service-rows.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { RAN_WELL_LABEL } from "../../../src/model/labels/task-label.js";
import { StopWait } from "../../../src/operations/convergence/stop-wait.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import {
  ago,
  DOWN,
  idOf,
  NOW_MS,
  node,
  problemLine,
  restarting,
  service,
  type TaskFacts,
  type TaskSpecFields,
  task,
} from "../sample-cluster.js";
import { H1, routed, serving } from "../sample-ingress.js";

const EXIT = "task: non-zero exit (1)";
const ON_FAILURE = { restart: { condition: Restart.ON_FAILURE } };
const NETWORK = { networks: [{ target: "backend" }] };
const PORTS = { endpoint: { ports: [{ publishedPort: 8080, targetPort: 80 }] } };
const GLOBAL = { spec: { mode: { $case: "global", value: {} } } } as const;
const CHECKED = container({ healthcheck: { test: ["CMD", "true"] } });

function container(fields: object): TaskSpecFields {
  return { runtime: { $case: "container", value: { image: "web:1", ...fields } } };
}

function ranWell(one: Task): Task {
  return { ...one, annotations: { name: "", indices: [], labels: { [RAN_WELL_LABEL]: "true" } } };
}

/** Returns the dashboard's status of the first service, and the problems. */
function shown(objects: ClusterObjects): string {
  const snapshot = snapshotOf({ nodes: [H1], ...objects });
  const problems = findProblems(snapshot, NOW_MS);
  const [first] = snapshot.services.values();
  const row = first && serviceRow(assessmentOf(snapshot, problems), first);
  const lines = problems.map(problemLine);
  return [row ? `${row.status.text} ${row.ready}/${row.wanted}` : "", ...lines].join("\n");
}

function exited(of: Service, facts: TaskFacts = {}, change = (one: Task) => one): ClusterObjects {
  return { services: [of], tasks: [change(task(of, { state: State.COMPLETE, created: 700, changed: 660, ...facts }))] };
}

function lookedUp(secondsAgo: number): ClusterObjects {
  const db = service("db", { ...ON_FAILURE, ...NETWORK });
  const web = service("web", NETWORK);
  const missedNames = [{ serviceId: web.id, name: "db", count: 1, lastAgeMs: secondsAgo * 1000 }];
  const reports = new Map([
    [H1.id, { report: HealthReport.fromPartial({ network: { missedNames } }), askedMs: NOW_MS, answeredMs: NOW_MS }],
  ]);
  return { services: [db, web], tasks: [...exited(db).tasks!, task(web)], reports };
}

function stopping(old: TaskFacts, next: TaskFacts = {}): ClusterObjects {
  const web = service("web", {}, { updateStatus: { state: UpdateState.COMPLETED } });
  const stuck = task(web, { desired: State.SHUTDOWN, created: 900, ...old });
  const runtimeStatus = { $case: "container", value: { containerId: "ab".repeat(32), pid: 7, exitCode: 0 } } as const;
  return { services: [web], tasks: [{ ...stuck, status: { ...stuck.status!, runtimeStatus } }, task(web, next)] };
}

function updated(of: Service, state = UpdateState.COMPLETED): Service {
  const completedAt = state === UpdateState.COMPLETED ? ago(300) : undefined;
  return {
    ...of,
    previousSpec: service("old").spec,
    updateStatus: { state, message: "", startedAt: ago(310), completedAt },
  };
}

function crashing(
  env: string[],
  change: (one: Task) => Task,
  ofDb: (db: Service) => readonly Task[] = (db) => [task(db)],
): ClusterObjects {
  const web = updated(service("web", { ...NETWORK, ...container({ env }) }));
  const db = service("db", { ...NETWORK, ...container({ env: ["POSTGRES_USER=web"] }) });
  const cache = service("cache", NETWORK);
  return { services: [web, db, cache], tasks: [...restarting(web, EXIT).map(change), ...ofDb(db), task(cache)] };
}

/** A service that is not restarted, whose new version has failed. @param end how the earlier version's task has ended */
function failedOnce(end: State): ClusterObjects {
  const once = { restart: { condition: Restart.NONE } };
  const earlier = service("web", { ...once, ...container({ image: "web:0" }) });
  const present = updated(service("web", once, { specVersion: { index: 2 } }), UpdateState.PAUSED);
  const web = { ...present, previousSpec: earlier.spec, previousSpecVersion: earlier.specVersion };
  const failed = task(web, { state: State.FAILED, err: EXIT, message: "not restarted: its restart condition is none" });
  return { services: [web], tasks: [task(earlier, { state: end, created: 900 }), failed] };
}

function unplaced(state: UpdateState): ClusterObjects {
  const web = updated(service("web", { placement: { constraints: ["node.labels.disk==ssd"] } }), state);
  return { services: [web], tasks: [task(web, { state: State.PENDING, err: NO_NODE })] };
}

function failingRequests(wellSecondsAgo: number | undefined, errorsNow: number, created = 305): ClusterObjects {
  const web = updated(routed("web"));
  const objects = serving([web], { tasks: [task(web, { created })], lastMinute: [100, 60], errorsNow });
  const lastWell = wellSecondsAgo === undefined ? undefined : ago(wellSecondsAgo);
  Object.assign(objects.ingress.routes[0]!.backends[0]!, { lastWell });
  return objects;
}

const ROUTED = service("web", ON_FAILURE, { spec: { annotations: routed("web").spec!.annotations } });
const PAUSED = updated(service("web"), UpdateState.PAUSED);
const DB_URL = ["DATABASE_URL=postgres://cache:secret@db:5432/cache"];
const DENIED = "web.1: cannot kill container: permission denied";
const NO_NODE = "no suitable node (scheduling constraints not satisfied on 1 node)";
const same = (one: Task) => one;

const CASES: Readonly<Record<string, readonly [ClusterObjects, RegExp]>> = {
  "a service without a health check is running": [
    { services: [service("web")], tasks: [task(PAUSED)] },
    /^Running 1\/1$/,
  ],
  "a service with a health check is healthy": [
    { services: [service("web", CHECKED)], tasks: [task(PAUSED)] },
    /^Healthy 1\/1$/,
  ],

  "a server with a port has exited": [
    exited(service("web", ON_FAILURE, PORTS)),
    /^Down 0\/1\nerror web \| 0 of 1 replicas run \| web.1 has exited with status 0, .* on-failure .* publishes a port \| tsctl service update --restart-condition any web$/,
  ],
  "a global server has exited": [
    exited(service("web", { restart: { condition: Restart.NONE } }, { ...PORTS, ...GLOBAL }), { slot: 0 }),
    /^Down 0\/1\nerror web .* condition none /,
  ],
  "a server with a route has exited": [
    serving([ROUTED], { tasks: [...exited(ROUTED).tasks!] }),
    /^Down 0\/1\n.*it has a route.*$/,
  ],
  "a server with a health check has exited": [
    exited(service("web", { ...ON_FAILURE, ...CHECKED }), {}, ranWell),
    /^Down.*\n.*passed a health check/,
  ],
  "a worker has exited after days": [
    exited(service("web", ON_FAILURE), { created: 300_000 }, ranWell),
    /^Down.*\n.*it ran for 3 days/,
  ],
  "a database that is looked up has exited": [lookedUp(30), /^Down.*\nerror db .* because web looks it up.*$/],
  "a migration was awaited by its name": [lookedUp(655), /^Complete 1\/1$/],
  "a migration has the check of its application": [
    exited(service("web", { ...ON_FAILURE, ...CHECKED })),
    /^Complete 1\/1$/,
  ],
  "an import has taken two hours": [exited(service("web", ON_FAILURE), { created: 8000 }, ranWell), /^Complete 1\/1$/],
  "a global set-up has ended": [exited(service("web", ON_FAILURE, GLOBAL), { slot: 0 }), /^Complete 1\/1$/],

  "a container cannot be stopped": [
    stopping({ err: DENIED, changed: 40 }),
    /^Degraded 1\/1\nwarning web \| .* runs beside its replacement \| web.1 on h1: cannot kill container: permission denied \| ssh 192.0.2.1 docker kill (ab){6}$/,
  ],
  "a container outlasts its kill": [
    stopping({ changed: 100 }, { state: State.READY, desired: State.READY }),
    /\nerror web \| .* its replacement waits \| .* still runs after its stop grace period/,
  ],
  "a task of a removed service does not stop": [
    { tasks: [...stopping({}).tasks!].slice(0, 1) },
    /^\nwarning web \| an old task does not stop \|/,
  ],
  "a stop has just failed": [stopping({ err: DENIED, changed: 10 }), /^Running 1\/1$/],
  "a task takes its time to stop": [stopping({ changed: 60 }), /^Running 1\/1$/],
  "the node of an old task has just returned": [
    { ...stopping({}), nodes: [node("h1", { meta: { updatedAt: ago(5) } })] },
    /^Running 1\/1$/,
  ],
  "the node of an old task is down": [
    { ...stopping({ on: "h2" }), nodes: [H1, node("h2", DOWN)] },
    /^Running 1\/1\n\w+ h2 .*$/,
  ],

  "a version has never been well": [crashing(DB_URL, same), /start \| tsctl service rollback web$/],
  "a server that is not restarted has failed": [failedOnce(State.SHUTDOWN), /\| tsctl service rollback web$/],
  "a rollback would run an earlier migration again": [
    failedOnce(State.COMPLETE),
    /\| tsctl service logs --tail 50 web$/,
  ],
  "a version has been well": [
    crashing(DB_URL, ranWell),
    /; it connects to db, so the fault may be there \| tsctl service logs --tail 50 web$/,
  ],
  "a version that names no service has been well": [
    crashing([], ranWell),
    /; it shares a network with cache, db, so the fault may be there \| tsctl service logs/,
  ],
  "the database of a new version fails": [
    crashing(DB_URL, same, (db) => restarting(db, EXIT)),
    /\nerror db .* logs --tail 50 db\nerror web .* connects to db, which has a problem too \| tsctl why db$/,
  ],
  "an update is stuck without a node": [
    unplaced(UpdateState.UPDATING),
    /version, run "tsctl service rollback web" \| /,
  ],
  "an update is paused without a node": [unplaced(UpdateState.PAUSED), /version, run "tsctl service rollback web" \| /],
  "a rollback is paused without a node": [unplaced(UpdateState.ROLLBACK_PAUSED), /^(?!.*service rollback).*disk/s],
  "the version of a paused update runs well": [
    { services: [PAUSED], tasks: [task(PAUSED)] },
    /\| tsctl service update --force web$/,
  ],
  "requests have failed since the update": [failingRequests(305, 9), /\| tsctl service rollback web$/],
  "requests were answered after the update": [failingRequests(120, 9), /\| tsctl service logs --tail 50 web$/],
  "requests fail since an unknown time": [failingRequests(undefined, 9), /\| tsctl service logs/],
  "requests fail while a task is replaced": [failingRequests(305, 9, 5), /\| tsctl service logs/],
  "requests have failed during a reboot": [
    failingRequests(305, 0, 20),
    /the failures have stopped; .* 503 .* \| tsctl service ps web$/,
  ],
};

for (const [name, [objects, expected]] of Object.entries(CASES)) {
  test(name, (t) => t.regex(shown(objects), expected));
}

test("a client stops waiting for a task that does not stop, once the update is over", (t) => {
  const { services, tasks } = stopping({ err: DENIED });
  const view = {
    service: [...services!][0]!,
    tasks: [...tasks!],
    upToDate: new Set<string>(),
    readyNodes: new Set([idOf("h1")]),
    rollbackWanted: false,
  };
  const watch = new StopWait();
  t.deepEqual(
    [0, 29_000].map((nowMs) => watch.failure(view, nowMs)),
    [undefined, undefined],
  );
  t.is(watch.failure({ ...view, service: updated(view.service, UpdateState.UPDATING) }, 30_000), undefined);
  t.regex(
    watch.failure(view, 30_000)!,
    /^service web was updated, but its old task web.1 does not stop: .*denied; see "tsctl why web"$/,
  );
  t.is(watch.failure({ ...view, readyNodes: new Set() }, 60_000), undefined);
});
