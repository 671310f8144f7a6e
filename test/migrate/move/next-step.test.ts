import test from "ava";
import { Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import type { MigrationRecord } from "../../../src/migrate/move/move-folder.js";
import { type HostFacts, nextStep } from "../../../src/migrate/move/next-step.js";
import type { Side } from "../../../src/migrate/survey.js";
import { LOAD_BALANCER_LABEL } from "../../../src/model/labels/node-labels.js";

type Role = "worker" | "manager" | "promoted" | "demoted" | "unreachable";

interface Case {
  readonly record?: Partial<MigrationRecord>;
  readonly host?: Partial<HostFacts>;
  /** The side that the managers last heard from; that of the host by default. */
  readonly described?: Side;
  readonly role?: Role;
  readonly standIn?: Role;
  readonly replaying?: string;
  readonly availability?: Availability;
  readonly state?: NodeState;
  readonly task?: readonly [desired: TaskState, actual: TaskState];
}

function nodeOf(
  id: string,
  role: Role,
  side: Side,
  { availability = Availability.ACTIVE, state = NodeState.READY }: Case = {},
): Node {
  const reachability = role === "unreachable" ? Reachability.UNREACHABLE : Reachability.REACHABLE;
  return Node.fromPartial({
    id,
    role: role === "worker" ? NodeRole.WORKER : NodeRole.MANAGER,
    spec: { availability, desiredRole: role === "worker" || role === "demoted" ? NodeRole.WORKER : NodeRole.MANAGER },
    status: { state },
    description: {
      hostname: id,
      engine: { engineVersion: "29.7.2", labels: side === "tswarm" ? { [LOAD_BALANCER_LABEL]: "ipvs" } : {} },
    },
    ...(role !== "worker" && role !== "promoted" && { managerStatus: { reachability } }),
  });
}

/** Returns the step with its action, or with what it waits for. */
function planned(given: Case): string {
  const { role = "worker", standIn, task } = given;
  const record: MigrationRecord = {
    goal: "tswarm",
    nodeId: "own",
    isOnlyHost: false,
    wasManager: true,
    availability: Availability.ACTIVE,
    managers: [],
    rootPem: "",
    dataPathPort: 0,
    running: {},
    ...given.record,
  };
  const host: HostFacts = { side: "docker", manages: false, isConnected: true, containers: 0, ...given.host };
  const next = nextStep(record, host, {
    node: nodeOf("own", role, given.described ?? host.side, given),
    standIn: standIn && nodeOf("other", standIn, "tswarm"),
    replaying: new Set([given.replaying ?? ""]),
    tasks: task ? [Task.fromPartial({ serviceId: "web", desiredState: task[0], status: { state: task[1] } })] : [],
  });
  if (!next) return "done";
  const { step, action, waitsFor } = next;
  if (action?.kind !== "update-node") return `${step}: ${action?.kind ?? `wait for ${waitsFor}`}`;
  const { desiredRole, availability } = action.change;
  return `${step}: ${action.node.id} ${desiredRole === undefined ? Availability[availability!] : NodeRole[desiredRole]}`;
}

const availability = Availability.DRAIN;
const moved = { side: "tswarm" } as const;
const back = { goal: "docker" } as const;

const CASES: Readonly<Record<string, readonly [Case, string]>> = {
  "a manager stays until its stand-in can lead": [
    { role: "manager", standIn: "manager", replaying: "other" },
    "promote-stand-in: wait for other to apply the Raft log",
  ],
  "a stand-in stays until the manager can lead again": [
    { host: moved, role: "manager", standIn: "manager", replaying: "own" },
    "promote: wait for own to apply the Raft log",
  ],
  "a manager is demoted first": [{ role: "manager" }, "demote: own WORKER"],
  "an only manager gets its stand-in": [{ role: "manager", standIn: "worker" }, "promote-stand-in: other MANAGER"],
  "the stand-in has to be a member": [
    { role: "manager", standIn: "promoted" },
    "promote-stand-in: wait for other to join the managers",
  ],
  "the stand-in has to answer": [
    { role: "manager", standIn: "unreachable" },
    "promote-stand-in: wait for other to join the managers",
  ],
  "a demotion has to complete": [{ role: "demoted" }, "demote: wait for the managers to let own go"],
  "the worker's certificate has to be there": [
    { host: { manages: true } },
    "demote: wait for this node's manager to stop",
  ],
  "dockerd completes a promotion before it is demoted": [
    { role: "promoted" },
    "demote: wait for an earlier promotion to complete",
  ],
  "a promotion that tswarmd could not complete is left to dockerd": [
    { record: back, host: moved, role: "promoted" },
    "drain: own DRAIN",
  ],
  "an only host stays a manager": [{ record: { isOnlyHost: true }, role: "manager" }, "drain: own DRAIN"],
  "containers of removed tasks count": [
    { availability, host: { containers: 2 } },
    "drain: wait for 2 containers to stop",
  ],
  "a task that is about to start counts": [
    { availability, task: [TaskState.RUNNING, TaskState.PREPARING] },
    "drain: wait for the managers to move the tasks",
  ],
  "a task that has ended does not": [{ availability, task: [TaskState.SHUTDOWN, TaskState.SHUTDOWN] }, "leave: leave"],
  "the containers of a node that is down are stopped": [
    { availability, state: NodeState.DOWN, host: { containers: 1 } },
    "drain: stop-containers",
  ],
  "a node that is down reports nothing": [
    { availability, state: NodeState.DOWN, task: [TaskState.SHUTDOWN, TaskState.RUNNING] },
    "leave: leave",
  ],
  "the old side's session does not count as ready": [
    { availability, host: moved, described: "docker" },
    "enter: wait for the node to be ready",
  ],
  "tasks wait for gossip": [
    { availability, host: { ...moved, isConnected: false } },
    "enter: wait for the node to learn the addresses of the tasks on other nodes",
  ],
  "the node is activated before it is promoted": [{ availability, host: moved }, "activate: own ACTIVE"],
  "a drained node stays drained": [{ availability, host: moved, record: { availability } }, "promote: own MANAGER"],
  "a paused node takes its tasks back": [
    { availability, host: moved, record: { availability: Availability.PAUSE, running: { db: 1 } } },
    "activate: own ACTIVE",
  ],
  "a worker is done then": [{ host: moved, record: { wasManager: false } }, "done"],
  "the stand-in stays until the node manages": [
    { host: moved, role: "promoted", standIn: "manager" },
    "promote: wait for own to join the managers",
  ],
  "the stand-in is demoted last": [
    { host: moved, role: "manager", standIn: "manager" },
    "demote-stand-in: other WORKER",
  ],
  "a manager is done then": [{ host: moved, role: "manager", standIn: "worker" }, "done"],
  "a reversal lets a demotion complete": [
    { record: back, role: "demoted" },
    "promote: wait for the managers to let own go",
  ],
  "a reversal waits until the old manager has stopped": [
    { record: back, host: { manages: true } },
    "promote: wait for this node's manager to stop",
  ],
  "a reversal lets the stand-in's promotion complete": [
    { record: back, role: "manager", standIn: "promoted" },
    "demote-stand-in: wait for its promotion to complete",
  ],
};

for (const [title, [given, expected]] of Object.entries(CASES)) {
  test(title, (t) => {
    t.is(planned(given), expected);
  });
}
