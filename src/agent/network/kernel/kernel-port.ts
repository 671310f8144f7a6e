/** The kernel as the data plane uses it: one synchronous interface to the layers below. */

import type { IpsecDrift, IpsecWanted } from "../../../../ipsec/index.js";
import type { LoadBalancer } from "../../../../ipvs/load-balancer.js";
import type { TrafficPath } from "../../../../netns/host-firewall/traffic-paths.js";
import type { PacketFilter, PacketRules, RuleDrift } from "../../../../netns/packet-filter/rules.js";
import type { NodeWanted } from "../../../../overlay/wanted.js";
import type { ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import type { Encryption } from "../../../model/encryption/network-encryption.js";
import type { ListRule } from "../allow-lists/list-rules.js";
import type { ChangedTask } from "../allow-lists/open-connections.js";
import type {
  DataPlaneFacts,
  DataPlaneProblem,
  LoadBalancerSetting,
  NameFiles,
} from "../data-plane/data-plane-protocol.js";
import type { Repairs } from "../data-plane/repairs.js";
import type { DirectTarget } from "../direct/direct-flows.js";
import type { TunnelNeeds } from "../encryption/tunnel-wanted.js";
import type { LanSource } from "../rules/sandbox-rules.js";
import type { HostReachReader } from "./host-reach.js";
import type { HostRuleset } from "./host-ruleset.js";
import type { SourceRouting } from "./source-routing.js";

/** The part of the node's links that a pass reconciles. */
export type OverlayScope =
  | "all"
  | {
      /** The networks that are added to this node or removed from it. */
      readonly networkIds: ReadonlySet<string>;
      /** The networks of which only endpoints on other nodes changed. */
      readonly entryNetworkIds: ReadonlySet<string>;
      readonly sandboxIds: ReadonlySet<string>;
    };

/** One namespace of the node, or those that it has without wanting them. */
export type OverlayPart = TargetNamespace | { readonly networkId: string } | "unwanted";

export interface OverlayPort {
  /** Creates and repairs what is wanted; removes nothing that may still be in use. */
  extend(wanted: NodeWanted, scope: OverlayScope): readonly DataPlaneProblem[];
  /** Removes what is not wanted. */
  trim(wanted: NodeWanted, scope: OverlayScope): readonly DataPlaneProblem[];
  /**
   * Compares only what the kernel has changed since the last call.
   * @returns the sandboxes whose rules or routes may have changed; undefined when everything has to be reconciled
   */
  survey(wanted: NodeWanted): ReadonlySet<string> | undefined;
  /** Restores the guards of ports on the gateway bridge, as they were last applied. @throws the kernel's refusal */
  repairGatewayGuards(): void;
  /** Compares the wanted state with the kernel's, without writing. @param part everything when absent */
  observe(wanted: NodeWanted, part?: OverlayPart): readonly ObservedItem[];
  /** Removes every namespace and link of this node. */
  removeAll(wanted: NodeWanted): readonly DataPlaneProblem[];
}

/**
 * The rules that let this node's traffic pass the firewalls of others in the host's namespace. The thread must be in that namespace.
 */
export interface HostFirewallPort {
  /** Turns forwarding on if it is off, for the traffic of tasks and containers only. @param hasIpv6 whether for IPv6 too; if not, {@link apply} undoes that */
  turnOnForwarding(hasIpv6: boolean): void;
  /** Creates and repairs the rules that the host's firewall lets tswarm add, and nothing else. */
  apply(): void;
  /** Compares the wanted rules with the kernel's, without writing. */
  observe(): readonly RuleDrift[];
  /** Names the iptables programs in which {@link apply} leaves published ports closed after a flush. It reads nothing. */
  keptClosedIn(): readonly string[];
  /**
   * Returns whether the rules of others stop the node's packets all the same.
   * @param encryptions what the node's networks are encrypted with
   * @param nodes the addresses of the other nodes
   */
  trafficPaths(encryptions: ReadonlySet<Encryption>, nodes?: readonly string[]): readonly TrafficPath[];
  clear(): void;
}

/** The IPsec of encrypted networks. The thread must be in the host's namespace. */
export interface IpsecPort {
  /**
   * Installs the networks' isolation from plaintext traffic, and the security associations with their peers, before their links are created.
   * @returns what the kernel refused, one line each
   * @throws Error when the networks cannot be isolated: then their links cannot be created
   */
  extend(wanted: IpsecWanted): readonly string[];
  /**
   * Sets or clears the mark on frames that leave a network's bridge for other nodes, as the security associations of the last {@link extend} require.
   * @throws Error
   */
  mark(networkId: string): void;
  /** Removes what is not wanted, after the links that it protected have gone. @returns what the kernel refused, one line each */
  trim(wanted: IpsecWanted): readonly string[];
  /**
   * Compares the wanted state with the kernel's, without writing.
   * @param networkIds the encrypted networks that have links on this node
   */
  observe(wanted: IpsecWanted, networkIds: readonly string[]): readonly IpsecDrift[];
  /** Removes everything, after all links of encrypted networks have gone. */
  clear(): readonly string[];
}

/** The WireGuard device that carries the VXLAN packets of networks that it encrypts. The thread must be in the host's namespace. */
export interface TunnelPort {
  /** The public key by which other nodes know this one, in Base64. */
  readonly publicKey: string;
  /**
   * Creates and repairs the device; removes nothing that may still be in use.
   * @param needs undefined when no network needs the device
   * @param verify whether to compare with the kernel even if the needs are the same as before
   * @throws Error with the kernel's refusal
   */
  extend(needs: TunnelNeeds | undefined, verify: boolean): void;
  /** Removes what is not needed. @throws Error with the kernel's refusal */
  trim(needs: TunnelNeeds | undefined, verify: boolean): void;
  /** Compares the needs with the kernel's state, without writing. */
  observe(needs: TunnelNeeds | undefined): readonly ObservedItem[];
}

/** Sandboxes in the namespaces of containers. */
export interface ContainerPort {
  /** Returns whether the sandbox is the namespace that is mounted at the path. */
  isAdopted(sandboxId: string, namespacePath: string): boolean;
  /** Makes the namespace that is mounted at the path a sandbox, which must not exist. @throws Error */
  adopt(sandboxId: string, namespacePath: string): void;
  /** Leaves the files alone once the engine has unmounted their container's namespace. @throws Error of the file system */
  writeFiles(sandboxId: string, files: NameFiles): void;
  /** Returns the shared sandboxes that have to be released before they are removed. */
  shared(): readonly string[];
  /** Removes our rules and texts from a container, which may run on. @throws Error */
  release(sandboxId: string): void;
}

export type TargetNamespace = "host" | { readonly sandboxId: string };

export interface KernelPort {
  /** Logs a change to the kernel; absent unless the log level is debug. */
  readonly debug?: ((line: string) => void) | undefined;
  /** Takes note of writes that repair drift. */
  readonly repairs?: Repairs | undefined;
  readonly facts: Omit<DataPlaneFacts, "gatewaySubnet">;
  /**
   * Returns whether the bridge itself can isolate the ports of the gateway bridge. Where bridged frames pass the packet filter,
   * an isolated port would also drop what a task sends to a published port of its own host; there the rules keep sandboxes apart.
   */
  canIsolatePorts(): boolean;
  /** Returns the sockets of the host's programs on the loopback, except for those on 127.0.0.1. */
  loopbackPrograms(protocol: "tcp" | "udp"): readonly { readonly address: string; readonly port: number }[];
  /** Returns whether the host's conntrack forgets an idle TCP connection before that of a sandbox does. */
  forgetsIdleConnectionsEarly(): boolean;
  readonly hostReach: Pick<HostReachReader, "read">;
  readonly sourceRouting: Pick<SourceRouting, "uplinks" | "follow" | "clear">;
  /** Returns none for a sandbox that cannot be read, as before it exists. */
  lanSources(sandboxId: string): readonly LanSource[];
  readonly overlay: OverlayPort;
  /** The WireGuard device; absent where the kernel has no WireGuard. */
  readonly tunnel?: TunnelPort;
  /** The packet filter; absent where no back-end works. */
  readonly packetFilter?: PacketFilter;
  readonly hostFirewall: HostFirewallPort;
  /** Absent unless the packet filter is nf_tables. */
  readonly hostRuleset?: Pick<HostRuleset, "version" | "noteCommit" | "update" | "names" | "changeSets" | "restoreSet">;
  /** Absent where no container is attached. */
  readonly containers?: ContainerPort;
  readonly ipsec: IpsecPort;
  /** Returns a driver for one sandbox; undefined where no driver works. */
  loadBalancer(sandboxId: string): LoadBalancer | undefined;
  /** Takes another choice of the cluster, which may change {@link facts} and what {@link loadBalancer} returns. */
  followLoadBalancer(choice: LoadBalancerSetting): void;
  /** Runs `work` with the thread inside the namespace. @throws when there is no such namespace */
  inside<T>(place: TargetNamespace, work: () => T): T;
  /** Ends the UDP flows to these ports in the thread's namespace, so that a stale flow does not keep its old path. */
  forgetUdpFlows(destinationPorts: ReadonlySet<number>): void;
  /** Ends the UDP flows in the thread's namespace that these rules would have translated. */
  forgetMissedFlows(rules: PacketRules): void;
  /** Ends the connections that the host has sent straight to these tasks. Absent unless the packet filter is nf_tables. */
  endDirectFlows?(targets: readonly DirectTarget[]): void;
  /** Counts those connections, by the task's address and the port with a space between. */
  countDirectFlows?(): ReadonlyMap<string, number>;
  /** Ends the connections of a task that its allow lists do not allow. */
  endForbiddenConnections(changed: ChangedTask): void;
  /** Marks the connections in the host's namespace that these rules would refuse, so that their next packets end them. */
  markRefusedFlows(rules: readonly ListRule[]): void;
  /** Closes the sockets and namespaces that are kept open. */
  close(): void;
}
