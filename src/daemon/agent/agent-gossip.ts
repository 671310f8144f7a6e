/** Assembles a node's part in gossip: its membership of the group, and what it learns about its peers. */
import { GossipNode } from "../../agent/gossip/gossip-node.js";
import { GOSSIP_PORT } from "../../agent/gossip/group.js";
import { Peers, type PeersOptions } from "../../agent/gossip/peers.js";
import type { MembersView } from "../../agent/probe/members.js";
import type { EncryptionKey, WeightedPeer } from "../../api/generated/docker/swarmkit/v1/types.js";
import { wireguardPort } from "../../model/data-path.js";
import type { AgentSettings } from "./agent-options.js";

export interface AgentGossipOptions extends Omit<PeersOptions, "group" | "onUnreachable"> {
  readonly stateDir: string;
  /** Why the node must leave the gossip port alone. */
  readonly obstacle: string | undefined;
  /** Called with the address of a manager whose host has stopped answering probes. */
  readonly onManagerUnreachable: (address: string) => void;
}

/** The managers' name for the keys of gossip. */
const GOSSIP_KEYS = "networking:gossip";

/** Returns why a node must not bind the gossip port even while it is free: whatever else needs it would fail if gossip came first. */
export function gossipObstacle(
  { noGossip, dataPathPort, managerPort }: Pick<AgentSettings, "noGossip" | "dataPathPort" | "managerPort">,
  isInDockerSwarm: boolean,
): string | undefined {
  if (noGossip) return "tswarmd runs with --no-gossip";
  const users = {
    VXLAN: dataPathPort === GOSSIP_PORT,
    WireGuard: wireguardPort(dataPathPort) === GOSSIP_PORT,
    "the manager": managerPort === GOSSIP_PORT,
    "the Docker Engine's own swarm": isInDockerSwarm,
  };
  const [user] = Object.entries(users).find(([, needsPort]) => needsPort) ?? [];
  return user && `port ${GOSSIP_PORT} is left to ${user}`;
}

export class AgentGossip {
  readonly #options: AgentGossipOptions;
  readonly #group: GossipNode;
  readonly #peers: Peers;
  #managers: readonly WeightedPeer[] = [];

  constructor(options: AgentGossipOptions) {
    const { nodeId, tunnelAddress, stateDir, onManagerUnreachable, log } = options;
    this.#options = options;
    const seeds = () => this.tunnelPeers;
    this.#group = new GossipNode({ name: nodeId, address: tunnelAddress, stateDir, seeds, log });
    this.#peers = new Peers({
      ...options,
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
    const { nodeId, relay } = this.#options;
    const addresses = new Set<string>();
    for (const row of relay.view().endpoints.values()) if (row.nodeId !== nodeId) addresses.add(row.tunnelAddress);
    return addresses;
  }

  view(): MembersView {
    const problem = this.#options.obstacle ?? this.#group.problem;
    return { problem, members: this.#group.members(), paths: this.#peers.paths };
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

  /** Starts. The node's sandboxes and rows of an earlier run must have been restored. */
  async start(): Promise<void> {
    const { obstacle, log } = this.#options;
    if (obstacle) log(`${obstacle}, so this node does not gossip`, "warning");
    else await this.#group.start();
    this.#peers.start();
  }

  /** @param leave whether the node leaves the cluster */
  async stop(leave: boolean): Promise<void> {
    this.#peers.stop();
    await this.#group.stop({ leave });
  }
}
