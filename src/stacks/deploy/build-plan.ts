/** Plans the builds of a stack: which there are, in which order, and for which platform. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { attempt } from "../../async/attempt.js";
import { ConstraintError, nodeMatches, parseConstraints } from "../../model/constraint.js";
import { CLUSTER_DOMAIN, isClusterImage } from "../../model/images/cluster-images.js";
import { containerOf } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import { commonestFirst, dockerPlatform, platformsOf } from "../../operations/image/node-platforms.js";
import { pushedName } from "../../operations/image/short-names.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Build, Stack, StackService } from "../../rollout/stack.js";
import { builderOf, composeNames, imageOf } from "./built-names.js";

export interface PlannedBuild {
  /** The names in the file of the services that have this build. */
  readonly services: readonly string[];
  /** The image's names in the user's Docker. */
  readonly tags: readonly string[];
  /** Compose's names for it that other builds start from. They are set in the user's Docker only. */
  readonly localTags: readonly string[];
  readonly platform: string;
  /** With the images of other builds among its arguments. */
  readonly build: Build;
}

export interface BuildPlan {
  /** Each comes after those whose images it uses. */
  readonly builds: readonly PlannedBuild[];
  readonly warnings: readonly string[];
}

/**
 * @param live the services that the cluster has
 * @param dockerfileOf returns the text of a build's Dockerfile; empty when it cannot be read
 * @throws ClientError
 */
export function planBuilds(
  stack: Stack,
  nodes: readonly Node[],
  live: readonly Service[],
  dockerfileOf: (build: Build) => string = () => "",
): BuildPlan {
  const known = [...stack.services, ...(stack.builders ?? [])].filter(({ build }) => build);
  const sources = new Map(known.map(({ name, build }) => [name, sourcesOf(build!, dockerfileOf(build!))]));
  const builds: { services: string[]; tags: string[]; localTags: string[]; platform: string; build: Build }[] = [];
  const warnings = new Set<string>();
  const startsFrom = (service: StackService, names: readonly string[]): boolean => {
    const reached = new Set([service.name]);
    for (const name of reached)
      for (const base of known.find((one) => one.name === name)?.build?.bases ?? []) reached.add(base.service);
    return names.some((name) => reached.has(name));
  };
  const visit = (service: StackService, path: readonly string[]): void => {
    const { name } = service;
    if (path.includes(name)) throw new ClientError(`additional_contexts has a cycle: ${[...path, name].join(" → ")}`);
    if (builds.some(({ services }) => services.includes(name))) return;
    for (const text of stack.meaning ? sources.get(name)! : []) {
      const base = stack.services.find((one) => one.build && one.name === builderOf(stack, text)?.name);
      // What looks like a cycle may be a stage of that name, or an earlier build.
      if (base && !startsFrom(base, [...path, name])) visit(base, [...path, name]);
    }
    const ofBases = service.build!.bases.map((base) => {
      const other = known.find((one) => one.name === base.service);
      if (!other)
        throw new ClientError(
          `service ${name}: additional_contexts names ${base.service}, but the stack has no such service with a "build:" key; correct the name, or add "build:" to ${base.service}`,
        );
      visit(other, [...path, name]);
      return `--build-context=${base.name}=docker-image://${tagOf(other)}`;
    });
    const build = { ...service.build!, args: [...service.build!.args, ...ofBases] };
    const tag = tagOf(service);
    const fullName = pushedName(tag);
    if (fullName === undefined)
      throw new ClientError(
        `service ${name}: the built image cannot be named ${tag}; under "image:", use a valid name and tag without a digest, such as app:1`,
      );
    const users = stack.services.filter(
      (one) => pushedName(imageOf(one)) === fullName || builderOf(stack, imageOf(one))?.name === name,
    );
    const localTags = composeNames(stack, service).filter((one) =>
      [...sources.values()].flat().some((text) => pushedName(text) === pushedName(one) && pushedName(one) !== fullName),
    );
    const platform = choosePlatform(service, users, nodes, live, (text) => warnings.add(text));
    const same = builds.find((one) => one.platform === platform && isDeepStrictEqual(one.build, build));
    const rival = builds.find((one) => one !== same && one.tags.some((other) => pushedName(other) === fullName));
    if (rival) {
      throw new ClientError(
        `services ${rival.services[0]} and ${name} build different images named ${tag}; give each service its own name under "image:"`,
      );
    }
    if (!same) {
      builds.push({ services: [name], tags: [tag], localTags, platform, build });
      return;
    }
    same.services.push(name);
    same.localTags.push(...localTags);
    if (!same.tags.includes(tag)) same.tags.push(tag);
  };
  for (const service of stack.services) if (service.build) visit(service, []);
  return { builds, warnings: [...warnings] };
}

/** Lists the words that may name an image which a build starts or copies from, also by way of an argument. */
function sourcesOf({ args }: Build, dockerfile: string): readonly string[] {
  const inFile = dockerfile.matchAll(/(?:^\s*FROM\s+(?:--\S+\s+)*|^\s*ARG\s+\w+="?|^[^#\n]*[-,]from=)([^\s",]+)/gim);
  const inArgs = args.join("\n").matchAll(/^--build-(?:arg|context)=[^=]+=(?:docker-image:\/\/)?(\S+)$/gm);
  return [...inFile, ...inArgs].map(([, word]) => word!);
}

function tagOf(service: StackService): string {
  return service.buildKey === "alone" ? imageOf(service).slice(`${CLUSTER_DOMAIN}/`.length) : imageOf(service);
}

/** Chooses among the platforms that suit all users of an image: the one that it has now, or else that of the most nodes. */
function choosePlatform(
  service: StackService,
  users: readonly StackService[],
  nodes: readonly Node[],
  live: readonly Service[],
  warn: (text: string) => void,
): string {
  const listed = service.build!.platforms.map(dockerPlatform);
  const [own = [], ...others] = [service, ...users].map((one) => possiblePlatforms(one, nodes));
  const suitable = own.filter(
    (one) => others.every((list) => list.includes(one)) && (listed.length === 0 || listed.includes(one)),
  );
  const choices = commonestFirst(suitable);
  const task = live.find((one) => nameOf(one) === nameOf(service))?.spec?.task;
  const present = isClusterImage(containerOf(task)?.image ?? "") ? task?.placement?.platforms.map(dockerPlatform) : [];
  const chosen = choices.find((one) => present?.includes(one)) ?? choices[0];
  if (chosen === undefined) {
    const has = [...new Set(platformsOf(nodes))].join(" and ");
    const shared =
      users.length > 1 ? `all of ${users.map(({ name }) => name).join(", ")}, which share the image` : "the service";
    throw new ClientError(
      `service ${service.name}: the image cannot be built for any node; the nodes run ${has}, and no such platform is allowed for ${shared}; check "platform:", build.platforms and the placement constraints`,
    );
  }
  if (choices.length > 1) {
    const rest = choices.filter((one) => one !== chosen).join(" or ");
    warn(
      `service ${service.name} is built for ${chosen} only, so it does not run on nodes with ${rest}; to choose the platform, set "platform:"`,
    );
  }
  return chosen;
}

/** Lists the platform of each node that can run a service. While there is none, all nodes count. */
export function possiblePlatforms({ spec }: StackService, nodes: readonly Node[]): readonly string[] {
  const { constraints = [], platforms = [] } = spec.task?.placement ?? {};
  // The manager refuses an invalid constraint later, and says why.
  const parsed = attempt(() => parseConstraints(constraints), ConstraintError) ?? [];
  const allowed = nodes.filter((node) => nodeMatches(parsed, node));
  const active = allowed.filter(
    (node) => node.spec?.availability !== Availability.DRAIN && node.description?.engine?.engineVersion,
  );
  const chosen = platforms.map(dockerPlatform);
  const lists = [active, allowed, nodes].map((some) =>
    platformsOf(some).filter((one) => chosen.length === 0 || chosen.includes(one)),
  );
  return lists.find((list) => list.length > 0) ?? [];
}
