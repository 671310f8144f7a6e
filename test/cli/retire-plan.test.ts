/** Tests when a node may be retired, and how it leaves a context. */
import test from "ava";
import { Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
  TaskState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { DrainPlan } from "../../src/api/generated/tswarm/v1/drains.js";
import { withoutNode } from "../../src/cli/context/forget-node.js";
import { type RetirementFacts, retirementRefusal } from "../../src/cli/node/retire-plan.js";

/** @param text a name, and any of "manager", "down" and "drained" */
function node(text: string): Node {
  const [id = "", ...words] = text.split(" ");
  const isManager = words.includes("manager");
  const isDown = words.includes("down");
  return Node.fromPartial({
    id,
    description: { hostname: id },
    spec: {
      desiredRole: isManager ? NodeRole.MANAGER : NodeRole.WORKER,
      availability: words.includes("drained") ? Availability.DRAIN : Availability.ACTIVE,
    },
    status: { state: isDown ? NodeState.DOWN : NodeState.READY },
    managerStatus: isManager ? { reachability: isDown ? Reachability.UNREACHABLE : Reachability.REACHABLE } : undefined,
  });
}

function running(mode: "replicated" | "global", ...constraints: string[]): Partial<RetirementFacts> {
  const spec = { annotations: { name: "db" }, mode: { $case: mode, value: {} }, task: { placement: { constraints } } };
  return {
    services: [Service.fromPartial({ id: "db", spec })],
    tasks: [Task.fromPartial({ serviceId: "db", status: { state: TaskState.RUNNING } })],
  };
}

/** The first node is the one to retire. */
const CASES: readonly (readonly [nodes: string, more: Partial<RetirementFacts>, refusal: RegExp | undefined])[] = [
  ["a, b manager", running("replicated"), undefined],
  ["a manager, b manager", {}, undefined],
  ["a manager", {}, /only node/],
  ["a manager, b", {}, /only manager; to make another node a manager first, run "tsctl node promote/],
  ["a manager, b manager, c manager down", {}, /no majority without a; first bring back or remove c$/],
  ["a manager, b manager, c manager, d manager down", {}, undefined],
  ["a manager, b manager", { isOnlyWayIn: true }, /only through a/],
  ["a down, b manager", {}, /lost for good, run "tsctl node rm --force a"$/],
  ["a manager down drained, b manager, c manager", {}, /"tsctl node demote a" and "tsctl node rm --force a"$/],
  ["a down drained, b manager", {}, undefined],
  ["a down drained, b manager", { volumes: ["data"] }, /its volumes cannot be moved/],
  ["a, b manager drained", running("replicated"), /no other active node can run service db/],
  ["a, b manager", running("replicated", "node.hostname==a"), /no other active node can run service db/],
  ["a, b manager", running("global", "node.hostname==a"), undefined],
  ["a, b manager", { plan: DrainPlan.fromPartial({ moves: [{ volumes: ["x"], toNodeName: "b" }] }) }, undefined],
  [
    "a, b manager",
    {
      plan: DrainPlan.fromPartial({
        moves: ["x", "y"].map((name) => ({ volumes: [name], refusal: "no", refusalKind: "sibling-node" })),
      }),
    },
    /add a node, or run "tsctl volume move x --to NODE"; volume y cannot leave the node either$/,
  ],
];

for (const [at, [text, more, refusal]] of CASES.entries()) {
  test(`case ${at}: the first of "${text}" is ${refusal ? "refused" : "retired"}`, (t) => {
    const nodes = text.split(", ").map(node);
    const facts = { node: nodes[0]!, nodes, services: [], tasks: [], volumes: [], isOnlyWayIn: false, ...more };
    if (refusal) t.regex(retirementRefusal(facts) ?? "", refusal);
    else t.is(retirementRefusal(facts), undefined);
  });
}

test("a context keeps its last address, and one that a newer node has", (t) => {
  t.like(withoutNode({ socket: "ssh://a", nodes: { old: "ssh://a" } }, "old"), { socket: "ssh://a" });
  const reused = { socket: "ssh://a", fallbacks: ["ssh://b"], nodes: { old: "ssh://b", new: "ssh://b" } };
  t.deepEqual(withoutNode(reused, "old"), { ...reused, nodes: { new: "ssh://b" } });
});

test("the refusal to retire a manager that a recovery has dropped does not say to start it", (t) => {
  const nodes = [{ ...node("a manager down"), managerStatus: undefined }, node("b manager")];
  const facts = { node: nodes[0]!, nodes, services: [], tasks: [], volumes: [], isOnlyWayIn: false };
  t.regex(retirementRefusal(facts) ?? "", /cluster; before you start the host, run "tsctl why a"; if the host is lost/);
});
