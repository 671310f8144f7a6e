/** Implements --build: builds the images of a stack with the user's Docker, and pushes them to the cluster. */

import { readFileSync, statSync } from "node:fs";
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type ClusterImage, ClusterImagesService } from "../../api/generated/tswarm/v1/cluster_images.js";
import { attempt } from "../../async/attempt.js";
import type { Connection } from "../../operations/connection.js";
import { pushedName } from "../../operations/image/short-names.js";
import type { Build, Stack } from "../../rollout/stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { type PlannedBuild, planBuilds } from "../../stacks/deploy/build-plan.js";
import { checkConflicts } from "../../stacks/deploy/preconditions.js";
import { CommandError, UsageError } from "../failure.js";
import { DockerError, runDocker } from "../image/push/docker-command.js";
import { OtherPlatformError } from "../image/push/other-platform.js";
import { pushImage } from "../image/push-images.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { BuildOutput } from "./build-output.js";
import { buildFolders, clientKeysIn, dockerfilePath } from "./context-keys.js";
import { type Builder, failedBuildAdvice, wrongPlatformAdvice } from "./cross-build.js";
import { type LoadedStack, readLiveStack } from "./load.js";

export const STANDARD_ERROR = 2;

/**
 * Nothing is pushed until every build has succeeded.
 * @returns the images by their full names
 * @throws ClientError
 */
export async function buildStack(
  invocation: Invocation,
  connection: Connection,
  loaded: LoadedStack,
  earlier?: EarlierBuilds,
): Promise<ReadonlyMap<string, ClusterImage>> {
  const [{ nodes }, { stack, live }] = await Promise.all([
    connection.call(ControlService.listNodes, { filters: undefined }),
    readLiveStack(connection, loaded),
  ]);
  if (!stack.services.some(({ build }) => build)) {
    printWarnings(invocation.terminal, ["--build has no effect, because no service has a build section"]);
    return new Map();
  }
  // Conflicts are checked before the builds, which may take long.
  checkConflicts(stack, live);
  return buildImages(invocation, connection, stack, { nodes, live: live.services, earlier });
}

/** The images that a command has built, by the text of their builds. It reuses them when it plans again. */
export type EarlierBuilds = Map<string, ReadonlyMap<string, ClusterImage>>;

export interface BuildOptions {
  readonly earlier?: EarlierBuilds | undefined;
  readonly nodes: readonly Node[];
  readonly live: readonly Service[];
  /** Further arguments of each `docker build`. */
  readonly args?: readonly string[];
  /** The value of Compose's --progress. Without one, a build that finds all its steps in the cache prints nothing. */
  readonly progress?: string | undefined;
}

/** As {@link buildStack}, for a stack that has a build, and without the checks of a deployment. */
export async function buildImages(
  invocation: Invocation,
  connection: Connection,
  stack: Stack,
  { nodes, live, earlier, args = [], progress }: BuildOptions,
): Promise<ReadonlyMap<string, ClusterImage>> {
  const { terminal } = invocation;
  const { builds, warnings } = planBuilds(stack, nodes, live, readDockerfile);
  const key = JSON.stringify(builds);
  if (earlier?.has(key)) return earlier.get(key)!;
  printWarnings(terminal, warnings);
  builds.forEach(checkContext);
  await connection.call(ClusterImagesService.list, { names: namesOf(builds[0]!) });
  const help = await runDocker(["build", "--help"], { env: terminal.env });
  const hasBuildx = help.includes("--load");
  const builder = { hasBuildx, buildkit: terminal.env.DOCKER_BUILDKIT };
  checkKeys(builds, hasBuildx || builder.buildkit === "1");
  const more = [...args];
  if (hasBuildx && progress && progress !== "auto" && progress !== "quiet")
    more.push(`--progress=${progress === "json" ? "rawjson" : progress}`);
  else if (progress === "tty" || progress === "json")
    printWarnings(terminal, [`--progress ${progress} has no effect without Docker's buildx plugin`]);
  const isQuiet = invocation.flags.quiet === true;
  const tellsOnlyNews = progress === undefined && !isQuiet;
  if (tellsOnlyNews) terminal.writeError(headingOf(builds));
  for (const build of builds) {
    const heading = headingOf([build]);
    const output = tellsOnlyNews ? new BuildOutput(terminal, builds.length > 1 ? heading : "") : undefined;
    if (!isQuiet && !output) terminal.writeError(heading);
    await runBuild(invocation, build, builder, more, output);
  }
  const images = new Map<string, ClusterImage>();
  for (const build of builds) {
    const names = namesOf(build);
    const { image } = await pushImage(invocation, connection, nodes, {
      source: build.tags[0]!,
      names,
      tellsOnlyNews,
    }).catch((error: unknown) => {
      if (!(error instanceof OtherPlatformError)) throw error;
      throw new CommandError([error.fact, ...wrongPlatformAdvice(build.platform, builder)].join("; "));
    });
    for (const name of names) images.set(name, image);
  }
  earlier?.set(key, images);
  return images;
}

/** Refuses before the first build, because `COPY . .` would put the key into an image and into Docker's cache. */
function checkKeys(builds: readonly PlannedBuild[], hasBuildKit: boolean): void {
  const checked = new Set<string>();
  for (const { services, build } of builds) {
    for (const one of buildFolders(build, hasBuildKit)) {
      const id = JSON.stringify(one);
      const keys = checked.has(id) ? [] : clientKeysIn(one);
      checked.add(id);
      if (keys.length === 0) continue;
      throw new CommandError(
        `nothing was built: the build context of ${services[0]} contains the key of a client certificate, in ${shortList(keys)}; whoever gets the image could use that key to access the cluster; move the key out of ${one.folder}, or add its file to ${one.ignoreFile}; if an earlier image has the key, revoke the certificate`,
      );
    }
  }
}

/** Docker says what is wrong with a file that cannot be read. */
function readDockerfile(build: Build): string {
  const path = dockerfilePath(build) ?? `${build.context}/Dockerfile`;
  return build.dockerfile ?? attempt(() => (statSync(path).isFile() ? readFileSync(path, "utf8") : "")) ?? "";
}

function namesOf({ tags }: PlannedBuild): readonly string[] {
  return tags.map((tag) => pushedName(tag)!);
}

function checkContext({ services, build: { context } }: PlannedBuild): void {
  if (!context.startsWith("/") || attempt(() => statSync(context).isDirectory())) return;
  throw new UsageError(`service ${services[0]}: the build context ${context} is not a folder`);
}

function headingOf(builds: readonly PlannedBuild[]): string {
  const platforms = [...new Set(builds.map(({ platform }) => platform))];
  return `building ${builds.flatMap(({ services }) => services).join(", ")} for ${platforms.join(" and ")}\n`;
}

/** @param output without it, docker writes to the terminal itself */
async function runBuild(
  { terminal, flags }: Invocation,
  { services, tags, localTags, platform, build }: PlannedBuild,
  builder: Builder,
  more: readonly string[],
  output: BuildOutput | undefined,
): Promise<void> {
  const isQuiet = flags.quiet === true;
  const args = [
    "build",
    // Without --load, a builder in a container would leave the previous image under the tag.
    builder.hasBuildx ? "--load" : "--force-rm",
    ...(isQuiet ? ["--quiet"] : []),
    `--platform=${platform}`,
    ...[...tags, ...localTags].map((tag) => `--tag=${tag}`),
    ...build.args,
    ...more,
    build.context,
  ];
  // Attestations have the time of the build, so they would give an unchanged image another id.
  const env = { ...terminal.env, ...build.env, BUILDX_NO_DEFAULT_ATTESTATIONS: "1" };
  try {
    const direct = { stderr: STANDARD_ERROR, ...(!isQuiet && { stdout: STANDARD_ERROR }) };
    const outputs = output ? { onOutput: (text: string) => output.add(text) } : direct;
    await runDocker(args, { env, input: build.dockerfile, ...outputs });
    output?.end();
  } catch (error) {
    output?.show();
    if (!(error instanceof DockerError)) throw error;
    const own = await runDocker(["version", "--format={{.Server.Os}}/{{.Server.Arch}}"], { env }).catch(() => "");
    const failure = `the build of ${services.join(", ")} failed, see above; nothing was changed`;
    throw new CommandError([failure, ...failedBuildAdvice(platform, own.trim(), builder)].join("; "));
  }
}
