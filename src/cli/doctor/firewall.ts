/** Checks whether this host's firewalls let a node's packets pass, whichever program manages them. */

import { configuredForwarding, isForwarding } from "../../../netns/host-firewall/forwarding-setting.js";
import { findOpenRoute, type TrafficPath } from "../../../netns/host-firewall/traffic-paths.js";
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import type { NodeInfoResponse } from "../../api/generated/tswarm/v1/node.js";
import { attempt } from "../../async/attempt.js";
import { checkNodePort, checkNodeTraffic, findClosedPorts } from "../../host/node-firewall.js";
import { ENCRYPTIONS } from "../../model/encryption/network-encryption.js";
import { DEFAULT_DATA_PATH_PORT, encryptedTraffic } from "../../model/network/data-path.js";
import { GOSSIP_PORT } from "../../model/network/gossip-port.js";
import type { OtherNodes } from "./other-nodes.js";
import type { SecurityResult } from "./security/probe.js";

/** Checks the host's firewalls. @param info the daemon's answer, undefined when it does not answer */
export function checkFirewall(info: NodeInfoResponse | undefined, others?: OtherNodes): readonly SecurityResult[] {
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
    return [...paths.map(judgePath), checkForwarding()];
  } catch (error) {
    const reason = (error as Error).message;
    return [{ name: "all", describe: "the host's firewalls", state: "unknown", reason, remedy: "run tsctl as root" }];
  }
}

/** Checks the gossip port in the host's firewalls. @returns nothing where they cannot be read, which {@link checkFirewall} reports */
export function checkGossipFirewall({ dataPath }: OtherNodes): readonly SecurityResult[] {
  return (["tcp", "udp"] as const).flatMap((protocol) =>
    checkIncoming("gossip", "gossip from other nodes", protocol, GOSSIP_PORT, dataPath),
  );
}

/** Does the same for the ports of the ingress proxy, whose packets are not forwarded as those of published ports are. */
export function checkProxyFirewall(): readonly SecurityResult[] {
  return [
    ...checkIncoming("HTTP", "clients of the HTTPS proxy, and the CA's validation", "tcp", 80),
    ...checkIncoming("HTTPS", "clients of the HTTPS proxy", "tcp", 443),
  ];
}

/** Checks again the published ports that the agent has found closed. */
export function checkPublishedPorts(info: NodeInfoResponse | undefined): readonly SecurityResult[] {
  const ports = (info?.closedPorts ?? []).flatMap(({ protocol, port, targetPort }) =>
    targetPort > 0 && (protocol === "tcp" || protocol === "udp") ? ({ protocol, port, targetPort } as const) : [],
  );
  const closed = ports.length === 0 ? [] : (attempt(() => findClosedPorts(ports)) ?? []);
  return closed.map(({ protocol, port, blockedBy: found }) =>
    judgePath({
      name: `published port ${port}/${protocol}`,
      describe: "clients of a published port",
      obstacles: [{ found, remedy: "admit its clients in that chain, or do not publish the port" }],
    }),
  );
}

function checkIncoming(
  name: string,
  describe: string,
  protocol: "tcp" | "udp",
  port: number,
  nodes?: readonly string[],
): SecurityResult[] {
  try {
    const obstacles = checkNodePort(protocol, port, nodes);
    return [judgePath({ name: `${name} ${port}/${protocol}`, describe, obstacles })];
  } catch {
    return [];
  }
}

export interface PathResult extends SecurityResult {
  /** The rule that drops, where the operator restricts forwarding. The remedy is then no command. */
  readonly restrictedBy?: string;
}

export function judgePath({
  name,
  describe,
  obstacles,
}: Omit<TrafficPath, "name"> & { readonly name: string }): PathResult {
  const restricted = obstacles.find(({ isRestricted }) => isRestricted);
  return {
    name,
    describe,
    state: obstacles.length === 0 ? "pass" : "warn",
    reason: obstacles.length === 0 ? describe : obstacles.map(({ found }) => `blocked by ${found}`).join("; "),
    remedy: restricted?.remedy ?? obstacles.map(({ remedy }) => remedy).join("; "),
    ...(restricted && { restrictedBy: restricted.found }),
  };
}

/**
 * Checks that the host routes the packets of others only if it is configured to. Earlier releases turned forwarding on without a limit, and
 * left no record of it.
 * @param root the folder below which the host's sysctl.d folders are
 */
export function checkForwarding(root = "/"): SecurityResult {
  const check = { name: "forwarding", describe: "whether this host forwards packets of other hosts", remedy: "" };
  if (!isForwarding()) return { ...check, state: "pass", reason: "off" };
  const route = findOpenRoute(GATEWAY_BRIDGE);
  const file = configuredForwarding(root);
  if (!route) return { ...check, state: "pass", reason: "the host does not forward between its own interfaces" };
  if (file !== undefined) return { ...check, state: "pass", reason: `configured as a router in ${file}` };
  return {
    ...check,
    state: "warn",
    reason: `the host routes from ${route.from} to ${route.to}: an earlier tswarm release may have enabled forwarding`,
    remedy:
      "sysctl -w net.ipv4.ip_forward=0, and tswarmd re-enables it for tasks and containers only; " +
      "on a router or VPN gateway, echo net.ipv4.ip_forward=1 >/etc/sysctl.d/90-router.conf instead",
  };
}

/** Returns the port of this node's manager; undefined on a worker. */
function ownManagerPort({ managers, nodeId }: NodeInfoResponse): number | undefined {
  const address = managers.find((manager) => manager.nodeId === nodeId)?.addr;
  return address === undefined ? undefined : Number(address.slice(address.lastIndexOf(":") + 1));
}
