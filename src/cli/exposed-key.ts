/** Keeps a new file with a key away from where a commit or an image would take it along, and warns if the user has chosen such a place. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { attempt } from "../async/attempt.js";
import { contextsFile } from "./context/contexts.js";
import { DockerIgnore } from "./dockerignore.js";
import { UsageError } from "./failure.js";

const GIT_TIMEOUT_MS = 5000;
/** The status of `git check-ignore` for a path in a working tree that no pattern matches. */
const NOT_IGNORED = 1;
const DOCKERFILES = ["Dockerfile", "Containerfile"];
const COMPOSE_FILES = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
/** A folder with one of these is a repository, a build context or a project, whose folders may be mounted. */
const PROJECT_SIGNS = [".git", ".hg", ".jj", ".svn", ".dockerignore", ...DOCKERFILES, ...COMPOSE_FILES];

/**
 * Chooses the place of a key for which no path is given: the working directory, or tsctl's own folder if that directory is in a project.
 * @throws UsageError when neither is safe
 */
export function defaultKeyFile(name: string, directory: string, env: NodeJS.ProcessEnv): string {
  const here = join(directory, name);
  const project = foldersAbove(here).find((folder) => PROJECT_SIGNS.some((sign) => existsSync(join(folder, sign))));
  if (project === undefined) return here;
  const contexts = contextsFile(env);
  const own = contexts && resolve(directory, dirname(contexts), "certificates", name);
  if (own && exposedKeyWarnings(own, env).length === 0) return own;
  throw new UsageError(
    `the key is not written to ${project}, because a commit or a build could take it along; name a file outside of your projects with --output`,
  );
}

/** @param file an absolute path */
export function exposedKeyWarnings(file: string, env: NodeJS.ProcessEnv): readonly string[] {
  // The file's own folder may not exist yet.
  const folders = foldersAbove(file).filter((folder) => existsSync(folder));
  const options = { cwd: folders[0], env, stdio: "ignore", timeout: GIT_TIMEOUT_MS } as const;
  const path = `./${relative(folders[0]!, file)}`;
  const isCommittable = spawnSync("git", ["check-ignore", "-q", "--", path], options).status === NOT_IGNORED;
  return [
    ...(isCommittable
      ? [`${file} holds a key and is in a git tree; move the file elsewhere, or add it to .gitignore`]
      : []),
    ...folders.filter(isBuildContext).flatMap((folder) => buildContextWarning(file, folder) ?? []),
  ];
}

/** @returns undefined when a build of the folder does not get the file */
function buildContextWarning(file: string, context: string): string | undefined {
  const ignored = textOf(join(context, "Dockerfile.dockerignore")) ?? textOf(join(context, ".dockerignore")) ?? "";
  if (new DockerIgnore(ignored).ignores(relative(context, file))) return undefined;
  return `${file} holds a key and is in the build context ${context}, so a build could copy the key into an image; move the file elsewhere, or add it to .dockerignore`;
}

function isBuildContext(folder: string): boolean {
  return (
    DOCKERFILES.some((name) => existsSync(join(folder, name))) ||
    COMPOSE_FILES.some((name) =>
      /\b(?:build|context):\s*["']?\.\/?["']?\s*(?:$|[,}#])/m.test(textOf(join(folder, name)) ?? ""),
    )
  );
}

function foldersAbove(path: string): readonly string[] {
  return dirname(path) === path ? [] : [dirname(path), ...foldersAbove(dirname(path))];
}

export function textOf(path: string): string | undefined {
  return attempt(() => readFileSync(path, "utf8"));
}
