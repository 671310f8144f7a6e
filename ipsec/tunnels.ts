/**
 * Keeps the IPsec of a node's encrypted networks as wanted, in the network namespace of the calling thread. It is synchronous, so it
 * belongs in the data-plane Worker.
 *
 * Call {@link IpsecTunnels.extend} before the networks' VXLAN devices are created, and {@link IpsecTunnels.trim} after those that are
 * not wanted have gone.
 */
import { compareIpsec, guardDrift, type IpsecDrift } from "./drift.js";
import { Isolation } from "./isolation.js";
import { PeerTunnels } from "./peer-tunnels.js";
import type { IpsecWanted } from "./wanted.js";

export class IpsecTunnels {
  readonly #isolation: Isolation;
  readonly #peers = new PeerTunnels();
  /** Whether nothing was wanted and nothing found the last time, so that the kernel need not be read. */
  #isIdle = false;

  constructor(nodeId: string) {
    this.#isolation = new Isolation(nodeId);
  }

  /** Whether the frames of encrypted networks have to be marked since the last {@link extend}. */
  get marks(): boolean {
    return this.#peers.marks;
  }

  /** The number of associations and policies that the last {@link extend} has written. */
  get written(): number {
    return this.#peers.written;
  }

  /**
   * Creates and repairs the devices that the networks' VXLAN devices need, and the associations and policies of their peers.
   * @returns what the kernel refused, one line each
   * @throws Error when the devices cannot be created
   */
  extend(wanted: IpsecWanted): readonly string[] {
    this.#peers.written = 0;
    if (wanted.vnis.length === 0) return [];
    this.#isIdle = false;
    this.#isolation.apply(wanted.localAddress);
    return this.#peers.extend(wanted);
  }

  /**
   * Removes what is not wanted: associations some time after they were last needed.
   * @returns what the kernel refused, one line each
   */
  trim(wanted: IpsecWanted): readonly string[] {
    if (this.#isIdle) return [];
    if (wanted.vnis.length === 0) this.#isolation.apply(undefined);
    const { refused, isDone } = this.#peers.trim(wanted);
    this.#isIdle = wanted.vnis.length === 0 && isDone;
    return refused;
  }

  /** Compares the wanted state with the kernel's, without writing. */
  observe(wanted: IpsecWanted): readonly IpsecDrift[] {
    if (this.#isIdle && wanted.vnis.length === 0) return [];
    return [
      ...(wanted.vnis.length === 0 ? [] : [guardDrift("sent", this.#isolation.droppedSent())]),
      ...compareIpsec(this.#peers.observe(), wanted),
    ];
  }

  /** Removes everything at once. Call it when no VXLAN device of an encrypted network is left. */
  clear(): readonly string[] {
    this.#isolation.apply(undefined);
    this.#isIdle = true;
    return this.#peers.clear();
  }
}
