/** Names the evidence that the nodes have not given. It shows neither that something works nor that it fails. The module is pure. */
import type { NodeObservation } from "../../../api/generated/tswarm/v1/link.js";
import type { Missing } from "../../../diagnosis/missing-evidence.js";
import { nodeError } from "../../../diagnosis/network/drift-counts.js";
import { isTswarmAgent } from "../../../model/labels/node-labels.js";
import { byName, nodeName } from "../../../operations/objects.js";
import type { NodeReports } from "../../../operations/snapshot/node-reports.js";
import { type CompletedProbe, isUnsent } from "./diagnose.js";
import type { ClusterFacts } from "./plan.js";

export interface MissingEvidence {
  readonly nodes: readonly string[];
  readonly what: "probes" | "routes" | "firewall and kernel state";
  readonly reason: string;
}

/** What explains the probes that have failed. */
interface Causes {
  readonly reports: NodeReports;
  readonly kernels: { readonly nodes: readonly NodeObservation[] } | Missing;
}

/** Names the first gap of each node. @param causes undefined if no probe has failed */
export function missingEvidence(
  { nodes }: Pick<ClusterFacts, "nodes">,
  checked: readonly CompletedProbe[],
  causes: Causes | undefined,
): readonly MissingEvidence[] {
  const unsent = Map.groupBy(checked.filter(isUnsent), ({ nodeId }) => nodeId);
  const gapOf = (id: string): Omit<MissingEvidence, "nodes"> | undefined => {
    const [probe] = unsent.get(id) ?? [];
    if (probe) return { what: "probes", reason: probe.result.found };
    if (!causes) return undefined;
    const { reports, kernels } = causes;
    const reply = reports.get(id);
    if (reply && "problem" in reply) return { what: "routes", reason: reply.problem };
    const [reason] =
      "missing" in kernels ? [kernels.missing] : kernels.nodes.filter(({ nodeId }) => nodeId === id).map(nodeError);
    return reason ? { what: "firewall and kernel state", reason } : undefined;
  };
  const gaps = nodes.flatMap((node) => {
    const gap = isTswarmAgent(node.description) && gapOf(node.id);
    return gap ? { ...gap, node: nodeName(node) } : [];
  });
  return [...Map.groupBy(gaps, ({ what, reason }) => `${what} ${reason}`).values()].map((alike) => {
    const { what, reason } = alike[0]!;
    return { nodes: alike.map(({ node }) => node).sort(byName), what, reason };
  });
}
