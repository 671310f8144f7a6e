/**
 * Limits how many connections a port for nodes has, in total and for each peer. Pure: it decides which are admitted, and counts them.
 *
 *   opened ──► in handshake ──► verified (of a node) or anonymous ──► closed
 */
import { addressOf } from "../peer-address.js";

export interface ConnectionLimits {
  /** The most connections of every kind. An agent has about three. */
  readonly total: number;
  /**
   * The most handshakes at a time. A handshake costs about a millisecond, so with more of them each would take longer than any client
   * waits. A client that is rejected tries again.
   */
  readonly handshakes: number;
  readonly handshakesPerAddress: number;
  /** The most connections without a certificate, which come from nodes that join. */
  readonly anonymous: number;
  /** The most connections without a certificate from one address, since many nodes may join from behind it. */
  readonly anonymousPerAddress: number;
  /** The most connections of one node, so that a compromised node cannot crowd out others. */
  readonly perNode: number;
}

/**
 * The total has room for 10,000 agents with three connections each, plus all anonymous ones. One address gets at most half of the handshakes and a
 * quarter of the anonymous connections: many nodes can join from behind one NAT, but one host cannot lock out the rest.
 */
export const DEFAULT_CONNECTION_LIMITS: ConnectionLimits = {
  total: 40_000,
  handshakes: 4096,
  handshakesPerAddress: 2048,
  anonymous: 8192,
  anonymousPerAddress: 2048,
  perNode: 128,
};

/** The name of a limit that was reached. */
export type Limit = keyof ConnectionLimits;

type Quota =
  | { readonly kind: "handshake"; readonly address: string }
  | { readonly kind: "anonymous"; readonly address: string }
  | { readonly kind: "node"; readonly nodeId: string };

/** A connection that was admitted, with the quota that it counts against. */
export interface AdmittedConnection {
  place: Quota;
}

export class TlsConnectionLimiter {
  readonly #limits: ConnectionLimits;
  readonly #handshakes = new KeyedCounter();
  readonly #anonymous = new KeyedCounter();
  readonly #nodes = new KeyedCounter();

  constructor(limits: ConnectionLimits) {
    this.#limits = limits;
  }

  /** Admits a new connection, or returns the limit that was reached. @param peer the address, such as "10.0.0.1" */
  open(peer: string): AdmittedConnection | Limit {
    const { total, handshakes, handshakesPerAddress } = this.#limits;
    const address = addressOf(peer);
    if (this.counts.total >= total) return "total";
    if (this.#handshakes.total >= handshakes) return "handshakes";
    if (this.#handshakes.of(address) >= handshakesPerAddress) return "handshakesPerAddress";
    this.#handshakes.add(address);
    return { place: { kind: "handshake", address } };
  }

  /**
   * Counts a connection anew after its handshake.
   * @param nodeId undefined without a certificate
   * @returns the limit that was reached, if any: then the connection has to be closed
   */
  verified(connection: AdmittedConnection, nodeId: string | undefined): Limit | undefined {
    if (connection.place.kind !== "handshake") throw new Error("the connection already completed its handshake");
    const { address } = connection.place;
    const { anonymous, anonymousPerAddress, perNode } = this.#limits;
    if (nodeId === undefined) {
      if (this.#anonymous.total >= anonymous) return "anonymous";
      if (this.#anonymous.of(address) >= anonymousPerAddress) return "anonymousPerAddress";
      this.#move(connection, { kind: "anonymous", address });
      return undefined;
    }
    if (this.#nodes.of(nodeId) >= perNode) return "perNode";
    this.#move(connection, { kind: "node", nodeId });
    return undefined;
  }

  closed({ place }: AdmittedConnection): void {
    this.#counterOf(place).remove(keyOf(place));
  }

  get counts() {
    const handshakes = this.#handshakes.total;
    const anonymous = this.#anonymous.total;
    const nodes = this.#nodes.total;
    return { total: handshakes + anonymous + nodes, handshakes, anonymous, nodes };
  }

  #move(connection: AdmittedConnection, place: Quota): void {
    this.closed(connection);
    connection.place = place;
    this.#counterOf(place).add(keyOf(place));
  }

  #counterOf({ kind }: Quota): KeyedCounter {
    return kind === "node" ? this.#nodes : kind === "anonymous" ? this.#anonymous : this.#handshakes;
  }
}

function keyOf(place: Quota): string {
  return place.kind === "node" ? place.nodeId : place.address;
}

class KeyedCounter {
  readonly #counts = new Map<string, number>();
  total = 0;

  of(key: string): number {
    return this.#counts.get(key) ?? 0;
  }

  add(key: string): void {
    this.total++;
    this.#counts.set(key, this.of(key) + 1);
  }

  remove(key: string): void {
    this.total--;
    const left = this.of(key) - 1;
    if (left > 0) this.#counts.set(key, left);
    else this.#counts.delete(key);
  }
}
