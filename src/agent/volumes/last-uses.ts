/**
 * Remembers when a task last got each pinned volume or directory. A copy that was made by hand has no mark of a move,
 * so once its tasks are gone, only this tells a recovered cluster that the copy has been used.
 */
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { readIfExists } from "../../host/missing-file.js";
import type { Log } from "../../log/log.js";
import { jsonOf } from "../../model/text/decode.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";

/** The engine may remove volumes unnoticed, so the oldest uses are dropped beyond this number. */
const MAX_VOLUMES = 2000;

export class LastUses {
  readonly #path: string;
  readonly #log: Log;

  constructor(path: string, log: Log) {
    this.#path = path;
    this.#log = log;
  }

  /** Returns the times in ms since 1970, by the names of the volumes. Some of those may have been removed since. */
  read(): ReadonlyMap<string, number> {
    const entries = Object.entries(jsonOf(readIfExists(this.#path) ?? "") ?? {});
    return new Map(entries.filter((entry): entry is [string, number] => Number.isSafeInteger(entry[1])));
  }

  /** A failure is only logged, because a full disk under the state directory must not keep a database from starting. */
  note(name: string): void {
    try {
      const uses = [...new Map(this.read()).set(name, Date.now())].sort(([, a], [, b]) => b - a);
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o711 });
      replaceFileSync(this.#path, JSON.stringify(Object.fromEntries(uses.slice(0, MAX_VOLUMES))));
    } catch (error) {
      this.#log(`cannot record the use of volume ${name}: ${(error as Error).message}`, "warning");
    }
  }
}
