/**
 * Finds the labels of tswarm that have no effect, because they are unknown or misplaced, or that are misread. This
 * module is pure.
 */

import type { Network, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type LabelFault,
  labelFaults,
  labelsAt,
  labelsOfService,
  type PlacedLabel,
} from "../../model/labels/label-faults.js";
import { netmaskMistake } from "../../model/network/netmasks.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { ServiceCase } from "../facts.js";
import type { Problem, Subject } from "../problem.js";
import { CLUSTER, networkSubject, nodeSubject, serviceSubject, tsctl } from "../wording.js";

/** The limit on the labels of one object that are named. */
const MAX_LABELS = 20;
const HAS_NETMASK = "a list of addresses has a netmask in place of a prefix length such as /24";

/** Labels that restrict access come first. The command only shows the labels: one that corrects them would need their values, which may be private. */
function labelProblems(subject: Subject, labels: readonly PlacedLabel[]): readonly Problem[] {
  const faults = [...new Map(labelFaults(labels).map((fault) => [fault.text, fault])).values()];
  faults.sort((a, b) => Number(b.restrictsAccess ?? false) - Number(a.restrictsAccess ?? false));
  const more = faults.length > MAX_LABELS ? `; ${faults.length - MAX_LABELS} more are ignored` : "";
  return faults.slice(0, MAX_LABELS).map((fault, at) => ({
    kind: "ignored-label",
    key: `labels/${subject.id}/${at}`,
    severity: "warning",
    subject,
    summary: summaryOf(fault),
    cause: at === MAX_LABELS - 1 ? fault.text + more : fault.text,
    command: tsctl(`${subject.kind} inspect`, subject.name),
  }));
}

function summaryOf({ mistake, restrictsAccess }: LabelFault): string {
  if (mistake === "netmask") return HAS_NETMASK;
  return restrictsAccess ? "a label that restricts access is ignored" : "one of its labels is ignored";
}

export function serviceLabelProblems({ service }: ServiceCase): readonly Problem[] {
  return labelProblems(serviceSubject(service), labelsOfService(service.spec));
}

/** The policies and settings of the HTTPS proxy have the same lists as the labels of routes. */
function proxyListProblems(ingress: ClusterSnapshot["ingress"]): readonly Problem[] {
  const ofPolicies = (ingress?.policies ?? []).flatMap(({ policy }) =>
    ["allow", "listen"].map((key) => [`policy ${policy?.name}: ${key}`, policy?.settings[key], "policy ls"] as const),
  );
  const lists = [
    ...ofPolicies,
    ["trusted proxies", ingress?.settings?.trustedProxies.join(), "inspect"] as const,
    ["PROXY protocol senders", ingress?.settings?.proxyProtocol?.senders.join(), "inspect"] as const,
  ];
  return lists.flatMap(([name, list = "", command]): readonly Problem[] => {
    const mistake = netmaskMistake(list);
    if (mistake === undefined) return [];
    return [
      {
        kind: "ignored-label",
        key: `labels/ingress/${name}`,
        severity: "warning",
        subject: CLUSTER,
        summary: HAS_NETMASK,
        cause: `${name}: ${mistake}`,
        command: tsctl(`ingress ${command}`),
      },
    ];
  });
}

/** Looks at the labels of nodes and networks, and at the lists of the HTTPS proxy. */
export function objectLabelProblems({ nodes, networks, ingress }: ClusterSnapshot): readonly Problem[] {
  const ofNetwork = (network: Network) =>
    labelProblems(networkSubject(network), labelsAt("network", network.spec?.annotations?.labels));
  const ofNode = (node: Node) => labelProblems(nodeSubject(node), labelsAt("node", node.spec?.annotations?.labels));
  return [
    ...[...networks.values()].flatMap(ofNetwork),
    ...[...nodes.values()].flatMap(ofNode),
    ...proxyListProblems(ingress),
  ];
}
