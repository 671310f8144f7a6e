/** Keeps the node's keys of encrypted networks in a file, so that a node which restarts without a manager can still talk to the others. */
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { replaceFileSync } from "../../../security/at-rest/replace-file.js";
import { readStateFile } from "../../state-file.js";
import {
  type Announcements,
  type NetworkKey,
  type NetworkKeyRing,
  NO_KEYS,
  newestKey,
  withAnnouncements,
  withDistributed,
} from "./network-key-ring.js";

/** The size of the keys that the managers distribute. */
const KEY_BYTES = 16;

interface Stored {
  readonly distributed: readonly number[];
  /** The keys in base64. */
  readonly keys: readonly { readonly lamportTime: number; readonly key: string }[];
  readonly sending: Readonly<Record<string, number>>;
}

export class NetworkKeyStore {
  readonly #file: string;
  #ring: NetworkKeyRing;
  /** The keys as they are in the file. */
  #saved: NetworkKeyRing["keys"];

  /**
   * Loads the keys of an earlier run.
   * @param file where the keys are kept. A damaged one is replaced once a manager has sent the keys again
   * @param log is told of a damaged file
   */
  constructor(file: string, log: (line: string) => void) {
    this.#file = file;
    this.#ring = read(file, log);
    this.#saved = this.#ring.keys;
  }

  get ring(): NetworkKeyRing {
    return this.#ring;
  }

  /** Adds the keys that a manager distributes. */
  learn(distributed: readonly NetworkKey[]): void {
    this.#ring = withDistributed(this.#ring, distributed);
  }

  /** Applies what the other nodes have announced. @param nowMs the monotonic time */
  follow(announcements: Announcements, nowMs: number): void {
    this.#ring = withAnnouncements(this.#ring, announcements, nowMs);
  }

  /** Writes the keys to the file if they have changed. @throws Error of the file system; the next call tries again */
  save(): void {
    const { keys } = this.#ring;
    if (keys === this.#saved) return;
    mkdirSync(dirname(this.#file), { recursive: true, mode: 0o700 });
    replaceFileSync(this.#file, `${JSON.stringify(storedRing(this.#ring))}\n`);
    this.#saved = keys;
  }

  /** The Lamport time of the newest key; 0 without any. */
  get newest(): number {
    return newestKey(this.#ring);
  }
}

function storedRing({ distributed, keys, sending }: NetworkKeyRing): Stored {
  return {
    distributed,
    keys: keys.map(({ lamportTime, key }) => ({ lamportTime, key: Buffer.from(key).toString("base64") })),
    sending: Object.fromEntries(sending),
  };
}

function read(file: string, log: (line: string) => void): NetworkKeyRing {
  try {
    return readStateFile(file, readRing) ?? NO_KEYS;
  } catch (error) {
    log(
      `cannot read the network encryption keys saved on this node: ${(error as Error).message}; a manager will send the keys again`,
    );
    return NO_KEYS;
  }
}

function readRing(text: Buffer): NetworkKeyRing {
  const { distributed, keys, sending } = JSON.parse(text.toString()) as Stored;
  return {
    distributed,
    keys: keys.map(({ lamportTime, key }) => ({ lamportTime, key: readKey(key) })),
    sending: new Map(Object.entries(sending)),
  };
}

function readKey(base64: string): Uint8Array {
  const key = new Uint8Array(Buffer.from(base64, "base64"));
  if (key.length !== KEY_BYTES) throw new Error(`a key has ${key.length} bytes instead of ${KEY_BYTES}`);
  return key;
}
