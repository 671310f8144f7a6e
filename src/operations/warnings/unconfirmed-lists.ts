/** Finds the nodes that may lack a changed allow list. It replaces no task, so convergence says nothing about it. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { InspectorService } from "../../api/generated/tswarm/v1/link.js";
import { changedList } from "../../model/network/allow-list-labels.js";
import type { Connection } from "../connection.js";
import { ClientError, unlessFailed } from "../failure.js";
import { nodeList } from "../name-list.js";
import { nodeError } from "../nodes/observation-error.js";
import { listNodes, serviceName } from "../objects.js";

export interface ListWrite {
  /** Absent for a new service, whose ports no node has opened before. */
  readonly before?: Service | undefined;
  readonly spec?: ServiceSpec | undefined;
}

/** Leaves out the nodes that are down, of which the leader warns before a write. @throws RpcError */
export async function nodesToAsk(connection: Connection): Promise<readonly Node[]> {
  return (await listNodes(connection)).filter(
    ({ status, description }) => description && status?.state !== NodeState.DOWN,
  );
}

/**
 * Asks the nodes, each of which applies what it has received before it answers.
 * @param asked the nodes whose silence counts; undefined for all
 * @returns a message if one of them does not answer
 * @throws RpcError
 */
export async function unconfirmedList(
  connection: Connection,
  service: Service,
  label: string,
  asked: readonly Node[] | undefined,
): Promise<string | undefined> {
  const request = { requestId: 0, networkId: "", serviceId: service.id, wantsSummary: true };
  const { nodes } = await connection.call(InspectorService.observe, request);
  const silent = nodes.filter(
    (node) => nodeError(node) !== "" && (asked?.some(({ id }) => id === node.nodeId) ?? true),
  );
  return silent[0] && textOf(service, label, nodeList(silent.map(({ hostname }) => hostname)), nodeError(silent[0]));
}

/**
 * Notes the nodes before services are written, since one may be declared down before a deployment has ended.
 * @returns the function that gives the warnings after the writes. It never fails a change that has been made
 */
export async function watchLists(
  connection: Connection,
  writes: readonly ListWrite[],
): Promise<() => Promise<readonly string[]>> {
  const changed = writes.flatMap(({ before, spec }) => {
    const label = before && changedList(before.spec, spec);
    return label ? { before, label } : [];
  });
  const asked = changed.length > 0 ? await unlessFailed(nodesToAsk(connection)) : [];
  const warningOf = ({ before, label }: (typeof changed)[number]): Promise<string | undefined> =>
    unconfirmedList(connection, before, label, asked).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error;
      return textOf(before, label, "all nodes", `the nodes could not be asked: ${error.message}`);
    });
  return async () => (await Promise.all(changed.map(warningOf))).flatMap((text) => text ?? []);
}

function textOf(service: Service, label: string, nodes: string, reason: string): string {
  const name = serviceName(service);
  return `the new ${label} of ${name} is stored, but may not be enforced on ${nodes} yet; ${reason}; to check the nodes, run "tsctl net inspect ${name}"`;
}
