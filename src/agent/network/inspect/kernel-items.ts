/** Turns what the libraries report about rules, firewalls and IPsec into the items of `tsctl net inspect`. */
import type { IpsecDrift } from "../../../../ipsec/index.js";
import type { TrafficPath } from "../../../../netns/host-firewall/traffic-paths.js";
import type { RuleDrift } from "../../../../netns/packet-filter/rules.js";
import { ItemState, type ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import type { TargetNamespace } from "../kernel/kernel-port.js";
import type { MissingAlgorithm } from "../wanted/algorithms.js";
import { ITEM_STATES, observedItem } from "./observed-item.js";

/** A namespace that is missing is itself the drift, so its rules and services need no item each. */
export function unreadableItem(place: TargetNamespace, error: unknown): ObservedItem {
  return observedItem({
    kind: "filter",
    place: place === "host" ? "host" : place.sandboxId,
    key: "rules and services",
    wanted: "readable",
    found: error instanceof Error ? error.message : String(error),
    state: ItemState.ITEM_MISSING,
  });
}

export function ruleItems(place: string, drift: readonly RuleDrift[]): readonly ObservedItem[] {
  return drift.map((rule) =>
    observedItem({
      kind: "filter",
      place,
      key: rule.key,
      wanted: rule.wanted ?? "",
      found: rule.found ?? "",
      state: ITEM_STATES[rule.state],
    }),
  );
}

/** Returns one item for each firewall that blocks the traffic path. */
export function trafficPathItems({ name, obstacles }: TrafficPath): readonly ObservedItem[] {
  const path = { kind: "firewall", place: "host", key: name, wanted: "open" };
  if (obstacles.length === 0) return [observedItem({ ...path, found: "open", state: ItemState.ITEM_PRESENT })];
  return obstacles.map(({ found, remedy, isRestricted }) =>
    observedItem({ ...path, found: `blocked by ${found}`, remedy, isRestricted, state: ItemState.ITEM_DIFFERENT }),
  );
}

export function ipsecItem({ kind, key, wanted, found, state, networkId = "" }: IpsecDrift): ObservedItem {
  return observedItem({
    kind,
    place: "host",
    key,
    wanted: wanted ?? "",
    found: found ?? "",
    state: ITEM_STATES[state],
    networkId,
  });
}

export function algorithmItem({ serviceId, name, algorithm, text }: MissingAlgorithm): ObservedItem {
  const item = { kind: "load-balancer", place: "host", key: `${name} algorithm`, serviceId };
  return observedItem({
    ...item,
    wanted: algorithm,
    found: "round-robin",
    remedy: text,
    state: ItemState.ITEM_DIFFERENT,
  });
}
