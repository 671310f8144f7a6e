/** The messages between the agent's main thread and its data-plane Worker. All of them can be cloned. */

import type { Family } from "../../../../ipvs/family.js";
import type { Algorithm, BackendTraffic } from "../../../../ipvs/load-balancer.js";
import type { ConntrackTimeouts } from "../../../../overlay/conntrack-timeouts.js";
import type {
  ObservedItem,
  ObserveRequest,
  ObserveResult,
  RefusalHistory,
  RowUpdate,
} from "../../../api/generated/tswarm/v1/link.js";
import type { ClosedPort } from "../../../api/generated/tswarm/v1/network_report.js";
import type { MeshBackend } from "../../../api/generated/tswarm/v1/probe.js";
import type { JudgedPorts, RelayedPort } from "../../../firewall/relay-closures.js";
import type { Encryption } from "../../../model/encryption/network-encryption.js";
import type { AllowLabel } from "../../../model/network/allow-lists.js";
import type { NamedAddresses, RefusedName } from "../../dns/listed-names.js";
import type { NetworkKey } from "../encryption/network-key-ring.js";
import type { ContainerNamespace, LocalTask } from "../local-task.js";
import type { NetworkFacts } from "../network-facts.js";

export type LoadBalancerSetting = "auto" | "ipvs" | "nftables";
export type PacketFilterSetting = "auto" | "nftables" | "iptables-nft" | "iptables-legacy";

export interface DataPlaneOptions {
  readonly nodeId: string;
  /** The folder in which the gateway addresses are kept. */
  readonly stateDir: string;
  readonly vxlanPort: number;
  /** The TCP port at which the node listens while it is a manager. */
  readonly managerPort?: number | undefined;
  /** The address at which other nodes reach this node's tunnels; chosen by the route when absent. */
  readonly tunnelAddress?: string;
  /** The host's own address, where a router translates the tunnel address to it. */
  readonly boundAddress?: string | undefined;
  /** The MTU of the link that carries VXLAN, in bytes. */
  readonly underlayMtu: number;
  readonly bridgeName: string;
  /** The node's own choice; with auto the cluster's applies. */
  readonly loadBalancer: LoadBalancerSetting;
  readonly clusterLoadBalancer?: LoadBalancerSetting | undefined;
  readonly packetFilter: PacketFilterSetting;
  readonly timeouts?: ConntrackTimeouts | undefined;
  /** Whether all connections to published ports pass the ingress sandbox. */
  readonly noDirectPath?: boolean | undefined;
  /** The interval between two resyncs of the whole kernel state, in milliseconds. */
  readonly lookIntervalMs: number;
  /** Whether the Worker sends debug lines. */
  readonly isDebug?: boolean;
}

/** What a Worker gets in place of its options when it shall only try a driver. It answers with `tried`, and changes nothing. */
export interface DriverTrial {
  readonly driver: "ipvs" | "nftables";
}

export interface IngressFacts {
  readonly networkId: string;
  /** The address on the ingress network, such as "10.0.0.2/24". */
  readonly addressPrefix: string;
}

/** What a task's sandbox takes from its container, and gives to it. */
export interface ContainerChange {
  /** Where an engine has mounted the namespace that is the sandbox from now on. */
  readonly namespacePath?: string;
  readonly files?: NameFiles;
}

/** The texts for the engine's resolv.conf and hosts of a container. */
export interface NameFiles extends ContainerNamespace {
  /** When absent, the file gets the engine's text back. */
  readonly resolvConf?: string;
  /** When absent, the file stays as it is. */
  readonly hosts?: string;
}

/** The changes that the data plane accepts. Each is answered by `done` with the same sequence once the kernel has it. */
export type DataPlaneChange =
  | { readonly kind: "rows"; readonly update: RowUpdate }
  | { readonly kind: "networks"; readonly networks: readonly NetworkFacts[] }
  /** No task of this node is on these networks any more. */
  | { readonly kind: "networks-gone"; readonly networkIds: readonly string[] }
  | { readonly kind: "ingress"; readonly ingress: IngressFacts }
  /** This node has no address on an ingress network any more. */
  | { readonly kind: "ingress-gone" }
  | ({ readonly kind: "task"; readonly task: LocalTask } & ContainerChange)
  | { readonly kind: "task-gone"; readonly taskId: string }
  /** The keys of encrypted networks that a manager distributes. */
  | { readonly kind: "network-keys"; readonly distributed: readonly NetworkKey[] }
  /** All tasks that this node still has are known, so the sandboxes of others may be removed. */
  | { readonly kind: "restored" };

export type ToDataPlane =
  | { readonly kind: "change"; readonly sequence: number; readonly change: DataPlaneChange }
  | { readonly kind: "observe"; readonly sequence: number; readonly request: ObserveRequest }
  /** Answered by `refused`. */
  | { readonly kind: "refusals"; readonly sequence: number; readonly serviceId: string }
  /** Answered by `remembered`. */
  | { readonly kind: "refused-destinations"; readonly sequence: number; readonly serviceIds: readonly string[] }
  /** Answered by `allowed`. */
  | { readonly kind: "allow"; readonly sequence: number; readonly named: NamedAddresses }
  | { readonly kind: "refused-names"; readonly refused: readonly RefusedName[] }
  /** Answered by `balanced`. */
  | { readonly kind: "backends"; readonly sequence: number; readonly port: MeshPort }
  /** Answered by `relay-closures`, now and after each change. */
  | { readonly kind: "relayed"; readonly sequence: number; readonly ports: readonly RelayedPort[] }
  /** Answered by `counted`. */
  | { readonly kind: "count" }
  | { readonly kind: "load-balancer"; readonly choice: LoadBalancerSetting }
  | { readonly kind: "teardown"; readonly sequence: number }
  /** Ends the thread. */
  | { readonly kind: "stop" };

/** The facts that change when the node takes another choice of the cluster. */
export interface BalancerFacts {
  readonly loadBalancer: "ipvs" | "nftables" | "none";
  /** The reasons why the other drivers were not chosen, one line each. */
  readonly loadBalancerReasons: readonly string[];
  /** Whether the load balancer supports virtual IPv6 addresses. Without them, names resolve to the tasks themselves. */
  readonly balancesIpv6: boolean;
  /** The algorithms of the load balancer; only round robin when absent. */
  readonly algorithms?: readonly Algorithm[];
  /** The cluster's choice that the node has acted on; auto when absent. */
  readonly clusterLoadBalancer?: LoadBalancerSetting;
  /** Why the node does not use the driver that the cluster has chosen; absent where it does. */
  readonly loadBalancerProblem?: string;
}

export interface DataPlaneFacts extends BalancerFacts {
  readonly packetFilter: "nftables" | "iptables-nft" | "iptables-legacy" | "none";
  readonly packetFilterReasons: readonly string[];
  readonly gatewaySubnet: string;
  /** Whether the kernel supports IPv6. */
  readonly hasIpv6: boolean;
  /** The MTU of the link that carries VXLAN, in bytes. */
  readonly underlayMtu: number;
  /** The kinds of encryption that the node supports for its networks. */
  readonly encryption: readonly Encryption[];
  /** For each other kind, the line that says why not, such as "ipsec: the kernel has no ESP". */
  readonly encryptionProblems: Readonly<Partial<Record<Encryption, string>>>;
  /** The node's public key for networks that WireGuard encrypts, in Base64; absent where the kernel has no WireGuard. */
  readonly wireguardKey?: string;
}

/** The connections with one address and port that a list has refused in the last seconds. */
export interface RecentRefusal {
  /** The same in later readings, for as long as the kernel goes on counting. */
  readonly id: string;
  readonly label: AllowLabel;
  /** Empty for the routing mesh. */
  readonly taskId: string;
  readonly address: string;
  /** Empty, with the port 0, for a protocol without ports. */
  readonly protocol: string;
  readonly port: number;
  readonly count: number;
}

/** What one list of a service has refused on this node since the agent started. */
export interface RefusalTotal {
  readonly serviceName: string;
  readonly label: AllowLabel;
  readonly connections: number;
}

export type FromDataPlane =
  | { readonly kind: "allowed"; readonly sequence: number; readonly problems: readonly DataPlaneProblem[] }
  | { readonly kind: "remembered"; readonly sequence: number; readonly history: RefusalHistory }
  | { readonly kind: "refused"; readonly sequence: number; readonly refusals: readonly RecentRefusal[] }
  | { readonly kind: "ready"; readonly facts: DataPlaneFacts }
  /** The oldest `load-balancer` that was not answered yet has taken effect. */
  | { readonly kind: "switched"; readonly facts: DataPlaneFacts }
  /** The reason why the driver of a {@link DriverTrial} does not work; undefined when it does. */
  | { readonly kind: "tried"; readonly refusal: string | undefined }
  | { readonly kind: "failed"; readonly error: string }
  /** Every change up to `sequence` is in the kernel; `problems` lists what the kernel refused. */
  | { readonly kind: "done"; readonly sequence: number; readonly problems: readonly DataPlaneProblem[] }
  /** The kernel receives with this key of encrypted networks from now on, so other nodes may use it. */
  | { readonly kind: "network-key"; readonly lamportTime: number }
  /** Some items of the result that `observed` ends. */
  | { readonly kind: "observed-items"; readonly sequence: number; readonly items: readonly ObservedItem[] }
  | { readonly kind: "observed"; readonly sequence: number; readonly result: ObserveResult }
  | { readonly kind: "balanced"; readonly sequence: number; readonly backends: readonly PortBackend[] }
  | { readonly kind: "relay-closures"; readonly sequence: number; readonly judged: JudgedPorts }
  | { readonly kind: "counted"; readonly traffic: CountedTraffic }
  | { readonly kind: "resynced"; readonly outcome: ResyncOutcome }
  | { readonly kind: "forwarding"; readonly forwarding: Forwarding }
  | { readonly kind: "log" | "debug"; readonly line: string };

/** A published port of the routing mesh, and the family in which the host forwards its connections. */
export interface MeshPort {
  readonly protocol: string;
  readonly port: number;
  readonly family: Family;
}

export interface PortBackend extends Omit<MeshBackend, "tunnelState"> {
  /** That of the tunnel to its node. */
  readonly encryption: Encryption | undefined;
}

/** What the load balancers of all sandboxes have passed on since they were last asked. */
export interface CountedTraffic {
  readonly backends: readonly BackendTraffic[];
  /** Why the counters of a sandbox could not be read; empty when all could. */
  readonly problem: string;
  /** Unlike the traffic, these are totals. */
  readonly refusals?: readonly RefusalTotal[];
}

/** The rule of the host's firewall that drops the forwarded packets of tasks, or why the firewall cannot be read. */
export interface Forwarding {
  readonly blockedBy?: string;
  /** Whether that concerns only published ports, which stay closed because a flush has removed the operator's rules. */
  readonly hasLostRules?: boolean;
  /** The single ports that it closes. */
  readonly closedPorts?: readonly ClosedPort[];
  readonly error?: string;
}

export type DriftKind = "links" | "rules" | "load-balancer" | "encryption";

/** The repair of kernel objects that another program had changed. */
export interface Repair {
  readonly kind: DriftKind;
  readonly objects: number;
  /** One of the writes or differences; may be empty. */
  readonly example: string;
  /** Empty for what belongs to the node as a whole. */
  readonly sandboxId: string;
}

export interface ResyncOutcome {
  readonly repairs: readonly Repair[];
  /** What the kernel has refused. */
  readonly problems: readonly DataPlaneProblem[];
}

export interface DataPlaneProblem {
  /** Where the problem occurred: the id of a sandbox or network, or `host`. */
  readonly place: string;
  readonly text: string;
}
