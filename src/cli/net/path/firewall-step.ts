/**
 * Names the rule of a host that stops a task's connection to an address outside of its networks. The module is pure.
 */
import { hostOf } from "../../../diagnosis/wording.js";
import { type Finding, type Phrase, say } from "../../../model/findings/finding.js";
import { nodeName } from "../../../operations/objects.js";
import type { Evidence } from "./evidence.js";
import { FIREWALL, liftingAdvice } from "./hops.js";
import { calledNode } from "./plan.js";

/** Looks at the caller's node, and then at the node that is called. */
export function firewallStep(evidence: Evidence, address: string): Finding | undefined {
  const { snapshot, task, results, atNodes } = evidence;
  const own = results.get(address)?.firewall;
  const other = atNodes?.get(address);
  if (own?.blockedBy) return blocked(hostOf(snapshot, task!.nodeId), own);
  return other?.blockedBy ? blocked(nodeName(calledNode(evidence, address)!), other) : undefined;
}

function blocked(
  host: string,
  { blockedBy, remedy }: { readonly blockedBy: string; readonly remedy?: string | undefined },
): Finding {
  const advice = remedy ? say`on ${host}, run ${remedy}` : liftingAdvice(host);
  return FIREWALL.error("blocked", say`on ${host}, blocked by ${blockedBy}`, advice);
}

/**
 * Says what is known of the caller's node, where none of its rules certainly stops the connection.
 * @returns undefined if its rules do not stop it, or it has not said
 */
export function firewallDoubt({ snapshot, task, results }: Evidence, address: string): Phrase | undefined {
  const { error, unclearRules: [rule] = [] } = results.get(address)?.firewall ?? {};
  const host = hostOf(snapshot, task!.nodeId);
  if (error) return say`the rules of ${host} were not read: ${error}`;
  return rule && say`on ${host}, tsctl cannot tell whether this firewall rule blocks the connection: ${rule}`;
}
