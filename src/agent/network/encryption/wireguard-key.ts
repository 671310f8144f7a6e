/**
 * Keeps the node's key pair for networks that WireGuard encrypts. The key is kept in a file, because a node may restart without a manager, and the
 * other nodes then know only the key that it had before.
 */
import { existsSync, mkdirSync, readFileSync, statSync, utimesSync } from "node:fs";
import { dirname } from "node:path";
import { type KeyPair, keyPairOf, newKeyPair } from "../../../../wireguard/index.js";
import { replaceStateFileSync } from "../../state-file.js";

/** The interval at which the file's modification time is updated. It avoids a write in every pass; a clock that goes back by less may go unnoticed. */
const TOUCH_INTERVAL_MS = 60_000;

export class WireguardKey {
  readonly keys: KeyPair;
  readonly #path: string;
  readonly #nodeId: string;
  /** The file's modification time; undefined while there is no file with this key. */
  #usedMs: number | undefined;

  /**
   * Reads the key of an earlier run, or makes a new one, which {@link use} saves. Others refuse a handshake that seems older than the last one with
   * the same key. So a node whose clock is behind the file's time gets a new key, as does one whose folder was copied from another node.
   * @throws Error of the file system
   */
  constructor(path: string, nodeId: string, nowMs = Date.now()) {
    this.#path = path;
    this.#nodeId = nodeId;
    const known = readKey(path, nodeId, nowMs);
    this.keys = known ?? newKeyPair();
    this.#usedMs = known && nowMs;
  }

  /**
   * Must be called before the kernel gets the key, and regularly while it has it: the file's modification time records the latest use to a minute.
   * @throws Error of the file system
   */
  use(nowMs = Date.now()): void {
    if (this.#usedMs === undefined) {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
      const privateKey = Buffer.from(this.keys.privateKey).toString("base64");
      replaceStateFileSync(this.#path, `${JSON.stringify({ nodeId: this.#nodeId, privateKey } satisfies SavedKey)}\n`);
    } else if (nowMs - this.#usedMs < TOUCH_INTERVAL_MS) {
      return;
    }
    // The file is not created again: an administrator who removes it wants another key at the next start.
    if (existsSync(this.#path)) utimesSync(this.#path, nowMs / 1000, nowMs / 1000);
    this.#usedMs = nowMs;
  }
}

interface SavedKey {
  readonly nodeId: string;
  /** The private key in Base64. */
  readonly privateKey: string;
}

function readKey(path: string, nodeId: string, nowMs: number): KeyPair | undefined {
  try {
    if (statSync(path).mtimeMs > nowMs) return undefined;
    const saved = JSON.parse(readFileSync(path, "utf8")) as Partial<SavedKey> | null;
    return saved?.nodeId === nodeId ? keyPairOf(Buffer.from(saved.privateKey ?? "", "base64")) : undefined;
  } catch (error) {
    // A file that a power failure has damaged is replaced silently: the other nodes learn the new key from this node's rows.
    if (error instanceof SyntaxError || error instanceof RangeError) return undefined;
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}
