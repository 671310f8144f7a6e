/** Builds the description with which an agent registers its node. */

import { hostname as hostsName } from "node:os";
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import { hostRoutes } from "../../../overlay/underlay.js";
import type { AgentNetworkOptions } from "../../agent/network/agent-network.js";
import type { DataPlaneFacts } from "../../agent/network/data-plane/data-plane-protocol.js";
import { ipv6Support } from "../../agent/network/wanted/ipv6-support.js";
import type { Executor } from "../../agent/runtime/contract.js";
import { describeNode } from "../../agent/session/node-description.js";
import type { NodeDescription, NodeTLSInfo } from "../../api/generated/docker/swarmkit/v1/types.js";
import { buildVersion } from "../../host/installation.js";
import {
  ADDRESSES_LABEL,
  ALGORITHMS_LABEL,
  ANONYMOUS_DATA_LABEL,
  BOUND_ADDRESS_LABEL,
  CLUSTER_CHOICE_LABEL,
  DISK_FAULTS_LABEL,
  DISK_PRESSURE_LABEL,
  ENCRYPTION_LABEL,
  ENCRYPTION_PROBLEM_LABEL,
  IPV6_LABEL,
  LEVEL_LABEL,
  LISTENERS_LABEL,
  LOAD_BALANCER_LABEL,
  LOAD_BALANCER_PROBLEM_LABEL,
  PACKET_FILTER_LABEL,
  ROUTES_LABEL,
  SSH_PORTS_LABEL,
  TUNNEL_ADDRESS_LABEL,
  VERSION_LABEL,
} from "../../model/labels/node-labels.js";
import { ipv4PathMtu } from "../../model/network/network-mtu.js";
import { formatRoutes } from "../../model/network/subnet-clash.js";
import type { FaultyDisk } from "../../model/nodes/disk-faults.js";
import { OWN_LEVEL } from "../../model/nodes/levels.js";
import { formatAddresses } from "../../model/ports/publish-nodes.js";
import { NO_HOST_ACCESS } from "../../model/privileges/host-access.js";
import type { TemplateNode } from "../../model/template/task-template.js";
import { interfaceAddresses } from "../addresses/interface-addresses.js";
import { sshPorts } from "../addresses/ssh-ports.js";
import type { AgentOptions } from "./agent-options.js";
import { previousCapabilities } from "./previous-capabilities.js";

export interface AgentFacts {
  readonly hostname: string;
  readonly version: string;
  readonly tunnelAddress: string;
  readonly boundAddress?: string | undefined;
  readonly tlsInfo: NodeTLSInfo;
  readonly facts: DataPlaneFacts;
  readonly executors: readonly Executor[];
  /** The value of {@link LISTENERS_LABEL}. */
  readonly listeners: string;
  /** The value of {@link DISK_PRESSURE_LABEL}; undefined while the disk has room. */
  readonly diskPressure: string | undefined;
  readonly faultyDisks?: readonly FaultyDisk[];
  /** The value of {@link ANONYMOUS_DATA_LABEL}; undefined when no task has such data. */
  readonly anonymousData?: string | undefined;
  readonly noHostAccess?: boolean | undefined;
}

/** It is read once, because an upgrade replaces the files before it restarts the daemon. */
const BUILD_VERSION = buildVersion();

export function describeAgent(agent: AgentFacts): NodeDescription {
  const { hostname, version, tunnelAddress, tlsInfo, facts, executors, listeners, diskPressure } = agent;
  const { algorithms = [], clusterLoadBalancer = "auto", loadBalancerProblem } = facts;
  const ports = sshPorts();
  const runtimes = executors.map((executor) => ({ name: executor.runtime, ...executor.describe() }));
  const encryptionProblem = Object.values(facts.encryptionProblems).join("; ");
  return describeNode({
    hostname,
    engineVersion: version,
    engineLabels: {
      [LOAD_BALANCER_LABEL]: facts.loadBalancer,
      ...(algorithms.length === 0 ? {} : { [ALGORITHMS_LABEL]: algorithms.join() }),
      ...(clusterLoadBalancer === "auto" ? {} : { [CLUSTER_CHOICE_LABEL]: clusterLoadBalancer }),
      ...(loadBalancerProblem === undefined ? {} : { [LOAD_BALANCER_PROBLEM_LABEL]: loadBalancerProblem }),
      [PACKET_FILTER_LABEL]: facts.packetFilter,
      [VERSION_LABEL]: BUILD_VERSION,
      [LEVEL_LABEL]: String(OWN_LEVEL),
      ...previousCapabilities(facts.packetFilter),
      [IPV6_LABEL]: ipv6Support(facts),
      [ENCRYPTION_LABEL]: facts.encryption.join() || "none",
      ...(encryptionProblem !== "" && { [ENCRYPTION_PROBLEM_LABEL]: encryptionProblem }),
      [TUNNEL_ADDRESS_LABEL]: tunnelAddress,
      ...(agent.boundAddress && { [BOUND_ADDRESS_LABEL]: agent.boundAddress }),
      [LISTENERS_LABEL]: listeners,
      [ADDRESSES_LABEL]: formatAddresses(interfaceAddresses()),
      [ROUTES_LABEL]: formatRoutes([facts.gatewaySubnet, ...hostRoutes(GATEWAY_BRIDGE)]),
      ...(diskPressure === undefined ? {} : { [DISK_PRESSURE_LABEL]: diskPressure }),
      ...(agent.faultyDisks?.length ? { [DISK_FAULTS_LABEL]: JSON.stringify(agent.faultyDisks) } : {}),
      ...(agent.anonymousData === undefined ? {} : { [ANONYMOUS_DATA_LABEL]: agent.anonymousData }),
      ...(ports.length === 0 ? {} : { [SSH_PORTS_LABEL]: ports.join() }),
      ...Object.assign({}, ...runtimes.map(({ labels }) => labels)),
    },
    problemKind: runtimes.find(({ problemKind }) => problemKind)?.problemKind,
    runtimes: runtimes.flatMap(({ name, problem }) => (problem === undefined ? [name] : [])),
    plugins: [
      // Docker's scheduler looks for the drivers of the predefined networks too.
      { type: "Network", name: "overlay" },
      { type: "Network", name: "bridge" },
      agent.noHostAccess ? NO_HOST_ACCESS : { type: "Network", name: "host" },
      ...runtimes.flatMap(({ plugins }) => plugins),
    ],
    generic: runtimes.flatMap(({ generic }) => generic ?? []),
    tlsInfo,
  });
}

/** Returns what the templates of tasks know of the node. @param hostname absent or empty for that of the host */
export function templateNodeOf(id: string, hostname: string | undefined): TemplateNode {
  const { platform } = describeNode({ engineVersion: "", engineLabels: {}, runtimes: [] });
  return { id, hostname: hostname || hostsName(), architecture: platform?.architecture ?? "", os: platform?.os ?? "" };
}

/** Returns what the node's rows say of it. */
export function rowOwnerOf({ nodeId, underlay }: AgentOptions, facts: DataPlaneFacts): AgentNetworkOptions["owner"] {
  return {
    nodeId,
    tunnelAddress: underlay.address,
    pathMtu: ipv4PathMtu(underlay),
    ...(facts.wireguardKey && { wireguardKey: Buffer.from(facts.wireguardKey, "base64") }),
  };
}
