/** Assembles a node's part in gossip: its membership of the group, and what it learns about its peers. */
import { GossipNode } from "../../agent/gossip/gossip-node.js";
import { GOSSIP_PORT } from "../../agent/gossip/group.js";
import { TableGossip } from "../../agent/gossip/networkdb/table-gossip.js";
import { Peers, type PeersOptions } from "../../agent/gossip/peers.js";
import { MergedDirectory } from "../../agent/link/merged-directory.js";
import type { RelayDirectory } from "../../agent/link/relay-directory.js";
import type { NetworkFacts } from "../../agent/network/network-facts.js";
import type { MembersView } from "../../agent/probe/members.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { EncryptionKey, WeightedPeer } from "../../api/generated/docker/swarmkit/v1/types.js";
import { MembersResponse_Cause as Cause } from "../../api/generated/tswarm/v1/members.js";
import { wireguardPort } from "../../model/network/data-path.js";
import { serviceRowOfTask } from "../../model/network/service-row.js";
import type { AgentSettings } from "./agent-options.js";

export interface AgentGossipOptions extends Omit<PeersOptions, "source" | "group" | "onUnreachable"> {
  /** A directory that has no rows yet. */
  readonly relay: RelayDirectory;
  readonly networks: () => ReadonlyMap<string, NetworkFacts>;
  /** Returns the tasks that are assigned to this node. */
  readonly assigned: () => readonly Task[];
  readonly stateDir: string;
  /** Why the node must leave the gossip port alone. */
  readonly obstacle: ReturnType<typeof gossipObstacle>;
  /** Called with the address of a manager whose host has stopped answering probes. */
  readonly onManagerUnreachable: (address: string) => void;
}

/** The managers' name for the keys of gossip. */
const GOSSIP_KEYS = "networking:gossip";

/** Returns why a node must not bind the gossip port even while it is free: whatever else needs it would fail if gossip came first. */
export function gossipObstacle(
  { noGossip, dataPathPort, managerPort }: Pick<AgentSettings, "noGossip" | "dataPathPort" | "managerPort">,
  isInDockerSwarm: boolean,
): { readonly cause: Cause; readonly problem: string } | undefined {
  if (noGossip) return { cause: Cause.DISABLED, problem: "tswarmd runs with --no-gossip" };
  const users = {
    VXLAN: dataPathPort === GOSSIP_PORT,
    WireGuard: wireguardPort(dataPathPort) === GOSSIP_PORT,
    "the manager": managerPort === GOSSIP_PORT,
    "the Docker Engine's own swarm": isInDockerSwarm,
  };
  const [user] = Object.entries(users).find(([, needsPort]) => needsPort) ?? [];
  return user ? { cause: Cause.PORT_RESERVED, problem: `port ${GOSSIP_PORT} is left to ${user}` } : undefined;
}

export class AgentGossip {
  readonly #options: AgentGossipOptions;
  readonly #group: GossipNode;
  readonly #tables: TableGossip;
  readonly #rows: MergedDirectory;
  readonly #peers: Peers;
  #managers: readonly WeightedPeer[] = [];

  constructor(options: AgentGossipOptions) {
    const { nodeId, tunnelAddress, stateDir, relay, networks, assigned, onManagerUnreachable, log } = options;
    this.#options = options;
    const seeds = () => this.#seeds();
    this.#group = new GossipNode({ name: nodeId, address: tunnelAddress, stateDir, seeds, log });
    this.#tables = new TableGossip({
      nodeId,
      tunnelAddress,
      networks,
      log,
      group: this.#group,
      dockerNodes: () => relay.dockerNodes,
      hasRelay: () => relay.isComplete,
    });
    this.#rows = new MergedDirectory({
      nodeId,
      relay,
      gossip: this.#tables,
      now: () => performance.now(),
      serviceOf: ({ taskId, networkId }) => {
        const task = assigned().find(({ id }) => id === taskId);
        return task && serviceRowOfTask(task, networkId);
      },
    });
    this.#peers = new Peers({
      ...options,
      source: this.#rows,
      group: this.#group,
      onUnreachable: (peerId) => {
        for (const { peer } of this.#managers) if (peer?.nodeId === peerId) onManagerUnreachable(peer.addr);
      },
    });
  }

  get directory(): Peers["directory"] {
    return this.#peers.directory;
  }

  /** The tunnel addresses of the other nodes that this node shares networks with. */
  get tunnelPeers(): ReadonlySet<string> {
    const { nodeId } = this.#options;
    const addresses = new Set<string>();
    for (const row of this.#rows.view().endpoints.values()) if (row.nodeId !== nodeId) addresses.add(row.tunnelAddress);
    return addresses;
  }

  /** Whether the node knows where the tasks of all other nodes are. */
  get knowsPeers(): boolean {
    return this.#rows.isComplete;
  }

  /** Why this node's tasks and those of Docker's nodes cannot reach each other; at most one line. */
  get problems(): readonly string[] {
    const problem = this.#options.obstacle?.problem ?? this.#group.problem;
    if (!problem || !this.#rows.isMixed) return [];
    return [
      `this node cannot find the tasks on nodes that still run Docker, because this node takes no part in Docker's gossip protocol; ${problem}`,
    ];
  }

  view(): MembersView {
    const { problem, cause = Cause.FAILED } = this.#options.obstacle ?? { problem: this.#group.problem };
    return { problem, cause: problem ? cause : undefined, members: this.#group.members(), paths: this.#peers.paths };
  }

  sealedPing(name: string): Uint8Array | undefined {
    return this.#group.sealedPing(name);
  }

  onKeys(keys: readonly EncryptionKey[]): void {
    this.#group.setKeys(keys.filter(({ subsystem }) => subsystem === GOSSIP_KEYS));
  }

  onManagers(managers: readonly WeightedPeer[]): void {
    this.#managers = managers;
  }

  /** Starts. The node's sandboxes, rows and tasks of an earlier run must have been restored. */
  async start(): Promise<void> {
    const { obstacle, log } = this.#options;
    if (obstacle) log(`${obstacle.problem}, so this node does not gossip`, "warning");
    else await this.#group.start();
    this.#tables.start();
    this.#peers.start();
  }

  /** @param leave whether the node leaves the cluster */
  async stop(leave: boolean): Promise<void> {
    this.#peers.stop();
    this.#tables.stop(leave);
    await this.#group.stop({ leave });
  }

  /** Without a relay only the managers are known at first. A node may gossip at another of its addresses, so members are left out by name. */
  #seeds(): Iterable<string> {
    if (!this.#rows.isMixed) return this.tunnelPeers;
    const { nodeId, relay } = this.#options;
    const live = this.#group.members().filter(({ state }) => state === "alive" || state === "suspect");
    const present = new Set([nodeId, ...live.map(({ name }) => name)]);
    const seeds = new Set(relay.dockerNodes?.map(({ address }) => address));
    for (const row of this.#rows.view().endpoints.values()) if (!present.has(row.nodeId)) seeds.add(row.tunnelAddress);
    for (const { peer } of this.#managers) {
      if (peer && !present.has(peer.nodeId)) seeds.add(peer.addr.replace(/:\d+$|[[\]]/g, ""));
    }
    return seeds;
  }
}
