/** Decides whether a project pulls or builds the image of a service that has `image` and `build`. It is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isClusterImage } from "../../model/images/cluster-images.js";
import { PULL_LABEL } from "../../model/labels/spec-labels.js";
import { isJob } from "../../model/service-spec.js";
import { DEFAULTS_LABEL } from "../../model/stacks/compose-meaning.js";
import { containerOf } from "../../model/workload.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { IMAGE_LABEL, type Stack, type StackService } from "../../rollout/stack.js";
import { imageOf } from "../deploy/built-names.js";
import { unchangedImage } from "../deploy/images.js";
import type { PullFacts } from "./pull-plan.js";

export interface SourceFacts {
  readonly pull: PullFacts["pull"];
  /** Whether --build was given. */
  readonly forcesBuild: boolean;
  /** The names of the services whose Dockerfile does not exist. */
  readonly withoutDockerfile: readonly string[];
  /** The names of the services that {@link builtDespitePolicy} finds. */
  readonly builtSoFar?: readonly string[];
}

export interface SourceChoice {
  /** The image as the files name it. */
  readonly image: string;
  /** The services that have it and a build. They share one choice. */
  readonly services: readonly StackService[];
  readonly source: "pull" | "build";
  /** Completes "since". */
  readonly reason: string;
  readonly canBeBuilt: boolean;
}

/** Returns a choice for each image that has a reason to be pulled. All others are built. */
export function chooseSources(stack: Stack, facts: SourceFacts): readonly SourceChoice[] {
  const named = stack.services.filter(({ build, buildKey }) => build && buildKey === "named");
  const images = new Set(named.map(imageOf).filter((image) => !isClusterImage(image)));
  return [...images].flatMap((image) => {
    const services = named.filter((one) => imageOf(one) === image);
    const canBeBuilt = !services.some(({ name }) => facts.withoutDockerfile.includes(name));
    const forPull = canBeBuilt ? policyToPull(services, facts) : "its Dockerfile does not exist";
    if (forPull === undefined) return [];
    const forBuild = reasonToBuild(stack, services, facts);
    return { image, services, canBeBuilt, source: forBuild ? "build" : "pull", reason: forBuild ?? forPull };
  });
}

function policyOf({ spec }: Pick<StackService, "spec">): string | undefined {
  return containerOf(spec.task)?.labels[PULL_LABEL];
}

function hasPullingPolicy(service: StackService): boolean {
  return service.refreshMs !== undefined || (policyOf(service) ?? "never") !== "never";
}

function policyToPull(services: readonly StackService[], { pull }: SourceFacts): string | undefined {
  if (services.some(hasPullingPolicy)) return "its pull_policy says to pull";
  return pull === "always" ? "you gave --pull always" : undefined;
}

function reasonToBuild(stack: Stack, services: readonly StackService[], facts: SourceFacts): string | undefined {
  if (facts.forcesBuild) return "you gave --build";
  if (facts.pull === "never") return "you gave --pull never";
  if (services.some((one) => one.isOnlyBuilt || policyOf(one) === "never")) return "its pull_policy forbids a pull";
  if (services.some(({ name }) => isBuiltAgain(name, facts)))
    return "it has been built so far, in spite of its pull_policy; to pull it from now on, add --pull always once";
  // Only the name as it was written tells `nginx` from `docker.io/library/nginx`.
  if (!services.every(({ spec }) => spec.annotations?.labels[IMAGE_LABEL]?.includes("/")))
    return "its name has no user or registry part, so a pull could fetch an unrelated image from Docker Hub; to pull the image anyway, write its full name, as in docker.io/library/NAME";
  const user = stack.services.find(({ build }) =>
    build?.bases.some(({ service }) => services.some(({ name }) => name === service)),
  );
  return user && `${user.name} has it in additional_contexts`;
}

function isBuiltAgain(name: string, { builtSoFar = [], withoutDockerfile }: SourceFacts): boolean {
  return builtSoFar.includes(name) && !withoutDockerfile.includes(name);
}

/**
 * Names the services that an earlier version has built although their unchanged pull_policy says to pull. They go on
 * being built, or an upgrade would replace the project's code by whatever its registry has.
 */
export function builtDespitePolicy({ services }: Stack, live: readonly Service[]): readonly string[] {
  const isMarked = ({ spec }: Service): boolean => spec?.annotations?.labels[DEFAULTS_LABEL] !== undefined;
  return services.flatMap((service) => {
    const present = live.find((one) => nameOf(one) === nameOf(service));
    if (!present?.spec || service.buildKey !== "named" || !hasPullingPolicy(service)) return [];
    // A job never has the label.
    const isOld = isJob(service.spec) ? !live.some(isMarked) : !isMarked(present);
    const isBuilt = isClusterImage(unchangedImage(service.spec, present.spec)?.image ?? "");
    return isOld && isBuilt && policyOf({ spec: present.spec }) === policyOf(service) ? service.name : [];
  });
}

/** Leaves these services without the label that would end {@link builtDespitePolicy} for them. */
export function withoutMarks(stack: Stack, names: readonly string[]): Stack {
  const services = stack.services.map((service): StackService => {
    if (!names.includes(service.name)) return service;
    const annotations = service.spec.annotations!;
    const { [DEFAULTS_LABEL]: _, ...labels } = annotations.labels;
    return { ...service, spec: { ...service.spec, annotations: { ...annotations, labels } } };
  });
  return { ...stack, services };
}

/** Takes the builds from the services that pull, and marks all whose source is chosen. */
export function withSources(stack: Stack, choices: readonly SourceChoice[]): Stack {
  const services = stack.services.map((service): StackService => {
    const source = choices.find(({ image }) => image === imageOf(service))?.source;
    if (source === undefined) return service;
    const { build: _, ...withoutBuild } = service;
    return { ...(source === "pull" ? withoutBuild : service), source };
  });
  return { ...stack, services };
}
