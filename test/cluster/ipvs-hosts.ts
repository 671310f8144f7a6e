/** Forms a cluster that has chosen IPVS, and reads its services with ipvsadm. */
import { execFileSync } from "node:child_process";
import { sandboxOfTask } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { running } from "./with-cluster.js";

/** All hosts share the slow processor of a virtual machine. */
export const PATIENT = ["--timeout", "4m"] as const;
/** The options of hosts for {@link formIpvsCluster}. */
export const FRESH_HOSTS = { clients: ["client"], isFresh: true, timeoutMs: 300_000 } as const;

/** Only `tsctl init` names the driver, as with `tsctl setup`: the other hosts learn it from the cluster. */
export async function formIpvsCluster(cluster: Cluster): Promise<void> {
  const [first, ...others] = cluster.hosts.map(({ name }) => name);
  // The manager is not to declare a host down that only waits for the processor.
  const heartbeat = ["--dispatcher-heartbeat", "60s"];
  cluster.control(["init", "--advertise-addr", "eth0", "--load-balancer", "ipvs", ...heartbeat, ...PATIENT]);
  const token = cluster.control(["join-token", "--quiet", "worker", ...PATIENT]).trim();
  for (const host of others) {
    const { status, stderr } = cluster.outcome(
      ["join", "--token", token, ...PATIENT, cluster.remoteAddress(first!)],
      host,
    );
    // On a slow machine the join goes on in the background.
    if (status !== 0 && !stderr.includes("Timeout was reached")) throw new Error(stderr);
  }
  await cluster.untilReady();
}

export function sandboxOn(cluster: Cluster, service: string, host: string): string {
  return sandboxOfTask(running(cluster, service).find(({ node }) => node === host)!.id);
}

export function ingressSandbox(cluster: Cluster, host: string): string {
  return `tsw-${cluster.nodeId(host).slice(0, 8)}-sbx-ingress`;
}

export function runInSandbox(sandbox: string, ...command: readonly string[]): string {
  return execFileSync("nsenter", [`--net=/run/netns/${sandbox}`, "--", ...command], { encoding: "utf8" });
}

/** Waits until the kernel has counted connections to so many destinations of one fwmark service. */
export function untilCarried(cluster: Cluster, sandbox: string, destinations: number): Promise<void> {
  return cluster.until(`a fwmark service in ${sandbox} has led connections to ${destinations} tasks`, () => {
    const [, ...services] = runInSandbox(sandbox, "ipvsadm", "-ln", "--stats").split(/^FWM /m);
    return services.some((text) => text.match(/-> [\d.]+:0 +[1-9]/g)?.length === destinations);
  });
}
