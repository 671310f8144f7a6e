/** Implements `tsctl build`. It writes no service: the next `up` deploys the images. */

import { pushedName } from "../../operations/image/short-names.js";
import { listNodes } from "../../operations/objects.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { imageOf } from "../../stacks/deploy/built-names.js";
import { checkoutId } from "../../stacks/project/checkout.js";
import { changePulls, imageUses, type PullRecord } from "../../stacks/project/pulls.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import { DockerError, runDocker } from "../image/push/docker-command.js";
import type { Action } from "../invocation.js";
import { visible } from "../render/table.js";
import { printWarnings } from "../render/warnings.js";
import { buildImages, STANDARD_ERROR } from "../stack/build.js";
import { oneOf } from "../values/amount.js";
import { addImageProjectFlags, readImageProject } from "./image-project.js";

const build: Action = async (given) => {
  const { terminal } = given;
  const flags = new FlagReader(given.flags);
  const progress = flags.value("--progress", oneOf("auto", "tty", "plain", "json", "quiet")) ?? "auto";
  const isQuiet = flags.isSet("--quiet") || progress === "quiet";
  if (isQuiet && progress !== "quiet") flags.refuse(["--progress"], "cannot be combined with --quiet");
  const args = [
    ...(flags.has("--no-cache") ? ["--no-cache"] : []),
    ...(flags.isSet("--pull") ? ["--pull"] : []),
    ...flags.values("--build-arg", nonEmpty).map((one) => `--build-arg=${one}`),
  ];
  const deps = flags.isSet("--with-dependencies");
  const { request, connection, whole, chosen, live } = await readImageProject(given, { readsBuilds: true, deps });
  const builders = chosen.services.filter((one) => one.build);
  const without = given.args.filter((name) => !builders.some((one) => one.name === name));
  if (without.length > 0 || builders.length === 0) {
    const subject =
      without.length > 0
        ? `${shortList(without)}, since the files give ${without.length > 1 ? "them" : "it"}`
        : "any service, since there is";
    printWarnings(terminal, [`nothing is built for ${subject} no build section`]);
  }
  if (builders.length === 0) return ExitCode.success;
  const invocation = { ...given, flags: { ...given.flags, quiet: isQuiet } };
  const nodes = await listNodes(connection);
  const built = await buildImages(invocation, connection, chosen, { nodes, live, args, progress });
  const builtIn = checkoutId(request.projectDirectory);
  const records = imageUses(whole, live, []).flatMap(({ service, builder, running }) => {
    const image = builder && built.get(pushedName(imageOf(builder))!);
    if (!running || !image) return [];
    const next = { replaces: running.image, builtIn, builtDigest: image.digest };
    return [[nameOf(service), (record: PullRecord) => ({ ...record, next })] as const];
  });
  await changePulls(connection, whole.name, new Map(records));
  if (flags.isSet("--push")) {
    const unnamed = builders.flatMap(({ name, buildKey }) => (buildKey === "alone" ? name : []));
    if (unnamed.length > 0)
      printWarnings(terminal, [`--push has no effect on services without the key "image": ${shortList(unnamed)}`]);
    for (const image of new Set(builders.filter(({ buildKey }) => buildKey === "named").map(imageOf))) {
      await runDocker(["push", image], { env: terminal.env, ...(!isQuiet && { stdout: STANDARD_ERROR }) }).catch(
        (error: unknown) => {
          if (!(error instanceof DockerError)) throw error;
          throw new CommandError(
            `the push of ${image} to its registry failed; ${error.message}; the image was stored in the cluster, so only the registry's copy is missing`,
          );
        },
      );
    }
  }
  const names = visible(shortList(builders.map(({ name }) => name)));
  if (!isQuiet) terminal.writeError(`built ${names}: deploy with "tsctl up --no-build"\n`);
  return ExitCode.success;
};

/** Defines `tsctl build` and its flags. */
export const BUILD_COMMAND: CommandDefinition = {
  configure(command) {
    addImageProjectFlags(command)
      .option("--build-arg <name=value>", "Set a build argument (repeatable)", repeated)
      .option("--no-cache", "Do not use the build cache")
      .option("--pull", "Pull newer versions of the base images")
      .option("--push", "Also push each image to the registry in its service's image: key")
      .option("--progress <type>", "Type of the build's output: auto, tty, plain, json or quiet")
      .option("--with-dependencies", "Also build the images of the named services' dependencies");
  },
  helpText: `
Examples:
  tsctl build
  tsctl build --no-cache --build-arg VERSION=2 web && tsctl up --no-build`,
  run: build,
};
