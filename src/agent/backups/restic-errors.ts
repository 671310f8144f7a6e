/** Turns what restic writes to its standard error into one line with a remedy. The texts are those of restic 0.12 to 0.18. Pure. */
import type { Repository } from "../../api/generated/tswarm/v1/restic.js";
import { localFolderOf } from "../../model/backups/repository-settings.js";
import { NO_REPOSITORY, NO_TARGET, REPOSITORY_PATH } from "./restic-scripts.js";

/** "missing" means that the repository surely does not exist. */
export type ResticProblem = "missing" | "password" | "locked" | "full" | "unreachable" | "other";

export class ResticError extends Error {
  override readonly name = "ResticError";
  constructor(
    message: string,
    readonly problem: ResticProblem = "other",
  ) {
    super(message);
  }
}

const MISSING =
  /The specified bucket does not exist|unable to open config file: .*(no such file or directory|(file|key|<config\/\w*>) does not exist|(object|bucket) doesn't exist|(Object|Container) Not Found|(Blob|Container)NotFound|(b2_\w+:|Error|StatusCode=) ?404\b)/;
const FULL =
  /no space left|quota exceeded|exceeded.* quota|insufficient storage|StorageFull|minimum free (disk|drive)|cap exceeded|\(507\)/i;
/** SFTP version 3 has no status for a full disk. */
const REFUSED_WRITE = /Write.*: sftp: "Failure"/;
const OWN_FOLDER = / \/(tmp|cache)\/\S*: /;
const DENIED =
  /permission denied|access denied|unauthorized|forbidden|access key|signature|host key verification|x509:|\(40[13]\)/i;
const UNREACHABLE =
  /connection (refused|reset|closed|lost|timed out)|no such host|could not resolve|server misbehaving|unreachable|no route to host|timeout|dial tcp/i;
const RETRY = /^(.*?) returned error, retrying after \S+ /;
const MAX_CAUSE_LENGTH = 300;
/** A shorter value is no secret, and hiding it would garble the message. */
const MIN_SECRET_LENGTH = 8;

/** Returns the request that restic is about to repeat; undefined for other lines. */
export function retriedRequest(line: string): string | undefined {
  return RETRY.exec(line)?.[1];
}

/** Whether a line shows that restic's retries will not help: the repository is full, or its very first request has failed. */
export function isHopeless(line: string): boolean {
  const request = retriedRequest(line);
  return request !== undefined && (FULL.test(line) || REFUSED_WRITE.test(line) || request.startsWith("Stat(<config"));
}

/** Whether a line shows that restic could not list the snapshots. It then prints an empty list, and exits with status 0. */
export function isUnlisted(line: string): boolean {
  return line.startsWith("could not load snapshots:");
}

/** Returns a location without its password. */
export function shownLocation(location: string): string {
  return location.replace(/(\/\/[^/:@]*):[^/]*@/, "$1:***@");
}

/** @param lines restic's messages. @param fallback the cause if they name none */
export function resticFailure(repository: Repository, lines: readonly string[], fallback: ResticError): ResticError {
  const name = `repository ${shownLocation(repository.location)}`;
  const find = (pattern: RegExp) => lines.find((line) => pattern.test(line));
  const cause = (line: string) => causeOf(repository, line);
  if (lines.includes(NO_TARGET)) {
    const remedy = "mount or create it, at the same path on all nodes";
    return new ResticError(`cannot reach ${name}: the target's folder is missing or empty: ${remedy}`, "unreachable");
  }
  if (lines.includes(NO_REPOSITORY) || find(MISSING)) {
    return new ResticError(`${name} does not exist: check the target's location`, "missing");
  }
  if (find(/wrong password or no key found/)) {
    const remedy = "use the recovery key with which it was created, or another location";
    return new ResticError(`wrong password for ${name}: ${remedy}`, "password");
  }
  const holder = /already locked (?:exclusively )?by (PID \d+ on \S+)/.exec(lines.join("\n"))?.[1];
  if (holder !== undefined) {
    const remedy = "try again when that restic has ended; if it was killed, its lock expires within 30 minutes";
    return new ResticError(`${name} is locked by ${cause(holder)}: ${remedy}`, "locked");
  }
  const full = find(FULL);
  if (full !== undefined) {
    return OWN_FOLDER.test(full)
      ? new ResticError("this node has no space left for restic's temporary files: free space in its state directory")
      : new ResticError(`${name} is full: free space there or enlarge it; earlier backups are intact`, "full");
  }
  if (find(REFUSED_WRITE)) {
    return new ResticError(`${name} is full, or its disk fails: free space there; earlier backups are intact`, "full");
  }
  const denied = find(DENIED);
  if (denied !== undefined) {
    return new ResticError(`cannot access ${name}: ${cause(denied)}: check the target's credentials and certificates`);
  }
  // restic may end before it has passed on what ssh said.
  const unreachable = find(UNREACHABLE) ?? find(/unable to start the sftp session/);
  if (unreachable !== undefined) {
    const remedy = "check that the server runs and that this node can connect to it";
    return new ResticError(`cannot reach ${name}: ${cause(unreachable)}: ${remedy}`, "unreachable");
  }
  // What restic ignores, and what its helpers report, says more than its own summary.
  const other = find(/^(ignoring error|subprocess |rclone: )/) ?? find(/^Fatal: /) ?? find(RETRY) ?? lines[0];
  return other === undefined ? fallback : new ResticError(`restic failed on ${name}: ${cause(other)}`);
}

function causeOf({ location, password, environment }: Repository, line: string): string {
  const inLocation = /\/\/[^/:@]*:([^/]*)@/.exec(location)?.[1] ?? "";
  const secrets = [password, inLocation, ...Object.values(environment)].filter(
    ({ length }) => length >= MIN_SECRET_LENGTH,
  );
  const hidden = secrets.reduce((text, secret) => text.replaceAll(secret, "***"), line);
  return hidden
    .replace(/(\/\/[^/:@\s]*):[^/\s]*@/g, "$1:***@")
    .replace(RETRY, "")
    .replace(
      /^(Fatal: |subprocess (ssh: (?=ssh: ))?|unable to open (config file|repository at \S+): |Stat(\S* failed)?: )+/,
      "",
    )
    .replace(/(client\.)?(Head|Get|Post|Put|Delete):? ("[^"]*": )?/g, "")
    .replaceAll(` ${REPOSITORY_PATH}/`, () => ` ${localFolderOf(location) ?? REPOSITORY_PATH}/`)
    .replace(/\p{Cc}/gu, " ")
    .replace(/[.\s]+$/, "")
    .slice(0, MAX_CAUSE_LENGTH);
}
