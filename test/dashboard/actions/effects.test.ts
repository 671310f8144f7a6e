import test from "ava";
import { Node, Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  NodeStatus_State as NodeState,
  UpdateConfig_UpdateOrder as Order,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { PlanUpdateResponse } from "../../../src/api/generated/tswarm/v1/planner.js";
import { ListPinsResponse } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { drainEffects, updateEffects } from "../../../src/dashboard/actions/effects.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";

type PartialSpec = Parameters<typeof ServiceSpec.fromPartial>[0];
type PartialPlan = Parameters<typeof PlanUpdateResponse.fromPartial>[0];

const STOP_FIRST = "An old task stops before its replacement starts.";
const CAREFUL = {
  parallelism: 2,
  delay: { seconds: 10 },
  order: Order.START_FIRST,
  failureAction: FailureAction.ROLLBACK,
};
const SEVEN = Array.from({ length: 7 }, (_, at) => ({ nodeId: `n${at}`, tasks: at === 0 ? 2 : 1 }));

const UPDATES: readonly (readonly [
  string,
  PartialSpec,
  PartialPlan,
  effects: readonly string[],
  warnings: readonly string[],
])[] = [
  ["nothing", {}, {}, ["No task is started or stopped."], []],
  [
    "the only task",
    {},
    { replaced: 1 },
    ["1 task is replaced.", STOP_FIRST, "If new tasks fail, the update pauses."],
    ["the service is down until a new task has started"],
  ],
  [
    "a careful update",
    { update: CAREFUL },
    { replaced: 2 },
    [
      "2 tasks are replaced, 2 at a time, 10 seconds apart.",
      "An old task stops once its replacement runs.",
      "If new tasks fail, the update is rolled back.",
    ],
    [],
  ],
  [
    "all at once",
    { update: { parallelism: 0 } },
    { replaced: 3 },
    ["3 tasks are replaced, all at once.", STOP_FIRST, "If new tasks fail, the update pauses."],
    ["the service is down until a new task has started"],
  ],
  [
    "scaling to zero",
    {},
    { removed: 2 },
    ["2 tasks are stopped and removed."],
    ["no task is left, so the service stops serving"],
  ],
  [
    "more than fits",
    {},
    { nodes: SEVEN, kept: 1, unplaced: 2, reason: "insufficient resources" },
    ["8 tasks start on n0 (2), n1, n2, n3 and 3 more.", "1 task stays as it is."],
    ["2 tasks cannot be scheduled: insufficient resources"],
  ],
  ["a job", { mode: { $case: "globalJob", value: {} } }, { replaced: 2 }, ["The job runs again."], []],
];

for (const [name, spec, plan, effects, warnings] of UPDATES) {
  test(`the effects of ${name}`, (t) => {
    const update = { spec: ServiceSpec.fromPartial(spec), plan: PlanUpdateResponse.fromPartial(plan) };
    t.deepEqual(updateEffects({ ...update, isRollback: false, nodeName: (id) => id }), { effects, warnings });
  });
}

const node = (id: string, state: NodeState) => Node.fromPartial({ id, spec: {}, status: { state } });
const service = (name: string, spec: PartialSpec = {}) =>
  Service.fromPartial({ id: name, spec: { annotations: { name }, ...spec } });
const task = (serviceId: string, nodeId: string, state = TaskState.RUNNING) =>
  Task.fromPartial({ id: serviceId + nodeId, serviceId, nodeId, desiredState: state, status: { state } });

function drain(other: NodeState) {
  const drained = node("a", NodeState.READY);
  const cluster = snapshotOf({
    nodes: [drained, node("b", other)],
    services: [
      service("web"),
      service("cache"),
      service("api", { update: CAREFUL }),
      service("db"),
      service("old"),
      service("logs", { mode: { $case: "global", value: {} } }),
    ],
    tasks: [
      ...["web", "cache", "api", "db", "logs"].map((name) => task(name, "a")),
      task("web", "b"),
      task("old", "a", TaskState.SHUTDOWN),
    ],
    pins: ListPinsResponse.fromPartial({
      pins: [{ name: "data", nodeId: "a" }],
      uses: [{ volume: "data", serviceName: "db", isPinned: true }],
    }),
  });
  return drainEffects(drained, cluster);
}

test("a drain moves, strands or stops each task, and interrupts a single replica that stops first", (t) => {
  t.deepEqual(drain(NodeState.READY), {
    effects: [
      "3 tasks of api, cache and web move to other nodes.",
      "1 task of db stops and waits for this node, which has its volume.",
      "1 task of logs stops and is not replaced, because its service is global.",
      "The node gets no new tasks.",
    ],
    warnings: ["no other node runs a task of cache, so requests fail until the new tasks have started"],
  });
});

test("a drain of the last available node stops everything", (t) => {
  t.deepEqual(drain(NodeState.DOWN).warnings, [
    "no other node is ready and active, so api, cache and web will stop and wait for a node",
  ]);
});
