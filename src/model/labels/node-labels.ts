/** The engine labels by which tswarm's agents describe their nodes. Other engines have none of them. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";

/** The driver that balances load: ipvs, nftables or none. Every tswarm agent reports it. */
export const LOAD_BALANCER_LABEL = "tswarm.load-balancer";
/** The algorithms of that driver, separated by commas. */
export const ALGORITHMS_LABEL = "tswarm.load-balancer.algorithms";
/** The cluster's choice of a driver that the node has acted on; absent for auto. */
export const CLUSTER_CHOICE_LABEL = "tswarm.load-balancer.cluster";
/** Why the node does not use the driver that the cluster has chosen; absent where it does. */
export const LOAD_BALANCER_PROBLEM_LABEL = "tswarm.load-balancer.problem";
/** The back-end that writes the packet filter's rules. */
export const PACKET_FILTER_LABEL = "tswarm.packet-filter";
/** How the node supports IPv6: balanced, unbalanced or none. */
export const IPV6_LABEL = "tswarm.ipv6";
/** What the node can encrypt networks with: "ipsec", "ipsec,wireguard" or "none". */
export const ENCRYPTION_LABEL = "tswarm.encryption";
/** Why the node cannot encrypt with the others: "wireguard: the kernel has no WireGuard"; absent where it can with all. */
export const ENCRYPTION_PROBLEM_LABEL = "tswarm.encryption.problem";
/** The address of the node's VXLAN tunnel endpoint. */
export const TUNNEL_ADDRESS_LABEL = "tswarm.tunnel-address";
/** The host's own address, to which a router translates that one; absent unless the tunnels pass NAT. */
export const BOUND_ADDRESS_LABEL = "tswarm.tunnel-address.bound";
/** The engine that runs containers, "docker 28.5.2"; absent where none answers. */
export const ENGINE_LABEL = "tswarm.engine";
/** Why the node runs no containers, with what to do about it; absent where it does, or was told to run none. */
export const ENGINE_PROBLEM_LABEL = "tswarm.engine.problem";
/** Its value until the node's first test container has run. */
export const ENGINE_UNPROVEN = "the Docker Engine has not run a test container yet";
/** Why the node's engine cannot pull the cluster's images, with what to do about it; absent where it can, or the node can see to that. */
export const IMAGE_PROBLEM_LABEL = "tswarm.engine.image-problem";
/** The registries and paths for which the node has a credential helper, separated by commas; absent for none. */
export const CREDENTIAL_HELPERS_LABEL = "tswarm.credential-helpers";
/** The paths below /dev that the host has, "fuse,net/tun,ttyUSB0"; absent unless containers may use its devices. */
export const NODE_DEVICES_LABEL = "tswarm.devices";

/** What the node's disk has left, "less than 64 MiB free", while that is too little for tasks to start; absent otherwise. */
export const DISK_PRESSURE_LABEL = "tswarm.disk-pressure";
/** The file systems that are nearly full, full or read-only, as JSON (see src/model/nodes/disk-faults.ts); absent where there are none. */
export const DISK_FAULTS_LABEL = "tswarm.disk-faults";

/** The running tasks whose anonymous volumes hold files, as JSON: {"TASK-ID":["/data"]}; absent where there are none. */
export const ANONYMOUS_DATA_LABEL = "tswarm.anonymous-data";

/** The TCP ports by which the host's sshd is reached, "22" or "22,2222"; absent where there are none. */
export const SSH_PORTS_LABEL = "tswarm.ssh-ports";

/** The ports on which programs of the host listen, "tcp/22,udp/53". */
export const LISTENERS_LABEL = "tswarm.listeners";
/** The destinations of the host's routes, "10.0.0.0/16,192.168.1.0/24". No network should have such addresses. */
export const ROUTES_LABEL = "tswarm.routes";
/** The host's addresses by their interfaces, "eth0=192.0.2.7,lo=127.0.0.1". A port that is published on none of them is closed there. */
export const ADDRESSES_LABEL = "tswarm.addresses";

/** The build of the node's agent, where the engine's version has only the release. A node that was last described by 0.2.0 or earlier has none. */
export const VERSION_LABEL = "tswarm.version";

/** The highest level of a cluster that the node's tswarm supports; see src/model/nodes/levels.ts. */
export const LEVEL_LABEL = "tswarm.level";

/** What the node of a one-off task needs, in the form of a plugin. */
export const ONE_OFFS = { type: "Feature", name: "one-off tasks" } as const;

/** Whether the node's agent is tswarm's. */
export function isTswarmAgent(description: NodeDescription | undefined): boolean {
  return description?.engine?.labels[LOAD_BALANCER_LABEL] !== undefined;
}

/** Whether the node enforces allow lists, which takes tswarm's agent and nf_tables. */
export function enforcesAllowLists(description: NodeDescription | undefined): boolean {
  return description?.engine?.labels[PACKET_FILTER_LABEL] === "nftables";
}

/** Whether the node is known not to enforce allow lists. One that has not said what it runs is not. */
export function ignoresAllowLists(description: NodeDescription | undefined): boolean {
  return (isTswarmAgent(description) || isDockerNode(description)) && !enforcesAllowLists(description);
}

/** Whether the node's agent is dockerd, which always reports its version. A node that has never registered is neither this nor tswarm's. */
export function isDockerNode(description: NodeDescription | undefined): boolean {
  const { engineVersion = "" } = description?.engine ?? {};
  // Versions below 1 are tswarm's own: Swarm mode came with Docker 1.12.
  const isDockerVersion = engineVersion !== "" && !engineVersion.startsWith("0.");
  return isDockerVersion && !isTswarmAgent(description);
}

/**
 * Returns the version of the node's container engine, which is empty while that does not answer. A node that uses no
 * engine has the version of its agent, which the description has in the engine's place.
 */
export function engineVersionOf(description: NodeDescription | undefined): string {
  const { labels = {}, engineVersion = "" } = description?.engine ?? {};
  return labels[ENGINE_LABEL]?.split(" ")[1] ?? (ENGINE_PROBLEM_LABEL in labels ? "" : engineVersion);
}

/** Returns the address from which a node sends overlay traffic and gossip. Docker's nodes report no address of their tunnels. */
export function dataPathAddress({ description, status }: Node): string {
  return description?.engine?.labels[TUNNEL_ADDRESS_LABEL] ?? status?.addr ?? "";
}

/** Returns the address of a node's host as others see it. Behind NAT, a manager sees its own node at the bound one. */
export function outerAddress(node: Node): string {
  const seen = node.status?.addr ?? "";
  return seen === "" || seen === node.description?.engine?.labels[BOUND_ADDRESS_LABEL] ? dataPathAddress(node) : seen;
}
