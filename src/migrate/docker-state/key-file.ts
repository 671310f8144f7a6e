/**
 * Docker's `swarm-node.key`: a private key in PEM, whose headers hold the keys of the Raft log (SwarmKit's `ca/keyreadwriter.go` and
 * `manager/deks.go`). With autolock the bytes of the unlock key are its passphrase.
 */
import { createPrivateKey } from "node:crypto";
import { join } from "node:path";
import { attempt } from "../../async/attempt.js";
import { ClientError } from "../../operations/failure.js";
import { KEK_BYTES, parseUnlockKey, UnlockKeyError } from "../../security/at-rest/unlock-key.js";
import { KEY_FILE } from "../../security/node-certificate/certificate-store.js";
import { damaged, readText } from "./files.js";

export interface DockerKeyFile {
  readonly path: string;
  readonly headers: ReadonlyMap<string, string>;
  readonly isLocked: boolean;
  /** The key with only the headers that OpenSSL knows. */
  readonly pem: string;
}

/** Thrown when a folder is locked, and the unlock key is missing or wrong. */
export class DockerLockedError extends ClientError {}

const BLOCK = /-----BEGIN ([A-Z ]*PRIVATE KEY)-----\r?\n([\s\S]*?)-----END \1-----/;
const HEADER = /^([\w-]+): *(.*)$/;
/** The headers of a key that is encrypted as in RFC 1421, which Docker did before 18.03, in the order that OpenSSL needs. */
const ENCRYPTION_HEADERS = ["Proc-Type", "DEK-Info"];

export function certificatePath(swarmFolder: string, name: string): string {
  return join(swarmFolder, "certificates", name);
}

/** Returns the contents of a file of `certificates`. @throws ClientError */
export function readCertificateFile(swarmFolder: string, name: string): string {
  const path = certificatePath(swarmFolder, name);
  const text = readText(path);
  if (text === undefined)
    throw new ClientError(
      `${path} is missing; every node of a swarm has this file, so check that ${swarmFolder} is Docker's swarm folder (usually /var/lib/docker/swarm) and is complete`,
    );
  return text;
}

/** Reads the file without decrypting anything. @throws ClientError */
export function readDockerKeyFile(swarmFolder: string): DockerKeyFile {
  const path = certificatePath(swarmFolder, KEY_FILE);
  const [, label, contents] = BLOCK.exec(readCertificateFile(swarmFolder, KEY_FILE)) ?? [];
  if (contents === undefined) throw damaged(path, "it holds no private key");
  const headers = new Map<string, string>();
  const body: string[] = [];
  for (const line of contents.split(/\r?\n/).filter((one) => one !== "")) {
    const [, name, value] = HEADER.exec(line) ?? [];
    if (name === undefined) body.push(line);
    else headers.set(name, value!.trim());
  }
  const kept = ENCRYPTION_HEADERS.filter((name) => headers.has(name)).map((name) => `${name}: ${headers.get(name)}`);
  const lines = [`-----BEGIN ${label}-----`, ...kept, ...(kept.length > 0 ? [""] : []), ...body];
  const isLocked = label === "ENCRYPTED PRIVATE KEY" || kept.length > 0;
  return { path, headers, isLocked, pem: `${lines.join("\n")}\n-----END ${label}-----\n` };
}

/**
 * Returns the bytes of the unlock key if the file is locked. A file that is not locked needs none, and any is ignored.
 * @throws DockerLockedError
 */
export function kekFor(file: DockerKeyFile, unlockKey: string | undefined): Buffer | undefined {
  if (!file.isLocked) return undefined;
  if (unlockKey === undefined) throw new DockerLockedError(`${file.path} is locked: the swarm's unlock key is needed`);
  const kek = attempt(() => parseUnlockKey(unlockKey.trim()), UnlockKeyError);
  if (kek?.length === KEK_BYTES) return kek;
  throw new DockerLockedError("invalid unlock key: an unlock key is SWMKEY-1- followed by 43 characters");
}

/** Returns the private key in PKCS #8, not encrypted. @throws ClientError */
export function openPrivateKey(file: DockerKeyFile, kek: Buffer | undefined): string {
  try {
    const key = createPrivateKey({ key: file.pem, ...(kek && { passphrase: kek }) });
    return key.export({ type: "pkcs8", format: "pem" }).toString();
  } catch {
    if (!kek) throw damaged(file.path, "its private key cannot be read");
    throw new DockerLockedError(
      `this unlock key does not open ${file.path}; use the key that the swarm had when the folder was copied`,
    );
  }
}
