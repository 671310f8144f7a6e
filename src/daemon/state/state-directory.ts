/** Opens the node's state folder and locks it, so that no two daemons use it. */
import { randomBytes } from "node:crypto";
import {
  closeSync,
  constants,
  existsSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { tryLock } from "../../../native-bindings/libc.js";
import { LOCK_FILE, TAKES_SOCKETS } from "../../agent/dns/keeper/protocol.js";

export class StateDirectoryError extends Error {
  override readonly name = "StateDirectoryError";
}

/** Thrown while another process has the lock. */
export class StateDirectoryBusyError extends StateDirectoryError {}

export const MANAGER_FOLDER = "manager";
export const CERTIFICATES_FOLDER = "certificates";
/** The folder in the manager's folder for its log and the keys of that log. */
export const LOG_FOLDER = "raft";

export class StateDirectory {
  readonly path: string;
  readonly #lockFile: string;
  #lock: number | undefined;

  private constructor(path: string, lockFile: string, lock: number) {
    this.path = path;
    this.#lockFile = lockFile;
    this.#lock = lock;
  }

  /** Creates the folder on first use and locks it. @throws StateDirectoryError with a message of one line */
  static open(path: string): StateDirectory {
    try {
      mkdirSync(path, { recursive: true, mode: 0o700 });
    } catch (error) {
      throw new StateDirectoryError(`cannot create the state directory ${path}: ${(error as Error).message}`);
    }
    const lockFile = join(path, LOCK_FILE);
    return new StateDirectory(path, lockFile, lock(path, lockFile));
  }

  /** The manager's folder, which belongs to the manager's user. */
  get managerPath(): string {
    return join(this.path, MANAGER_FOLDER);
  }

  get managerCertificatesPath(): string {
    return join(this.managerPath, CERTIFICATES_FOLDER);
  }

  /** The folder of the agent's certificates. */
  get certificatesPath(): string {
    return join(this.path, CERTIFICATES_FOLDER);
  }

  get hasManagerLog(): boolean {
    return existsSync(join(this.managerPath, LOG_FOLDER));
  }

  dropManager(): void {
    rmSync(this.managerPath, { recursive: true, force: true });
  }

  unlock(): void {
    if (this.#lock === undefined) return;
    rmSync(this.#lockFile, { force: true });
    closeSync(this.#lock);
    this.#lock = undefined;
  }
}

/**
 * Locks the folder. The kernel releases the lock when its holder exits, however that happens. The file's content is for people, for the
 * first release, which took the file itself for the lock, and for the keeper of the resolvers' sockets.
 * @returns the open file, which holds the lock until it is closed
 */
function lock(path: string, lockFile: string): number {
  for (let attempt = 0; attempt < 10; attempt++) {
    const file = openLock(path, lockFile);
    const isFree = tryLock(file);
    const [pid = "", started = ""] = readFileSync(file, "utf8").trim().split(" ");
    if (!isFree || isFirstRelease(pid, started)) {
      closeSync(file);
      throw new StateDirectoryBusyError(
        `another tswarmd (process ${pid}) is using the state directory ${path}; only one tswarmd can use the directory at a time, so stop the other one first`,
      );
    }
    // The lock's last holder may have removed the file meanwhile.
    if (fstatSync(file).ino === statSync(lockFile, { throwIfNoEntry: false })?.ino) {
      ftruncateSync(file);
      writeSync(file, `${process.pid} ${startTime(process.pid)} ${TAKES_SOCKETS}\n`, 0);
      return file;
    }
    closeSync(file);
  }
  throw new StateDirectoryError(
    `cannot lock ${lockFile}: another process keeps replacing this file; check whether a second tswarmd uses the same state directory`,
  );
}

function openLock(path: string, lockFile: string): number {
  try {
    return openSync(lockFile, constants.O_RDWR | constants.O_CREAT, 0o600);
  } catch (error) {
    throw new StateDirectoryError(`cannot write to the state directory ${path}: ${(error as Error).message}`);
  }
}

/**
 * Whether a tswarmd of the first release, which does not lock its file, is running. Its pid alone does not tell, since it may belong to
 * another process by now.
 */
function isFirstRelease(pid: string, started: string): boolean {
  return /^\d+$/.test(pid) && Number(pid) !== process.pid && started !== "" && startTime(Number(pid)) === started;
}

/**
 * Returns a process's start time in clock ticks since boot, with its pid namespace. This distinguishes it from a later process with the
 * same pid.
 * @returns undefined for a process that does not exist, or whose namespace this process may not read, which is never the case for a tswarmd
 */
function startTime(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const [state, ...fields] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // In a container whose init process does not reap orphans, a daemon that was killed remains a zombie for good.
    if (state === "Z") return undefined;
    return `${fields[18]}@${readlinkSync(`/proc/${pid}/ns/pid`)}`;
  } catch (error) {
    if (["ENOENT", "ESRCH", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}

/** Returns a random id in the form of SwarmKit's ids: 25 characters of base 36 from 17 random bytes. */
export function randomId(): string {
  const value = BigInt(`0x${randomBytes(17).toString("hex")}`).toString(36);
  return value.padStart(25, "0").slice(-25);
}
