/** Finds a published port by which clients reach the tasks of a protected route past its access rules. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type PortConfig, PortConfig_Protocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RouteRules } from "../../api/generated/tswarm/v1/route_rules.js";
import { ALLOW_FROM_LABEL, allowListOf } from "../network/allow-lists.js";
import { isAbout, transportPort } from "../network/list-ports.js";
import { restrictionOf } from "../ports/publish-label.js";
import { isProtected } from "./route-protection.js";

/**
 * A port that is published only on some addresses, or to some clients, has its own access rule, and does not count.
 * @param port that of the route's tasks
 */
export function bypassOf(
  spec: ServiceSpec | undefined,
  port: number | undefined,
  rules: RouteRules | undefined,
): PortConfig | undefined {
  if (!isProtected(rules)) return undefined;
  const clients = allowListOf(ALLOW_FROM_LABEL, spec?.annotations?.labels);
  return spec?.endpoint?.ports.find(
    (one) =>
      one.targetPort === port &&
      one.protocol === Protocol.TCP &&
      !restrictionOf(spec).addressesOf(one) &&
      !isAbout(clients, transportPort(one)),
  );
}
