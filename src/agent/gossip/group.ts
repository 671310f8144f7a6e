/**
 * The gossip group as the rest of the agent uses it. Every node has the group's keys, so nothing that arrives here proves who sent it.
 */

export { GOSSIP_PORT } from "../../model/network/gossip-port.js";

export interface GroupMember {
  /** The node's id. */
  readonly name: string;
  readonly address: string;
  readonly port: number;
  readonly state: "alive" | "suspect" | "dead" | "left";
  /** How long ago the member entered its state. */
  readonly ageMs: number;
}

export interface GossipGroup {
  /** Returns the other members, including those that died or left recently. */
  members(): readonly GroupMember[];
  /** Calls `listener` when a member appears or changes its state. */
  onMember(listener: (member: GroupMember) => void): void;
  /** Sends a user message to one host without confirmation: as a datagram if it fits into one, and otherwise over TCP. */
  send(address: string, payload: Uint8Array): void;
  /**
   * Queues a small user message, which goes to a few random members in each of the next gossip rounds. Receivers do not pass it on by themselves.
   * @param key a message replaces the queued one with the same key
   */
  broadcast(key: string, payload: Uint8Array): void;
  /** Calls `listener` with each user message and the address that it came from. */
  onMessage(listener: (payload: Uint8Array, from: string) => void): void;
}

/** What the tables of NetworkDB need of the group besides that. */
export interface TableGroup extends GossipGroup {
  /** Rises when this member refutes a rumour about itself. */
  readonly incarnation: number;
  /** Sends a user message to one host over TCP, and calls `failed` if it may not have arrived. */
  deliver(address: string, payload: Uint8Array, failed: () => void): void;
  /** Exchanges member tables and user states with one host. */
  pushPull(address: string): void;
  /** Sets the source of the user state in push/pulls. That of the other side arrives as a user message. */
  shareState(state: () => Uint8Array | undefined): void;
}
