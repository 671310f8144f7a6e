/** Marks the open connections whose clients a list no longer admits. The thread must be in the host's namespace. */
import { AF, kernelFamilies } from "../../../../ipvs/family.js";
import { ConntrackSocket } from "../../../../native-bindings/conntrack/index.js";
import { type ConntrackSummary, TCP_CONNTRACK_TIME_WAIT } from "../../../../native-bindings/conntrack/summary.js";
import type { PacketRules } from "../../../../netns/packet-filter/rules.js";
import { REFUSED_MARK } from "./client-rules.js";
import type { ListRule } from "./list-rules.js";

/** Returns the rules that refuse the clients of published ports. The function is pure. */
export function refusingRules(rules: PacketRules): readonly ListRule[] {
  return rules.filter((rule: ListRule) => rule.refuses);
}

/** Must be called after these rules were written, so that no connection begins in between. */
export function markRefusedFlows(rules: readonly ListRule[]): void {
  using socket = ConntrackSocket.open();
  const isRefused = (flow: Pick<ConntrackSummary, "original" | "reply">) => rules.some(({ refuses }) => refuses!(flow));
  const refused: ConntrackSummary[] = [];
  socket.scan((flow) => {
    if (flow.tcpState !== TCP_CONNTRACK_TIME_WAIT && isRefused(flow)) refused.push(flow);
  });
  socket.setMark(refused, REFUSED_MARK);
  // A client that is admitted again would keep its marked flow of datagrams for as long as it sends.
  for (const family of kernelFamilies()) {
    const filter = { family: AF[family], mark: { value: REFUSED_MARK, mask: 0xffff_ffff } };
    socket.deleteMatching((flow) => flow.mark === REFUSED_MARK && !isRefused(flow), filter);
  }
}
