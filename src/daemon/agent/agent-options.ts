/** What the daemon gives its agent, and what it hears from it. */
import type { ConntrackTimeouts } from "../../../overlay/conntrack-timeouts.js";
import type { LoadBalancerSetting, PacketFilterSetting } from "../../agent/network/data-plane/data-plane-protocol.js";
import type { ManagerList } from "../../agent/session/manager-picker.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeTLSInfo, WeightedPeer } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Log } from "../../log/log.js";
import type { TlsIdentity } from "../../security/tls/tls-identity.js";
import type { Underlay } from "../addresses/host-addresses.js";
import type { ContainerSettings } from "../options.js";

export interface AgentSettings {
  readonly stateDir: string;
  readonly hostname: string;
  /** The UDP port for VXLAN, which is the same in the whole cluster. */
  readonly dataPathPort: number;
  /** The TCP port at which the node listens while it is a manager. */
  readonly managerPort?: number | undefined;
  readonly noGossip?: boolean | undefined;
  readonly loadBalancer: LoadBalancerSetting;
  /** The cluster's choice, as the node has last heard it. */
  readonly clusterLoadBalancer?: LoadBalancerSetting | undefined;
  readonly packetFilter: PacketFilterSetting;
  readonly noDirectPath?: boolean | undefined;
  readonly timeouts?: ConntrackTimeouts | undefined;
  readonly containers: ContainerSettings;
}

export interface AgentOptions {
  readonly nodeId: string;
  /** The TLS identity of this agent. */
  readonly identity: TlsIdentity;
  /** Returns what the node reports about its certificates. */
  readonly tlsInfo: () => NodeTLSInfo;
  /** A folder on a file system in memory. */
  readonly runDir: string;
  readonly settings: AgentSettings;
  readonly underlay: Underlay;
  /** The known managers. The code that starts the agent keeps this list up to date. */
  readonly managers: ManagerList;
  /** Called with the node's object as the managers see it. */
  readonly onNode: (node: Node) => void;
  readonly onManagers: (managers: readonly WeightedPeer[]) => void;
  /** Called with the root certificates that the cluster trusts, in PEM. */
  readonly onRoots: (rootPem: string) => void;
  /** Called with the cluster's choice of a load balancer, whether it has changed or not. */
  readonly onLoadBalancer?: (choice: string) => void;
  /** Called with the cluster's level, whether it has changed or not. */
  readonly onLevel?: (level: number) => void;
  /** Called when the node's registration with a dispatcher begins or ends. */
  readonly onRegistered: (registered: boolean) => void;
  /** Called with the reason why no dispatcher has registered the node. */
  readonly onBroken: (reason: string) => void;
  readonly clusterId?: string | undefined;
  /** Writes the state of this node's manager to a file, for a backup. @throws Error with a message of one line */
  readonly writeState?: (path: string, signal: AbortSignal) => Promise<void>;
  /** The path by which tsctl finds this daemon. */
  readonly controlSocket?: string | undefined;
  readonly version: string;
  readonly log: Log;
  /** Called when the data plane cannot continue. */
  readonly onFailure: (error: Error) => void;
}
