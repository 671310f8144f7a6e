/** Finds what a route check got before a deployment. This module is pure. */
import type { Baseline, Baseline_Route } from "../../api/generated/tswarm/v1/deployments.js";
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import { hasSamePath } from "./check-history.js";
import { isHostless } from "./hostless-checks.js";

/**
 * A route keeps its baseline when it gets another name, port or host, or passes to another service.
 * @returns undefined for a new route, and for one whose check has another path now
 */
export function baselineOf(
  baseline: Baseline | undefined,
  service: string,
  check: Pick<CheckResult, "route" | "port" | "url">,
): Baseline_Route | undefined {
  const routes = baseline?.routes ?? [];
  const own = routes.filter((one) => one.service === service && hasSamePath(one, check));
  return (
    own.find(({ route }) => route === check.route) ??
    own.find(({ port }) => port === check.port) ??
    routes.find(({ url }) => url === check.url && !isHostless(check))
  );
}
