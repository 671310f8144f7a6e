/** The simulated network. It drops, duplicates, delays and reorders messages, and links can be cut in one or both directions. */

import { getOrAdd } from "../../src/async/get-or-add.js";
import { SeededRandom } from "./random.js";
import type { VirtualTime } from "./virtual-time.js";

export interface NetworkConditions {
  readonly loss: number;
  readonly duplication: number;
  readonly minDelayMs: number;
  readonly maxDelayMs: number;
  /** The fraction of packets that get a long delay of up to `stragglerMs`. */
  readonly stragglers: number;
  readonly stragglerMs: number;
}

export const HEALTHY_NETWORK: NetworkConditions = {
  loss: 0,
  duplication: 0,
  minDelayMs: 0.2,
  maxDelayMs: 1,
  stragglers: 0,
  stragglerMs: 0,
};

export class Network {
  readonly #time: VirtualTime;
  readonly #seed: number;
  readonly #cut = new Set<string>();
  /** One random source per link, so that removing an action from a plan changes little else in the run. */
  readonly #randoms = new Map<string, SeededRandom>();
  weather: NetworkConditions = HEALTHY_NETWORK;
  packets = 0;

  constructor(time: VirtualTime, seed: number) {
    this.#time = time;
    this.#seed = seed;
  }

  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`);
  }

  mend(): void {
    this.#cut.clear();
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.has(`${from}>${to}`);
  }

  /** Whether a packet and its answer can pass now. */
  passes(one: string, other: string): boolean {
    return !this.isCut(one, other) && !this.isCut(other, one);
  }

  /** Sends a packet. `deliver` is called never, once or twice, and the link may be cut while the packet is in flight. */
  send(from: string, to: string, deliver: () => void): void {
    this.packets++;
    const random = this.#randomOf(from, to);
    const { weather } = this;
    if (this.isCut(from, to) || random.chance(weather.loss)) return;
    for (let copies = random.chance(weather.duplication) ? 2 : 1; copies > 0; copies--) {
      this.#time.after(this.#delay(random), () => {
        if (!this.isCut(from, to)) deliver();
      });
    }
  }

  /** Sends as over TCP: in order and once, calling `broken` instead of losing data silently. @returns whether the packet was sent */
  sendReliably(from: string, to: string, deliver: () => void, broken: () => void): boolean {
    this.packets++;
    const random = this.#randomOf(from, to);
    const isLost = this.isCut(from, to) || random.chance(this.weather.loss);
    this.#time.after(this.#delay(random), () => {
      if (isLost || this.isCut(from, to)) broken();
      else deliver();
    });
    return !isLost;
  }

  #delay(random: SeededRandom): number {
    const { minDelayMs, maxDelayMs, stragglers, stragglerMs } = this.weather;
    if (stragglers > 0 && random.chance(stragglers)) return random.between(maxDelayMs, stragglerMs);
    return random.between(minDelayMs, maxDelayMs);
  }

  #randomOf(from: string, to: string): SeededRandom {
    const line = `${from}>${to}`;
    return getOrAdd(this.#randoms, line, () => new SeededRandom(this.#seed, line));
  }
}
