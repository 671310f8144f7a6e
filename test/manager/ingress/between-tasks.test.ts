/** Tests when a service counts as between two tasks. */
import test from "ava";
import { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState, UpdateStatus_UpdateState as Update } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { betweenTasksUntilMs, type ServiceState } from "../../../src/manager/features/ingress/holds/between-tasks.js";
import { madeBy } from "../../../src/manager/orchestrator/task-marks.js";
import { REQUEST_HOLD_MS } from "../../../src/model/ingress/request-hold.js";
import { EVICTED_LABEL } from "../../../src/model/labels/task-label.js";
import { type Refusal, writeRefusal } from "../../../src/model/status/refusal.js";
import { BROKEN_AT_START, PASSING, withResult } from "../../check-results.js";

const CHANGED_MS = 1_000_000;
const ALWAYS = Number.POSITIVE_INFINITY;
const { PENDING, READY, STARTING, RUNNING, SHUTDOWN, FAILED, REMOVE } = TaskState;

interface Details {
  readonly labels?: Readonly<Record<string, string>>;
  readonly refusal?: Refusal;
  readonly nodeId?: string;
  readonly slot?: number;
}

function task(state: TaskState, desiredState: TaskState, { labels, refusal, nodeId, slot = 1 }: Details = {}): Task {
  return Task.fromPartial({
    slot,
    nodeId: nodeId ?? (state === PENDING ? "" : "up"),
    desiredState,
    annotations: { labels },
    status: { state, err: refusal && writeRefusal(refusal), timestamp: { seconds: CHANGED_MS / 1000 } },
  });
}

interface Situation {
  /** The oldest comes first. */
  readonly tasks: readonly Task[];
  readonly update?: Update;
  readonly replicas?: number;
  /** The ids of the services that a running deployment has changed. */
  readonly deployed?: readonly string[];
  readonly isNew?: true;
}

function stateOf({ tasks, update, replicas = 1, deployed, isNew }: Situation): ServiceState {
  return {
    service: Service.fromPartial({
      id: "web",
      spec: { mode: { $case: "replicated", value: { replicas } } },
      previousSpec: isNew ? undefined : {},
      updateStatus: update === undefined ? undefined : { state: update },
    }),
    tasks: tasks.map((one, seconds) => Task.fromPartial({ ...one, meta: { createdAt: { seconds } } })).reverse(),
    deployment: deployed && { changes: deployed.map((id) => ({ kind: "service", id, name: id, action: "updated" })) },
    isNodeDown: (nodeId) => nodeId === "down",
  };
}

const SERVING = task(RUNNING, RUNNING, withResult(PASSING));
const STOPPING = task(RUNNING, SHUTDOWN);
const STOPPED = task(SHUTDOWN, SHUTDOWN);
const CRASHED = task(FAILED, SHUTDOWN);
const NEXT = task(READY, READY);
const WRONG = task(RUNNING, RUNNING, { labels: { ...withResult(BROKEN_AT_START).labels, ...madeBy("update") } });
const refused = (refusal: Refusal): Task => task(PENDING, READY, { refusal });
const NO_NODE = refused({ kind: "no-node", objections: [{ kind: "constraints", nodes: 1 }] });
const NO_ROOM = refused({ kind: "no-node", objections: [{ kind: "resources", nodes: 1 }] });
const MOVING = refused({ kind: "hold", hold: { kind: "moving", volume: "data", target: "host2" } });

const CASES: Readonly<Record<string, readonly [Situation, untilMs: number]>> = {
  "a service that serves": [{ tasks: [STOPPED, SERVING], update: Update.COMPLETED }, 0],
  "an update, before its old task stops": [{ tasks: [SERVING], update: Update.UPDATING }, ALWAYS],
  "an update whose task answers 500": [{ tasks: [STOPPED, WRONG], update: Update.UPDATING }, ALWAYS],
  "a rollback": [{ tasks: [CRASHED, NEXT], update: Update.ROLLBACK_STARTED }, ALWAYS],
  "a paused update of a deployment": [{ tasks: [STOPPED, CRASHED], update: Update.PAUSED, deployed: [] }, ALWAYS],
  "a paused update that nothing undoes": [{ tasks: [STOPPED, WRONG], update: Update.PAUSED }, 0],
  "a paused rollback": [{ tasks: [CRASHED, NEXT], update: Update.ROLLBACK_PAUSED }, 0],
  "a crash in a deployment's watch": [{ tasks: [CRASHED, NEXT], update: Update.COMPLETED, deployed: ["web"] }, ALWAYS],
  "a crash while another service is deployed": [{ tasks: [CRASHED, NEXT], deployed: ["db"] }, 0],
  "a first release": [{ tasks: [task(STARTING, RUNNING)], deployed: ["web"], isNew: true }, 0],
  "an update that scales to 0": [{ tasks: [task(RUNNING, REMOVE)], update: Update.UPDATING, replicas: 0 }, 0],
  "an update without a node": [{ tasks: [STOPPED, NO_NODE], update: Update.UPDATING }, 0],
  "an undo that waits for room": [{ tasks: [STOPPING, NO_ROOM], update: Update.ROLLBACK_STARTED }, ALWAYS],
  "an undo that has just got room": [{ tasks: [STOPPED, NO_ROOM], update: Update.ROLLBACK_STARTED }, CHANGED_MS + 2000],
  "a drain, before its old task stops": [{ tasks: [SERVING, task(PENDING, READY)] }, ALWAYS],
  "a drain whose new task starts": [{ tasks: [STOPPED, task(STARTING, RUNNING)] }, ALWAYS],
  "a drain whose new task has yet to pass": [
    { tasks: [STOPPED, task(RUNNING, RUNNING, withResult(BROKEN_AT_START))] },
    CHANGED_MS + REQUEST_HOLD_MS,
  ],
  "a drain of the only node": [{ tasks: [STOPPING, NO_NODE] }, 0],
  "a volume that moves": [{ tasks: [STOPPED, MOVING] }, ALWAYS],
  "an eviction": [{ tasks: [task(RUNNING, SHUTDOWN, { labels: { [EVICTED_LABEL]: "moved" } })] }, ALWAYS],
  "a restart after a crash": [{ tasks: [STOPPED, CRASHED, NEXT] }, 0],
  "a lost node": [{ tasks: [task(RUNNING, RUNNING, { nodeId: "down" }), NEXT] }, 0],
  "a start after a stop": [{ tasks: [task(SHUTDOWN, REMOVE), NEXT] }, 0],
  "a new replica": [{ tasks: [STOPPED, task(READY, READY, { slot: 2 })], replicas: 2 }, 0],
};

for (const [title, [situation, untilMs]] of Object.entries(CASES)) {
  test(`${title} ${untilMs === 0 ? "holds no" : "holds"} requests`, (t) => {
    t.is(betweenTasksUntilMs(stateOf(situation)), untilMs);
  });
}
