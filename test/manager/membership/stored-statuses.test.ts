/** A status that is still stored when one of Docker's managers begins to lead stays for ever. */
import test from "ava";
import { NodeDescription, NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { writeStatuses } from "../../../src/manager/membership/manager-status-reconciler.js";
import { newNode } from "../../../src/manager/new-node.js";
import type { Raft } from "../../../src/raft/node/raft.js";
import { newReplica } from "../../store/replicas.js";

const SELF = "self".padEnd(25, "0");
const OTHER = "other".padEnd(25, "0");
const MEMBER = { raftId: "1", nodeId: SELF, address: "10.0.0.1:2377", isLeader: true, isSelf: true };
const ALONE = { id: "1", members: () => [MEMBER], peers: () => [], status: () => ({ members: [MEMBER] }) };
const DOCKER = NodeDescription.fromPartial({ engine: { engineVersion: "29.7.2" } });

test("no status is stored from the promotion of Docker's node until it is demoted, also before it joins", async (t) => {
  const { store, log } = newReplica();
  const settled = async (writing: Promise<void>) => {
    await log.settle();
    await writing;
  };
  await settled(
    store.update((tx) => {
      tx.create("node", newNode(SELF, NodeRole.MANAGER, undefined));
      tx.create("node", { ...newNode(OTHER, NodeRole.WORKER, undefined), description: DOCKER });
    }),
  );
  const isStoredAfter = async (desiredRole: NodeRole) => {
    await settled(
      store.update((tx) => {
        const node = tx.get("node", OTHER)!;
        tx.update("node", { ...node, spec: { ...node.spec!, desiredRole } });
      }),
    );
    await settled(writeStatuses(store, ALONE as unknown as Raft<unknown>));
    return store.view((read) => read.get("node", SELF)?.managerStatus?.leader === true);
  };
  t.true(await isStoredAfter(NodeRole.WORKER));
  t.false(await isStoredAfter(NodeRole.MANAGER));
  t.true(await isStoredAfter(NodeRole.WORKER));
});
