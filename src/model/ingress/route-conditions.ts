/** The keys of routes that the release 0.3.0 does not know, and that need the capability "route-conditions". This module is pure. */
import type { RouteRules } from "../../api/generated/tswarm/v1/route_rules.js";

interface Condition {
  /** With a final dot, it stands for all keys that begin so. */
  readonly key: string;
  /** Tells whether rules have it, so that an older proxy must not serve their route. Absent where such a proxy does no harm, or the key is no rule. */
  isIn?(rules: RouteRules): unknown;
}

const CONDITIONS: readonly Condition[] = [
  { key: "path-match" },
  { key: "deny", isIn: (rules) => rules.denies },
  { key: "listen", isIn: (rules) => rules.listenAddresses.length > 0 },
  { key: "request-header.", isIn: (rules) => rules.requestHeaders.length > 0 },
  { key: "trusted-proxies-only", isIn: (rules) => rules.needsTrustedProxy },
  { key: "retry" },
];

function conditionOf(key: string): Condition | undefined {
  return CONDITIONS.find((one) => (one.key.endsWith(".") ? key.startsWith(one.key) : key === one.key));
}

/** @param key of a policy, or of a label without its prefix and the route's name */
export function isConditionKey(key: string): boolean {
  return conditionOf(key) !== undefined;
}

/** Returns whether harm is done if a leader ignores this key of a policy. */
export function isBindingKey(key: string): boolean {
  return conditionOf(key)?.isIn !== undefined;
}

export function hasConditions(rules: RouteRules | undefined): boolean {
  return rules !== undefined && CONDITIONS.some(({ isIn }) => isIn?.(rules));
}
