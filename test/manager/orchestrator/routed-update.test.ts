/** Tests that an update waits for the routed ports of its tasks. */
import test from "ava";
import type { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  UpdateConfig_UpdateOrder as Order,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import type { CheckResult } from "../../../src/api/generated/tswarm/v1/route_checks.js";
import { meaningOfEnd } from "../../../src/manager/orchestrator/slot-progress.js";
import { SlotTable } from "../../../src/manager/orchestrator/slot-table.js";
import { BROKEN_AT_START, BROKEN_LATER, PASSING, REQUIRED, withResult } from "../../check-results.js";
import {
  lines,
  oldTask,
  reconcile,
  replicated,
  rulesOf,
  statusSince,
  type TaskRow,
  taskSpec,
  tasksOf,
} from "./service-model.js";

const ROUTES = { "tswarm.http.host": "a.test", "tswarm.http.port": "8000" };
const WITH_API = { ...ROUTES, "tswarm.http.routes.api.path": "/api", "tswarm.http.routes.api.port": "8001" };
const SILENT = "started; nothing listens on 8000/tcp; listens on 9000/tcp";
const BLOCKER = "task new accepts no connections on its routed port 8000, only on 9000/tcp";
const WAITING = `update in progress; waiting, because ${BLOCKER}`;
const two = taskSpec("two");

const old = (slot: number, more: Partial<TaskRow> = {}): TaskRow => oldTask(slot, { routes: ROUTES, ...more });
const young = (more: Partial<TaskRow> = {}): TaskRow =>
  old(1, { id: "new", spec: two, version: 2, at: 100, since: 105, update: 90, message: SILENT, ...more });

function updating(message: string, order = Order.STOP_FIRST, failureAction = FailureAction.PAUSE): Service {
  const config = { monitor: { seconds: 5 }, parallelism: 1, order, failureAction };
  const spec = { annotations: { name: "web", labels: ROUTES }, task: two, update: config, rollback: config };
  const updateStatus = statusSince(UpdateState.UPDATING, 90, message);
  return { ...replicated(2, spec, 2), previousSpec: replicated(2).spec, updateStatus };
}

const STOP_FIRST = updating(WAITING);
const START_FIRST = updating(WAITING, Order.START_FIRST);
const BEGUN = updating("update in progress");
const BEGUN_BESIDE = updating("update in progress", Order.START_FIRST);
const withSpec = (service: Service, spec: Partial<NonNullable<Service["spec"]>>): Service => ({
  ...service,
  spec: { ...service.spec!, ...spec },
  specVersion: { index: 3 },
});

const checked = (result: CheckResult, more: Partial<TaskRow> = {}): TaskRow =>
  young({ message: "started", ...withResult(result), ...more });
const FAILING =
  "update in progress; waiting, because task new fails its route check: it answers 500 at https://a.test/";

const CASES: Record<
  string,
  readonly [Service, readonly TaskRow[], readonly string[], { now?: number; isProxied?: false }?]
> = {
  "the status says what is waited for": [BEGUN, [young(), old(2)], [WAITING]],
  "no further task is replaced": [STOP_FIRST, [young(), old(2)], []],
  "the predecessor serves on": [START_FIRST, [old(1), young(), old(2)], []],
  "the wait ends with the note": [
    START_FIRST,
    [old(1), young({ message: "started" }), old(2)],
    ["old1 → SHUTDOWN", "update in progress"],
  ],
  "then the next task is replaced": [BEGUN, [young({ message: "started" }), old(2)], ["create 2 READY"]],
  "the deadline pauses": [
    STOP_FIRST,
    [young(), old(2)],
    [`update paused after no progress for 10m: ${BLOCKER}`],
    { now: 700 },
  ],
  "the deadline rolls back": [
    updating(WAITING, Order.STOP_FIRST, FailureAction.ROLLBACK),
    [young(), old(2)],
    [`update rolled back after no progress for 10m: ${BLOCKER}`],
    { now: 700 },
  ],
  "nothing waits where no proxy serves": [
    BEGUN_BESIDE,
    [old(1), young(), old(2)],
    ["create 2 RUNNING", "old1 → SHUTDOWN"],
    { isProxied: false },
  ],
  "nothing waits for a published port": [
    BEGUN,
    [young({ message: "started; nothing listens on 81/tcp" }), old(2)],
    ["create 2 READY"],
  ],
  "nothing waits for the port of a route that is gone": [
    BEGUN,
    [young({ routes: WITH_API, message: "started; nothing listens on 8001/tcp" }), old(2)],
    ["create 2 READY"],
  ],
  "a second attempt costs no second task": [STOP_FIRST, [young({ update: 50 }), old(2)], []],
  "a second attempt begins while the predecessor serves": [
    { ...START_FIRST, updateStatus: undefined },
    [old(1), young(), young({ id: "good", slot: 2, message: "" })],
    ["update in progress"],
  ],
  "the next update replaces the silent task first": [
    withSpec(BEGUN, { task: taskSpec("three") }),
    [old(2), young()],
    ["create 1 READY"],
  ],
  "the next update keeps the task that serves": [
    withSpec(BEGUN_BESIDE, { task: taskSpec("three") }),
    [old(1), young(), old(2)],
    ["new → SHUTDOWN, create 1 RUNNING"],
  ],
  "the return to the old port keeps the old task": [
    withSpec(BEGUN_BESIDE, { task: taskSpec("one") }),
    [
      old(1),
      young({ routes: { ...ROUTES, "tswarm.http.port": "81" }, message: "started; nothing listens on 81/tcp" }),
      old(2),
    ],
    ["new → SHUTDOWN", "update completed"],
  ],
  "the predecessor serves until the first answer": [BEGUN_BESIDE, [old(1), checked(REQUIRED), old(2)], []],
  "a failed check is waited for": [BEGUN_BESIDE, [old(1), checked(BROKEN_AT_START), old(2)], [FAILING]],
  "so is one that fails after a pass": [BEGUN, [checked(BROKEN_LATER), old(2)], [FAILING]],
  "a predecessor that fails meanwhile stays": [
    BEGUN_BESIDE,
    [old(1, withResult(BROKEN_LATER)), checked(BROKEN_AT_START), old(2)],
    [FAILING],
  ],
  "a pass ends the wait": [BEGUN, [checked(PASSING), old(2)], ["create 2 READY"]],
  "a fix of a broken version is not held back": [
    BEGUN,
    [checked({ ...BROKEN_AT_START, isRequired: false }), old(2)],
    ["create 2 READY"],
  ],
  "a second attempt at a failed check costs no second task": [
    updating(FAILING),
    [checked(BROKEN_AT_START, { update: 50 }), old(2)],
    [],
  ],
  "nor does one at a check that has failed after a pass": [
    updating(FAILING),
    [checked(BROKEN_LATER, { update: 50 }), old(2)],
    [],
  ],
  "a hung replica is replaced before the one that serves": [
    BEGUN,
    [old(1, withResult(PASSING)), old(2, withResult(BROKEN_LATER))],
    ["create 2 READY"],
  ],
  "an upgrade replaces no silent task": [
    { ...BEGUN, updateStatus: undefined },
    [young(), young({ id: "other", slot: 2 })],
    [],
  ],
};

for (const [name, [service, tasks, expected, more]] of Object.entries(CASES)) {
  test(name, (t) => {
    const table = { now: 200, nodes: { a: "ready" }, isProxied: true, ...more } as const;
    t.deepEqual(lines(reconcile(service, tasks, table)), expected);
  });
}

test("a task of a drained node serves until its successor listens", (t) => {
  const leaving = young({
    id: "old",
    message: "",
    node: "b",
    labels: { "tswarm.leaving-since": new Date(190_000).toISOString() },
  });
  const steps = (message: string) =>
    lines(
      reconcile(
        { ...START_FIRST, updateStatus: undefined },
        [leaving, young({ at: 190, message }), young({ id: "other", slot: 2, message: "" })],
        {
          now: 200,
          nodes: { a: "ready", b: "drained" },
          isProxied: true,
        },
      ),
    );
  t.deepEqual([steps(SILENT), steps("started")], [[], ["old → SHUTDOWN"]]);
});

test("a task that ends without ever having listened has failed, however late", (t) => {
  const [silent, ended] = tasksOf([young(), young({ state: "FAILED", since: 300, message: "" })]);
  const fails = (wasSilent: boolean) => {
    const table = new SlotTable(false);
    table.put(silent!);
    return meaningOfEnd(table.get(table.put(ended!, silent, wasSilent))!, ended!, rulesOf(STOP_FIRST));
  };
  t.deepEqual([fails(true), fails(false)], ["failed", undefined]);
});
