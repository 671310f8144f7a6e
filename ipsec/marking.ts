/**
 * Marks the frames that leave a network's bridge for its VXLAN device. The device looks up the route of its datagrams with the mark of the
 * frame inside, and there a policy selects them. The rule is in the network's own namespace, so no flush on the host removes it.
 */
import { NftBatch } from "../native-bindings/nftables/batch.js";
import { encodeComment } from "../native-bindings/nftables/comment.js";
import { type Expression, slot } from "../native-bindings/nftables/expression.js";
import { describeExpression } from "../native-bindings/nftables/expression-text.js";
import type { TableId } from "../native-bindings/nftables/objects.js";
import { NftSocket } from "../native-bindings/nftables/socket.js";
import { ENCRYPT_MARK } from "./identity.js";

const TABLE: TableId = { family: "bridge", table: "tswarm-ipsec" };
const CHAIN = "mark";
const BASE = { type: "filter", hook: "postrouting", priority: 0 } as const;
/** Size of an interface name: IFNAMSIZ of include/uapi/linux/if.h. */
const INTERFACE_NAME_BYTES = 16;

/**
 * Adds or removes the rule that marks frames leaving by a VXLAN device of the thread's namespace. The rule is deleted with the
 * namespace.
 * @throws NftTransactionError, NetlinkError, NetlinkTransportError, SystemCallError
 */
export function markFrames(device: string, isWanted: boolean): void {
  using socket = NftSocket.open();
  const hasTable = socket.tables(TABLE.family).some(({ table }) => table === TABLE.table);
  const expressions = markingExpressions(device);
  if (isWanted ? hasTable && hasMarkRule(socket, expressions) : !hasTable) return;
  const batch = new NftBatch();
  if (hasTable) batch.deleteTable(TABLE);
  if (isWanted) {
    batch
      .addTable(TABLE)
      .addChain({ ...TABLE, name: CHAIN, base: BASE })
      .addRule({ ...TABLE, chain: CHAIN, expressions, userdata: encodeComment("encrypt") });
  }
  socket.commit(batch);
}

function hasMarkRule(socket: NftSocket, wanted: readonly Expression[]): boolean {
  const [rule, ...others] = socket.rules(TABLE);
  const hasChain = socket
    .chains(TABLE.family)
    .some(({ table, name, base }) => table === TABLE.table && name === CHAIN && base?.hook === BASE.hook);
  return hasChain && others.length === 0 && rule !== undefined && textOf(rule.expressions) === textOf(wanted);
}

function textOf(expressions: readonly Expression[]): string {
  return expressions.map((expression) => describeExpression(expression)).join("; ");
}

function markingExpressions(device: string): readonly Expression[] {
  const register = slot(0);
  const name = Buffer.alloc(INTERFACE_NAME_BYTES);
  name.write(device);
  const mark = Buffer.alloc(4);
  mark.writeUInt32LE(ENCRYPT_MARK);
  return [
    { kind: "meta", key: "oifname", destination: register },
    { kind: "cmp", source: register, operator: "eq", value: name },
    { kind: "immediate", destination: register, value: mark },
    { kind: "meta", key: "mark", source: register },
  ];
}
