/**
 * Drops what arrives at a device. A VXLAN device receives what anybody sends to its UDP port; where another one receives what has been decrypted, all
 * of that was sent in the clear. Only packets that arrive meet the rule, so it costs those that leave nothing.
 */
import { NftBatch } from "../native-bindings/nftables/batch.js";
import { encodeComment } from "../native-bindings/nftables/comment.js";
import type { Expression } from "../native-bindings/nftables/expression.js";
import type { TableId } from "../native-bindings/nftables/objects.js";
import { NftSocket } from "../native-bindings/nftables/socket.js";

const TABLE: TableId = { family: "netdev", table: "tswarm-received" };
const CHAIN = "drop";
const EXPRESSIONS: readonly Expression[] = [{ kind: "counter" }, { kind: "verdict", verdict: { kind: "drop" } }];

/**
 * Adds the rule in the thread's namespace. The device has to exist; the rule goes with it.
 * @throws NftTransactionError, NetlinkError, NetlinkTransportError, SystemCallError
 */
export function dropReceived(device: string): void {
  using socket = NftSocket.open();
  const base = { type: "filter", hook: "ingress", device, priority: 0 } as const;
  socket.commit(
    new NftBatch()
      // Newer kernels keep the table of a device that has gone.
      .addTable(TABLE)
      .deleteTable(TABLE)
      .addTable(TABLE)
      .addChain({ ...TABLE, name: CHAIN, base })
      .addRule({ ...TABLE, chain: CHAIN, expressions: EXPRESSIONS, userdata: encodeComment("not encrypted") }),
  );
}

/** Returns how many packets the rule has dropped in the thread's namespace; undefined when it is not there for the device. */
export function droppedReceived(device: string): bigint | undefined {
  using socket = NftSocket.open();
  const chain = socket.chains(TABLE.family).find(({ table, name }) => table === TABLE.table && name === CHAIN);
  if (chain?.base?.hook !== "ingress" || chain.base.device !== device) return undefined;
  const [rule, ...others] = socket.rules(TABLE);
  const [counter, verdict, ...more] = rule?.expressions ?? [];
  const isRight =
    others.length + more.length === 0 &&
    counter?.kind === "counter" &&
    verdict?.kind === "verdict" &&
    verdict.verdict.kind === "drop";
  return isRight ? (counter.packets ?? 0n) : undefined;
}
