/** Finds and prepares the user that the manager's process runs as: an unprivileged one, which can write only to its own folders. */
import {
  chmodSync,
  chownSync,
  closeSync,
  fchmodSync,
  fchownSync,
  lchownSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";

export interface ManagerUser {
  readonly name: string;
  readonly uid: number;
  readonly gid: number;
}

export const DEFAULT_MANAGER_USER = "tswarm-manager";
const PASSWD = "/etc/passwd";
/** The mode of parent folders that are created, which the manager's user must be able to traverse. */
const PARENT_MODE = 0o755;

export class ManagerUserError extends Error {
  override readonly name = "ManagerUserError";
}

/**
 * Finds the user that the manager is to run as.
 * @param name the chosen user; undefined for {@link DEFAULT_MANAGER_USER}, where there is such a user
 * @returns undefined when the manager is to run as the daemon's own user
 * @throws ManagerUserError when a user was chosen that does not exist
 */
export function findManagerUser(
  name: string | undefined,
  ownUid: number,
  passwd: () => string = () => readFileSync(PASSWD, "utf8"),
): ManagerUser | undefined {
  if (ownUid !== 0) return undefined;
  const wanted = name ?? DEFAULT_MANAGER_USER;
  const user = parseUser(passwd(), wanted);
  if (user) return user.uid === ownUid ? undefined : user;
  if (name === undefined) return undefined;
  throw new ManagerUserError(`--manager-user: user ${name} not found in ${PASSWD}`);
}

function parseUser(passwd: string, name: string): ManagerUser | undefined {
  const fields = passwd
    .split("\n")
    .map((line) => line.split(":"))
    .find(([first]) => first === name);
  const uid = Number(fields?.[2]);
  const gid = Number(fields?.[3]);
  return Number.isInteger(uid) && Number.isInteger(gid) ? { name, uid, gid } : undefined;
}

/**
 * Creates a folder that belongs to the user alone, with everything in it. Its files may have belonged to root, from before the user
 * existed, or to another user. Links are never followed, and a file with a second hard link elsewhere keeps its owner.
 */
export function ensureOwnedFolder(path: string, user: ManagerUser | undefined, mode: number): void {
  mkdirSync(dirname(path), { recursive: true, mode: PARENT_MODE });
  mkdirSync(path, { recursive: true, mode });
  chmodSync(path, mode);
  if (!user || statSync(path).uid === user.uid) return;
  for (const entry of readdirSync(path)) chownTree(join(path, entry), user);
  chownSync(path, user.uid, user.gid);
}

function chownTree(path: string, user: ManagerUser): void {
  const stat = lstatSync(path);
  if (stat.isDirectory()) for (const entry of readdirSync(path)) chownTree(join(path, entry), user);
  else if (stat.nlink > 1) return;
  lchownSync(path, user.uid, user.gid);
}

/** Replaces a file in a directory that belongs to the user. A link that the user may have put there is not followed. */
export function writeOwnedFile(
  path: string,
  data: string | Uint8Array,
  user: ManagerUser | undefined,
  mode: number,
): void {
  rmSync(path, { force: true });
  const file = openSync(path, "wx", mode);
  try {
    // The mode must not depend on this process's umask.
    fchmodSync(file, mode);
    if (user) fchownSync(file, user.uid, user.gid);
    writeFileSync(file, data);
  } finally {
    closeSync(file);
  }
}

/** Lets the user pass through a folder that belongs to root, without reading it. */
export function allowTraversal(path: string, user: ManagerUser | undefined): void {
  if (!user || (statSync(path).mode & 0o001) !== 0) return;
  chownSync(path, 0, user.gid);
  chmodSync(path, 0o710);
}

/** Whether the user may create a socket in a folder, by the folder's own mode. */
export function canWriteIn(path: string, user: ManagerUser | undefined): boolean {
  return !user || (permissionsOf(path, user) & 0o3) === 0o3;
}

export function canEnter(path: string, user: ManagerUser | undefined): boolean {
  return !user || (permissionsOf(path, user) & 0o1) !== 0;
}

/** Returns the first ancestor folder of a file for which the user lacks search permission; undefined when there is none. */
export function inaccessibleAncestor(path: string, user: ManagerUser | undefined): string | undefined {
  if (!user) return undefined;
  const folders = [dirname(realpathSync(path))];
  while (folders[0] !== "/") folders.unshift(dirname(folders[0]!));
  return folders.find((folder) => (permissionsOf(folder, user) & 0o1) === 0);
}

/** Returns the user's permission bits for a folder: read 4, write 2, enter 1. */
function permissionsOf(path: string, user: ManagerUser): number {
  const { uid, gid, mode } = statSync(path);
  return (uid === user.uid ? mode >> 6 : gid === user.gid ? mode >> 3 : mode) & 0o7;
}

/**
 * Wraps a command so that it runs as the user, without groups, capabilities, or ways to get any.
 * @returns the command itself where there is no such user
 */
export function asUser(user: ManagerUser | undefined, command: readonly string[]): readonly string[] {
  if (!user) return command;
  return [
    ...["setpriv", `--reuid=${user.uid}`, `--regid=${user.gid}`, "--clear-groups", "--no-new-privs"],
    ...["--inh-caps=-all", "--bounding-set=-all", "--", ...command],
  ];
}

/** Selects the part of the daemon's environment that the manager gets: nothing that was meant for the daemon. */
export function managerEnvironment(own: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const kept = ["PATH", "LANG", "LC_ALL", "TZ"];
  return Object.fromEntries(kept.flatMap((key) => (own[key] === undefined ? [] : [[key, own[key]]])));
}
