/** Lets the serial tests of a file share one cluster. */
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import type { ClusterOptions } from "../../scripts/fabric/cluster-options.js";

type WithCluster = (t: ExecutionContext, work: (cluster: Cluster) => Promise<void>) => Promise<void>;

/**
 * Returns what runs a test on the cluster, and shows the logs when it fails. The first test starts the cluster.
 * @param tag a short name that is unique among the tests
 */
export function sharedCluster(tag: string, setting: Omit<ClusterOptions, "tag">): WithCluster {
  let started: Promise<Cluster> | undefined;
  test.after.always(`remove the cluster ${tag}`, async () => (await started?.catch(() => undefined))?.remove());
  return async (t, work) => {
    // This timeout is generous because every wait has its own.
    t.timeout(1_200_000);
    started ??= Cluster.start({ ...setting, tag: `${tag}${process.pid % 10000}` });
    const cluster = await started;
    try {
      await work(cluster);
    } catch (error) {
      t.log(cluster.logs());
      throw error;
    }
  };
}
