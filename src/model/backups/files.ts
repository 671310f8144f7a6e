/** What clients, the leader and nodes agree on when files are read from a backup. Pure. */

/** How long a fetch may stand still. A database that loads a dump from a pipe reads nothing while it builds an index. */
export const FETCH_STALL_MS = 600_000;

/** Returns a path from the top of a volume, without needless slashes and dots; undefined for one with ".." or a null byte. */
export function pathInVolume(text: string): string | undefined {
  const names = text.split("/").filter((name) => name !== "" && name !== ".");
  return names.includes("..") || text.includes("\0") ? undefined : names.join("/");
}
