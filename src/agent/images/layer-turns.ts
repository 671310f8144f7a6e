/**
 * Lets pulls that have a layer in common take turns. The engine downloads a layer once for all pulls that need it, from the registry of the first. A
 * pull from the cluster has a registry of its own, so its end would break the others.
 */
import { abortable } from "../../async/timeout.js";

interface Turn {
  readonly digests: ReadonlySet<string>;
  readonly over: Promise<void>;
}

export class LayerTurns {
  readonly #turns = new Set<Turn>();

  /**
   * Waits for the end of the earlier turns that have one of these layers.
   * @returns the function that ends this turn
   * @throws the reason of the signal
   */
  async take(digests: readonly string[], signal: AbortSignal): Promise<() => void> {
    const earlier = [...this.#turns].filter((one) => digests.some((digest) => one.digests.has(digest)));
    let resolve = () => {};
    const over = new Promise<void>((done) => {
      resolve = done;
    });
    const turn = { digests: new Set(digests), over };
    const end = () => {
      this.#turns.delete(turn);
      resolve();
    };
    this.#turns.add(turn);
    try {
      await abortable(Promise.all(earlier.map((one) => one.over)), signal);
    } catch (error) {
      end();
      throw error;
    }
    return end;
  }
}
