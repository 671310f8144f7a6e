/** Finds the keys of client certificates among the files that Docker would send to a build. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { attempt } from "../../async/attempt.js";
import type { Build } from "../../rollout/stack.js";
import { type FileContent, filesWithClientKeys, KEY_FILE_BYTES } from "../../stacks/project/client-keys.js";
import { DockerIgnore } from "../dockerignore.js";
import { textOf } from "../exposed-key.js";

/** A folder that a build can copy from. */
export interface BuildFolder {
  readonly folder: string;
  /** The file whose patterns apply. It may not exist. */
  readonly ignoreFile: string;
}

/** Source code, its products, archives and media are nearly all the files of a large context, so they are not opened. tsctl's contexts have keys. */
const SKIPPED_FILES =
  /(?:\.(?:[cm]?[jt]sx?|map|vue|s?css|less|html?|mdx?|py[ci]?|rb|php|go|rs|java|class|kt|cs|[ch](?:pp)?|o|svg|png|jpe?g|gif|webp|woff2?|ttf|pdf|gz|zip|jar|so|mo)|(?<!contexts)\.json)$/;
/** Git compresses its objects, so no key can be seen in them. */
const SKIPPED_FOLDERS = /(?:^|\/)\.git\/objects$/;

export function dockerfilePath({ args }: Build): string | undefined {
  return args.find((one) => one.startsWith("--file=/"))?.slice("--file=".length);
}

/** Lists the context and the additional contexts that are on this machine. @param hasBuildKit the legacy builder knows no Dockerfile.dockerignore */
export function buildFolders(build: Build, hasBuildKit: boolean): readonly BuildFolder[] {
  const usual = (folder: string): BuildFolder => ({ folder, ignoreFile: `${folder}/.dockerignore` });
  const additional = build.args.flatMap((one) => /^--build-context=[^=]+=(\/.*)$/.exec(one)?.[1] ?? []).map(usual);
  if (!build.context.startsWith("/")) return additional;
  const ignoreFile = `${dockerfilePath(build) ?? `${build.context}/Dockerfile`}.dockerignore`;
  const hasOwn = hasBuildKit && build.dockerfile === undefined && textOf(ignoreFile) !== undefined;
  return [hasOwn ? { folder: build.context, ignoreFile } : usual(build.context), ...additional];
}

/** @returns paths relative to the folder */
export function clientKeysIn({ folder, ignoreFile }: BuildFolder): readonly string[] {
  return filesWithClientKeys(sentFiles(folder, "", new DockerIgnore(textOf(ignoreFile) ?? "")));
}

/** Docker sends a link as a link, and fails for what it cannot read. */
function* sentFiles(context: string, prefix: string, rules: DockerIgnore): Generator<FileContent> {
  for (const entry of attempt(() => readdirSync(`${context}/${prefix}`, { withFileTypes: true })) ?? []) {
    const path = prefix + entry.name;
    if (entry.isDirectory()) {
      if (!SKIPPED_FOLDERS.test(path) && !rules.ignoresAllIn(path)) yield* sentFiles(context, `${path}/`, rules);
    } else if (entry.isFile() && !SKIPPED_FILES.test(entry.name) && !rules.ignores(path)) {
      const data = attempt(() => readIfSmall(`${context}/${path}`));
      if (data) yield { path, data };
    }
  }
}

function readIfSmall(file: string): Buffer | undefined {
  const { size } = statSync(file);
  return size >= KEY_FILE_BYTES.min && size <= KEY_FILE_BYTES.max ? readFileSync(file) : undefined;
}
