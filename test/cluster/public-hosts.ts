/** Begins a cluster on public addresses as `tsctl setup` does, up to the choice of its encryption. */
import type { ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { ENCRYPTION_INIT_FLAGS, type SettleOptions, settleEncryption } from "../../src/cli/setup/encryption.js";
import { openConnection } from "../../src/client/open-connection.js";
import { withCluster } from "./with-cluster.js";

type Settle = (options?: Partial<SettleOptions>) => ReturnType<typeof settleEncryption>;

const TIMEOUT_MS = 600_000;

export const PUBLIC_HOSTS = {
  hosts: ["host1", "host2"],
  clients: ["client"],
  subnet: "198.51.100",
  timeoutMs: TIMEOUT_MS,
  isFresh: true,
};
/** A node whose agent starts slowly, as on an emulated machine, is not to be declared down. */
export const PATIENT_FLAGS = ["--dispatcher-heartbeat", "60s", "--timeout", "4m"];

/** Joins a host to the cluster, and waits until all hosts are ready. */
export async function joinHost(cluster: Cluster, name: string): Promise<void> {
  const token = cluster.control(["join-token", "--quiet", "worker"]).trim();
  const { status, stderr } = cluster.outcome(["join", "--token", token, cluster.remoteAddress("host1")], name);
  // On an emulated machine the join goes on in the background.
  if (status !== 0 && !stderr.includes("Timeout was reached")) throw new Error(stderr);
  await cluster.untilReady();
}

/** Only host1 is a node when `work` begins. */
export function withPublicHosts(
  t: ExecutionContext,
  tag: string,
  work: (cluster: Cluster, settle: Settle) => Promise<void>,
): Promise<void> {
  return withCluster(t, tag, PUBLIC_HOSTS, async (cluster) => {
    cluster.control(["init", "--advertise-addr", "eth0", ...PATIENT_FLAGS, ...ENCRYPTION_INIT_FLAGS]);
    // Each run has its own connection, because the manager closes one that the test's blocking commands leave unanswered.
    await work(cluster, async (options) => {
      const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: TIMEOUT_MS });
      try {
        const { signal } = new AbortController();
        return await settleEncryption(connection, { say: t.log, signal, ...options });
      } finally {
        connection.close();
      }
    });
  });
}
