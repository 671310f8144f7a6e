/** Asks the nodes for the state of their kernels, for `tsctl net inspect`. */
import {
  InspectorService,
  type NodeObservation,
  type ObserveRequest,
  type ObserveResult,
} from "../../api/generated/tswarm/v1/link.js";
import { nodeError } from "../../diagnosis/network/drift-counts.js";
import { withLaterPages } from "../../model/network/observed-pages.js";
import type { Connection } from "../../operations/connection.js";
import { byName } from "../../operations/objects.js";

/**
 * Without a summary it asks page by page, so that the leader never has to encode all items at once.
 * @returns the nodes in the order of their names
 */
export async function observeNodes(
  connection: Pick<Connection, "call">,
  request: ObserveRequest,
): Promise<readonly NodeObservation[]> {
  const ask = async (fields: Partial<ObserveRequest>): Promise<readonly NodeObservation[]> =>
    (await connection.call(InspectorService.observe, { ...request, ...fields })).nodes;
  const complete = async (node: NodeObservation): Promise<NodeObservation> => {
    const { nodeId, result: first } = node;
    if (first?.nextSandboxId === undefined) return node;
    const result = await withLaterPages(first, async (fromSandboxId): Promise<ObserveResult> => {
      const later = (await ask({ nodeId, fromSandboxId })).find((one) => one.nodeId === nodeId);
      const error = later ? nodeError(later) : "the node was removed";
      return later?.result ?? { ...first, error, items: [], nextSandboxId: undefined };
    });
    return { ...node, error: result.error, result };
  };
  const nodes = await Promise.all((await ask(request.wantsSummary ? {} : { fromSandboxId: "" })).map(complete));
  return nodes.sort((a, b) => byName(a.hostname, b.hostname) || byName(a.nodeId, b.nodeId));
}
