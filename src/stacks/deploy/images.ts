/** Finds out which image each service shall run, by its digest, so that all nodes run the same one. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Platform } from "../../api/generated/docker/swarmkit/v1/types.js";
import { hasChosenPlatforms } from "../../api/spec-labels.js";
import { ClientError } from "../../client/failure.js";
import { credentialsFor, type RegistryCredentials, registryAuth } from "../../client/image/credentials.js";
import type { ImageFacts } from "../../client/image/image-facts.js";
import { engineSocket, lookUpImage } from "../../client/image/look-up.js";
import { familiarText, type ImageReference, parseImage, withDigest } from "../../model/image-reference.js";
import { containerOf } from "../../model/workload.js";
import { IMAGE_LABEL, type Stack } from "../stack.js";
import { nameOf } from "./live-stack.js";

/** When images are looked up at their registries: for all services, for those whose image in the file has changed, or for none. */
export type Resolve = "always" | "changed" | "never";

export interface ImageOptions {
  readonly resolve: Resolve;
  /** Whether nodes get the credentials of this host for the registries. */
  readonly withAuth: boolean;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly timeoutMs: number;
  warn(text: string): void;
}

/** The image that a service shall run. */
interface ResolvedImage {
  readonly image: string;
  readonly platforms: readonly Platform[];
}

/** Returns the specifications of a stack's services, by their names in the file, with the images that they shall run. */
export async function withImages(
  stack: Stack,
  live: readonly Service[],
  options: ImageOptions,
): Promise<ReadonlyMap<string, ServiceSpec>> {
  const lookUps = new ImageLookUps(options);
  const found = stack.services.map(async ({ name, spec }) => {
    const image = containerOf(spec.task)?.image;
    if (image === undefined) return [name, spec] as const;
    const present = live.find((service) => nameOf(service) === spec.annotations?.name);
    const chosen = await chooseImage(image, unchangedImage(spec, present?.spec), options.resolve, lookUps);
    return [name, withImage(spec, chosen, await lookUps.auth(image))] as const;
  });
  return new Map(await Promise.all(found));
}

/** Returns the image that a service runs, if the file names the same image as at the last deployment. */
function unchangedImage(wanted: ServiceSpec, present: ServiceSpec | undefined): ResolvedImage | undefined {
  const image = containerOf(present?.task)?.image;
  if (!present || image === undefined) return undefined;
  // The labels have the image as it was written, without the tag and digest that were added since.
  if (present.annotations?.labels[IMAGE_LABEL] !== wanted.annotations?.labels[IMAGE_LABEL]) return undefined;
  return { image, platforms: hasChosenPlatforms(present) ? [] : (present.task?.placement?.platforms ?? []) };
}

async function chooseImage(
  image: string,
  kept: ResolvedImage | undefined,
  resolve: Resolve,
  lookUps: ImageLookUps,
): Promise<ResolvedImage> {
  if (kept && resolve !== "always") return kept;
  if (resolve === "never") return { image, platforms: [] };
  const facts = await lookUps.find(image, kept !== undefined);
  // A registry that does not answer is no reason to replace the tasks.
  return facts ?? kept ?? { image, platforms: [] };
}

function withImage(spec: ServiceSpec, { image, platforms }: ResolvedImage, auth: string | undefined): ServiceSpec {
  const task = spec.task!;
  const container = containerOf(task)!;
  const placement = hasChosenPlatforms(spec)
    ? task.placement
    : { constraints: [], preferences: [], maxReplicas: 0, ...task.placement, platforms };
  const pullOptions = auth === undefined ? container.pullOptions : { registryAuth: auth };
  return {
    ...spec,
    task: { ...task, placement, runtime: { $case: "container", value: { ...container, image, pullOptions } } },
  };
}

/** Looks each image up once, however many services run it. */
class ImageLookUps {
  readonly #options: ImageOptions;
  readonly #found = new Map<string, Promise<ResolvedImage | undefined>>();
  readonly #credentials = new Map<string, Promise<RegistryCredentials | undefined>>();

  constructor(options: ImageOptions) {
    this.#options = options;
  }

  /** Returns the credentials that nodes get for an image; undefined for none. @throws ClientError when they cannot be read */
  async auth(text: string): Promise<string | undefined> {
    const image = parseImage(text);
    if (!this.#options.withAuth || !image) return undefined;
    const credentials = await this.#credentialsFor(image);
    return credentials && registryAuth(credentials);
  }

  /**
   * Resolves an image to its digest and platforms; undefined when the lookup fails.
   * @param isRunning whether services run the image already, with a digest that was found before
   */
  find(text: string, isRunning: boolean): Promise<ResolvedImage | undefined> {
    const found = this.#found.get(text) ?? this.#lookUp(text, isRunning);
    this.#found.set(text, found);
    return found;
  }

  async #lookUp(text: string, isRunning: boolean): Promise<ResolvedImage | undefined> {
    const image = parseImage(text);
    if (!image) return undefined;
    const { env, timeoutMs, warn } = this.#options;
    let facts: ImageFacts;
    try {
      const credentials = await this.#credentialsFor(image);
      facts = await lookUpImage(image, { credentials, engineSocket: engineSocket(env.DOCKER_HOST), timeoutMs });
    } catch (error) {
      const effect = isRunning
        ? "its services keep the digest that they have"
        : "each node pulls what it finds under this name";
      if (image.digest === undefined)
        warn(`image ${text} cannot be looked up, so ${effect}: ${(error as Error).message}`);
      return undefined;
    }
    return { image: familiarText(withDigest(image, facts.digest)), platforms: facts.platforms };
  }

  #credentialsFor({ domain }: ImageReference): Promise<RegistryCredentials | undefined> {
    const known = this.#credentials.get(domain) ?? this.#readCredentials(domain);
    this.#credentials.set(domain, known);
    return known;
  }

  async #readCredentials(domain: string): Promise<RegistryCredentials | undefined> {
    const { env, withAuth, warn } = this.#options;
    try {
      const credentials = await credentialsFor(domain, env);
      if (!credentials && withAuth) warn(`no credentials for ${domain} to pass on: log in with docker login ${domain}`);
      return credentials;
    } catch (error) {
      if (withAuth) throw new ClientError(`credentials for ${domain} cannot be read: ${(error as Error).message}`);
      // Most images are public; a registry that needs a password reports that.
      return undefined;
    }
  }
}
