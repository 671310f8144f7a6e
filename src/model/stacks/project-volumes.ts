/** Names the volumes of a project's paths, and the config with a stack's record. The module is pure. */
import { createHash } from "node:crypto";
import { directoryVolumeName } from "../volumes/volume-directories.js";

export const PATHS_CONFIG_SUFFIX = ".project-paths";

export function pathsConfigName(stack: string): string {
  const stem = stack.length > 50 ? createHash("sha256").update(stack).digest("hex").slice(0, 50) : stack;
  return stem + PATHS_CONFIG_SUFFIX;
}

/** Spells an absolute path with the characters of a volume's name: "--srv--db". */
export function spelled(path: string): string {
  return directoryVolumeName(path).replace(/^\w+/, "");
}

/** Returns "shop_dir--data" for ./data. */
export function volumeName(stack: string, name: string): string {
  if (name.startsWith("~")) return `${stack}_home${spelled(`/${name.slice(1)}`)}`;
  const levels = name.split("/").filter((part) => part === "..").length;
  return `${stack}_dir${"--..".repeat(levels)}${spelled(`/${name}`)}`;
}
