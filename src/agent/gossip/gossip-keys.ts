/** Keeps the cluster's gossip keys in a file, so that a node which restarts without a manager still gossips. */
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Log } from "../../log/log.js";
import { replaceFileSync } from "../../security/at-rest/replace-file.js";
import { readStateFile } from "../state-file.js";
import { KEY_BYTES, type Keyring } from "./wire/encryption.js";

export interface GossipKey {
  /** Orders the keys: a later key has a higher Lamport time. */
  readonly lamportTime: number;
  readonly key: Uint8Array;
}

export class GossipKeys {
  readonly #file: string;
  readonly #log: Log;
  #ring: Keyring | undefined;
  /** The text of the file. */
  #saved = "";

  /** Loads the keys of an earlier run. */
  constructor(stateDir: string, log: Log) {
    // This folder is removed when the node leaves the cluster.
    this.#file = join(stateDir, "network", "gossip-keys.json");
    this.#log = log;
    try {
      this.#saved = readStateFile(this.#file, String) ?? "[]";
      this.#ring = ringOf((JSON.parse(this.#saved) as string[]).map((key) => Buffer.from(key, "base64")));
    } catch {
      // The parser's message would quote the keys.
      log(
        `cannot read the gossip keys in ${this.#file}; this node exchanges no task states directly with other nodes until a manager sends the keys again, which is automatic`,
        "warning",
      );
    }
  }

  /** Undefined until the node has keys. */
  get ring(): Keyring | undefined {
    return this.#ring;
  }

  /** Replaces the keys by those that a manager distributes, unless there are none. */
  set(distributed: readonly GossipKey[]): void {
    const keys = distributed.toSorted((a, b) => a.lamportTime - b.lamportTime).map(({ key }) => Buffer.from(key));
    const ring = ringOf(keys);
    if (!ring) return;
    this.#ring = ring;
    const text = `${JSON.stringify(keys.map((key) => key.toString("base64")))}\n`;
    if (text === this.#saved) return;
    try {
      mkdirSync(dirname(this.#file), { recursive: true, mode: 0o700 });
      replaceFileSync(this.#file, text);
      this.#saved = text;
    } catch (error) {
      const effect =
        "after a restart, this node must connect to a manager before it can exchange task states with other nodes";
      this.#log(`cannot save the gossip keys: ${(error as Error).message}; ${effect}`, "warning");
    }
  }
}

/** Applies Docker's rule: of three keys, the oldest first, the second is used for sending. Nodes that are one rotation apart then understand each other. */
function ringOf(keys: readonly Uint8Array[]): Keyring | undefined {
  const usable = keys.filter(({ length }) => length === KEY_BYTES);
  const sending = usable[1] ?? usable[0];
  return sending && { sending, receiving: [sending, ...usable.filter((key) => key !== sending)] };
}
