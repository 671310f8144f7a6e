/** The netlink sockets for one piece of work in the thread's namespace; each is opened when it is first needed. */
import { ConntrackSocket } from "../native-bindings/conntrack/index.js";
import { IpsetSocket } from "../native-bindings/ipset/socket.js";
import { IpvsSocket } from "../native-bindings/ipvs/socket.js";
import { NftSocket } from "../native-bindings/nftables/socket.js";
import { RouteSocket } from "../native-bindings/route/index.js";
import { closeLater } from "./deferred-close.js";
import { LoadBalancerWriteError } from "./errors.js";

let borrow: (() => NftSocket) | undefined;

/**
 * Runs `work` with an nf_tables socket that the caller keeps open, because opening and closing one costs more than a small transaction.
 * @param socket returns a socket of the namespace that the thread is in throughout
 */
export function withNftSocket<T>(socket: () => NftSocket, work: () => T): T {
  const before = borrow;
  borrow = socket;
  try {
    return work();
  } finally {
    borrow = before;
  }
}

export class KernelSockets implements Disposable {
  #nft: NftSocket | undefined;
  #route: RouteSocket | undefined;
  #ipvs: IpvsSocket | undefined;
  #ipset: IpsetSocket | undefined;
  #connections: ConntrackSocket | undefined;

  get nft(): NftSocket {
    if (borrow) return borrow();
    this.#nft ??= NftSocket.open();
    return this.#nft;
  }

  get route(): RouteSocket {
    this.#route ??= RouteSocket.open();
    return this.#route;
  }

  /**
   * The IPVS socket.
   * @throws LoadBalancerWriteError when this kernel has no IPVS
   */
  get ipvs(): IpvsSocket {
    this.#ipvs ??= IpvsSocket.open();
    if (!this.#ipvs) throw new LoadBalancerWriteError("ipvs", ["this kernel has no IPVS"]);
    return this.#ipvs;
  }

  get ipset(): IpsetSocket {
    this.#ipset ??= IpsetSocket.open();
    return this.#ipset;
  }

  get connections(): ConntrackSocket {
    this.#connections ??= ConntrackSocket.open();
    return this.#connections;
  }

  [Symbol.dispose](): void {
    if (this.#nft) closeLater(this.#nft);
    if (this.#connections) closeLater(this.#connections);
    if (this.#ipset) closeLater(this.#ipset);
    this.#route?.close();
    this.#ipvs?.close();
  }
}
