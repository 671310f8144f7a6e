/** Puts a cluster in memory into the states of an upgrade. */
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { levelOf, writeLevelRecord } from "../../../src/manager/cluster-level.js";
import { FIRST_LEVEL, PREVIOUS_RELEASE } from "../../../src/model/nodes/levels.js";
import { engineOfRelease } from "../../agent-labels.js";
import { admit, agentIdentity } from "../admitted-nodes.js";
import { FakeAgent } from "../fake-agent.js";
import { nodeId, type TestCluster } from "../test-cluster.js";

export function levelIn({ manager }: TestCluster): number {
  return manager.store.view(levelOf);
}

/** A new cluster begins at the level of this build. */
export function lowerLevel({ manager }: TestCluster): Promise<void> {
  return manager.store.update((tx) => writeLevelRecord(tx, { level: FIRST_LEVEL, release: PREVIOUS_RELEASE }));
}

/** Connects the agent of the worker "host2", in place of its earlier one. */
export async function startWorker(cluster: TestCluster, release: "own" | "previous" | "older"): Promise<FakeAgent> {
  const { store, remotePort } = cluster.manager;
  const id = nodeId(2);
  if (!store.view((read) => read.get("node", id))) await admit(store, id, NodeRole.WORKER);
  cluster.agents.splice(1)[0]?.stop();
  const agent = new FakeAgent(`127.0.0.1:${remotePort}`, id, "host2", agentIdentity(store, id).channelCredentials());
  const plugins = [{ type: "Runtime", name: "process" }];
  agent.more = { engine: { ...engineOfRelease(release), plugins } };
  cluster.agents.push(agent);
  await agent.start();
  return agent;
}
