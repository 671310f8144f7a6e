/** Chooses the image of each service that is built or pushed to the cluster, and needs no registry. Pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { ClusterImage } from "../../api/generated/tswarm/v1/cluster_images.js";
import { PRE_START_LABEL, stepsOf, writePreStart } from "../../model/hooks/pre-start.js";
import { isClusterImage } from "../../model/images/cluster-images.js";
import { mapImages } from "../../model/images/service-images.js";
import { containerOf } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import { chooseByName, type PinnedImage, pinned, pushedName } from "../../operations/image/short-names.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { withContainer, withLabels } from "../compose/meaning/changes.js";
import { builtName, imageOf } from "./built-names.js";
import { type ResolvePolicy, unchangedImage } from "./images.js";

export interface OwnImageFacts {
  readonly live: readonly Service[];
  /** What the cluster has under the names of {@link imageNames}. */
  readonly kept: readonly ClusterImage[];
  /** What this deployment has built, by the full names. */
  readonly built: ReadonlyMap<string, ClusterImage>;
  readonly resolve: ResolvePolicy;
}

export interface OwnImages {
  /** The stack with the images of its pre-start steps. */
  readonly stack: Stack;
  /** The images of services, by their names in the file. */
  readonly images: ReadonlyMap<string, PinnedImage>;
  /** The images that a dry run would build. */
  readonly unbuilt?: readonly string[];
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
}

/** Lists the images that the services and their steps name, and those that the files build. */
export function imageNames({ services, builders = [] }: Stack): readonly string[] {
  return [...services, ...builders].flatMap(({ spec }) =>
    [containerOf(spec.task), ...stepsOf(spec)].flatMap((one) => one?.image ?? []),
  );
}

/** @throws ClientError when a service has no image until it is built */
export function chooseOwnImages(stack: Stack, { live, kept, built, resolve }: OwnImageFacts): OwnImages {
  const images = new Map<string, PinnedImage>();
  const notes = new Set<string>();
  const unbuilt = { alone: [] as string[], named: [] as string[] };
  const builtAs = (text: string) => {
    const name = pushedName(text) ?? "";
    return built.has(name) ? pinned(name, built.get(name)!) : undefined;
  };
  const byName = (text: string, present: ServiceSpec | undefined) => {
    // The leader resolves a full name.
    const { found, note } = isClusterImage(text) ? NO_CHOICE : chooseByName(text, kept, present);
    if (note) notes.add(note);
    return found;
  };
  const choose = (service: StackService, text: string, present: ServiceSpec | undefined) => {
    const { name, spec, buildKey, pulled } = service;
    if (pulled) return pulled;
    const running = unchangedImage(spec, present);
    if (buildKey !== "alone")
      return (service.resolve ?? resolve) !== "always" && running ? running : byName(text, present);
    const { found } = chooseByName(text, kept, present);
    if (service.resolve) return found ?? running;
    // The service keeps its image, since the last push may be a build that was rolled back.
    const wouldBuild = stack.meaning && service.build;
    if (running && found && running.image !== found.image && !wouldBuild)
      notes.add(
        `service ${name} keeps its current image, although a different image was pushed to the cluster under that name since; to build and deploy the image, add --build`,
      );
    return running ?? found;
  };
  // Only a dry run of `up` reads a build without making it.
  const toBuild = stack.services.filter((one) => stack.meaning && one.build && !builtAs(imageOf(one))).map(imageOf);
  const withBuiltNames = (service: StackService): StackService => {
    const container = containerOf(service.spec.task);
    if (!container) return service;
    const named = (text: string) => builtName(stack, service, text, live, built);
    const find = (text: string) => {
      const name = named(text);
      return name ? (builtAs(name) ?? chooseByName(name, kept).found ?? { image: name, platforms: [] }) : undefined;
    };
    const { mounts } = mapImages(container, (text) => find(text)?.image ?? text);
    const image = named(container.image);
    const own = withStepImages(withContainer(service, { mounts, image: image ?? container.image }), find);
    return image && !own.buildKey ? { ...own, buildKey: "alone" } : own;
  };
  const services = stack.services.map(withBuiltNames).map((service) => {
    const text = containerOf(service.spec.task)?.image;
    if (text === undefined) return service;
    const present = live.find((one) => nameOf(one) === nameOf(service))?.spec;
    const found = builtAs(text) ?? choose(service, text, present);
    if (toBuild.includes(text))
      images.set(service.name, unchangedImage(service.spec, present) ?? { image: text, platforms: [] });
    else if (found && (service.buildKey === "alone" || isClusterImage(found.image))) images.set(service.name, found);
    else if (service.buildKey === "alone" || (service.buildKey && !isClusterImage(text)))
      unbuilt[service.buildKey].push(service.name);
    return withStepImages(service, (step) =>
      step === text ? images.get(service.name) : (builtAs(step) ?? byName(step, present)),
    );
  });
  if (unbuilt.alone.length > 0) {
    throw new ClientError(
      `the cluster has no image for ${unbuilt.alone.join(", ")} yet; ${stack.meaning ? 'leave out --no-build, or first run "tsctl build"' : "to build images, add --build"}`,
    );
  }
  const warnings =
    unbuilt.named.length === 0 || stack.meaning
      ? []
      : [`the key "build:" of ${unbuilt.named.join(", ")} is ignored; to build images, add --build`];
  return { stack: { ...stack, services }, images, unbuilt: toBuild, notes: [...notes], warnings };
}

const NO_CHOICE: ReturnType<typeof chooseByName> = {};

export function withStepImages(service: StackService, find: (image: string) => PinnedImage | undefined): StackService {
  const before = stepsOf(service.spec);
  const steps = before.map((step) => ({ ...step, image: (step.image && find(step.image)?.image) ?? step.image }));
  if (steps.every(({ image }, at) => image === before[at]!.image)) return service;
  return withLabels(service, { [PRE_START_LABEL]: writePreStart(steps) });
}
