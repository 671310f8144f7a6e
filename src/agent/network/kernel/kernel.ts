/** Implements {@link KernelPort} with the node's namespaces, overlay, packet filter and load balancer. */

import { accessSync, constants } from "node:fs";
import { totalmem } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { guardDrift, IpsecTunnels, type IpsecWanted, markFrames } from "../../../../ipsec/index.js";
import { ConntrackSocket } from "../../../../native-bindings/conntrack/index.js";
import { DockerUserRules } from "../../../../netns/host-firewall/docker-user.js";
import { ForwardingGuard, GUARD_NAMES } from "../../../../netns/host-firewall/forwarding-guard.js";
import { checkTrafficPaths } from "../../../../netns/host-firewall/traffic-paths.js";
import { inNamespace, namespaceExists, openNamespace } from "../../../../netns/index.js";
import {
  anotherPacketFilter,
  choosePacketFilter,
  type PacketFilterChoice,
  type PacketFilterName,
} from "../../../../netns/packet-filter/choose.js";
import { kernelHasIpv6 } from "../../../../netns/packet-filter/kernel-families.js";
import { PacketFilterError } from "../../../../netns/packet-filter/rules.js";
import { sysctlFile } from "../../../../netns/sysctl.js";
import { droppedReceived } from "../../../../overlay/cleartext-drop.js";
import { drift, type OverlayDrift } from "../../../../overlay/drift.js";
import { expectedNode, TRACKED_CONNECTIONS } from "../../../../overlay/expected-state.js";
import { networkNamespace, sandboxNamespace, VXLAN_SENDER } from "../../../../overlay/names.js";
import { observe } from "../../../../overlay/observe.js";
import type { PlanPart } from "../../../../overlay/plan-removal.js";
import { reconcile } from "../../../../overlay/reconcile.js";
import { removeAll } from "../../../../overlay/remove-all.js";
import type { Scope } from "../../../../overlay/scope.js";
import { SourceGuards } from "../../../../overlay/source-guard.js";
import { bridgedFramesAreFiltered, hostRoutes } from "../../../../overlay/underlay.js";
import type { NodeWanted } from "../../../../overlay/wanted.js";
import type { ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import { encryptedTraffic } from "../../../model/data-path.js";
import type {
  BalancerFacts,
  DataPlaneFacts,
  DataPlaneOptions,
  DataPlaneProblem,
} from "../data-plane/data-plane-protocol.js";
import type { Repairs } from "../data-plane/repairs.js";
import { encryptionSupport } from "../encryption/encryption-support.js";
import { openTunnelPort } from "../encryption/tunnel-port.js";
import { BRIDGE_SUBNETS, freeSubnet } from "../gateway-addresses.js";
import { ITEM_STATES, observedItem } from "../inspect/observed-item.js";
import type { HostFirewallPort, IpsecPort, KernelPort, OverlayPort, OverlayScope } from "./kernel-port.js";
import { NodeBalancer } from "./node-balancer.js";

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
    ...encryptionSupport(options.tunnelAddress),
  };
  const tunnel = facts.encryption.includes("wireguard") ? openTunnelPort(options, repairs) : undefined;
  const allFacts = () => ({ ...facts, ...balancer.facts, ...(tunnel && { wireguardKey: tunnel.publicKey }) });
  let current = allFacts();
  return {
    get facts() {
      return current;
    },
    canIsolatePorts: () => !bridgedFramesAreFiltered(),
    debug,
    repairs,
    overlay: overlayPort(options, debug, repairs, facts.packetFilter === "nftables"),
    ...(tunnel && { tunnel }),
    ...(filter.choice ? { packetFilter: filter.choice.filter } : {}),
    hostFirewall: hostFirewallPort(options, filter.choice?.filter.name),
    ipsec: ipsecPort(options, repairs),
    loadBalancer: () => balancer.create(),
    followLoadBalancer: (choice) => {
      balancer.follow(choice);
      current = allFacts();
    },
    inside: (place, work) => {
      if (place === "host") return work();
      using namespace = openNamespace(sandboxNamespace(options.nodeId, place.sandboxId));
      return inNamespace(namespace, work);
    },
    forgetUdpFlows,
  };
}

/** The file in the state folder that says that tswarm has turned forwarding on. It describes the host, so it outlives a membership. */
const FORWARDING_RECORD = "forwarding";

function hostFirewallPort(options: DataPlaneOptions, filterName: PacketFilterName | undefined): HostFirewallPort {
  const { bridgeName, vxlanPort, stateDir } = options;
  const rules = new DockerUserRules(bridgeName);
  const guard =
    filterName &&
    new ForwardingGuard({
      bridge: bridgeName,
      filter: anotherPacketFilter(filterName, GUARD_NAMES),
      recordFile: join(stateDir, FORWARDING_RECORD),
    });
  return {
    turnOnForwarding: () => guard?.turnOn(),
    apply: () => {
      // In this order, because the guard may set a policy that only these rules let our packets pass.
      rules.apply();
      guard?.apply();
    },
    observe: () => [...rules.observe(), ...(guard?.observe() ?? [])],
    trafficPaths: (encryptions) =>
      checkTrafficPaths({ bridge: bridgeName, vxlanPort, ...encryptedTraffic(encryptions, vxlanPort) }),
    clear: () => {
      rules.clear();
      guard?.clear();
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
 * How much memory the host has for each connection that it may track. An entry takes 320 bytes, a fiftieth of that; some 2,000
 * new connections a second fill 262,144 entries.
 */
const BYTES_PER_CONNECTION = 16 * 1024;
/** The upper bound of the conntrack table's size, which limits a full table to 320 MiB on large hosts. */
const MAX_CONNECTIONS = 1_048_576;

/** Returns the wanted size of the connection table. Only the initial network namespace may change it. */
function trackedConnections(): Pick<NodeWanted, "trackedConnections"> {
  try {
    accessSync(sysctlFile(TRACKED_CONNECTIONS), constants.W_OK);
  } catch {
    return {};
  }
  return { trackedConnections: Math.min(MAX_CONNECTIONS, Math.floor(totalmem() / BYTES_PER_CONNECTION)) };
}

function overlayPort(
  { nodeId }: DataPlaneOptions,
  debug: KernelPort["debug"],
  repairs: Repairs | undefined,
  hasNftables: boolean,
): OverlayPort {
  const guards = hasNftables ? new SourceGuards(nodeId) : undefined;
  const guard = (wanted: NodeWanted, scope: OverlayScope): readonly DataPlaneProblem[] => {
    try {
      const changed = scope === "all" || scope.sandboxIds.size > 0 ? guards?.apply(wanted) : 0;
      repairs?.note("rules", changed ?? 0);
      return [];
    } catch (error) {
      // No task may start unguarded.
      const guarded = wanted.sandboxes.filter(({ interfaces }) => interfaces.some(({ isGuarded }) => isGuarded));
      const places = guarded.length > 0 ? guarded.map(({ id }) => id) : ["host"];
      return places.map((place) => ({ place, text: (error as Error).message }));
    }
  };
  const own = trackedConnections();
  const applied = new Map<PlanPart, NodeWanted>();
  const pass = (wanted: NodeWanted, scope: OverlayScope, part: PlanPart): readonly DataPlaneProblem[] => {
    try {
      // What the kernel accepted is not read back, except for a new network, which has more parts than one observation may show.
      const verify = scope === "all" || scope.networkIds.size > 0;
      const steps: string[] = [];
      const record = (step: string) => {
        steps.push(step);
        debug?.(step);
      };
      const { failures } = reconcile({
        nodeId,
        wanted: { ...wanted, ...own },
        scope: overlayScope(scope),
        part,
        verify,
        trace: repairs?.isWatching ? record : debug,
      });
      if (steps.length > 0 && isDeepStrictEqual(wanted, applied.get(part)))
        repairs?.note("links", steps.length, steps[0]);
      applied.set(part, wanted);
      return failures.map(({ place, text }) => ({ place: ownerOf(place), text }));
    } catch (error) {
      return [{ place: "host", text: error instanceof Error ? error.message : String(error) }];
    }
  };
  return {
    extend: (wanted, scope) => [...pass(wanted, scope, "extend"), ...guard(wanted, scope)],
    // Only this scope has the sandboxes that go.
    trim: (wanted, scope) => [...pass(wanted, scope, "trim"), ...(scope === "all" ? [] : guard(wanted, scope))],
    observe: (wanted) => {
      const all = { ...wanted, ...own };
      return drift(observe(expectedNode(all, nodeId)), all).map(overlayItem);
    },
    removeAll: (wanted) =>
      removeAll(nodeId, wanted.gatewayBridge.name).failures.map(({ place, text }) => ({ place: ownerOf(place), text })),
  };
}

/**
 * Deletes the tracked UDP flows to these ports in the thread's namespace, which a change of published ports leaves behind. A flow keeps the
 * destination of its first packet: one that began before its port was published, or when the port belonged to another service, would keep
 * its old path for as long as its sender continues.
 */
export function forgetUdpFlows(destinationPorts: ReadonlySet<number>): void {
  using socket = ConntrackSocket.open();
  socket.deleteMatching(
    ({ original }) =>
      original.protocol === IPPROTO_UDP &&
      original.destinationPort !== undefined &&
      destinationPorts.has(original.destinationPort),
  );
}

function overlayScope(scope: OverlayScope): Scope {
  if (scope === "all") return "all";
  return { networks: scope.networkIds, entries: scope.entryNetworkIds, sandboxes: scope.sandboxIds };
}

/** Returns the sandbox or network that a namespace is named after. */
function ownerOf(place: string): string {
  return /^tsw-[^-]+-(?:net|sbx)-(.+)$/.exec(place)?.[1] ?? place;
}

function overlayItem({ kind, place, key, wanted = "", found = "", state, networkId = "" }: OverlayDrift): ObservedItem {
  return observedItem({ kind, place: ownerOf(place), key, wanted, found, state: ITEM_STATES[state], networkId });
}
