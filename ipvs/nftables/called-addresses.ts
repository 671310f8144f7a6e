/**
 * Remembers the virtual addresses to which a namespace may have connections. The kernel keeps the connections of all namespaces in one table, and
 * a search takes milliseconds, so a backend that goes is searched for only in the namespaces that have called its service.
 *
 * New connections show in the counting tables. One can be silent for longer than its element lasts there, so an address stays until the namespace has
 * no connection at all.
 */
import { ELEMENT_TIMEOUT_MS } from "./counter-layout.js";

export class CalledAddresses {
  #addresses: Set<string> | undefined;
  /** By the wall clock, which also goes on while the process or the machine is suspended. */
  #readMs = 0;

  /** Undefined while they are not known. */
  get all(): ReadonlySet<string> | undefined {
    return this.#addresses;
  }

  /** Begins again with the addresses of all connections that the namespace has now, or without knowing them. */
  reset(addresses?: Iterable<string>, nowMs = Date.now()): void {
    this.#addresses = addresses && new Set(addresses);
    this.#readMs = nowMs;
  }

  /** Call it before the tables are read. After a long pause, an element may have come and gone. */
  beginReading(nowMs = Date.now()): void {
    if (Math.abs(nowMs - this.#readMs) > ELEMENT_TIMEOUT_MS / 2) this.#addresses = undefined;
    this.#readMs = nowMs;
  }

  add(address: string): void {
    this.#addresses?.add(address);
  }
}
