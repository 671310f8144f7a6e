/** Places a socket of the manager in a folder that does not belong to the manager. */
import { lstatSync, mkdirSync, readlinkSync, rmSync, symlinkSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { canEnter, canWriteIn, ensureOwnedFolder, type ManagerUser, ManagerUserError } from "./manager-user.js";

/** The folder for the socket, beside the link. No state folder uses this name. */
const FOLDER = "manager-socket";
/** The mode of the socket's folder, which only the manager's user and group may enter. */
const MODE = 0o750;

/**
 * Returns the path on which the manager has to listen so that it answers at `path`. Where its user may not create a socket there, the
 * socket is in a folder of its own beside it, and `path` is a link to it.
 * @throws ManagerUserError when the user could not get there, or a file is in the way
 */
export function linkedSocket(path: string, user: ManagerUser | undefined): string {
  const folder = dirname(path);
  mkdirSync(folder, { recursive: true });
  const existing = lstatSync(path, { throwIfNoEntry: false });
  const target = join(FOLDER, basename(path));
  if (canWriteIn(folder, user)) {
    // An earlier start as another user may have left its link, which would be in the way of the new socket.
    if (existing?.isSymbolicLink() && readlinkSync(path) === target) rmSync(path);
    return path;
  }
  if (!canEnter(folder, user)) {
    throw new ManagerUserError(
      `--listen-control-api: the manager's user ${user?.name} has no permission to access ${folder}; run "chmod o+x ${folder}", or choose another path`,
    );
  }
  const own = join(folder, FOLDER);
  ensureOwnedFolder(own, user, MODE);
  if (existing && !existing.isSymbolicLink() && !existing.isSocket()) {
    throw new ManagerUserError(`--listen-control-api: ${path} exists and is not a socket; choose another path`);
  }
  rmSync(path, { force: true });
  symlinkSync(target, path);
  return join(own, basename(path));
}
