/** Converts between the paths of an archive and those of the volume that has it at a subpath. The module is pure. */
import { PROJECT_RECORD, REPLACED_FOLDER } from "../../model/stacks/project-files.js";
import { isWithin } from "../../model/volumes/volume-directories.js";

export function pathInVolume(subpath: string, path: string): string {
  return [subpath, path].filter(Boolean).join("/");
}

/** Leaves out what would take the place of the node's own files. */
export function inVolume<File extends { readonly path: string }>(subpath: string, files: readonly File[] = []): File[] {
  const moved = files.map((file) => ({ ...file, path: pathInVolume(subpath, file.path) }));
  return moved.filter(({ path }) => !isWithin(path, PROJECT_RECORD) && !isWithin(path, REPLACED_FOLDER));
}

export function isBelow(path: string, subpath: string): boolean {
  return subpath === "" || isWithin(path, subpath);
}

export function relativeTo(subpath: string, path: string): string {
  return subpath === "" ? path : path.slice(subpath.length + 1);
}
