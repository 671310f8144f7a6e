/** Watches whether the host's firewall drops the forwarded packets of tasks, or closes ports. Reading it may start iptables, so this runs in the data plane's thread. */
import { setTimeout as sleep } from "node:timers/promises";
import type { ClientPort } from "../../../../netns/host-firewall/traffic-paths.js";
import { nftablesGeneration, tableNames } from "../../../../netns/packet-filter/iptables-read.js";
import { findClosedPorts } from "../../../host/node-firewall.js";
import type { HostFirewallPort } from "../kernel/kernel-port.js";
import type { Forwarding } from "./data-plane-protocol.js";

const INTERVAL_MS = 20_000;
/** Legacy iptables does not say whether it has changed, so it is read at one of this many turns. */
const LEGACY_TURNS = 15;

const PROXY_PORTS = [80, 443];
const MAX_CLOSED_PORTS = 64;

/** Lists the ports at which the node listens if it is a proxy and a manager. Whoever reads its report knows whether it is. */
export function ownPorts(managerPort: number | undefined): readonly ClientPort[] {
  return [...PROXY_PORTS, ...(managerPort ? [managerPort] : [])].map((port) => ({
    protocol: "tcp",
    port,
    targetPort: 0,
  }));
}

export async function watchForwarding(
  firewall: HostFirewallPort,
  onRead: (found: Forwarding) => void,
  portsToWatch: () => readonly ClientPort[] = () => [],
): Promise<never> {
  /** The version of the rules and ports with which forwarding was last found to work. */
  let openVersion = "";
  for (let turn = 0; ; turn++) {
    await sleep(INTERVAL_MS);
    try {
      const legacy = tableNames("legacy", "ip").has("filter") ? Math.floor(turn / LEGACY_TURNS) : "";
      const ports = portsToWatch();
      const version = JSON.stringify([String(nftablesGeneration()), legacy, ports]);
      if (version === openVersion) continue;
      const paths = firewall.trafficPaths(new Set()).filter(({ name }) => name === "to tasks" || name === "from tasks");
      const [obstacle] = paths.flatMap(({ obstacles }) => obstacles);
      openVersion = obstacle ? "" : version;
      // Where nothing is forwarded, single published ports are no news.
      const toCheck = ports.filter(({ targetPort }) => !obstacle || targetPort === 0);
      const closedPorts = findClosedPorts(toCheck).slice(0, MAX_CLOSED_PORTS);
      onRead({ ...(obstacle && { blockedBy: obstacle.found }), closedPorts });
    } catch (error) {
      openVersion = "";
      onRead({ error: (error as Error).message });
    }
  }
}
