/** The stage of `tsctl up` that chooses between `image` and `build`. It changes nothing. */

import { statSync } from "node:fs";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { attempt } from "../../async/attempt.js";
import { isTakeoverTag } from "../../model/stacks/takeover-tag.js";
import type { Connection } from "../../operations/connection.js";
import { dockerPlatform } from "../../operations/image/node-platforms.js";
import { findByNames } from "../../operations/image/short-names.js";
import { listNodes } from "../../operations/objects.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Build, Stack } from "../../rollout/stack.js";
import { loadStack } from "../../stacks/compose/load.js";
import { StackFileError } from "../../stacks/compose/node.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { possiblePlatforms } from "../../stacks/deploy/build-plan.js";
import {
  builtDespitePolicy,
  chooseSources,
  type SourceChoice,
  withoutMarks,
  withSources,
} from "../../stacks/project/pull-or-build.js";
import { planPull } from "../../stacks/project/pull-plan.js";
import { type ImageUse, imageUses, readPulls } from "../../stacks/project/pulls.js";
import { afterTakeover } from "../../stacks/takeover/services.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printNotes } from "../render/notes.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { readResolve } from "../stack/load.js";
import { findImages } from "./find-images.js";
import type { ImageProject } from "./image-project.js";
import { readPull } from "./pull-policy.js";
import type { Takeover } from "./takeover.js";

/** Lists the images that have a build, and that a plain `up` does not build. */
export function imagesThatUpPulls({ request, live }: ImageProject): readonly string[] {
  // `pull` works although a build has a mistake.
  const stack = attempt(() => loadStack({ ...request, readsBuilds: true }), StackFileError);
  if (!stack) return [];
  const facts = {
    pull: undefined,
    forcesBuild: false,
    withoutDockerfile: withoutDockerfile(stack),
    builtSoFar: builtDespitePolicy(stack, live),
  };
  return chooseSources(stack, facts).flatMap(({ image, source }) => (source === "pull" ? image : []));
}

/** Names the services whose Dockerfile does not exist. */
function withoutDockerfile({ services }: Stack): readonly string[] {
  return services.flatMap(({ name, build }) => (build && lacksDockerfile(build) ? name : []));
}

function lacksDockerfile({ context, args, dockerfile }: Build): boolean {
  if (dockerfile !== undefined || !context.startsWith("/")) return false;
  const file = args.find((one) => one.startsWith("--file="))?.slice("--file=".length);
  return (file ? [file] : [`${context}/Dockerfile`, `${context}/dockerfile`]).every(isAbsent);
}

/** A file that cannot be read is there all the same, and the build says what is wrong with it. */
function isAbsent(path: string): boolean {
  try {
    return statSync(path, { throwIfNoEntry: false }) === undefined;
  } catch {
    return false;
  }
}

export interface ImageSources {
  readonly stack: Stack;
  /** Says for each image that has a reason to be pulled whether it is. */
  show(): void;
}

/** @throws ClientError */
export async function withPullOrBuild(
  invocation: Invocation,
  connection: Connection,
  given: Stack,
  live: readonly Service[],
  takeover?: Takeover,
): Promise<ImageSources> {
  const { terminal } = invocation;
  const flags = new FlagReader(invocation.flags);
  const pull = readPull(flags);
  const forcesBuild = flags.isSet("--build");
  const builtSoFar = pull === "always" ? [] : builtDespitePolicy(given, live);
  const stack = withoutMarks(given, builtSoFar);
  const wished = chooseSources(stack, { pull, forcesBuild, withoutDockerfile: withoutDockerfile(stack), builtSoFar });
  if (wished.length === 0) return { stack, show() {} };
  const pulling = withSources(stack, wished);
  const images = wished.map(({ image }) => image);
  const [kept, records] = await Promise.all([findByNames(connection, images), readPulls(connection, stack.name)]);
  const uses = imageUses(pulling, live, kept);
  const facts = { pull, resolve: readResolve(flags), keepsImages: false, isRejected: false, nowMs: terminal.now() };
  const choices: SourceChoice[] = [];
  const lines: string[] = [];
  const warnings: string[] = [];
  for (const wish of wished) {
    const use = uses.find(({ service }) => service.name === wish.services[0]!.name)!;
    const { find, change } = planPull(pulling, use, { ...facts, record: records[nameOf(use.service)] });
    const isPulled = find === "newest" || Boolean(change?.pulled) || (!use.running && !use.isOfCluster);
    // As in Compose, an outage of the registry does not replace its image by a build of this folder.
    const hasPulled = use.running && !use.isOfCluster && !isTakeoverTag(use.running.image);
    const mayFail = wish.source === "pull" && wish.canBeBuilt && isPulled && !hasPulled && !change?.pulled;
    const failure = mayFail ? await pullFailure(invocation, connection, use) : undefined;
    const choice: SourceChoice = failure ? { ...wish, source: "build", reason: failure } : wish;
    choices.push(choice);
    const line = visible(choiceText(choice, isPulled, use.isOfCluster));
    // An image that was built before has had a Dockerfile, so the name in the file may be mistyped.
    const isStale = choice.source === "pull" && !choice.canBeBuilt && !isPulled && use.isOfCluster;
    if (isStale) warnings.push(`${line}: check "context" and "dockerfile" under "build"`);
    else lines.push(line);
  }
  const show = (): void => {
    printWarnings(terminal, warnings);
    if (!flags.isSet("--quiet")) printNotes(terminal, lines);
  };
  const chosen = withSources(stack, choices);
  // A service that is not built may keep the image of its takeover, which only that node has.
  return { show, stack: takeover?.stored ? afterTakeover(chosen, takeover.stored.record, live) : chosen };
}

/** @returns why the image cannot be pulled; undefined if it can */
async function pullFailure(invocation: Invocation, connection: Connection, use: ImageUse): Promise<string | undefined> {
  const query = { use, image: use.text, needsDigest: true, hasStarted: false };
  const { answers, obstacles } = await findImages(invocation, connection, [query], false);
  const { found, problem } = answers[0]!;
  // The next stage asks for a login that the nodes need.
  if (!found) return obstacles.length > 0 ? undefined : `it cannot be pulled${problem ? `: ${problem}` : ""}`;
  const offered = found.platforms.map(dockerPlatform);
  const needed = possiblePlatforms(use.service, await listNodes(connection));
  // A registry's platforms have no variant, such as the v7 of linux/arm/v7.
  const suits = needed.some((one) => offered.some((other) => `${one}/`.startsWith(`${other}/`)));
  return suits || offered.length === 0 || needed.length === 0
    ? undefined
    : `its registry has no variant of the image for ${shortList([...new Set(needed)])}`;
}

function choiceText(
  { image, services, source, reason, canBeBuilt }: SourceChoice,
  isPulled: boolean,
  isBuilt: boolean,
) {
  const subject = `${shortList(services.map(({ name }) => name))}: ${image}`;
  if (source === "build") return `${subject} is built, since ${reason}`;
  const other = canBeBuilt ? "; --build builds it" : "";
  if (isPulled) return `${subject} is pulled, since ${reason}${other}`;
  return `${subject} stays ${isBuilt ? "as it was last built" : "as it is"}, and is not built, since ${reason}${other}`;
}
