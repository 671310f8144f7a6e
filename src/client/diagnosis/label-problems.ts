/** Finds the labels of tswarm that have no effect, because they are unknown or misplaced. This module is pure. */

import type { Network, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { labelFaults, labelsAt, labelsOfService, type PlacedLabel } from "../../model/labels/label-faults.js";
import type { ClusterSnapshot } from "../cluster-snapshot.js";
import type { ServiceCase } from "./facts.js";
import type { Problem, Subject } from "./problem.js";
import { MAX_ALIKE, networkSubject, nodeSubject, serviceSubject, tsctl } from "./wording.js";

/** The command only shows the labels: one that corrects them would need their values, which may be private. */
function labelProblems(subject: Subject, labels: readonly PlacedLabel[]): readonly Problem[] {
  const causes = [...new Set(labelFaults(labels).map(({ text }) => text))];
  return causes.slice(0, MAX_ALIKE).map((cause, at) => ({
    kind: "ignored-label",
    key: `labels/${subject.id}/${at}`,
    severity: "warning",
    subject,
    summary: "one of its labels is ignored",
    cause,
    command: tsctl(`${subject.kind} inspect`, subject.name),
    sinceMs: undefined,
  }));
}

export function serviceLabelProblems({ service }: ServiceCase): readonly Problem[] {
  return labelProblems(serviceSubject(service), labelsOfService(service.spec));
}

/** Looks at the labels of nodes and networks. */
export function objectLabelProblems({ nodes, networks }: ClusterSnapshot): readonly Problem[] {
  const ofNetwork = (network: Network) =>
    labelProblems(networkSubject(network), labelsAt("network", network.spec?.annotations?.labels));
  const ofNode = (node: Node) => labelProblems(nodeSubject(node), labelsAt("node", node.spec?.annotations?.labels));
  return [...[...networks.values()].flatMap(ofNetwork), ...[...nodes.values()].flatMap(ofNode)];
}
