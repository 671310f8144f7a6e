/** Gives services their algorithm. One whose algorithm the node's driver lacks is balanced by round robin, and is reported. */
import type { Algorithm, VirtualService } from "../../../../ipvs/load-balancer.js";
import { algorithmRemedy } from "../../../model/network/load-balancing.js";
import type { ServiceRow } from "../../cluster-view.js";
import type { BalancerFacts } from "../data-plane/data-plane-protocol.js";

/** Returns the service with the algorithm of its row, where that is among the driver's. */
export function withAlgorithm(
  service: VirtualService | undefined,
  row: ServiceRow,
  available: readonly Algorithm[] = [],
): VirtualService | undefined {
  const algorithm = available.find((one) => one === row.algorithm);
  return service && algorithm ? { ...service, algorithm } : service;
}

export interface MissingAlgorithm {
  readonly serviceId: string;
  readonly name: string;
  readonly algorithm: string;
  /** What is wrong and what to do, in one line. */
  readonly text: string;
}

/** Lists the services whose algorithm the node's driver lacks, each of them once. */
export function missingAlgorithms(
  rows: Iterable<ServiceRow>,
  { loadBalancer, algorithms = [] }: Pick<BalancerFacts, "loadBalancer" | "algorithms">,
): readonly MissingAlgorithm[] {
  if (loadBalancer === "none") return [];
  const missing = new Map<string, MissingAlgorithm>();
  for (const { serviceId, name, algorithm } of rows) {
    if (algorithm === undefined || algorithms.some((one) => one === algorithm)) continue;
    const remedy = algorithmRemedy(algorithm, loadBalancer);
    const text = `service ${name} is balanced by round robin, because this node's load balancer ${loadBalancer} does not support ${algorithm}; ${remedy}`;
    missing.set(serviceId, { serviceId, name, algorithm, text });
  }
  return [...missing.values()];
}
