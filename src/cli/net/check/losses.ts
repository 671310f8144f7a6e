/** Reads what the nodes' own probes have measured. Single probes pass a lossy tunnel or fail by chance. The module is pure. */
import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { PathKind } from "../../../api/generated/tswarm/v1/link.js";
import type { PathLoss } from "../../../api/generated/tswarm/v1/network_report.js";
import { explainsSilence, isLastingLoss, lossWords } from "../../../diagnosis/network/loss-thresholds.js";
import { about, say } from "../../../model/findings/finding.js";
import { nodeName } from "../../../operations/objects.js";
import type { NodeReports } from "../../../operations/snapshot/node-reports.js";
import type { PlannedProbe } from "./plan.js";

export interface MeasuredLoss extends PathLoss {
  readonly nodeId: string;
  readonly from: string;
  readonly to: string;
}

const KINDS = { ipsec: PathKind.PATH_IPSEC, wireguard: PathKind.PATH_WIREGUARD, plain: PathKind.PATH_VXLAN } as const;
const TUNNELS: Readonly<Record<PathKind, string>> = {
  [PathKind.PATH_VXLAN]: "tunnel",
  [PathKind.PATH_IPSEC]: "IPsec tunnel",
  [PathKind.PATH_WIREGUARD]: "WireGuard tunnel",
};
const REMEDY = 'look for a faulty or overloaded link; to see which node has it, run "tsctl why"';

export function measuredLosses(nodes: readonly Node[], reports: NodeReports): readonly MeasuredLoss[] {
  const names = new Map(nodes.map((node) => [node.id, nodeName(node)]));
  return [...reports].flatMap(([nodeId, reply]) =>
    ("report" in reply ? (reply.report.network?.losses ?? []) : []).flatMap((loss) => {
      const from = names.get(nodeId);
      const to = names.get(loss.peerId);
      return from && to && explainsSilence(loss) ? { ...loss, nodeId, from, to } : [];
    }),
  );
}

/** Returns a finding for each path with a lasting loss. */
export function lossFindings(losses: readonly MeasuredLoss[]) {
  return losses.filter(isLastingLoss).map((loss) => {
    const { rate, count } = lossWords([loss]);
    const { from, to, kind } = loss;
    // Both ends measure the same path.
    const tunnel = about(TUNNELS[kind] ?? "tunnel", { from, to, fault: `loss ${kind} ${[from, to].sort()}` });
    return tunnel.error("loss", say`${rate} packet loss (${count})`, REMEDY);
  });
}

/** Explains a probe that got no answer, if a lossy path may lie on its way. Only a tunnel's probe has a known way. */
export function lossCause(losses: readonly MeasuredLoss[], { nodeId, toNodeId = nodeId, subject }: PlannedProbe) {
  const onWay = losses.filter((loss) => {
    const ends = [nodeId, toNodeId].filter((id) => id === loss.nodeId || id === loss.peerId);
    if (subject.kind !== "tunnel" && subject.kind !== "tunnel-tcp") return ends.length > 0;
    return ends.length === 2 && loss.kind === KINDS[subject.encryption ?? "plain"];
  });
  if (onWay.length === 0) return undefined;
  return about("tunnel", { fault: "loss" }).error("loss", say`no answer: ${lossWords(onWay).rate} packet loss`, REMEDY);
}
