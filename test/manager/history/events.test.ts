import test from "ava";
import { Cluster, Network, Node, Secret, type Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ClusterSpec, NodeSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  EncryptionKey,
  NodeDescription,
  NodeStatus_State as NodeState,
  RootCA,
  TaskState,
  TaskStatus,
  UpdateStatus_UpdateState as UpdateState,
  UpdateStatus,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { VolumeMove_Phase as Phase, VolumeMove } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { rolledBack, updated } from "../../../src/manager/control/service-revision.js";
import { driftRepair } from "../../../src/manager/events/node-events.js";
import { recordEvent } from "../../../src/manager/events/record-event.js";
import { MOVES, newPin, PINS, pinnedTo } from "../../../src/manager/features/storage/volumes/records.js";
import { evict } from "../../../src/manager/task-rules/eviction.js";
import { MAX_TRANSACTION_BYTES } from "../../../src/store/change.js";
import type { Transaction } from "../../../src/store/transaction.js";
import { ALICE, change, RecordedStore, TASK_ID, webSpec, webTask } from "./recorded-store.js";

type Step = (tx: Transaction) => void;

const nodeIs =
  (state: NodeState, message = ""): Step =>
  (tx) =>
    change(tx, "node", "n1", { status: { state, message, addr: "" } });
const drain: Step = (tx) => change(tx, "node", "n1", { spec: NodeSpec.fromPartial({ availability: 2 }) });
const taskIs =
  (state: TaskState, err = "", message = ""): Step =>
  (tx) =>
    change(tx, "task", TASK_ID, { status: TaskStatus.fromPartial({ state, err, message }) });
const stop: Step = (tx) => change(tx, "task", TASK_ID, { desiredState: TaskState.SHUTDOWN });
const refill: Step = (tx) => tx.create("task", webTask("next"));
const both =
  (...steps: readonly Step[]): Step =>
  (tx) => {
    for (const step of steps) step(tx);
  };
const newImage: Step = (tx) =>
  change(tx, "service", "s1", (service) => updated(service, webSpec({ image: "web:2", env: ["PASSWORD=marlin7"] })));
const updateIs =
  (state: UpdateState, message: string, more: Partial<Service> = {}): Step =>
  (tx) =>
    change(tx, "service", "s1", { updateStatus: UpdateStatus.fromPartial({ state, message }), ...more });
const rootCa = (more: object = {}) =>
  RootCA.fromPartial({ caCertHash: "h", joinTokens: { worker: "swordfish", manager: "m" }, ...more });
const cluster: Step = (tx) => {
  const networkBootstrapKeys = [EncryptionKey.fromPartial({ key: Buffer.from("a") })];
  tx.create("cluster", Cluster.fromPartial({ id: "c", spec: {}, rootCa: rootCa(), networkBootstrapKeys }));
};
const clusterHas =
  (fields: Partial<Cluster>): Step =>
  (tx) =>
    change(tx, "cluster", "c", fields);
const clusterLabels = (labels: Record<string, string>) =>
  clusterHas({ spec: ClusterSpec.fromPartial({ annotations: { labels } }) });
const CLIENT = { "tswarm.client.ci": "id full 2030-01-01T00:00:00Z" };
const moveIs =
  (phase: Phase): Step =>
  (tx) => {
    const names = { fromNodeName: "h1", toNodeName: "h2", volumes: [{ name: "data" }] };
    MOVES.put(tx, VolumeMove.fromPartial({ id: "m", phase, error: "no space", ...names }));
  };
const pin: Step = (tx) => PINS.put(tx, pinnedTo(newPin("data"), tx, "n1"));
const FAILURE = `due to failure or early termination of task ${TASK_ID}`;
const BROKEN = "h1 cannot be reached from h2 by UDP 4789";

/** The last step's events, with "!" for a warning. A title that begins with "alice" has that step made by her. */
const CASES: readonly (readonly [title: string, steps: readonly Step[], ...events: string[]])[] = [
  ["a node goes down", [nodeIs(NodeState.DOWN, "heartbeat failure")], "!update: node h1 is down: heartbeat failure"],
  ["a node returns", [nodeIs(NodeState.DOWN), nodeIs(NodeState.READY)], "update: node h1 is ready again"],
  ["a node connects again", [nodeIs(NodeState.READY)]],
  [
    "a path breaks",
    [nodeIs(NodeState.READY, BROKEN)],
    `!update: node h1 has an overlay network problem: ${BROKEN} (check the firewalls between these nodes)`,
  ],
  [
    "a path is back",
    [nodeIs(NodeState.READY, BROKEN), nodeIs(NodeState.READY)],
    "update: node h1 no longer has an overlay network problem",
  ],
  ["alice drains a node", [drain], "update: node h1 updated: availability active → drain"],
  ["alice removes a node", [(tx) => tx.remove("node", "n1")], "remove: node h1 removed"],
  ["alice updates a service", [newImage], "update: service web updated: image web:1 → web:2, env PASSWORD"],
  [
    "alice rolls back",
    [newImage, (tx) => change(tx, "service", "s1", (one) => rolledBack(one, one.previousSpec!, 0))],
    "update: service web rolled back: image web:2 → web:1, env PASSWORD",
  ],
  ["alice removes a service", [(tx) => tx.remove("service", "s1")], "remove: service web removed"],
  ["an update starts", [updateIs(UpdateState.UPDATING, "update in progress")], "update: service web: update started"],
  [
    "the pre-start steps of an update have passed",
    [updateIs(UpdateState.UPDATING, ""), (tx) => change(tx, "service", "s1", { updateStatus: undefined })],
  ],
  [
    "an update is paused",
    [taskIs(TaskState.FAILED, "exit 1"), updateIs(UpdateState.PAUSED, `update paused ${FAILURE}`)],
    '!update: the update of service "web" was paused; task web.1 on h1 failed: exit 1',
  ],
  [
    "an update is rolled back",
    [newImage, updateIs(UpdateState.ROLLBACK_STARTED, "update rolled back after marlin7", { spec: webSpec() })],
    "!update: service web: update rolled back after (hidden)",
  ],
  [
    "a task fails and quotes its environment",
    [taskIs(TaskState.FAILED, "wrong password swordfish")],
    "!failed: task web.1 on h1 failed: wrong password (hidden)",
  ],
  [
    "a failed task is replaced",
    [taskIs(TaskState.FAILED, "exit 1"), both(stop, refill)],
    "replace: task web.1 on h1 is replaced: it failed (exit 1)",
  ],
  [
    "a failed task is given up",
    [taskIs(TaskState.FAILED), both(taskIs(TaskState.FAILED, "", "not restarted: no attempts left"), stop)],
    "!abandon: task web.1 on h1 is not restarted: no attempts left",
  ],
  ["a task's node is down", [nodeIs(NodeState.DOWN), stop], "replace: task web.1 on h1 is replaced: its node is down"],
  ["a task's node is drained", [drain, stop], "replace: task web.1 on h1 is replaced: its node is drained"],
  [
    "a task is evicted",
    [(tx) => evict(tx, tx.get("task", TASK_ID)!, "no engine")],
    "replace: task web.1 on h1 is replaced: no engine",
  ],
  [
    "a task is outdated",
    [newImage, updateIs(UpdateState.UPDATING, ""), stop],
    "replace: task web.1 on h1 is replaced: the service is being updated",
  ],
  ["a task is created, and an old one cleaned up", [both(refill, (tx) => tx.remove("task", TASK_ID))]],
  [
    "alice creates a secret and a network",
    [
      (tx) => {
        const spec = { annotations: { name: "a" }, data: Buffer.from("swordfish") };
        tx.create("secret", Secret.fromPartial({ id: "a", spec }));
        tx.create("network", Network.fromPartial({ id: "a", spec }));
      },
    ],
    "create: secret a created",
    "create: network a created",
  ],
  [
    "alice rotates a token",
    [cluster, clusterHas({ rootCa: rootCa({ joinTokens: { worker: "marlin7", manager: "m" } }) })],
    "update: worker join token rotated",
  ],
  [
    "network keys are rotated",
    [cluster, clusterHas({ networkBootstrapKeys: [EncryptionKey.fromPartial({ key: Buffer.from("b") })] })],
    "update: network keys rotated",
  ],
  [
    "alice rotates the root",
    [cluster, clusterHas({ rootCa: rootCa({ rootRotation: { caCert: Buffer.from("c") } }) })],
    "update: root CA rotation started",
  ],
  ["alice issues a certificate", [cluster, clusterLabels(CLIENT)], "update: client certificate ci was issued"],
  [
    "alice revokes a certificate and creates a token",
    [cluster, clusterLabels(CLIENT), clusterLabels({ "tswarm.dashboard-token.ops": "swordfish viewer 2030" })],
    "update: dashboard token ops was issued; client certificate ci was revoked",
  ],
  [
    "alice changes a setting",
    [cluster, clusterHas({ spec: ClusterSpec.fromPartial({ orchestration: { taskHistoryRetentionLimit: 3 } }) })],
    "update: cluster updated: task-history-limit",
  ],
  ["a volume is pinned", [pin], "pin: volume data pinned to h1"],
  ["alice moves a volume", [both(pin, moveIs(Phase.CHECKING))], "move: volume data is moving from h1 to h2"],
  ["a move goes on", [moveIs(Phase.CHECKING), moveIs(Phase.COPYING)]],
  ["a move fails", [moveIs(Phase.COPYING), moveIs(Phase.FAILED)], "!move: volume data was not moved to h2: no space"],
];

for (const [title, steps, ...expected] of CASES) {
  test(`events: ${title}`, async (t) => {
    const world = await RecordedStore.start(t);
    const author = title.startsWith("alice") ? ALICE : undefined;
    for (const step of steps.slice(0, -1)) await world.write(step);
    const events = await world.write(steps.at(-1)!, author);
    t.deepEqual(
      events.map(({ action, message, warning }) => `${warning ? "!" : ""}${action}: ${message}`),
      expected,
    );
    for (const event of events) t.is(event.author, author);
    t.notRegex(JSON.stringify(world.events), /swordfish|marlin7/);
  });
}

test("an event has Docker's attributes, and the time of its object", async (t) => {
  const world = await RecordedStore.start(t);
  const [event] = await world.write((tx) => change(tx, "service", "s1", (one) => updated(one, webSpec({}, 3))), ALICE);
  t.like(event, { type: "service", id: "s1", serviceId: "s1" });
  t.deepEqual(event?.attributes, { name: "web", "replicas.new": "3", "replicas.old": "1" });
  t.deepEqual(event?.changes, [{ field: "replicas", before: "1", after: "3", hidden: false }]);
  t.deepEqual(event?.time, world.store.view((read) => read.get("service", "s1"))?.meta?.updatedAt);
});

test("many like events of one transaction are folded", async (t) => {
  const world = await RecordedStore.start(t);
  const ids = Array.from({ length: 100 }, (_, at) => `task${at}`);
  await world.write(
    both(
      ...ids.map(
        (id, at): Step =>
          (tx) =>
            tx.create("task", webTask(id, at + 2)),
      ),
    ),
  );
  const status = (at: number) => TaskStatus.fromPartial({ state: at < 2 ? TaskState.FAILED : TaskState.SHUTDOWN });
  const events = await world.write(
    both(
      ...ids.map(
        (id, at): Step =>
          (tx) =>
            change(tx, "task", id, { status: status(at) }),
      ),
    ),
  );
  t.deepEqual(
    events.map(({ action, count }) => `${action} ${count}`),
    ["failed 0", "failed 0", "shutdown 98"],
  );
});

test("a change that fits into an entry only without its event is made all the same", async (t) => {
  const world = await RecordedStore.start(t);
  const spec = { annotations: { name: "large" }, data: Buffer.alloc(MAX_TRANSACTION_BYTES - 100) };
  t.deepEqual(await world.write((tx) => tx.create("secret", Secret.fromPartial({ id: "a", spec }))), []);
  t.truthy(world.store.view((read) => read.get("secret", "a")));
});

test("an event is recorded that changes no object", async (t) => {
  const world = await RecordedStore.start(t);
  await recordEvent(
    world.store,
    (read) => driftRepair("n1", "2 links", read),
    (line) => t.fail(line),
  );
  t.like(world.events, [
    {
      action: "repair",
      nodeId: "n1",
      message: "node h1 restored network settings that were missing or changed (2 links)",
      warning: true,
    },
  ]);
});

test("the first events of a node get its name once that is known", async (t) => {
  const world = await RecordedStore.start(t);
  await world.write((tx) => tx.create("node", Node.fromPartial({ id: "n2" })));
  await world.write((tx) => change(tx, "node", "n2", { description: NodeDescription.fromPartial({ hostname: "h2" }) }));
  t.like(world.events, [{ message: "node h2 joins as a worker", attributes: { name: "h2" } }]);
});
