/** Keeps TLS session tickets, one for each server. With a ticket a new connection costs neither side a signature. */

/** The most servers with a cached ticket. A cluster has far fewer managers, so the limit only evicts addresses that are no longer used. */
const MAX_SERVERS = 64;

export class TicketCache {
  readonly #tickets = new Map<string, Buffer>();

  get size(): number {
    return this.#tickets.size;
  }

  /**
   * Removes a server's session ticket from the cache for use.
   * @returns the ticket, which is not returned again (RFC 8446 appendix C.4: an eavesdropper could link connections by it)
   */
  take(server: string): Buffer | undefined {
    const ticket = this.#tickets.get(server);
    this.#tickets.delete(server);
    return ticket;
  }

  /** Keeps the newest ticket of each server. */
  keep(server: string, ticket: Buffer): void {
    this.#tickets.delete(server);
    this.#tickets.set(server, ticket);
    if (this.#tickets.size <= MAX_SERVERS) return;
    const [oldest] = this.#tickets.keys();
    if (oldest !== undefined) this.#tickets.delete(oldest);
  }
}
