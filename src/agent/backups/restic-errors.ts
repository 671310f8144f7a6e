/** Turns what restic writes to its standard error into one line with a remedy. The texts are those of restic 0.12 to 0.18. Pure. */
import type { CallRefusal } from "../../api/call-refusal.js";
import type { Repository } from "../../api/generated/tswarm/v1/restic.js";
import { backendOf, localFolderOf, RESTIC_REMEDY } from "../../model/backups/repository-settings.js";
import { NO_CONFIG, NO_REPOSITORY, NO_TARGET, REPOSITORY_PATH } from "./restic-scripts.js";

/** "missing" means that the repository surely does not exist. */
export type ResticProblem =
  "missing" | "password" | "locked" | "full" | "unreachable" | "append-only" | "damaged" | "other";

export class ResticError extends Error {
  override readonly name = "ResticError";
  /** Names a bad backup to the leader. */
  refusal?: CallRefusal;
  constructor(
    message: string,
    readonly problem: ResticProblem = "other",
    /** The id of a key that the password opens, and that does not fit the repository's configuration. */
    readonly strayKey?: string,
  ) {
    super(message);
  }
}

export function isProblem(error: unknown, problem: ResticProblem): error is ResticError {
  return error instanceof ResticError && error.problem === problem;
}

/** The exit statuses of restic 0.17 and later. */
const STATUS = { missing: 10, locked: 11, password: 12 };
const MISSING =
  /The specified bucket does not exist|unable to open config file: .*(no such file or directory|(file|key|<config\/\w*>) does not exist|(object|bucket) doesn't exist|(Object|Container) Not Found|(Blob|Container)NotFound|(b2_\w+:|Error|StatusCode=) ?404\b)/;
/** Azure's errors have several lines from restic 0.15 on. */
const MISSING_ON_AZURE = /unable to open config file: .*\nERROR CODE: (Blob|Container)NotFound/s;
const REFUSED_REMOVAL =
  /^Remove\(<(?!lock).*(forbidden|access denied|permission denied|not permitted|unauthorized|\(40[135]\))/i;
const LOST_DATA = /^Load\(<data\/.*(no such file|does not exist|doesn't exist|not ?found|\(404\))/i;
const DAMAGED =
  /ciphertext verification failed|invalid data returned|not found in (the )?(index|repository)|repository could be damaged|Unknown blob|file is too short/;
/** A connection that breaks looks the same, unless restic reports more about it. */
const CUT_SHORT = /ReadFull.*: (unexpected )?EOF/;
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

/** Whether a line shows that restic's retries will not help: the repository is full or append-only, a file is gone, or the very first request has failed. */
export function isHopeless(line: string): boolean {
  if (REFUSED_REMOVAL.test(line)) return true;
  const request = retriedRequest(line);
  return (
    request !== undefined &&
    ([FULL, REFUSED_WRITE, LOST_DATA].some((pattern) => pattern.test(line)) || request.startsWith("Stat(<config"))
  );
}

/** Whether a line shows a failure after which restic may exit with status 0: it could not list the snapshots, remove one, or restore a file. */
export function isIgnoredFailure(line: string): boolean {
  return /^(could not load snapshots:|unable to remove <?snapshot|ignoring error for )/.test(line);
}

/** Returns a location without its password. */
export function shownLocation(location: string): string {
  return location.replace(/(\/\/[^/:@]*):[^/]*@/, "$1:***@");
}

/** @param lines restic's messages. @param fallback the cause if they name none @param status restic's, if it has ended by itself */
export function resticFailure(
  repository: Repository,
  lines: readonly string[],
  fallback: ResticError,
  status?: number,
): ResticError {
  const name = `repository ${shownLocation(repository.location)}`;
  const find = (pattern: RegExp) => lines.find((line) => pattern.test(line));
  const cause = (line: string) => causeOf(repository, line);
  if (lines.includes(NO_TARGET)) {
    const remedy = "mount or create the backup target's folder, at the same path on all nodes";
    return new ResticError(`cannot reach ${name}: the target's folder is missing or empty; ${remedy}`, "unreachable");
  }
  if (lines.includes(NO_CONFIG)) {
    return new ResticError(
      `${name} has lost its file "config"; put that file back from a copy, because restic cannot read the backups without it; otherwise move the repository's folder away, so that a new repository can be created`,
    );
  }
  const text = lines.join("\n");
  if (find(/repository already contains (keys|snapshots)/)) {
    const remedy =
      'if the repository\'s folder "data" has no files, delete the folder "keys"; otherwise put the file "config" back';
    return new ResticError(`${name} has keys, but no file "config"; ${remedy}`);
  }
  const key = /config or key (\w+) is damaged/.exec(text)?.[1];
  if (key !== undefined) {
    const problem = `${name} is damaged: restic cannot decrypt the file "config" with the key ${key}`;
    const ifStray = 'if the folder "keys" has other keys, move this key out of the repository';
    const otherwise = 'otherwise put back the file "config", or move the repository away';
    return new ResticError(`${problem}; ${ifStray}; ${otherwise}`, "other", key);
  }
  if (status === STATUS.missing || lines.includes(NO_REPOSITORY) || find(MISSING) || MISSING_ON_AZURE.test(text)) {
    return new ResticError(`${name} does not exist; check the target's location`, "missing");
  }
  if (find(/unsupported repository version/)) {
    return new ResticError(
      `this node's restic is too old for ${name}, which a newer restic has created; ${RESTIC_REMEDY}`,
    );
  }
  if (find(/parsing repository location failed: invalid backend/)) {
    const lacks = `this node's restic was built without the ${backendOf(repository.location)} back end`;
    return new ResticError(`${lacks}, so it cannot open ${name}; ${RESTIC_REMEDY}`);
  }
  if (status === STATUS.password || find(/wrong password or no key found/)) {
    const remedy = "use the recovery key with which the repository was created, or choose another location";
    return new ResticError(`wrong password for ${name}; ${remedy}`, "password");
  }
  const holder = /already locked (?:exclusively )?by (PID \d+ on \S+)/.exec(text)?.[1];
  if (status === STATUS.locked || holder !== undefined) {
    const remedy =
      "try again when that restic process has ended; if the process was killed, the lock expires within 30 minutes";
    return new ResticError(`${name} is locked by ${cause(holder ?? "another restic")}; ${remedy}`, "locked");
  }
  if (find(REFUSED_REMOVAL))
    return new ResticError(`${name} is append-only: its store refuses to delete files`, "append-only");
  const damage = find(LOST_DATA) ?? find(DAMAGED) ?? (find(UNREACHABLE) ? undefined : find(CUT_SHORT));
  if (damage !== undefined) return new ResticError(`${name} is damaged: ${cause(damage)}`, "damaged");
  const full = find(FULL);
  if (full !== undefined) {
    return OWN_FOLDER.test(full)
      ? new ResticError(
          "this node has no space left for restic's temporary files; free space in the node's state directory",
        )
      : new ResticError(
          `${name} is full; earlier backups are intact; free space there, or enlarge the storage`,
          "full",
        );
  }
  if (find(REFUSED_WRITE)) {
    return new ResticError(
      `${name} is full, or its disk is failing; earlier backups are intact; free space there, or check the disk`,
      "full",
    );
  }
  const denied = find(DENIED);
  if (denied !== undefined) {
    return new ResticError(`cannot access ${name}: ${cause(denied)}; check the target's credentials and certificates`);
  }
  // restic may end before it has passed on what ssh said.
  const unreachable = find(UNREACHABLE) ?? find(/unable to start the sftp session/);
  if (unreachable !== undefined) {
    const remedy = "check that the server runs and that this node can connect to it";
    return new ResticError(`cannot reach ${name}: ${cause(unreachable)}; ${remedy}`, "unreachable");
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
