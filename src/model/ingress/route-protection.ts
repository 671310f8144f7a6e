import type { RouteRules } from "../../api/generated/tswarm/v1/route_rules.js";

/** Returns whether rules keep some clients out. */
export function isProtected(rules: RouteRules | undefined): boolean {
  return Boolean(
    rules &&
      (rules.closedBecause ||
        rules.denies ||
        rules.listenAddresses.length > 0 ||
        rules.needsTrustedProxy ||
        rules.allowed.length > 0 ||
        rules.basicAuth ||
        rules.forwardAuth),
  );
}
