/** Finds the published ports by which clients reach the tasks of a protected route past its access rules. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type PortConfig, PortConfig_Protocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { RouteRules } from "../../api/generated/tswarm/v1/route_rules.js";
import { isOpenToAll } from "../network/list-ports.js";
import { isProtected } from "./route-protection.js";

/**
 * A port that is published only on some addresses, or to some clients, has its own access rule, and does not count.
 * @param port that of the route's tasks
 */
export function bypassesOf(
  spec: ServiceSpec | undefined,
  port: number | undefined,
  rules: RouteRules | undefined,
): readonly PortConfig[] {
  if (!isProtected(rules)) return [];
  return (spec?.endpoint?.ports ?? []).filter(
    (one) => one.targetPort === port && one.protocol === Protocol.TCP && isOpenToAll(spec, one),
  );
}
