import test from "ava";
import { onRemovedFromRaft, onRole } from "../../src/daemon/node/role.js";
import type { Membership } from "../../src/daemon/state/membership.js";

const MANAGER: Membership = {
  nodeId: "me",
  role: "manager",
  isExpelled: false,
  joinAddresses: ["m1:2377"],
  managers: [],
  settings: {},
};
const WORKER: Membership = { ...MANAGER, role: "worker" };

const table: readonly (readonly [string, Membership, Membership["role"], "promote" | "demote" | "none", Membership])[] =
  [
    ["a manager stays one", MANAGER, "manager", "none", MANAGER],
    ["a manager is demoted", MANAGER, "worker", "demote", WORKER],
    ["a worker stays one", WORKER, "worker", "none", WORKER],
    ["a worker is promoted", WORKER, "manager", "promote", MANAGER],
  ];

for (const [title, before, role, step, after] of table) {
  test(title, (t) => t.deepEqual(onRole(before, role), [step, after]));
}

test("a removed manager is not promoted again until the cluster has reported it as a worker", (t) => {
  const expelled = onRemovedFromRaft(MANAGER);
  t.like(expelled, { role: "worker", isExpelled: true });
  t.deepEqual(onRole(expelled, "manager"), ["none", expelled]);
  t.deepEqual(onRole(expelled, "manager", true), ["promote", MANAGER]);
  const [step, worker] = onRole(expelled, "worker");
  t.is(step, "none");
  t.is(onRole(worker, "manager")[0], "promote");
});

test("the removal of its manager does not change a node that is already a worker", (t) => {
  t.is(onRemovedFromRaft(WORKER), WORKER);
  t.is(onRole(onRemovedFromRaft(WORKER), "manager")[0], "promote");
});
