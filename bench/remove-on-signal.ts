import type { Cluster } from "../scripts/fabric/cluster.js";

/** Removes the cluster and exits when the benchmark is interrupted. */
export function removeOnSignal(cluster: Cluster): void {
  for (const signal of ["SIGINT", "SIGTERM"]) {
    process.once(signal, () => void cluster.remove().then(() => process.exit(130)));
  }
}
