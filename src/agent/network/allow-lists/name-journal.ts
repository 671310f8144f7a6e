/**
 * Keeps the addresses of listed names across a restart of the agent, since a program may never look a name up again.
 * Each line of the file is a {@link NameEntry} in JSON. New addresses are appended, and a removal writes the file anew.
 */
import { appendFileSync, readFileSync, rmSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { attempt } from "../../../async/attempt.js";
import { jsonOf } from "../../../model/text/decode.js";
import { replaceStateFileSync } from "../../state-file.js";
import type { NameAddresses, NameEntry } from "./name-addresses.js";

export class NameJournal {
  readonly #path: string;
  readonly #names: NameAddresses;
  /** Whether the file is known to have all addresses, and to end with a whole line. */
  #isComplete = false;

  /** Fills `names` from the file. A damaged line is left out: its addresses return with the next look-up. */
  constructor(stateDir: string, names: NameAddresses) {
    this.#path = join(stateDir, "network", "listed-names.jsonl");
    this.#names = names;
    const lines = attempt(() => readFileSync(this.#path, "utf8").split("\n")) ?? [];
    for (const entry of lines.map((line) => jsonOf(line)).filter(isEntry)) names.add(...entry);
  }

  /** @throws Error of the file system; the next call then writes all that is missing */
  append(entry: NameEntry): void {
    if (!this.#isComplete) {
      this.rewrite();
      return;
    }
    this.#isComplete = false;
    appendFileSync(this.#path, lineOf(entry));
    this.#isComplete = true;
  }

  /** @throws Error of the file system */
  rewrite(): void {
    const { entries } = this.#names;
    this.#isComplete = false;
    if (entries.length > 0) replaceStateFileSync(this.#path, entries.map(lineOf).join(""));
    else rmSync(this.#path, { force: true });
    this.#isComplete = entries.length > 0;
  }
}

function lineOf(entry: NameEntry): string {
  return `${JSON.stringify(entry)}\n`;
}

function isEntry(value: unknown): value is NameEntry {
  const [ownerId, pattern, addresses]: readonly unknown[] = Array.isArray(value) ? value : [];
  const hasAddresses = Array.isArray(addresses) && addresses.every((one) => typeof one === "string" && isIP(one) !== 0);
  return typeof ownerId === "string" && typeof pattern === "string" && hasAddresses;
}
