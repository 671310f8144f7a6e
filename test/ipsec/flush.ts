/** Sends the netlink requests of `ip xfrm state flush`, `ip xfrm policy flush` and `nft flush ruleset` without spawning those programs. */
import { NETLINK_NETFILTER, NETLINK_XFRM, NLM_F_REQUEST } from "../../native-bindings/netlink/constants.js";
import { MessageWriter } from "../../native-bindings/netlink/message-writer.js";
import { NetlinkSocket } from "../../native-bindings/netlink/socket.js";
import * as nft from "../../native-bindings/nftables/constants.js";
import { xfrm } from "../../native-bindings/xfrm/index.js";
import { inNamespace, type Namespace } from "../../netns/namespace.js";

export function flushStates(namespace: Namespace): void {
  request(namespace, (writer) => writer.begin(xfrm.XFRM_MSG_FLUSHSA, 0).u8(0).end());
}

export function flushPolicies(namespace: Namespace): void {
  request(namespace, (writer) => writer.begin(xfrm.XFRM_MSG_FLUSHPOLICY, 0).end());
}

export function flushRules(namespace: Namespace): void {
  using socket = inNamespace(namespace, () => NetlinkSocket.open(NETLINK_NETFILTER));
  const writer = new MessageWriter();
  const begin = (type: number, resource: number) => writer.begin(type, NLM_F_REQUEST).u8(0).u8(0).u16be(resource);
  begin(nft.NFNL_MSG_BATCH_BEGIN, nft.NFNL_SUBSYS_NFTABLES).end();
  begin((nft.NFNL_SUBSYS_NFTABLES << 8) | nft.NFT_MSG_DELTABLE, 0).end();
  begin(nft.NFNL_MSG_BATCH_END, nft.NFNL_SUBSYS_NFTABLES).end();
  for (const error of socket.transaction(writer, () => "flush ruleset").values()) throw error;
}

function request(namespace: Namespace, write: (writer: MessageWriter) => void): void {
  using socket = inNamespace(namespace, () => NetlinkSocket.open(NETLINK_XFRM));
  socket.request("flush", write);
}
