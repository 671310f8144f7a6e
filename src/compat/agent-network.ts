/** Released exports of the agent's network. The built mesh-return.js and this file import each other, so imports are used only inside functions. */
import type { PacketRule } from "../../netns/packet-filter/rules.js";
import { RESTORE_MARK, returnMarkRules } from "../agent/network/rules/mesh-return.js";

export const BRIDGE_NAME = "tswarm0";

/** Leaves out the rule for conntrack zones, which the release's callers do not expect. */
export function returnRules(...args: Parameters<typeof returnMarkRules>): readonly PacketRule[] {
  const notes = returnMarkRules(...args).filter(({ action }) => action.kind !== "zone");
  return notes.length === 0 ? [] : [...notes, RESTORE_MARK];
}
