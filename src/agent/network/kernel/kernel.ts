/** Implements {@link KernelPort} with the node's namespaces, overlay, packet filter and load balancer. */

import { isDeepStrictEqual } from "node:util";
import { guardDrift, IpsecTunnels, type IpsecWanted, markFrames } from "../../../../ipsec/index.js";
import { AF, kernelFamilies } from "../../../../ipvs/family.js";
import { ConntrackSocket } from "../../../../native-bindings/conntrack/index.js";
import { RouteSocket } from "../../../../native-bindings/route/index.js";
import { inNamespace, namespaceExists, openNamespace } from "../../../../netns/index.js";
import { choosePacketFilter, type PacketFilterChoice } from "../../../../netns/packet-filter/choose.js";
import { kernelHasIpv6 } from "../../../../netns/packet-filter/kernel-families.js";
import { PacketFilterError, type PacketRules } from "../../../../netns/packet-filter/rules.js";
import { droppedReceived } from "../../../../overlay/cleartext-drop.js";
import { networkNamespace, sandboxNamespace, VXLAN_SENDER } from "../../../../overlay/names.js";
import { bridgedFramesAreFiltered, hostRoutes } from "../../../../overlay/underlay.js";
import { attempt } from "../../../async/attempt.js";
import { endForbiddenConnections } from "../allow-lists/open-connections.js";
import { markRefusedFlows } from "../allow-lists/refused-flows.js";
import type { BalancerFacts, DataPlaneFacts, DataPlaneOptions } from "../data-plane/data-plane-protocol.js";
import type { Repairs } from "../data-plane/repairs.js";
import { countDirectFlows, endDirectFlows } from "../direct/direct-flows.js";
import { encryptionSupport } from "../encryption/encryption-support.js";
import { openTunnelPort } from "../encryption/tunnel-port.js";
import { BRIDGE_SUBNETS, freeSubnet } from "../gateway-addresses.js";
import { missedBy } from "../rules/untranslated-flows.js";
import { DriftWatch } from "./drift-watch.js";
import { hostFirewallPort } from "./host-firewall-port.js";
import { HostReachReader } from "./host-reach.js";
import { HostRuleset } from "./host-ruleset.js";
import type { IpsecPort, KernelPort } from "./kernel-port.js";
import { readLanSources } from "./lan-sources.js";
import { loopbackPrograms } from "./loopback-programs.js";
import { NodeBalancer } from "./node-balancer.js";
import { OpenNamespaces } from "./open-namespaces.js";
import { overlayPort } from "./overlay-port.js";
import { SourceRouting } from "./source-routing.js";
import { hasShortTcpTimeout } from "./timeout-flags.js";

const IPPROTO_UDP = 17;

/** Probes the kernel and opens it. The thread must be in the host's namespace. @throws Error when the kernel cannot carry a node */
export function openKernel(options: DataPlaneOptions, debug?: KernelPort["debug"], repairs?: Repairs): KernelPort {
  const filter = pickPacketFilter(options);
  const balancer = new NodeBalancer(options);
  const facts: Omit<DataPlaneFacts, "gatewaySubnet" | keyof BalancerFacts> = {
    packetFilter: filter.choice?.filter.name ?? "none",
    packetFilterReasons: filter.reasons,
    hasIpv6: kernelHasIpv6(),
    underlayMtu: options.underlayMtu,
    ...encryptionSupport(options.tunnelAddress, options.boundAddress !== undefined),
  };
  const tunnel = facts.encryption.includes("wireguard") ? openTunnelPort(options, repairs) : undefined;
  const allFacts = () => ({ ...facts, ...balancer.facts, ...(tunnel && { wireguardKey: tunnel.publicKey }) });
  let current = allFacts();
  const { nodeId, timeouts } = options;
  const hasNftables = facts.packetFilter === "nftables";
  const hostReach = new HostReachReader(options.tunnelAddress);
  // From now on it remembers whether the host has had IPv4.
  hostReach.read(false);
  const sourceRouting = new SourceRouting(options.bridgeName);
  const hostRuleset = hasNftables ? new HostRuleset() : undefined;
  const namespaces = new OpenNamespaces();
  const watch = new DriftWatch(nodeId, namespaces, () => hasNftables || current.loadBalancer === "nftables");
  return {
    get facts() {
      return current;
    },
    canIsolatePorts: () => !bridgedFramesAreFiltered(),
    forgetsIdleConnectionsEarly: () => hasShortTcpTimeout(timeouts),
    hostReach,
    sourceRouting,
    lanSources: (id) => attempt(() => namespaces.get(sandboxNamespace(nodeId, id)).inside(readLanSources), Error) ?? [],
    loopbackPrograms: loopbackPrograms(),
    debug,
    repairs,
    overlay: overlayPort({ nodeId, debug, repairs, hasNftables, timeouts, namespaces, watch }),
    ...(tunnel && { tunnel }),
    ...(filter.choice ? { packetFilter: filter.choice.filter } : {}),
    hostFirewall: hostFirewallPort(options, filter.choice?.filter.name),
    ipsec: ipsecPort(options, repairs),
    loadBalancer: () => balancer.create(timeouts),
    followLoadBalancer: (choice) => {
      balancer.follow(choice);
      current = allFacts();
    },
    inside: (place, work) =>
      place === "host" ? work() : namespaces.get(sandboxNamespace(nodeId, place.sandboxId)).inside(work),
    forgetUdpFlows,
    forgetMissedFlows,
    markRefusedFlows,
    endForbiddenConnections: (changed) =>
      endForbiddenConnections(changed, (work) =>
        namespaces.get(sandboxNamespace(nodeId, changed.task.id)).inside(work),
      ),
    ...(hostRuleset && { hostRuleset, endDirectFlows, countDirectFlows }),
    close: () => {
      watch.close();
      hostRuleset?.close();
      sourceRouting.close();
    },
  };
}

function ipsecPort({ nodeId }: DataPlaneOptions, repairs: Repairs | undefined): IpsecPort {
  const tunnels = new IpsecTunnels(nodeId);
  /** The last wanted state for which nothing had to be written. Keys also change by the clock, without any change from outside. */
  let settled: IpsecWanted | undefined;
  const inside = <T>(networkId: string, work: () => T): T => {
    using namespace = openNamespace(networkNamespace(nodeId, networkId));
    return inNamespace(namespace, work);
  };
  return {
    extend: (wanted) => {
      const refused = tunnels.extend(wanted);
      const { written } = tunnels;
      if (written > 0 && isDeepStrictEqual(wanted, settled)) repairs?.note("encryption", written, "IPsec");
      settled = written === 0 ? wanted : undefined;
      return refused;
    },
    mark: (networkId) => inside(networkId, () => markFrames(VXLAN_SENDER, tunnels.marks)),
    trim: (wanted) => tunnels.trim(wanted),
    observe: (wanted, networkIds) => [
      ...networkIds.map((id) =>
        guardDrift(
          "received",
          // A network whose namespace is missing is shown by the overlay, and must not hide what the others have.
          namespaceExists(networkNamespace(nodeId, id)) ? inside(id, () => droppedReceived(VXLAN_SENDER)) : undefined,
          id,
        ),
      ),
      ...tunnels.observe(wanted),
    ],
    clear: () => tunnels.clear(),
  };
}

/** Chooses a subnet for the gateway bridge that overlaps no route of the host and none of Docker's default overlay pool. */
export function chooseBridgeSubnet(bridgeName: string): string {
  return freeSubnet(BRIDGE_SUBNETS, hostRoutes(bridgeName));
}

function pickPacketFilter(options: DataPlaneOptions): { choice?: PacketFilterChoice; reasons: readonly string[] } {
  try {
    const choice = choosePacketFilter(options.packetFilter === "auto" ? {} : { only: options.packetFilter });
    return { choice, reasons: choice.refused.map(({ name, reason }) => `${name}: ${reason}`) };
  } catch (error) {
    if (error instanceof PacketFilterError) return { reasons: [error.message] };
    throw error;
  }
}

/**
 * Deletes the tracked UDP flows to these ports in the thread's namespace, which a change of published ports leaves behind. A flow keeps the
 * destination of its first packet: one that began before its port was published, or when the port belonged to another service, would keep
 * its old path for as long as its sender continues.
 */
export function forgetUdpFlows(destinationPorts: ReadonlySet<number>): void {
  using socket = ConntrackSocket.open();
  for (const family of kernelFamilies()) {
    socket.deleteMatching(
      ({ original }) =>
        original.protocol === IPPROTO_UDP &&
        original.destinationPort !== undefined &&
        destinationPorts.has(original.destinationPort),
      { family: AF[family] },
    );
  }
}

function forgetMissedFlows(rules: PacketRules): void {
  using routes = RouteSocket.open();
  using socket = ConntrackSocket.open();
  for (const family of kernelFamilies()) {
    const own = new Set(routes.addresses({ family: AF[family] }).map(({ address }) => address));
    const ofFamily = rules.filter((rule) => (rule.family ?? "ip") === family);
    const isMissed = missedBy(ofFamily, (address) => own.has(address) || address.startsWith("127."));
    socket.deleteMatching(isMissed, { family: AF[family], original: { protocol: IPPROTO_UDP } });
  }
}
