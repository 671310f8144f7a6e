/** A changed allow list replaces no task, so a service that has converged says nothing about it. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { InspectorService, type NodeObservation } from "../../api/generated/tswarm/v1/link.js";
import { pause } from "../../async/timeout.js";
import { nodeError } from "../../diagnosis/network/drift-counts.js";
import { changedList } from "../../model/network/allow-list-labels.js";
import type { Connection } from "../../operations/connection.js";
import { nameList } from "../../operations/name-list.js";
import { findService, listNodes, serviceName } from "../../operations/objects.js";
import { CommandError } from "../failure.js";

/** Time for an agent that restarts, or that follows a new leader. */
const RECONNECT_MS = 10_000;
const RETRY_MS = 500;

/**
 * Asks the nodes, each of which applies what it has received before it answers. The leader warns of those that are down.
 * @param before the service before its change
 * @throws CommandError if a node does not answer
 */
export async function confirmLists(connection: Connection, before: Service): Promise<void> {
  const label = changedList(before.spec, (await findService(connection, before.id)).spec);
  if (!label) return;
  const up = (await listNodes(connection)).filter(
    ({ status, description }) => description && status?.state !== NodeState.DOWN,
  );
  const silentNodes = async (): Promise<readonly NodeObservation[]> => {
    const { nodes } = await connection.call(InspectorService.observe, {
      requestId: 0,
      networkId: "",
      serviceId: before.id,
      wantsSummary: true,
    });
    return nodes.filter((node) => nodeError(node) !== "" && up.some(({ id }) => id === node.nodeId));
  };
  const deadlineMs = performance.now() + RECONNECT_MS;
  let silent = await silentNodes();
  while (silent.length > 0 && performance.now() < deadlineMs) {
    await pause(RETRY_MS);
    silent = await silentNodes();
  }
  if (silent.length === 0) return;
  throw new CommandError(
    `the new ${label} is stored, but may not be enforced on ${nameList(silent.map(({ hostname }) => hostname))} yet; ${nodeError(silent[0]!)}; to check the nodes, run "tsctl net inspect ${serviceName(before)}"`,
  );
}
