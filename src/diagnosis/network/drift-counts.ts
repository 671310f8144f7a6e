/** Counts and words drift: the differences between the network state that a node wants and what its kernel has. */
import { ItemState, type NodeObservation, type ObservedItem } from "../../api/generated/tswarm/v1/link.js";
import { countItem, type KindTally } from "../../model/network/item-totals.js";
import { counted } from "../../model/text/format.js";
import { nodeError } from "../../operations/nodes/observation-error.js";

export { type KindTally, nodeError };

/** Names the state of an item: `present`, `missing`, `different` or `extra`. */
export function itemState(item: ObservedItem): string {
  return ItemState[item.state]?.replace(/^ITEM_/, "").toLowerCase() ?? String(item.state);
}

export function isDrifted(item: ObservedItem): boolean {
  return item.state !== ItemState.ITEM_PRESENT;
}

/** Counts objects by kind, in the order in which the kinds first appear. */
export function tallyKinds(items: readonly ObservedItem[]): KindTally[] {
  const kinds = new Map<string, KindTally>();
  for (const { kind, state } of items) countItem(kinds, kind, state);
  return [...kinds.values()];
}

/** The totals from which the verdict is made. */
export interface Tally {
  readonly drifted: number;
  readonly driftedNodes: number;
  readonly silentNodes: number;
}

export function tally(nodes: readonly NodeObservation[]): Tally {
  const counts = nodes.map((node) => (node.result?.items ?? []).filter(isDrifted).length);
  return {
    drifted: counts.reduce((sum, count) => sum + count, 0),
    driftedNodes: counts.filter((count) => count > 0).length,
    silentNodes: nodes.filter((node) => nodeError(node) !== "").length,
  };
}

/** Returns whether nodes were asked, and none of them has answered completely. Docker's nodes are not asked. */
export function isUnanswered(nodes: readonly NodeObservation[]): boolean {
  const asked = nodes.filter(({ isDocker }) => !isDocker);
  return asked.length > 0 && asked.every((node) => nodeError(node) !== "");
}

/** Returns the last line: `no drift` only when every node answered, otherwise how much drifted and where. */
export function verdict(nodes: readonly NodeObservation[]): string {
  if (nodes.length === 0) return "not in use on any node";
  const { drifted, driftedNodes, silentNodes } = tally(nodes);
  if (silentNodes === 0 && drifted === 0) {
    return nodes.some(({ isDocker }) => isDocker) ? "no drift on tswarm's nodes" : "no drift";
  }
  const noDrift = isUnanswered(nodes) ? "drift is unknown" : "no drift on the others";
  const drift = drifted === 0 ? noDrift : `${counted(drifted, "object")} drifted on ${counted(driftedNodes, "node")}`;
  return silentNodes === 0 ? drift : `${counted(silentNodes, "node")} did not respond completely; ${drift}`;
}

/** Returns whether an item is a firewall that stops the packets which the host forwards to or from tasks. */
export function blocksForwarding(item: ObservedItem): boolean {
  return item.kind === "firewall" && ["to tasks", "from tasks"].includes(item.key) && isDrifted(item);
}

/**
 * Returns the remedy of an item. That of a firewall is one command line for all that the same connections have to pass:
 * each of the host's firewalls, and both directions of forwarding.
 * @param items all items of the node
 */
export function wholeRemedy(item: ObservedItem, items: readonly ObservedItem[]): string {
  if (item.kind !== "firewall") return item.remedy;
  const isAlike = (other: ObservedItem): boolean =>
    blocksForwarding(item) ? blocksForwarding(other) : other.kind === item.kind && other.key === item.key;
  const alike = items.filter(isAlike);
  // Advice in words cannot be part of a command line.
  const advice = alike.find(({ isRestricted }) => isRestricted)?.remedy;
  return advice ?? [...new Set(alike.flatMap(({ remedy }) => remedy || []))].join(" && ");
}
