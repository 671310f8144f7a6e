/** Replaces files that the application may have written (`tsctl up --follow`), and keeps the former ones as copies. */
import { REPLACED_FOLDER } from "../../model/stacks/project-files.js";
import { fileDigest, type ProjectFile } from "../../model/stacks/project-files-archive.js";
import { readRecord, writeRecord } from "./record.js";
import type { SafeFolder } from "./safe-folder.js";
import { inVolume } from "./subpath.js";

export interface FilesReplacement {
  readonly subpath: string;
  readonly files: readonly ProjectFile[];
  readonly isInPlace: boolean;
}

/** @returns the folder with the copies, relative to the volume; empty if there was nothing to keep */
export function replaceFiles(folder: SafeFolder, { subpath, files, isInPlace }: FilesReplacement): string {
  const due = inVolume(subpath, files).filter(
    (file) => file.kind !== "folder" && folder.digest(file.path) !== fileDigest(file),
  );
  const copies = keepCopies(
    folder,
    due.map(({ path }) => path),
  );
  for (const file of due) {
    const found = folder.stats(file.path);
    const mode = found?.isFile() ? found.mode & 0o777 : file.mode;
    if (!folder.write({ ...file, mode }, () => true))
      throw new Error(`cannot write ${file.path}, because another file is in the way`);
  }
  folder.sync();
  if (isInPlace) return copies;
  const record = readRecord(folder);
  for (const file of due) record.files.set(file.path, { digest: fileDigest(file), mode: file.mode, isOwn: true });
  writeRecord(folder, record);
  return copies;
}

/**
 * Gives files a second name. Unlike a copy, it also gets what a running task still writes to the replaced file.
 * @returns as {@link replaceFiles}
 */
export function keepCopies(folder: SafeFolder, paths: readonly string[]): string {
  const present = paths.filter((path) => folder.stats(path));
  if (present.length === 0) return "";
  const inTheWay = present.find((path) => folder.stats(path)?.isDirectory());
  if (inTheWay !== undefined)
    throw new Error(`${inTheWay} is a folder in ${folder.path}, but a file in the project; move the folder away`);
  const copies = `${REPLACED_FOLDER}/${new Date().toISOString().replaceAll(":", "-")}`;
  folder.write({ path: REPLACED_FOLDER, kind: "folder", mode: 0o700, data: Buffer.alloc(0) });
  // A path in place is often in a work tree of git.
  folder.write({ path: `${REPLACED_FOLDER}/.gitignore`, kind: "file", mode: 0o644, data: Buffer.from("*\n") });
  for (const path of present) folder.link(path, `${copies}/${path}`);
  folder.sync();
  return copies;
}
