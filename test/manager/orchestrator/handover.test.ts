/** Tables of how long a task serves while its successor gets ready, and of ends from outside. The time is 200 s in all of them. */
import test from "ava";
import type { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  RestartPolicy_RestartCondition as Condition,
  Mount_Type as MountType,
  UpdateConfig_UpdateOrder as Order,
  UpdateStatus_UpdateState as UpdateState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { LEAVING_SINCE, successorLabels } from "../../../src/manager/task-rules/task-succession.js";
import { OUTSIDE_ENDS } from "../../../src/model/status/failure-reasons.js";
import { writeRefusal } from "../../../src/model/status/refusal.js";
import {
  lines,
  type NodeRow,
  reconcile,
  replicated,
  statusSince,
  type Table,
  type TaskRow,
  taskSpec,
  timers,
} from "./service-model.js";

const { UPDATING, PAUSED, COMPLETED, ROLLBACK_STARTED } = UpdateState;
const BEGAN = 90;
const two = taskSpec("two");

/** A service of one replica in version 2, or in version 1 when it has no update. */
function service(
  state?: UpdateState,
  order = Order.STOP_FIRST,
  task = state === undefined ? taskSpec("one") : two,
): Service {
  const update = { monitor: { seconds: 5 }, parallelism: 1, order };
  const base = replicated(1, { task, update, rollback: update }, state === undefined ? 1 : 2);
  return state === undefined ? base : { ...base, updateStatus: statusSince(state, BEGAN) };
}

const old = (more: Partial<TaskRow> = {}): TaskRow => ({ id: "old", node: "a", state: "RUNNING", ...more });
const leaving = (since: number) => old({ labels: { [LEAVING_SINCE]: new Date(since * 1000).toISOString() } });
/** A successor of the same version. */
const heir = (state: TaskRow["state"], more: Partial<TaskRow> = {}): TaskRow => ({
  id: "new",
  node: state === "PENDING" ? "" : "b",
  state,
  wanted: "READY",
  at: 190,
  since: 195,
  labels: successorLabels("old", true),
  ...more,
});
const beside = (state: TaskRow["state"], more: Partial<TaskRow> = {}) =>
  heir(state, { wanted: "RUNNING", labels: successorLabels("old", false), ...more });
const next = (state: TaskRow["state"], more: Partial<TaskRow> = {}) =>
  heir(state, { spec: two, version: 2, update: BEGAN, ...more });
const rejected = next("REJECTED", { id: "first", wanted: "SHUTDOWN", at: 100, failed: BEGAN });
const retry = (state: TaskRow["state"], more: Partial<TaskRow> = {}) => next(state, { update: undefined, ...more });

const DRAINED = { a: "drained" } as const;
const FIRST = service(undefined, Order.START_FIRST);
const NO_NODE = "no suitable node";
const noAddress = (network: string): string => writeRefusal({ kind: "no-address", network, subnets: "10.0.1.0/24" });
const KILLED = `task: non-zero exit (137): ${OUTSIDE_ENDS.containerStopped}`;
const withVolume = (driver: string, more: object = {}) =>
  taskSpec("one", {
    runtime: {
      $case: "container",
      value: {
        image: "one",
        mounts: [
          {
            type: MountType.VOLUME,
            source: "data",
            target: "/data",
            volumeOptions: { driverConfig: { name: driver } },
          },
        ],
      },
    },
    ...more,
  });
const limited = (delay: number) =>
  taskSpec("one", { restart: { condition: Condition.ANY, maxAttempts: 1, delay: { seconds: delay } } });
const ended = (id: string, at: number, err: string, more: Partial<TaskRow> = {}) =>
  old({ id, at, err, state: "FAILED", wanted: "SHUTDOWN", spec: limited(0), ...more });

interface Row extends Pick<Table, "isExclusive" | "isObsolete" | "hasDockerManager"> {
  readonly name: string;
  readonly service: Service;
  readonly tasks: readonly TaskRow[];
  readonly nodes?: Readonly<Record<string, NodeRow>>;
  readonly expected: readonly string[];
  /** A time at which the slot is looked at again. */
  readonly wakes?: number;
}

const ROWS: readonly Row[] = [
  {
    name: "update: the old task serves while the image is pulled",
    service: service(UPDATING),
    tasks: [old(), next("PREPARING")],
    expected: [],
  },
  {
    name: "update: the old task serves while the new one has no node",
    service: service(UPDATING),
    tasks: [old(), next("PENDING", { err: NO_NODE })],
    expected: [],
    wakes: 790,
  },
  {
    name: "update: the old task stops when the new one needs its address",
    service: service(UPDATING),
    tasks: [old({ isAttached: true }), next("NEW", { node: "", err: noAddress("shop") })],
    expected: ["old → SHUTDOWN"],
  },
  {
    name: "update: not for an address on a network that the old task is not on",
    service: service(UPDATING),
    tasks: [old({ isAttached: true }), next("NEW", { node: "", err: noAddress("other") })],
    expected: [],
  },
  {
    name: "update: nor with start-first",
    service: service(UPDATING, Order.START_FIRST),
    tasks: [
      old({ isAttached: true }),
      beside("NEW", { node: "", spec: two, version: 2, update: BEGAN, err: noAddress("shop") }),
    ],
    expected: [],
  },
  {
    name: "update: the old task stops when the new one is ready",
    service: service(UPDATING),
    tasks: [old(), next("READY")],
    expected: ["old → SHUTDOWN"],
  },
  {
    name: "update: not while the new one's node is silent",
    service: service(UPDATING),
    tasks: [old(), next("READY")],
    nodes: { b: "unknown" },
    expected: [],
  },
  {
    name: "update: the new task's node is down",
    service: service(UPDATING),
    tasks: [old(), next("READY")],
    nodes: { b: "down" },
    expected: ["new → SHUTDOWN, create 1 READY"],
  },
  {
    name: "update: an exclusive slot waits for the image too",
    service: service(UPDATING, Order.START_FIRST),
    tasks: [old(), next("PREPARING")],
    isExclusive: true,
    expected: [],
  },
  {
    name: "update: after a long pull, the wait for the old task begins when that is told to stop",
    service: service(UPDATING),
    tasks: [old({ wanted: "SHUTDOWN", changed: 199 }), next("READY", { at: 100 })],
    expected: ["new waits for task old to stop"],
    wakes: 259,
  },
  {
    name: "update: a task never starts beside the one whose reservation it counts on",
    service: service(UPDATING),
    tasks: [
      old({ wanted: "SHUTDOWN", spec: taskSpec("one", { resources: { reservations: { nanoCpus: 1e9 } } }) }),
      next("READY", { at: 100, node: "a" }),
    ],
    expected: ["new waits for task old to stop"],
  },
  {
    name: "update: a plugin's volume is freed first when the slot has to go to another node",
    service: service(UPDATING),
    tasks: [old({ spec: withVolume("ebs") })],
    nodes: { a: "paused" },
    expected: ["old → SHUTDOWN, create 1 READY"],
  },
  {
    name: "update: but not when it can stay",
    service: service(UPDATING),
    tasks: [old({ spec: withVolume("ebs") })],
    expected: ["create 1 READY"],
  },
  {
    name: "update: a task with a volume stops at once while a Docker manager could take over",
    service: service(UPDATING),
    tasks: [old({ spec: withVolume("") })],
    hasDockerManager: true,
    expected: ["old → SHUTDOWN, create 1 READY"],
  },
  {
    name: "update: a missing image pauses it, and the old task stays",
    service: service(UPDATING),
    tasks: [old(), next("REJECTED")],
    expected: ["new → SHUTDOWN, create 1 READY", "update paused due to failure or early termination of task new"],
  },
  {
    name: "update: the old task crashes during the pull",
    service: service(UPDATING),
    tasks: [old({ state: "FAILED" }), next("PREPARING")],
    expected: ["new → RUNNING", "old → SHUTDOWN"],
  },
  {
    name: "update: a successor that was evicted gets another",
    service: service(UPDATING),
    tasks: [old(), next("SHUTDOWN", { wanted: "SHUTDOWN", evicted: "no engine" })],
    expected: ["create 1 READY"],
  },
  {
    name: "paused: a retry that fails leaves the old task alone",
    service: service(PAUSED),
    tasks: [old(), rejected, retry("REJECTED")],
    expected: ["new → SHUTDOWN, create 1 READY"],
  },
  {
    name: "paused: a retry that gets the image waits out its delay",
    service: service(PAUSED),
    tasks: [old(), rejected, retry("READY", { at: 198 })],
    expected: ["new starts 5 s after task first ended"],
    wakes: 203,
  },
  {
    name: "paused: and then takes over",
    service: service(PAUSED),
    tasks: [old(), rejected, retry("READY")],
    expected: ["old → SHUTDOWN"],
  },
  {
    name: "paused: an old task that crashes comes back in its version",
    service: service(PAUSED),
    tasks: [old({ state: "FAILED" }), rejected, retry("PREPARING")],
    expected: ["new → SHUTDOWN, create 1 READY like old", "old → SHUTDOWN"],
  },
  {
    name: "paused: so does one that crashed before the pause",
    service: service(PAUSED),
    tasks: [old({ state: "FAILED", wanted: "SHUTDOWN" }), next("PENDING")],
    expected: ["new → SHUTDOWN, create 1 READY like old"],
  },
  {
    name: "paused: and one whose node is down",
    service: service(PAUSED),
    tasks: [old(), rejected, retry("REJECTED")],
    nodes: { a: "down" },
    expected: ["new → SHUTDOWN, create 1 READY like old"],
  },
  {
    name: "paused: unless its secrets are gone",
    service: service(PAUSED),
    tasks: [old({ state: "FAILED" })],
    isObsolete: true,
    expected: ["old → SHUTDOWN, create 1 READY"],
  },
  {
    name: "paused: a drain moves the version that serves",
    service: service(PAUSED),
    tasks: [old(), rejected, retry("REJECTED")],
    nodes: DRAINED,
    expected: ["new → SHUTDOWN, create 1 READY like old"],
  },
  {
    name: "the next change tries the slot anew",
    service: { ...service(PAUSED), updateStatus: undefined },
    tasks: [old(), rejected, retry("PREPARING")],
    expected: ["update in progress"],
  },
  {
    name: "an update that went on despite the failure is not begun again",
    service: service(COMPLETED),
    tasks: [old(), retry("PREPARING")],
    expected: [],
  },
  {
    name: "a successor that is out of date does not take over",
    service: service(undefined, Order.STOP_FIRST, taskSpec("three")),
    tasks: [old({ version: 0 }), next("READY")],
    expected: ["new → SHUTDOWN", "update in progress"],
  },
  {
    name: "a rollback keeps the old task",
    service: service(ROLLBACK_STARTED, Order.STOP_FIRST, taskSpec("one")),
    tasks: [old(), next("READY", { version: 3 })],
    expected: ["new → SHUTDOWN", "rollback completed"],
  },

  {
    name: "drain, start-first: the successor starts at once",
    service: FIRST,
    tasks: [old()],
    nodes: DRAINED,
    expected: ["old leaves, create 1 RUNNING"],
  },
  {
    name: "drain, start-first: the old task serves meanwhile",
    service: FIRST,
    tasks: [leaving(190), beside("STARTING")],
    nodes: DRAINED,
    expected: [],
    wakes: 790,
  },
  {
    name: "drain, start-first: it stops when the successor runs",
    service: FIRST,
    tasks: [leaving(190), beside("RUNNING")],
    nodes: DRAINED,
    expected: ["old → SHUTDOWN"],
  },
  {
    name: "drain, start-first: a successor that fails is retried",
    service: FIRST,
    tasks: [leaving(190), beside("FAILED")],
    nodes: DRAINED,
    expected: ["new → SHUTDOWN, create 1 READY"],
  },
  {
    name: "drain, start-first: until the progress deadline",
    service: FIRST,
    tasks: [leaving(-400), beside("STARTING")],
    nodes: DRAINED,
    expected: ["old → SHUTDOWN"],
  },
  {
    name: "drain, start-first: a successor without a node is waited for",
    service: FIRST,
    tasks: [leaving(190), beside("PENDING", { err: NO_NODE })],
    nodes: DRAINED,
    expected: [],
    wakes: 220,
  },
  {
    name: "drain, start-first: for 30 s",
    service: FIRST,
    tasks: [leaving(170), beside("PENDING", { err: NO_NODE, at: 170 })],
    nodes: DRAINED,
    expected: ["old → SHUTDOWN"],
  },
  {
    name: "drain, start-first: an exclusive slot stops first",
    service: FIRST,
    tasks: [old()],
    nodes: DRAINED,
    isExclusive: true,
    expected: ["old → SHUTDOWN, create 1 READY"],
  },
  {
    name: "drain, stop-first: the old task serves during the pull",
    service: service(),
    tasks: [leaving(190), heir("PREPARING")],
    nodes: DRAINED,
    expected: [],
  },
  {
    name: "drain, stop-first: it stops when the successor is ready",
    service: service(),
    tasks: [leaving(190), heir("READY")],
    nodes: DRAINED,
    expected: ["old → SHUTDOWN"],
  },
  {
    name: "drain, stop-first: or has been refused by all nodes",
    service: service(),
    tasks: [leaving(190), heir("PENDING", { err: NO_NODE })],
    nodes: DRAINED,
    expected: ["old → SHUTDOWN"],
  },
  {
    name: "drain, stop-first: a task with a volume stops at once",
    service: service(undefined, Order.STOP_FIRST, withVolume("")),
    tasks: [old({ spec: withVolume("") })],
    nodes: DRAINED,
    expected: ["old → SHUTDOWN, create 1 READY"],
  },
  {
    name: "drain: one that is taken back keeps the old task",
    service: FIRST,
    tasks: [leaving(190), beside("STARTING")],
    expected: ["new → SHUTDOWN", "old stays"],
  },
  {
    name: "drain: one that begins during an update uses its successor",
    service: service(UPDATING),
    tasks: [old(), next("PREPARING")],
    nodes: DRAINED,
    expected: ["old leaves"],
  },
  {
    name: "an eviction is handled like a drain",
    service: FIRST,
    tasks: [old({ evicted: "too little memory" })],
    expected: ["old leaves, create 1 RUNNING"],
  },

  {
    name: "outside: the update waits for the replacement of its task",
    service: service(UPDATING),
    tasks: [next("FAILED", { wanted: "RUNNING", err: KILLED, labels: {} })],
    expected: ["new → SHUTDOWN, create 1 READY"],
  },
  {
    name: "outside: no attempt is used",
    service: service(undefined, Order.STOP_FIRST, limited(0)),
    tasks: [ended("t1", 1, KILLED), ended("t2", 2, KILLED), ended("t3", 3, "exit 1", { wanted: "RUNNING" })],
    expected: ["delete t1", "t3 → SHUTDOWN, create 1 READY"],
  },
  {
    name: "outside: none is needed",
    service: service(undefined, Order.STOP_FIRST, limited(0)),
    tasks: [ended("t1", 1, "exit 1"), ended("t2", 2, KILLED, { wanted: "RUNNING" })],
    expected: ["t2 → SHUTDOWN, create 1 READY"],
  },
  {
    name: "outside: none is given back",
    service: service(undefined, Order.STOP_FIRST, limited(0)),
    tasks: [ended("t1", 1, "exit 1"), ended("t2", 2, KILLED), ended("t3", 3, "exit 1", { wanted: "RUNNING" })],
    expected: ["t3 → SHUTDOWN"],
  },
  {
    name: "outside: a program cannot claim it in its health check",
    service: service(undefined, Order.STOP_FIRST, limited(0)),
    tasks: [ended("t1", 1, "exit 1"), ended("t2", 2, `unhealthy after 3 checks: ${KILLED}`, { wanted: "RUNNING" })],
    expected: ["t2 → SHUTDOWN"],
  },
  {
    name: "outside: the replacement waits a second even without a restart delay",
    service: service(undefined, Order.STOP_FIRST, limited(0)),
    tasks: [
      ended("t1", 1, KILLED),
      old({ id: "t2", spec: limited(0), state: "ASSIGNED", wanted: "READY", at: 200, update: BEGAN }),
    ],
    expected: [],
    wakes: 201,
  },
];

for (const { name, service: one, tasks, nodes, expected, wakes, ...facts } of ROWS) {
  test(name, (t) => {
    const pass = reconcile(one, tasks, { now: 200, nodes: { a: "ready", b: "ready", ...nodes }, ...facts });
    t.deepEqual(lines(pass), expected);
    if (wakes !== undefined) t.true(timers(pass).includes(wakes), timers(pass).join());
  });
}
