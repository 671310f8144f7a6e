/** Resolves the image of each service to a digest, so that all nodes run the same one. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Platform } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type ImageReport, ResolveImages, type ServiceWrite } from "../../api/generated/tswarm/v1/service_images.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { isClusterImage } from "../../model/images/cluster-images.js";
import { familiarText, type ImageReference, parseImage, withDigest } from "../../model/images/image-reference.js";
import { namedImages } from "../../model/images/service-images.js";
import { hasChosenPlatforms, PULL_LABEL } from "../../model/labels/spec-labels.js";
import { containerOf } from "../../model/workload.js";
import { ClientError } from "../../operations/failure.js";
import { credentialsFor, type RegistryCredentials, registryAuth } from "../../operations/image/credentials.js";
import type { ImageFacts } from "../../operations/image/image-facts.js";
import { engineSocket, lookUpImage } from "../../operations/image/look-up.js";
import { hasTags } from "../../operations/image/service-writes.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { ServicePlan, StackPlan } from "../../rollout/plan/plan.js";
import type { FieldChange } from "../../rollout/plan/service-change.js";
import { IMAGE_LABEL, type Stack, type StackService } from "../../rollout/stack.js";

/** When images are looked up at their registries: for all services, for those whose image in the file has changed, or for none. */
export type ResolvePolicy = "always" | "changed" | "never";

export interface ImageOptions {
  readonly resolve: ResolvePolicy;
  /** Whether nodes get the credentials of this host for the registries. */
  readonly withAuth: boolean;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly timeoutMs: number;
  /** The images that are decided already, by the services' names in the file. */
  readonly decided?: ReadonlyMap<string, ResolvedImage>;
  /** The images that a dry run would build, which nobody has yet. */
  readonly unbuilt?: readonly string[] | undefined;
  warn(text: string): void;
  /** Asks the leader about the tags that this host cannot resolve; see `previewImages`. */
  preview?(writes: readonly ServiceWrite[]): Promise<readonly ImageReport[] | undefined>;
}

/** The image that a service shall run. */
export interface ResolvedImage {
  readonly image: string;
  readonly platforms: readonly Platform[];
}

/** The images of a stack's services, by their names in the file. */
export interface StackImages {
  /** The specifications with the images that they shall run. */
  readonly specs: ReadonlyMap<string, ServiceSpec>;
  /** The tags that stay in the specifications, but stand for another image than the services run. */
  readonly rebuilds: ReadonlyMap<string, readonly FieldChange[]>;
  readonly resolve: ResolvePolicy;
}

/** A service with the result of this host's look-up. */
interface ImageDraft {
  readonly name: string;
  /** The specification with the image that was found, or else with the file's. */
  readonly spec: ServiceSpec;
  readonly present: Service | undefined;
  /** The image to stay with unless the leader finds another; undefined once the image is decided. */
  readonly kept?: ResolvedImage | undefined;
  /** Whether the file's tags are to be resolved, even those that the service has. */
  readonly isDue: boolean;
  /** Why the look-up has failed. */
  readonly problem?: string | undefined;
}

/** Finds the images of a stack: through this host where it can, otherwise through the nodes. @throws ClientError when a tag does not exist */
export async function resolveImages(
  stack: Stack,
  live: readonly Service[],
  options: ImageOptions,
): Promise<StackImages> {
  const { resolve } = options;
  const lookUps = new ImageLookUps(options);
  const services = new Map(live.map((service) => [nameOf(service), service]));
  const drafts = await Promise.all(
    stack.services.map(async (service): Promise<ImageDraft> => {
      const { name, spec, resolve: own = resolve } = service;
      const present = services.get(spec.annotations?.name ?? "");
      const decided = options.decided?.get(name);
      if (!decided) return draftOf(service, present, own, lookUps);
      return { name, spec: withImage(spec, decided, undefined), present, isDue: own === "always" };
    }),
  );
  const isBuilt = (spec: ServiceSpec) =>
    !namedImages(containerOf(spec.task)!).some((one) => options.unbuilt?.includes(one));
  const open = resolve === "never" ? [] : drafts.filter(({ spec }) => hasTags(spec) && isBuilt(spec));
  const answers = open.length === 0 ? undefined : await options.preview?.(open.map(writeOf));
  const reports = new Map(open.map((draft, at) => [draft, answers?.[at]?.isLookedUp ? answers[at] : undefined]));
  const specs = new Map<string, ServiceSpec>();
  const rebuilds = new Map<string, readonly FieldChange[]>();
  const warnings = new Set<string>();
  for (const draft of drafts) {
    const report = reports.get(draft);
    if (report?.refusal) throw new ClientError(`service ${draft.name}: ${report.refusal}`);
    for (const text of report?.warnings ?? ownWarnings(draft)) warnings.add(text);
    const spec = finalSpec(draft, report);
    specs.set(draft.name, spec);
    if (report && draft.isDue) rebuilds.set(draft.name, rebuildsOf(spec, report));
  }
  for (const text of warnings) options.warn(text);
  return { specs, rebuilds, resolve };
}

/** Adds to a plan the services whose tags stand for other images now, and how each service is to be written. */
export function withRebuilds(plan: StackPlan, { rebuilds, resolve }: StackImages): StackPlan {
  const services = plan.services.map((service): ServicePlan => {
    if (resolve === "never") return { ...service, images: { resolve: ResolveImages.NEVER } };
    const changes = rebuilds.get(service.wanted.name) ?? [];
    if (changes.length === 0) return service;
    return {
      ...service,
      action: "update",
      changes: [...service.changes, ...changes],
      images: { resolve: ResolveImages.ALWAYS },
    };
  });
  return { ...plan, services };
}

async function draftOf(
  { name, spec: wanted, pulled }: StackService,
  present: Service | undefined,
  resolve: ResolvePolicy,
  lookUps: ImageLookUps,
): Promise<ImageDraft> {
  const container = containerOf(wanted.task);
  if (!container) return { name, spec: wanted, present, isDue: false };
  const { image, labels } = container;
  const kept = unchangedImage(wanted, present?.spec);
  const auth = await lookUps.auth(image);
  const asInFile = { image, platforms: [] };
  const isDue = resolve === "always" || (resolve === "changed" && !kept);
  if (!isDue) return { name, spec: withImage(wanted, kept ?? asInFile, auth), present, isDue };
  // An image that is never pulled is not pinned to a digest that only its registry may have.
  const known: LookUpResult | undefined = pulled
    ? { found: pulled }
    : labels[PULL_LABEL] === "never"
      ? NOT_ASKED
      : undefined;
  const { found, problem } = known ?? (await lookUps.find(image));
  return {
    name,
    spec: withImage(wanted, found ?? asInFile, auth),
    present,
    isDue,
    problem,
    kept: found ? undefined : kept,
  };
}

function writeOf({ spec, present, isDue }: ImageDraft): ServiceWrite {
  const resolve = isDue ? ResolveImages.ALWAYS : ResolveImages.WHEN_NEW;
  return { serviceId: present?.id ?? "", serviceVersion: undefined, spec, resolve };
}

/** Chooses the image to write. If the registry does not answer, the service keeps its image and its tasks. */
function finalSpec({ spec, kept, isDue }: ImageDraft, report: ImageReport | undefined): ServiceSpec {
  const written = containerOf(spec.task)?.image;
  const isSameRecord = kept?.image === written && !report?.changes.some(({ image }) => image === written);
  if (kept && (!report || report.image === kept.image || isSameRecord)) return withImage(spec, kept, undefined);
  return report && isDue && report.image !== written
    ? withImage(spec, { image: report.image, platforms: [] }, undefined)
    : spec;
}

function rebuildsOf(spec: ServiceSpec, { changes }: ImageReport): readonly FieldChange[] {
  const images = namedImages(containerOf(spec.task)!);
  return changes
    .filter(({ image }) => images.includes(image))
    .map(({ image, before, after }) => ({
      part: "runtime",
      field: `image ${image}`,
      before: before || undefined,
      after: after || undefined,
    }));
}

/** Returns the warnings for a cluster that looks nothing up. */
function ownWarnings({ spec, kept, problem }: ImageDraft): readonly string[] {
  if (problem === undefined) return [];
  const effect = kept?.image.includes("@")
    ? "its services keep their current digest"
    : "each node resolves the name itself";
  return [`image ${containerOf(spec.task)?.image} cannot be looked up, so ${effect}: ${problem}`];
}

/** Returns the image that a service runs, if the file names the same image as at the last deployment. */
export function unchangedImage(wanted: ServiceSpec, present: ServiceSpec | undefined): ResolvedImage | undefined {
  const image = containerOf(present?.task)?.image;
  if (!present || image === undefined) return undefined;
  // The labels have the image as it was written, without the tag and digest that were added since.
  if (present.annotations?.labels[IMAGE_LABEL] !== wanted.annotations?.labels[IMAGE_LABEL]) return undefined;
  return { image, platforms: hasChosenPlatforms(present) ? [] : (present.task?.placement?.platforms ?? []) };
}

export function withImage(
  spec: ServiceSpec,
  { image, platforms }: ResolvedImage,
  auth: string | undefined,
): ServiceSpec {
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

interface LookUpResult {
  readonly found?: ResolvedImage;
  readonly problem?: string;
}

const NOT_ASKED: LookUpResult = {};

/** Looks each image up once, however many services run it. */
export class ImageLookUps {
  readonly #options: Omit<ImageOptions, "resolve">;
  readonly #found = new Map<string, Promise<LookUpResult>>();
  readonly #credentials = new Map<string, Promise<RegistryCredentials | undefined>>();

  constructor(options: Omit<ImageOptions, "resolve">) {
    this.#options = options;
  }

  /** Returns the credentials that nodes get for an image; undefined for none. @throws ClientError when they cannot be read */
  async auth(text: string): Promise<string | undefined> {
    return this.#options.withAuth ? this.login(text) : undefined;
  }

  /** Returns the credentials that this host has for an image; undefined for none. */
  async login(text: string): Promise<string | undefined> {
    const image = parseImage(text);
    if (!image || isClusterImage(text)) return undefined;
    const credentials = await this.#credentialsFor(image);
    return credentials && registryAuth(credentials);
  }

  /** Resolves an image to its digest and platforms. */
  find(text: string): Promise<LookUpResult> {
    return getOrAdd(this.#found, text, () => this.#lookUp(text));
  }

  async #lookUp(text: string): Promise<LookUpResult> {
    const image = parseImage(text);
    if (!image || isClusterImage(text)) return NOT_ASKED;
    const { env, timeoutMs } = this.#options;
    let facts: ImageFacts;
    try {
      const credentials = await this.#credentialsFor(image);
      facts = await lookUpImage(image, { credentials, engineSocket: engineSocket(env.DOCKER_HOST), timeoutMs });
    } catch (error) {
      // With a digest all nodes run the same image, whatever the registry answers.
      return image.digest === undefined ? { problem: (error as Error).message } : NOT_ASKED;
    }
    return { found: { image: familiarText(withDigest(image, facts.digest)), platforms: facts.platforms } };
  }

  #credentialsFor({ domain }: ImageReference): Promise<RegistryCredentials | undefined> {
    return getOrAdd(this.#credentials, domain, () => this.#readCredentials(domain));
  }

  async #readCredentials(domain: string): Promise<RegistryCredentials | undefined> {
    const { env, withAuth, warn } = this.#options;
    try {
      const credentials = await credentialsFor(domain, env);
      if (!credentials && withAuth)
        warn(`no credentials for ${domain} to send to nodes; to log in, run "docker login ${domain}"`);
      return credentials;
    } catch (error) {
      if (withAuth) throw new ClientError(`credentials for ${domain} cannot be read: ${(error as Error).message}`);
      // Most images are public; a registry that needs a password reports that.
      return undefined;
    }
  }
}
