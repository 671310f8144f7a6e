/** Watches whether the host's firewall drops the forwarded packets of tasks, or closes ports. Reading it may start iptables, so this runs in the data plane's thread. */
import { setTimeout as sleep } from "node:timers/promises";
import { LOST_RULES, reopeningCommands } from "../../../../netns/host-firewall/lost-chain.js";
import type { ClientPort } from "../../../../netns/host-firewall/traffic-paths.js";
import { nftablesGeneration, tableNames } from "../../../../netns/packet-filter/iptables-read.js";
import { findClosedPorts } from "../../../host/node-firewall.js";
import { PROXY_PORTS } from "../../../model/ingress/proxy-ports.js";
import type { HostFirewallPort } from "../kernel/kernel-port.js";
import type { Forwarding } from "./data-plane-protocol.js";

export const INTERVAL_MS = 20_000;
/** Legacy iptables does not say whether it has changed, so it is read at one of this many turns. */
export const LEGACY_TURNS = 15;

const MAX_CLOSED_PORTS = 64;

/** Lists the ports at which the node listens if it is a proxy and a manager. Whoever reads its report knows whether it is. */
export function ownPorts(managerPort: number | undefined): readonly ClientPort[] {
  return [...PROXY_PORTS, ...(managerPort ? [managerPort] : [])].map((port) => ({
    protocol: "tcp",
    port,
    targetPort: 0,
  }));
}

function keptClosedLine(program: string): string {
  return (
    `${program}: ${LOST_RULES}; tswarm has restored only the outbound traffic of tasks, so published ports stay closed; ` +
    `add your rules again first; then to open the ports, run "${reopeningCommands(program)}", or restart the Docker Engine`
  );
}

export async function watchForwarding(
  firewall: HostFirewallPort,
  onRead: (found: Forwarding) => void,
  portsToWatch: () => readonly ClientPort[] = () => [],
  log: (line: string) => void = () => {},
): Promise<never> {
  const read = forwardingReader(firewall, portsToWatch, log);
  for (;;) {
    await sleep(INTERVAL_MS);
    const found = read();
    if (found) onRead(found);
  }
}

/** Returns the function for each turn of the watch. It returns undefined while nothing has changed. */
export function forwardingReader(
  firewall: HostFirewallPort,
  portsToWatch: () => readonly ClientPort[],
  log: (line: string) => void,
): () => Forwarding | undefined {
  /** The version of the rules and ports with which forwarding was last found to work. */
  let openVersion = "";
  let logged: readonly string[] = [];
  let turns = 0;
  return () => {
    const turn = turns++;
    try {
      const legacy = tableNames("legacy", "ip").has("filter") ? Math.floor(turn / LEGACY_TURNS) : "";
      const ports = portsToWatch();
      const keptClosedIn = firewall.keptClosedIn();
      for (const program of keptClosedIn) if (!logged.includes(program)) log(keptClosedLine(program));
      logged = keptClosedIn;
      const version = JSON.stringify([String(nftablesGeneration()), legacy, ports, keptClosedIn]);
      if (version === openVersion) return undefined;
      const paths = firewall.trafficPaths(new Set()).filter(({ name }) => name === "to tasks" || name === "from tasks");
      const obstacles = paths.flatMap((path) => path.obstacles);
      const obstacle = obstacles.find(({ hasLostRules }) => !hasLostRules) ?? obstacles[0];
      openVersion = obstacle ? "" : version;
      // Where nothing is forwarded, single published ports are no news.
      const toCheck = ports.filter(({ targetPort }) => !obstacle || targetPort === 0);
      const closedPorts = findClosedPorts(toCheck).slice(0, MAX_CLOSED_PORTS);
      return {
        ...(obstacle && { blockedBy: obstacle.found, hasLostRules: obstacle.hasLostRules === true }),
        closedPorts,
      };
    } catch (error) {
      openVersion = "";
      return { error: (error as Error).message };
    }
  };
}
