/** Decides whether a project pulls or builds the image of a service that has `image` and `build`. It is pure. */
import { isClusterImage } from "../../model/images/cluster-images.js";
import { PULL_LABEL } from "../../model/labels/spec-labels.js";
import { containerOf } from "../../model/workload.js";
import { IMAGE_LABEL, type Stack, type StackService } from "../../rollout/stack.js";
import { imageOf } from "../deploy/built-names.js";
import type { PullFacts } from "./pull-plan.js";

export interface SourceFacts {
  readonly pull: PullFacts["pull"];
  /** Whether --build was given. */
  readonly forcesBuild: boolean;
  /** The names of the services whose Dockerfile does not exist. */
  readonly withoutDockerfile: readonly string[];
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

function policyOf({ spec }: StackService): string | undefined {
  return containerOf(spec.task)?.labels[PULL_LABEL];
}

function policyToPull(services: readonly StackService[], { pull }: SourceFacts): string | undefined {
  const pulls = (one: StackService) => one.refreshMs !== undefined || (policyOf(one) ?? "never") !== "never";
  if (services.some(pulls)) return "its pull_policy says to pull";
  return pull === "always" ? "you gave --pull always" : undefined;
}

function reasonToBuild(stack: Stack, services: readonly StackService[], facts: SourceFacts): string | undefined {
  if (facts.forcesBuild) return "you gave --build";
  if (facts.pull === "never") return "you gave --pull never";
  if (services.some((one) => one.isOnlyBuilt || policyOf(one) === "never")) return "its pull_policy forbids a pull";
  // Only the name as it was written tells `nginx` from `docker.io/library/nginx`.
  if (!services.every(({ spec }) => spec.annotations?.labels[IMAGE_LABEL]?.includes("/")))
    return "its name has no user or registry part, so a pull could fetch an unrelated image from Docker Hub; to pull the image anyway, write its full name, as in docker.io/library/NAME";
  const user = stack.services.find(({ build }) =>
    build?.bases.some(({ service }) => services.some(({ name }) => name === service)),
  );
  return user && `${user.name} has it in additional_contexts`;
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
