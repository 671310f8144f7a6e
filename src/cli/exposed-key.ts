/** Warns of a file with a key that a commit or an image would take along. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { basename, dirname, join, relative, resolve } from "node:path";
import { attempt } from "../async/attempt.js";

const GIT_TIMEOUT_MS = 5000;
/** The status of `git check-ignore` for a path in a working tree that no pattern matches. */
const NOT_IGNORED = 1;
const DOCKERFILES = ["Dockerfile", "Containerfile"];
const COMPOSE_FILES = ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/** @param file an absolute path */
export function exposedKeyWarnings(file: string, env: NodeJS.ProcessEnv): readonly string[] {
  const options = { cwd: dirname(file), env, stdio: "ignore", timeout: GIT_TIMEOUT_MS } as const;
  const isCommittable =
    spawnSync("git", ["check-ignore", "-q", "--", `./${basename(file)}`], options).status === NOT_IGNORED;
  const likely = foldersAbove(file).filter(
    (folder, at) => at === 0 || folder === process.cwd() || existsSync(join(folder, ".git")),
  );
  return [
    ...(isCommittable
      ? [`${file} holds a key and is in a git tree; move the file elsewhere, or add it to .gitignore`]
      : []),
    ...likely.filter(isBuildContext).flatMap((folder) => buildContextWarning(file, folder) ?? []),
  ];
}

/** @returns undefined when a build of the folder does not get the file */
export function buildContextWarning(
  file: string,
  context: string,
  dockerfile = join(context, "Dockerfile"),
): string | undefined {
  if (!foldersAbove(resolve(file)).includes(context)) return undefined;
  const ignored = textOf(`${dockerfile}.dockerignore`) ?? textOf(join(context, ".dockerignore")) ?? "";
  if (isDockerIgnored(relative(context, file), ignored)) return undefined;
  return `${file} holds a key and is in the build context ${context}, so a build could copy the key into an image; move the file elsewhere, or add it to .dockerignore`;
}

/** Applies the rules of `.dockerignore`: patterns begin at the context, a folder includes its content, and the last match decides. */
export function isDockerIgnored(path: string, text: string): boolean {
  const match = text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"))
    .findLast((line) => attempt(() => expressionOf(line.replace(/^!\s*/, "")).test(path)));
  return match !== undefined && !match.startsWith("!");
}

const WILDCARDS: Readonly<Record<string, string>> = { "**/": "(?:.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]" };

function expressionOf(pattern: string): RegExp {
  const plain = pattern.replace(/^(?:\.?\/)+|\/+$/g, "");
  const source = plain.replace(/\*\*\/|\*\*|[*?.+(){}|$]/g, (sign) => WILDCARDS[sign] ?? `\\${sign}`);
  return new RegExp(`^${source}(?:/|$)`);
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

function textOf(path: string): string | undefined {
  return attempt(() => readFileSync(path, "utf8"));
}
