import test, { type ExecutionContext } from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { RoleFollower } from "../../src/daemon/node/role-follower.js";
import { SavedMembership } from "../../src/daemon/node/saved-membership.js";
import { newMembership } from "../../src/daemon/state/membership.js";
import { temporaryDirectory } from "../temporary-directory.js";

function nodeOf(t: ExecutionContext, role: "manager" | "worker") {
  const membership = new SavedMembership(temporaryDirectory(t), newMembership("me", role, {}));
  const manager = { promote: () => {}, stop: async () => {}, dropState: () => {} };
  return { membership, follower: new RoleFollower({ membership, manager, serialize: () => {}, log: () => {} }) };
}

/** What a manager's node learns: the role that is wanted for it, the end of its session, or its manager's removal. */
type Event = "manager" | "worker" | "disconnected" | "removed";

const CASES: readonly (readonly [title: string, events: readonly Event[], role: "manager" | "worker"])[] = [
  ["a demoted manager stays a worker", ["manager", "worker", "removed"], "worker"],
  ["a removed manager without a session waits for one", ["manager", "disconnected", "removed"], "worker"],
  ["a promotion after the removal counts", ["manager", "worker", "removed", "manager"], "manager"],
  ["a promotion before the removal counts", ["manager", "worker", "manager", "removed"], "manager"],
  ["a promotion counts when the demotion was missed", ["manager", "disconnected", "removed", "manager"], "manager"],
  ["a promotion counts when the node was down for both", ["manager", "removed"], "manager"],
];

for (const [title, events, role] of CASES) {
  test(title, (t) => {
    const { membership, follower } = nodeOf(t, "manager");
    for (const event of events) {
      if (event === "disconnected") follower.onSessionEnded();
      else if (event === "removed") follower.onRemoved();
      else {
        const desiredRole = event === "manager" ? NodeRole.MANAGER : NodeRole.WORKER;
        follower.onNode(Node.fromPartial({ role: NodeRole.MANAGER, spec: { desiredRole } }));
      }
    }
    t.is(membership.current.role, role);
  });
}

test("a worker is promoted by a cluster whose versions have fallen in a restore", (t) => {
  const { membership, follower } = nodeOf(t, "worker");
  const tell = (role: NodeRole, index: number) =>
    follower.onNode(Node.fromPartial({ role, spec: { desiredRole: role }, meta: { version: { index } } }));
  tell(NodeRole.WORKER, 900);
  follower.onSessionEnded();
  tell(NodeRole.MANAGER, 40);
  t.is(membership.current.role, "manager");
});
