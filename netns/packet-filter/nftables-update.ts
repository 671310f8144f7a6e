/** Writes the changes between two known lists of rules, and reads no more of the kernel than the handles in their chains. */
import { isDeepStrictEqual } from "node:util";
import { NftBatch } from "../../native-bindings/nftables/batch.js";
import { decodeComment } from "../../native-bindings/nftables/comment.js";
import type { NftSocket } from "../../native-bindings/nftables/socket.js";
import { baseChainName, compileRules } from "./nftables-compile.js";
import { addRule } from "./nftables-write.js";
import type { PacketRule, PacketRules } from "./rules.js";
import { hookStageOf } from "./stage.js";
import { validateRules } from "./validate.js";

/**
 * Writes the rules of `wanted` that are not the same objects as in `before`, in one transaction. It trusts that the
 * others are still as they were applied.
 * @returns false when it has written nothing, because a chain does not fit `before`, or would come or go
 * @throws PacketRuleError, NftTransactionError, NetlinkError
 */
export function updateRules(socket: NftSocket, table: string, before: PacketRules, wanted: PacketRules): boolean {
  const [old, now] = [new Set(before), new Set(wanted)];
  const added = wanted.filter((rule) => !old.has(rule));
  validateRules(added);
  const changed = [...added, ...before.filter((rule) => !now.has(rule))];
  const batch = new NftBatch();
  for (const first of changed.filter((rule, at) => changed.findIndex((other) => inOneChain(rule, other)) === at)) {
    const had = before.filter((rule) => inOneChain(rule, first));
    const wants = wanted.filter((rule) => inOneChain(rule, first));
    const id = { family: first.family ?? "ip", table };
    const chain = baseChainName(hookStageOf(first)!);
    const found = socket.lazyRules(id, chain).map(({ handle, userdata }) => ({ handle, key: decodeComment(userdata) }));
    const kept = keysOf(wants.filter((rule) => old.has(rule)));
    const fits =
      isDeepStrictEqual(keysOf(found), keysOf(had)) &&
      isDeepStrictEqual(kept, keysOf(had.filter((rule) => now.has(rule))));
    if (!fits || kept.length === 0) return false;
    for (const { key, handle } of found) if (!kept.includes(key)) batch.deleteRule({ ...id, chain, handle });
    for (const [at, rule] of wants.entries()) {
      if (old.has(rule)) continue;
      const next = wants.slice(at).find((one) => old.has(one));
      const position = next && found.find(({ key }) => key === next.key)?.handle;
      for (const compiled of compileRules([rule])[0]!.rules) addRule(batch, id, compiled, position);
    }
  }
  socket.commit(batch);
  return batch.messageCount > 0;
}

function inOneChain(one: PacketRule, other: PacketRule): boolean {
  return (
    one.hook === other.hook &&
    (one.family ?? "ip") === (other.family ?? "ip") &&
    hookStageOf(one) === hookStageOf(other)
  );
}

/** A rule may be several in the kernel. */
function keysOf(rules: readonly { readonly key: string | undefined }[]): readonly (string | undefined)[] {
  return [...new Set(rules.map(({ key }) => key))];
}
