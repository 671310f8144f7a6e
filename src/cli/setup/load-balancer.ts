/** Decides which load balancer the hosts of setup get, and says which of them cannot run it. Pure. */
import { about, type Finding, say } from "../../model/findings/finding.js";
import type { DriverChoice } from "../../model/network/load-balancing.js";
import { packageOf } from "./host-checks.js";
import type { HostFacts } from "./observe.js";

const MODULES = { ipvs: "ip_vs", nftables: "nf_tables" } as const;

export interface LoadBalancerPlan {
  readonly driver: DriverChoice;
  readonly problems: readonly Finding[];
  readonly warnings: readonly Finding[];
}

/**
 * A node that cannot run the cluster's driver uses the other one, so such a host is refused only with the flag.
 * @param current the choice of the cluster, if there is a cluster
 * @param asked the value of --load-balancer
 */
export function planLoadBalancer(
  hosts: readonly HostFacts[],
  current: DriverChoice | undefined,
  asked: DriverChoice | undefined,
): LoadBalancerPlan {
  const driver = current ?? asked ?? "auto";
  if (asked !== undefined && asked !== driver) {
    const remedy = say`omit the flag, or switch the cluster first, which resets its connections; to switch, run "tsctl update --load-balancer ${asked}"`;
    const found = say`this cluster is set to ${driver}, and setup does not change that`;
    return { driver, problems: [about("--load-balancer").error("set-otherwise", found, remedy)], warnings: [] };
  }
  const otherwise = asked ? "or omit --load-balancer" : "otherwise the node uses the other load balancer";
  const found = hosts.flatMap((host) => {
    const lack = lackOf(host, driver);
    const report = about(host.label)[asked ? "error" : "warning"];
    return lack ? report("lacks-driver", say`the load balancer ${driver} needs ${lack}; ${otherwise}`) : [];
  });
  return { driver, problems: asked ? found : [], warnings: asked ? [] : found };
}

function lackOf(host: HostFacts, driver: DriverChoice): string | undefined {
  if (driver === "auto") return undefined;
  if (!host.loadBalancers.includes(driver)) return `the kernel module ${MODULES[driver]}; install or load the module`;
  const getsIptables = host.programs.includes("iptables") || packageOf(host, "iptables") !== undefined;
  return driver === "ipvs" && !getsIptables ? "iptables; install iptables" : undefined;
}
