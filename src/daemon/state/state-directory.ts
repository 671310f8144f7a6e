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
  rmSync,
  statSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { tryLock } from "../../../native-bindings/libc.js";

class StateDirectoryError extends Error {
  override readonly name = "StateDirectoryError";
}

/** Thrown while another process has the lock. */
export class StateDirectoryBusyError extends StateDirectoryError {}

export const LOCK_FILE = "tswarmd.pid";
/** COMPAT(0.7.0): its keeper of the resolvers' sockets outlives an upgrade, and closes them unless the lock file has this word. */
const TAKES_SOCKETS = "takes-sockets";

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
 * Locks the folder. The kernel releases the lock when its holder exits, however that happens. The file begins with the holder's process id.
 * @returns the open file, which holds the lock until it is closed
 */
function lock(path: string, lockFile: string): number {
  for (let attempt = 0; attempt < 10; attempt++) {
    const file = openLock(path, lockFile);
    if (!tryLock(file)) {
      const [pid] = readFileSync(file, "utf8").trim().split(" ");
      closeSync(file);
      throw new StateDirectoryBusyError(
        `another tswarmd (process ${pid}) is using the state directory ${path}; only one tswarmd can use the directory at a time, so stop the other one first`,
      );
    }
    // The lock's last holder may have removed the file meanwhile.
    if (fstatSync(file).ino === statSync(lockFile, { throwIfNoEntry: false })?.ino) {
      ftruncateSync(file);
      writeSync(file, `${process.pid} ${TAKES_SOCKETS}\n`, 0);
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

/** Returns a random id in the form of SwarmKit's ids: 25 characters of base 36 from 17 random bytes. */
export function randomId(): string {
  const value = BigInt(`0x${randomBytes(17).toString("hex")}`).toString(36);
  return value.padStart(25, "0").slice(-25);
}
