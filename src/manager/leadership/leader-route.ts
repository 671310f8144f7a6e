/** The leader route is the connection to the manager that leads, when that is another one. */
import type { Client } from "@grpc/grpc-js";
import { NOBODY } from "../../raft/core/member-id.js";
import type { Raft } from "../../raft/node/raft.js";
import type { ProxyTarget } from "../../rpc/proxy/call-proxy.js";

interface Connection {
  readonly address: string;
  readonly client: Client;
}

export class LeaderRoute {
  readonly #raft: Raft<unknown>;
  readonly #channelTo: (address: string) => Client;
  #connection: Connection | undefined;

  /**
   * Creates a route that connects on first use.
   * @param channelTo opens a channel to the manager at an address; on it, this manager vouches for the callers whose requests it forwards
   */
  constructor(raft: Raft<unknown>, channelTo: (address: string) => Client) {
    this.#raft = raft;
    this.#channelTo = channelTo;
  }

  /** Returns the client of the leader; undefined while there is no leader, or while this manager leads. */
  target(): ProxyTarget | undefined {
    const { leader } = this.#raft.leadership;
    if (leader === NOBODY || leader === this.#raft.id) return undefined;
    const address = this.#raft.members().find(({ raftId }) => raftId === leader)?.address;
    return address ? { client: this.#clientTo(address) } : undefined;
  }

  close(): void {
    this.#connection?.client.close();
    this.#connection = undefined;
  }

  /** Returns a client for the address. Calls in flight on an older channel continue until they end. */
  #clientTo(address: string): Client {
    if (this.#connection?.address !== address) {
      this.#connection?.client.close();
      this.#connection = { address, client: this.#channelTo(address) };
    }
    return this.#connection.client;
  }
}
