/** Checks whether this host's firewalls let a node's packets pass, whichever program manages them. */

import { configuredForwarding, isForwarding } from "../../../netns/host-firewall/forwarding-setting.js";
import { findOpenRoute, type TrafficPath, type TrafficPathName } from "../../../netns/host-firewall/traffic-paths.js";
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import type { NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { attempt } from "../../async/attempt.js";
import { checkNodePort, checkNodeTraffic, findClosedPorts } from "../../host/node-firewall.js";
import { ENCRYPTIONS } from "../../model/encryption/network-encryption.js";
import { about, say } from "../../model/findings/finding.js";
import { DEFAULT_DATA_PATH_PORT, encryptedTraffic } from "../../model/network/data-path.js";
import { GOSSIP_PORT } from "../../model/network/gossip-port.js";
import type { DoctorFinding, Traffic } from "./json.js";
import type { OtherNodes } from "./other-nodes.js";

type Addresses = readonly string[];

const TRAFFIC: Readonly<Record<TrafficPathName, Traffic>> = {
  "to tasks": "tasks",
  "from tasks": "tasks",
  tunnels: "nodes",
  IPsec: "nodes",
  WireGuard: "nodes",
  manager: "nodes",
};

/** Checks the host's firewalls. @param info the daemon's answer, undefined when it does not answer */
export function checkTraffic(info: NodeInfoResponse | undefined, others?: OtherNodes): readonly DoctorFinding[] {
  try {
    const managerPort = info && ownManagerPort(info);
    const vxlanPort = info?.dataPathPort || DEFAULT_DATA_PATH_PORT;
    const encryptions = ENCRYPTIONS.filter((one) => info?.encryptions.includes(one));
    const paths = checkNodeTraffic({
      bridge: GATEWAY_BRIDGE,
      vxlanPort,
      nodes: others?.dataPath,
      managerClients: others?.control,
      ...encryptedTraffic(new Set(encryptions), vxlanPort),
      ...(managerPort === undefined ? {} : { managerPort }),
    });
    return [...paths.map((path) => carrying(TRAFFIC[path.name], pathFinding(path))), checkRouting()];
  } catch (error) {
    const { unknown } = about("all", { describe: "the host's firewalls" });
    return [unknown("unread", (error as Error).message, "run tsctl as root")];
  }
}

/** Checks the gossip port in the host's firewalls. @returns nothing where they cannot be read, which {@link checkTraffic} reports */
export function checkGossipPort({ dataPath }: OtherNodes): readonly DoctorFinding[] {
  return (["tcp", "udp"] as const)
    .flatMap((protocol) => checkIncoming("gossip", "gossip from other nodes", protocol, GOSSIP_PORT, dataPath))
    .map((finding) => carrying("nodes", finding));
}

/** Does the same for the ports of the ingress proxy, whose packets are not forwarded as those of published ports are. */
export function checkProxyPorts(): readonly DoctorFinding[] {
  return [
    ...checkIncoming("HTTP", "clients of the HTTPS proxy, and the CA's validation", "tcp", 80),
    ...checkIncoming("HTTPS", "clients of the HTTPS proxy", "tcp", 443),
  ].map((finding) => carrying("proxy", finding));
}

/** Checks again the published ports that the agent has found closed. */
export function checkClosedPorts(info: NodeInfoResponse | undefined): readonly DoctorFinding[] {
  const ports = (info?.closedPorts ?? []).flatMap(({ protocol, port, targetPort }) =>
    targetPort > 0 && (protocol === "tcp" || protocol === "udp") ? ({ protocol, port, targetPort } as const) : [],
  );
  const closed = ports.length === 0 ? [] : (attempt(() => findClosedPorts(ports)) ?? []);
  return closed.map(({ protocol, port, blockedBy }) => {
    const { warning } = about(`published port ${port}/${protocol}`, { describe: "clients of a published port" });
    const advice = "allow the port's clients in that firewall chain, or do not publish the port";
    return carrying("port", warning("blocked", say`blocked by ${blockedBy}`, advice));
  });
}

function checkIncoming(name: string, describe: string, protocol: "tcp" | "udp", port: number, nodes?: Addresses) {
  const obstacles = attempt(() => checkNodePort(protocol, port, nodes));
  return obstacles ? [pathFinding({ name: `${name} ${port}/${protocol}`, describe, obstacles })] : [];
}

/** Says in the JSON of a path what it is for. `tsctl setup` chooses by that. */
export function carrying(traffic: Traffic, finding: DoctorFinding): DoctorFinding {
  return { ...finding, details: { ...finding.details, traffic } };
}

/** A path that is blocked is a warning. */
export function pathFinding({
  name,
  describe,
  obstacles,
}: Omit<TrafficPath, "name"> & { name: string }): DoctorFinding {
  const { ok, warning } = about(name, { describe });
  if (obstacles.length === 0) return ok("open", describe);
  const found = say`blocked by ${obstacles.map(({ found }) => found).join("; blocked by ")}`;
  // Where the operator restricts forwarding, a command would cancel those rules, so the advice is in words.
  const narrow = obstacles.find(({ isRestricted }) => isRestricted);
  if (narrow) return { ...warning("restricted", found, narrow.remedy), details: { restrictedBy: narrow.found } };
  return warning("blocked", found, { command: obstacles.map(({ remedy }) => remedy).join("; ") });
}

/**
 * Checks that the host routes the packets of others only if it is configured to. Older versions turned forwarding on without a limit, and
 * left no record of it.
 * @param root the folder below which the host's sysctl.d folders are
 */
export function checkRouting(root = "/"): DoctorFinding {
  const { ok, warning } = about("forwarding", { describe: "whether this host forwards packets of other hosts" });
  if (!isForwarding()) return ok("off", "off");
  const route = findOpenRoute(GATEWAY_BRIDGE);
  const file = configuredForwarding(root);
  if (!route) return ok("limited", "the host does not forward between its own interfaces");
  if (file !== undefined) return ok("router", say`configured as a router in ${file}`);
  return warning(
    "undeclared",
    say`this host forwards packets from interface ${route.from} to ${route.to}, so other machines can use the host as a router; an earlier tswarm release may have turned on IP forwarding`,
    'to stop that, run "sysctl -w net.ipv4.ip_forward=0"; then tswarmd enables forwarding for tasks and containers only; ' +
      'if this host is a router or VPN gateway, run "echo net.ipv4.ip_forward=1 >/etc/sysctl.d/90-router.conf" instead',
  );
}

/** Returns the port of this node's manager; undefined on a worker. */
function ownManagerPort({ managers, nodeId }: NodeInfoResponse): number | undefined {
  const address = managers.find((manager) => manager.nodeId === nodeId)?.addr;
  return address === undefined ? undefined : Number(address.slice(address.lastIndexOf(":") + 1));
}
