/** Finds the Compose files of the last `up` in this checkout, and writes a command line with them. */
import { realpathSync } from "node:fs";
import { isAbsolute, relative, resolve } from "node:path";
import { attempt } from "../../async/attempt.js";
import { quote } from "../../model/text/shell-quote.js";
import { isWithin } from "../../model/volumes/volume-directories.js";
import type { RecordedFiles } from "../../stacks/project/file-names.js";
import { existing } from "./default-files.js";
import type { ComposeProject } from "./project.js";

/** All paths count from the working directory. */
export interface FormerFiles {
  /** The files of the last `up` that exist here, in their order. */
  readonly files: readonly string[];
  /** Those of them that this command does not read. */
  readonly lacking: readonly string[];
  /** The files of the last `up` that this checkout does not have. */
  readonly absent: readonly string[];
  /** The files of this command that the last `up` did not read. */
  readonly added: readonly string[];
  /** Whether this command reads files of the last `up` in another order, so that others override. */
  readonly isReordered: boolean;
  readonly projectDirectory: string;
}

const STANDARD_INPUT = "-";

export function formerFiles(project: ComposeProject, recorded: RecordedFiles | undefined): FormerFiles {
  const { directory } = project;
  const names = recorded?.files ?? [];
  const exists = (path: string): boolean => existing("/", [path]).length > 0;
  const folders = [project.projectDirectory, resolve(directory, recorded?.folder ?? ".")];
  const projectDirectory = folders.find((folder) => exists(resolve(folder, names[0] ?? "."))) ?? folders[0]!;
  const all = names.map((name) => {
    const path = resolve(projectDirectory, name);
    return isAbsolute(name) || relative(directory, path).length > path.length ? path : relative(directory, path);
  });
  const real = (file: string): string => attempt(() => realpathSync(resolve(directory, file))) ?? file;
  const without = (some: readonly string[], others: readonly string[]): readonly string[] =>
    some.filter((file) => !others.map(real).includes(real(file)));
  const files = all.filter((file) => exists(resolve(directory, file)));
  const [before, now] = [files.map(real), project.files.map(real)];
  const shared = (some: readonly string[], others: readonly string[]): string =>
    some.filter((file) => others.includes(file)).join("\0");
  return {
    files,
    isReordered: shared(before, now) !== shared(now, before),
    lacking: without(files, project.files),
    absent: all.filter((file) => !files.includes(file)),
    added: without(project.files, files),
    projectDirectory,
  };
}

/** Standard input and the pipes of a shell's `<(…)` cannot be read again, and are left out. */
export function recordOf({ directory, projectDirectory, files }: ComposeProject): RecordedFiles {
  const nameOf = (file: string): string =>
    isAbsolute(file) && !isWithin(file, projectDirectory) ? file : relative(projectDirectory, resolve(directory, file));
  const folder = isWithin(projectDirectory, directory) ? relative(directory, projectDirectory) : "";
  return {
    files: files.filter((file) => file !== STANDARD_INPUT && !/^\/(?:dev|proc)\//.test(file)).map(nameOf),
    folder: folder || undefined,
  };
}

/**
 * Returns a command as it was typed, with other files.
 * @param named the values of its --file. Any other -f belongs to the command of `tsctl run`
 */
export function commandWithFiles(
  typed: readonly string[],
  verb: string,
  named: readonly string[],
  files: readonly string[],
): string {
  const words = [...typed];
  for (const file of named) {
    const isJoined = (word: string): boolean => word === `--file=${file}` || word === `-f${file}`;
    const at = words.findIndex(
      (word, at) => isJoined(word) || (/^(?:-f|--file)$/.test(word) && words[at + 1] === file),
    );
    if (at >= 0) words.splice(at, isJoined(words[at]!) ? 1 : 2);
  }
  const at = words.findIndex((word, at) => word === verb && !/^(?:-p|--project-name|--profile)$/.test(words[at - 1]!));
  words.splice(at + 1, 0, ...files.flatMap((file) => ["-f", file]));
  return ["tsctl", ...words].map(quote).join(" ");
}
