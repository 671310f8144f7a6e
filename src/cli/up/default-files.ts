/** Looks for the files that `docker compose` reads by default, without reading them. */
import { statSync } from "node:fs";
import { dirname, join } from "node:path";
import { attempt } from "../../async/attempt.js";

/** Both are in the order of Compose's preference. Any override file goes with any file. */
export const FILES = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
export const OVERRIDES = [
  "compose.override.yml",
  "compose.override.yaml",
  "docker-compose.override.yml",
  "docker-compose.override.yaml",
];

/** Returns the candidates for the file and for its override, from the nearest folder that has a file. */
export function defaultFiles(folder: string): readonly (readonly string[])[] {
  const files = existing(folder, FILES);
  if (files.length > 0) return [files, existing(folder, OVERRIDES)];
  return dirname(folder) === folder ? [] : defaultFiles(dirname(folder));
}

/** A folder does not count: `.env` is also a usual name for Python's virtual environments. */
export function existing(folder: string, names: readonly string[]): readonly string[] {
  return names.map((name) => join(folder, name)).filter((path) => attempt(() => !statSync(path).isDirectory()));
}
