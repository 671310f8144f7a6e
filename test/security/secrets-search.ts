/** Searches texts and files for secrets in all their likely encodings. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** Something that nobody but its holder may read. */
export interface Secret {
  /** A label for messages, which never contains the secret. */
  readonly name: string;
  readonly bytes: Buffer;
}

/** Where a secret was found. */
export interface Finding {
  readonly secret: string;
  readonly place: string;
}

/** The prefix of every P-256 key in PKCS #8, followed by the key itself (RFC 5915, RFC 5208). */
const P256_KEY = Buffer.from("308187020100301306072a8648ce3d020106082a8648ce3d030107046d306b0201010420", "hex");
/** The prefix of a key in SEC 1, followed directly by its 32 bytes. */
const SEC1_KEY = Buffer.from("30770201010420", "hex");
const PRIVATE_PEM = Buffer.from("PRIVATE KEY-----");
const SEALED_PEM = Buffer.from("ENCRYPTED PRIVATE KEY-----");

/** Patterns that match any private key by its format. */
export const ANY_KEY: readonly Secret[] = [
  { name: "a private key (PKCS #8)", bytes: P256_KEY },
  { name: "a private key (SEC 1)", bytes: SEC1_KEY },
];

/** Searches for all encodings of all secrets in one pass, using their first two bytes as a filter. */
export class SecretSearch {
  /** The names of the secrets, keyed by their bytes in hexadecimal. */
  readonly #names = new Map<string, string>();
  readonly #forms = new Map<number, { readonly id: string; readonly bytes: Buffer }[]>();
  /** A lookup table that has 1 for each pair of bytes with which an encoded secret starts. */
  readonly #starts = new Uint8Array(65_536);

  add(...secrets: readonly Secret[]): void {
    for (const { name, bytes: secret } of secrets) {
      const id = secret.toString("hex");
      const isKnown = this.#names.has(id);
      this.#names.set(id, name);
      if (isKnown) continue;
      for (const bytes of formsOf(secret)) {
        const start = bytes.readUInt16LE();
        this.#starts[start] = 1;
        this.#forms.set(start, [...(this.#forms.get(start) ?? []), { id, bytes }]);
      }
    }
  }

  get count(): number {
    return this.#names.size;
  }

  /** @returns the names of the secrets found in `contents` */
  in(contents: Buffer): readonly string[] {
    // Remove the line breaks of base64 and PEM, including those escaped as in JSON.
    const joined = Buffer.from(contents.toString("latin1").replaceAll(/\\[rn]|\s/g, ""), "latin1");
    const found = new Set([...this.#idsIn(contents), ...this.#idsIn(joined)]);
    return [...this.#names].filter(([id]) => found.has(id)).map(([, name]) => name);
  }

  #idsIn(text: Buffer): readonly string[] {
    const found: string[] = [];
    const starts = this.#starts;
    for (let at = 0, start = (text[0] ?? 0) << 8; at + 1 < text.length; at++) {
      start = (start >> 8) | (text[at + 1]! << 8);
      if (starts[start] === 0) continue;
      for (const { id, bytes } of this.#forms.get(start)!) {
        if (text[at + 2] === bytes[2] && text.subarray(at, at + bytes.length).equals(bytes)) found.push(id);
      }
    }
    return found;
  }
}

/** Returns the encodings of a secret: raw, hexadecimal, and base64 in both alphabets at all three alignments. */
function formsOf(bytes: Buffer): readonly Buffer[] {
  const hex = bytes.toString("hex");
  const base64 = [0, 1, 2].map((shift) => {
    const encoded = Buffer.concat([Buffer.alloc(shift), bytes])
      .toString("base64")
      .replace(/=+$/, "");
    // Drop the characters at both ends that also depend on neighbouring bytes.
    return encoded.slice(shift === 0 ? 0 : shift + 1, (bytes.length + shift) % 3 === 0 ? undefined : -1);
  });
  const url = base64.map((text) => text.replaceAll("+", "-").replaceAll("/", "_"));
  return [bytes, ...[...new Set([hex, hex.toUpperCase(), ...base64, ...url])].map((text) => Buffer.from(text))];
}

/** @returns whether the contents include an unencrypted private key in PEM */
export function hasOpenPem(contents: Buffer): boolean {
  for (let at = contents.indexOf(PRIVATE_PEM); at >= 0; at = contents.indexOf(PRIVATE_PEM, at + 1)) {
    const before = SEALED_PEM.length - PRIVATE_PEM.length;
    if (!contents.subarray(Math.max(0, at - before), at + PRIVATE_PEM.length).equals(SEALED_PEM)) return true;
  }
  return false;
}

export interface FoundFile {
  readonly path: string;
  /** Permissions, as in chmod. */
  readonly mode: number;
  readonly kind: "file" | "folder" | "other";
}

/** Lists the contents of a folder recursively, skipping entries that disappear meanwhile. */
export function everythingIn(folder: string): readonly FoundFile[] {
  const found: FoundFile[] = [];
  for (const entry of list(folder)) {
    const path = join(folder, entry.name);
    if (entry.isSymbolicLink()) continue;
    let mode: number;
    try {
      mode = statSync(path).mode & 0o777;
    } catch (error) {
      if (isGone(error)) continue;
      throw error;
    }
    const kind = entry.isDirectory() ? "folder" : entry.isFile() ? "file" : "other";
    found.push({ path, mode, kind });
    if (kind === "folder") for (const inner of everythingIn(path)) found.push(inner);
  }
  return found;
}

function list(folder: string) {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch (error) {
    if (isGone(error)) return [];
    throw error;
  }
}

/** Reads a file. @returns an empty buffer if it no longer exists */
export function contentsOf(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    if (isGone(error)) return Buffer.alloc(0);
    throw error;
  }
}

function isGone(error: unknown): boolean {
  return ["ENOENT", "ESRCH", "ENOTDIR", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "");
}
