/**
 * Derives the location and the password of each repository from its target. Existing backups are found and opened by these rules, so they never
 * change. The module is pure.
 */
import { createHash, createHmac } from "node:crypto";
import type { Repository } from "../../api/generated/tswarm/v1/restic.js";
import { BackupSettingError } from "./setting-error.js";

/** A worker knows the passwords of its own volumes, and can test guesses of the key against them. This length holds 128 bits in hexadecimal. */
const MIN_KEY_LENGTH = 32;
/** Names that can be part of a folder's name on every store: some ignore case, drop a final dot, or limit the length. */
const PLAIN_NAME = /^[a-z0-9_.-]{0,199}[a-z0-9_-]$/;
const REST_USER = "RESTIC_REST_USERNAME";
const REST_PASSWORD = "RESTIC_REST_PASSWORD";

/** A target, with the contents of its secrets. */
export interface TargetSettings {
  readonly location: string;
  readonly key: Uint8Array;
  readonly environment?: Uint8Array | undefined;
  readonly files?: Repository["files"];
  readonly options?: Repository["options"];
}

/** @param volume empty for the cluster's own state @throws BackupSettingError */
export function repositoryAt(target: TargetSettings, volume: string): Repository {
  const location = repositoryLocation(target.location, volume);
  const environment = readEnvironment(target.environment ?? new Uint8Array());
  const { [REST_USER]: user, [REST_PASSWORD]: password, ...others } = environment;
  return {
    location: location.startsWith("rest:") ? withLogin(location, user, password) : location,
    password: repositoryPassword(readRecoveryKey(target.key), volume),
    environment: others,
    files: target.files ?? {},
    options: target.options ?? {},
  };
}

/** The same as `printf 'tswarm-backup-v1 volume NAME' | openssl dgst -sha256 -hmac KEY`, or with "cluster" for "volume NAME". */
export function repositoryPassword(key: string, volume: string): string {
  const subject = volume === "" ? "cluster" : `volume ${volume}`;
  return createHmac("sha256", key).update(`tswarm-backup-v1 ${subject}`).digest("hex");
}

/** Reads a key as people save it, in any editor. @throws BackupSettingError */
export function readRecoveryKey(bytes: Uint8Array): string {
  const key = new TextDecoder().decode(bytes).trim();
  if (key.length >= MIN_KEY_LENGTH && /^[ -~]+$/.test(key)) return key;
  throw new BackupSettingError(
    `the recovery key must be one line of at least ${MIN_KEY_LENGTH} ASCII characters; create one with "openssl rand -hex 32"`,
  );
}

/** Reads NAME=value lines, also in the form of a shell's file: with comments, `export`, and quotes around a value. @throws BackupSettingError */
export function readEnvironment(bytes: Uint8Array): Readonly<Record<string, string>> {
  const lines = new TextDecoder().decode(bytes).split("\n");
  const entries = lines.flatMap((text, at) => {
    const line = text.trim();
    if (line === "" || line.startsWith("#")) return [];
    const [, name, value] = /^(?:export\s+)?([A-Za-z_]\w*)=(.*)$/.exec(line) ?? [];
    if (name === undefined || value === undefined || value.includes("\0")) {
      throw new BackupSettingError(`line ${at + 1} of the environment is not NAME=value`);
    }
    return [[name, /^(["'])(.*)\1$/.exec(value)?.[2] ?? value] as const];
  });
  return Object.fromEntries(entries);
}

/** For each kind of location: what follows its prefix, and an example. */
const KINDS: ReadonlyMap<string, readonly [form: RegExp, example: string]> = new Map([
  ["local", [/^\//, "/mnt/backups"]],
  ["sftp", [/^(?:\/\/[^/]+(?:\/.*)?|[^/:]+:.*)$/, "sftp:user@host:/path"]],
  ["rest", [/^https?:\/\/[^/?#]+[^?#]*$/, "rest:https://host:8000/path"]],
  ["s3", [/^(?:https?:\/\/|\/\/)?(?!https?:)[^/?#]+\/[^/?#][^?#]*$/, "s3:https://host/bucket/path"]],
  ["swift", [/^[^/:]+(?::(?:\/.*)?)?$/, "swift:container:/path"]],
  ["b2", [/^[^/:]+(?::.*)?$/, "b2:bucket:path"]],
  ["azure", [/^[^/:]+(?::.*)?$/, "azure:container:/path"]],
  ["gs", [/^[^/:]+(?::.*)?$/, "gs:bucket:/path"]],
  // After a comma, the name of a remote has settings, which may be passwords.
  ["rclone", [/^:?[^/:,]+:/, "rclone:remote:path"]],
]);
/** The kinds whose path follows a colon after the name of a bucket. */
const BUCKETS: ReadonlySet<string> = new Set(["swift", "b2", "azure", "gs"]);

/** Returns the kind of a location, such as "local" or "s3". @throws BackupSettingError */
export function checkLocation(location: string): string {
  const [, kind = "", rest = ""] =
    /^(\w+):(.*)$/s.exec(location.startsWith("/") ? `local:${location}` : location) ?? [];
  const [form, example] = KINDS.get(kind) ?? [];
  // Everybody who may read the cluster sees the location, so no message repeats it either.
  if (!form) {
    const prefixes = [...KINDS.keys()].slice(1).map((name) => `${name}:`);
    throw new BackupSettingError(`the repository must be an absolute path, or begin with one of ${prefixes.join(" ")}`);
  }
  if (hasPassword(kind, rest)) {
    const remedy =
      kind === "rest" ? `set ${REST_USER} and ${REST_PASSWORD} in the environment secret` : "put it in a secret";
    throw new BackupSettingError(
      `the repository must not contain a password, because a target's settings are not secret; ${remedy}`,
    );
  }
  if (!form.test(rest) || /\p{Cc}|\s$/u.test(rest)) {
    throw new BackupSettingError(`the repository is not a valid ${kind} location, such as ${example}`);
  }
  return kind;
}

function hasPassword(kind: string, rest: string): boolean {
  const authority = /^(?:https?:)?\/\/(.*)$/s.exec(rest)?.[1] ?? (kind === "s3" || kind === "sftp" ? rest : "");
  // A password may have a slash in it, but a port before a path has only digits.
  return /^[^/:@[]*:(?!\d*\/).*@/s.test(authority);
}

/** Returns the location of a repository below that of its target. @throws BackupSettingError */
export function repositoryLocation(location: string, volume: string): string {
  const kind = checkLocation(location);
  const folder = folderOf(volume);
  if (BUCKETS.has(kind)) {
    const [, bucket, path = ""] = /^(\w+:[^:]+):?(.*)$/.exec(location)!;
    const parent = path === "" && kind === "b2" ? "" : `${path.replace(/\/$/, "")}/`;
    return `${bucket}:${parent}${folder}`;
  }
  // A slash after the colon of a host or a remote would make the path absolute.
  const isOpen = location.endsWith("/") || (location.endsWith(":") && (kind === "sftp" || kind === "rclone"));
  return `${location}${isOpen ? "" : "/"}${folder}${kind === "rest" ? "/" : ""}`;
}

/** The folders have one level, because rest-server allows two and takes one for the user. */
function folderOf(volume: string): string {
  if (volume === "") return "cluster";
  if (PLAIN_NAME.test(volume)) return `volume-${volume}`;
  const digest = createHash("sha256").update(volume).digest("hex");
  return `volume_${volume.toLowerCase().slice(0, 64)}_${digest.slice(0, 16)}`;
}

/** Puts the login into the URL, because restic reads these variables only from 0.16.1 on. */
function withLogin(location: string, user: string | undefined, password: string | undefined): string {
  if (user === undefined && password === undefined) return location;
  const [, scheme, named, rest] = /^(rest:https?:\/\/)(?:([^/]*)@)?(.*)$/.exec(location)!;
  return `${scheme}${named ?? encodeURIComponent(user ?? "")}:${encodeURIComponent(password ?? "")}@${rest}`;
}
