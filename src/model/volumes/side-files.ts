/** The files that SQLite keeps beside a database. They are a part of a pinned file's volume. The module is pure. */

/** The first bytes of a database. */
export const SQLITE_MAGIC = "SQLite format 3\0";

export const SIDE_SUFFIXES = ["-wal", "-shm", "-journal"] as const;

/** Returns a path or a name, followed by those of its side files. */
export function withSideFiles(path: string): readonly string[] {
  return [path, ...SIDE_SUFFIXES.map((suffix) => path + suffix)];
}

export function isSideFile(path: string, database: string): boolean {
  return SIDE_SUFFIXES.some((suffix) => path === database + suffix);
}
