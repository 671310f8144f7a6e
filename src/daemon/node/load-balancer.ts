/** What a node does about the cluster's choice of a load balancer when it enters the cluster, and what it says when it cannot follow. */
import { tryLoadBalancer } from "../../agent/network/data-plane/data-plane-client.js";
import type { BalancerFacts } from "../../agent/network/data-plane/data-plane-protocol.js";
import type { InitClusterRequest } from "../../api/generated/tswarm/v1/node.js";
import { DRIVER_LABEL, type DriverChoice, parseDriverChoice } from "../../model/network/load-balancing.js";
import { failedPrecondition, invalidArgument } from "../../rpc/status-error.js";
import type { NodeSettings } from "../state/membership.js";

/**
 * Returns the choice that an init asks for, once it is known to work on this host.
 * @param own the value of `tswarmd --load-balancer`
 * @throws StatusError (INVALID_ARGUMENT, FAILED_PRECONDITION)
 */
export async function checkedDriverChoice({ spec }: InitClusterRequest, own: DriverChoice): Promise<DriverChoice> {
  const text = spec?.annotations?.labels[DRIVER_LABEL] ?? "auto";
  const choice = parseDriverChoice(text);
  if (!choice) throw invalidArgument(`invalid load balancer ${JSON.stringify(text)}: must be ipvs, nftables or auto`);
  if (choice === "auto") return choice;
  const refusal =
    own === "auto" || own === choice ? await tryLoadBalancer(choice) : `tswarmd runs with --load-balancer ${own}`;
  if (refusal === undefined) return choice;
  throw failedPrecondition(
    `this host cannot use the load balancer ${choice}: ${refusal}; correct that, or omit --load-balancer`,
  );
}

export function driverSettings(choice: DriverChoice = "auto"): NodeSettings {
  return choice === "auto" ? {} : { clusterLoadBalancer: choice };
}

/** Says why the node does not use the cluster's driver; empty when it does. */
export function driverProblems({
  loadBalancer,
  clusterLoadBalancer,
  loadBalancerProblem,
}: BalancerFacts): readonly string[] {
  if (loadBalancerProblem === undefined) return [];
  return [
    `this node uses the load balancer ${loadBalancer}, not the cluster's ${clusterLoadBalancer}: ${loadBalancerProblem}; correct that and restart tswarmd`,
  ];
}
