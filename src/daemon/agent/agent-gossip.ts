/** Assembles a node's part in gossip: its membership of the group, and what it learns about its peers. */
import { GossipNode } from "../../agent/gossip/gossip-node.js";
import { GOSSIP_PORT } from "../../agent/gossip/group.js";
import { Peers, type PeersOptions } from "../../agent/gossip/peers.js";
import type { MembersView } from "../../agent/probe/members.js";
import type { EncryptionKey, WeightedPeer } from "../../api/generated/docker/swarmkit/v1/types.js";

export interface AgentGossipOptions extends Omit<PeersOptions, "group" | "onUnreachable"> {
  readonly stateDir: string;
  /** The cluster's other ports, by what uses them. */
  readonly ports: Readonly<Record<string, number | undefined>>;
  /** Called with the address of a manager whose host has stopped answering probes. */
  readonly onManagerUnreachable: (address: string) => void;
}

/** The managers' name for the keys of gossip. */
const GOSSIP_KEYS = "networking:gossip";

export class AgentGossip {
  readonly #options: AgentGossipOptions;
  readonly #group: GossipNode;
  readonly #peers: Peers;
  /** Why gossip must leave its port alone: a cluster of an earlier release may use it for something else. */
  readonly #portClash: string | undefined;
  #managers: readonly WeightedPeer[] = [];

  constructor(options: AgentGossipOptions) {
    const { nodeId, tunnelAddress, stateDir, ports, onManagerUnreachable, log } = options;
    this.#options = options;
    const user = Object.keys(ports).find((name) => ports[name] === GOSSIP_PORT);
    this.#portClash = user && `port ${GOSSIP_PORT} is used by ${user}`;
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
    const problem = this.#portClash ?? this.#group.problem;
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
    if (this.#portClash) this.#options.log(`${this.#portClash}, so this node does not gossip`, "warning");
    else await this.#group.start();
    this.#peers.start();
  }

  /** @param leave whether the node leaves the cluster */
  async stop(leave: boolean): Promise<void> {
    this.#peers.stop();
    await this.#group.stop({ leave });
  }
}
