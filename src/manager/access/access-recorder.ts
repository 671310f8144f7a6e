/** Records in the history who has accessed something, and keeps clients that repeat an access from flooding it. */
import type { Cause, NewEvent } from "../../store/cause.js";
import type { Dependencies } from "../dependencies.js";
import { recordEvent } from "../events/record-event.js";

const QUIET_MS = 60 * 60 * 1000;
/** The limit on remembered events. When it is reached they are forgotten, which only records some of them again. */
const MAX_REMEMBERED = 1000;

export class AccessRecorder {
  readonly #options: Dependencies<"store" | "clock" | "log">;
  /** When each repeated access was last recorded, by its author and its message. */
  readonly #recordedAt = new Map<string, number>();

  constructor(options: Dependencies<"store" | "clock" | "log">) {
    this.#options = options;
  }

  /**
   * Resolves when the events are committed or lost; it never rejects.
   * @param repeats whether to leave them out if the same author had the same ones within an hour
   */
  async record(events: readonly NewEvent[], cause: Cause | undefined, repeats = false): Promise<void> {
    const { store, clock, log } = this.#options;
    if (events.length === 0) return;
    if (repeats) {
      const key = JSON.stringify([cause?.author, events[0]!.message]);
      if (clock.now() - (this.#recordedAt.get(key) ?? -Infinity) < QUIET_MS) return;
      if (this.#recordedAt.size >= MAX_REMEMBERED) this.#recordedAt.clear();
      this.#recordedAt.set(key, clock.now());
    }
    const marked = events.map((event) => ({ ...event, attributes: { ...event.attributes, access: "true" } }));
    await recordEvent(store, () => marked, log, cause);
  }
}
