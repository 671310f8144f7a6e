/** Keeps a node's history of refused connections across a restart of the agent. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../../async/attempt.js";
import { readStateFile, replaceStateFileSync } from "../../state-file.js";
import type { RefusalHistory } from "./refusal-history.js";

/** A flood changes the history all the time. After a crash, the kernel still has the records of about this long. */
const SAVE_INTERVAL_MS = 20_000;

export class HistoryFile {
  readonly #path: string;
  readonly #history: RefusalHistory;
  #savedVersion: number;
  #savedMs = Number.NEGATIVE_INFINITY;

  /** Fills the history from the file. Nothing depends on a history, so one that is damaged is given up. */
  constructor(stateDir: string, history: RefusalHistory) {
    this.#path = join(stateDir, "network", "refusals.json");
    this.#history = history;
    attempt(() => readStateFile(this.#path, (text) => history.restore(JSON.parse(text.toString()))));
    this.#savedVersion = history.version;
  }

  saveIfDue(): void {
    if (performance.now() - this.#savedMs >= SAVE_INTERVAL_MS) this.save();
  }

  /** Writes the history if it has changed. A write that fails, as on a full disk, is tried again with the next call. */
  save(): void {
    if (this.#history.version === this.#savedVersion) return;
    this.#savedMs = performance.now();
    attempt(() => {
      replaceStateFileSync(this.#path, JSON.stringify(this.#history.saved));
      this.#savedVersion = this.#history.version;
    });
  }

  /** Must be called when the node leaves its cluster. */
  remove(): void {
    attempt(() => rmSync(this.#path, { force: true }));
    this.#savedVersion = this.#history.version;
  }
}
