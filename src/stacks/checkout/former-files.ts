/** Finds the Compose files of the last deployment in this checkout. */
import { realpathSync, statSync } from "node:fs";
import { isAbsolute, relative, resolve } from "node:path";
import type { DeployedCheckout, DeployedFile } from "../../api/generated/tswarm/v1/checkout.js";
import { attempt } from "../../async/attempt.js";
import { isWithin } from "../../model/volumes/volume-directories.js";
import type { StackRequest } from "../compose/request.js";

export interface CheckoutRequest extends StackRequest {
  readonly name: string;
  readonly projectDirectory: string;
  /** The one of the files that nobody has named, and that Compose reads because of its name. */
  readonly defaultOverride?: string | undefined;
}

/** All paths count from the working directory. */
export interface FormerFiles {
  /** The files of the last deployment that exist here, in their order. */
  readonly files: readonly string[];
  /** Those of them that this command does not read. */
  readonly lacking: readonly string[];
  /** The files of the last deployment that this checkout does not have. */
  readonly absent: ReadonlyMap<string, DeployedFile>;
  /** The files of this command that the last deployment did not read. */
  readonly added: readonly string[];
  /** Whether this command reads files of the last deployment in another order, so that others override. */
  readonly isReordered: boolean;
  readonly projectDirectory: string;
}

/** Stands in the record for standard input and for the pipe of a shell's `<(…)`, which cannot be read again. */
const PIPE = "-";

export function formerFiles(
  request: CheckoutRequest,
  deployed: Pick<DeployedCheckout, "files" | "folder"> | undefined,
): FormerFiles {
  const { directory } = request;
  const recorded = deployed?.files.filter(({ path }) => path !== PIPE) ?? [];
  const exists = (path: string) => attempt(() => !statSync(resolve(directory, path)).isDirectory());
  const folders = [request.projectDirectory, resolve(directory, deployed?.folder || ".")];
  const projectDirectory = folders.find((folder) => exists(resolve(folder, recorded[0]?.path ?? "."))) ?? folders[0]!;
  const all = recorded.map((file) => {
    const path = resolve(projectDirectory, file.path);
    const isFar = isAbsolute(file.path) || relative(directory, path).length > path.length;
    return [isFar ? path : relative(directory, path), file] as const;
  });
  const real = (file: string): string => attempt(() => realpathSync(resolve(directory, file))) ?? file;
  const without = (some: readonly string[], others: readonly string[]): readonly string[] =>
    some.filter((file) => !others.map(real).includes(real(file)));
  const files = all.map(([path]) => path).filter(exists);
  const [before, now] = [files.map(real), request.files.map(real)];
  const shared = (some: readonly string[], others: readonly string[]): string =>
    some.filter((file) => others.includes(file)).join("\0");
  return {
    files,
    isReordered: shared(before, now) !== shared(now, before),
    lacking: without(files, request.files),
    absent: new Map(all.filter(([path]) => !files.includes(path))),
    added: without(request.files, files),
    projectDirectory,
  };
}

export function recordedPath({ directory, projectDirectory }: CheckoutRequest, file: string): string {
  if (file === PIPE || /^\/(?:dev|proc)\//.test(file)) return PIPE;
  if (isAbsolute(file) && !isWithin(file, projectDirectory)) return file;
  return relative(projectDirectory, resolve(directory, file));
}

export function recordedFolder({ directory, projectDirectory }: CheckoutRequest): string {
  return isWithin(projectDirectory, directory) ? relative(directory, projectDirectory) : "";
}
