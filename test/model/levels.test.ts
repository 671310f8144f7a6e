/** Tests the rule for versions with tables. */
import test from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { packageVersion } from "../../src/host/installation.js";
import { isBelowLevel, isTooOld, levelObstacles, OWN_LEVEL, releaseOfLevel } from "../../src/model/nodes/levels.js";
import { engineOfRelease } from "../agent-labels.js";

const DOCKER = { engineVersion: "28.5.2" };

for (const [what, engine, expected] of [
  ["this build", engineOfRelease("own"), { isTooOld: false, belowFirst: false, belowOwn: false }],
  ["the previous release", engineOfRelease("previous"), { isTooOld: false, belowFirst: false, belowOwn: true }],
  ["an older release", engineOfRelease("older"), { isTooOld: true, belowFirst: true, belowOwn: true }],
  ["Docker", DOCKER, { isTooOld: false, belowFirst: false, belowOwn: false }],
  ["an unknown program", undefined, { isTooOld: false, belowFirst: false, belowOwn: false }],
] as const) {
  test(`the levels that a node with ${what} supports`, (t) => {
    const { description } = Node.fromPartial({ description: { engine } });
    const belowFirst = isBelowLevel(description, 1);
    const belowOwn = isBelowLevel(description, OWN_LEVEL);
    t.deepEqual({ isTooOld: isTooOld(description), belowFirst, belowOwn }, expected);
  });
}

const { MANAGER, WORKER } = NodeRole;
const PREVIOUS = engineOfRelease("previous");

for (const [what, role, desiredRole, state, engine, expected] of [
  ["an upgraded manager", MANAGER, MANAGER, NodeState.READY, engineOfRelease("own"), "none"],
  ["an earlier manager", MANAGER, MANAGER, NodeState.READY, PREVIOUS, "outdated"],
  ["an earlier manager that is down", MANAGER, MANAGER, NodeState.DOWN, PREVIOUS, "outdated"],
  ["an earlier worker that is down and being promoted", WORKER, MANAGER, NodeState.DOWN, PREVIOUS, "outdated"],
  ["an earlier worker", WORKER, WORKER, NodeState.READY, PREVIOUS, "outdated"],
  ["an earlier worker that looks for the leader", WORKER, WORKER, NodeState.UNKNOWN, PREVIOUS, "outdated"],
  ["an earlier worker that is down", WORKER, WORKER, NodeState.DOWN, PREVIOUS, "none"],
  ["a worker of Docker's", WORKER, WORKER, NodeState.READY, DOCKER, "none"],
  ["a manager of Docker's that is down", MANAGER, MANAGER, NodeState.DOWN, DOCKER, "dockerManagers"],
] as const) {
  test(`the obstacle that ${what} is to a higher level: ${expected}`, (t) => {
    const node = Node.fromPartial({ role, spec: { desiredRole }, status: { state }, description: { engine } });
    const found = Object.entries(levelObstacles([node], OWN_LEVEL)).filter(([, nodes]) => nodes.length > 0);
    t.is(found.map(([kind]) => kind).join() || "none", expected);
  });
}

test("a release that adds no level must not claim one of a later release", (t) => {
  t.true(releaseOfLevel(OWN_LEVEL).localeCompare(packageVersion(), "en", { numeric: true }) <= 0);
});
