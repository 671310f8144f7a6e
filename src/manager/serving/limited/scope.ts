/** What a limited certificate may see and change, in one state of the cluster. */
import type { Config, Secret, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Version } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { PRE_START_OF_LABEL } from "../../../model/hooks/pre-start.js";
import { otherChanges, serviceHostAccess, UNNAMED_SETTINGS } from "../../../model/images/image-change.js";
import { shortReference } from "../../../model/images/image-reference.js";
import { asWritten } from "../../../model/images/service-images.js";
import { type ClientLimit, isWithin, limitText } from "../../../model/labels/client-labels.js";
import { STACK_LABEL } from "../../../model/labels/stack-labels.js";
import { pathsConfigName } from "../../../model/stacks/project-volumes.js";
import { readWorkload } from "../../../model/workload.js";
import { permissionDenied, type StatusError, unavailable } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { serviceName } from "../../calls/names.js";
import type { Feature } from "../../feature.js";
import { affectedByPush, type ImageFacts, imageOwner, imagesOf, repositoryOf, usesRepository } from "./image-owners.js";

/** An engine takes this for the beginning of an ID if no image has that name. */
const IMAGE_ID = /^(sha256:[a-f0-9]+|[a-f0-9]{4,})$/;
const OTHER_IMAGE = "use another image name, or a client certificate with full access";

export class Scope {
  constructor(
    private readonly limit: ClientLimit,
    readonly read: StoreReader,
    private readonly features: readonly Feature[] = [],
  ) {}

  /** @param cause what was asked for beyond the limit */
  refusal(cause?: string, advice?: string): StatusError {
    const rule = `this certificate may only push images, and change the images of ${limitText(this.limit)}`;
    return permissionDenied([cause, rule, advice].filter(Boolean).join("; "));
  }

  /** Whether a service is within the limit, or is the job of such a service's pre-start step. */
  shows(serviceId: string | undefined): boolean {
    const service = this.read.get("service", serviceId ?? "");
    const owner = service?.spec?.annotations?.labels[PRE_START_OF_LABEL];
    return isWithin(this.limit, (owner === undefined ? service : this.read.get("service", owner))?.spec);
  }

  /** Whether a secret or a config belongs to the stack, is its record, or belongs to a service that is shown. */
  showsPayload({ id, spec }: Secret | Config): boolean {
    const { kind, names } = this.limit;
    if (kind === "stack" && names.includes(spec?.annotations?.labels[STACK_LABEL] ?? "")) return true;
    if (kind === "stack" && names.some((name) => pathsConfigName(name) === spec?.annotations?.name)) return true;
    return this.read.all("service").some((service) => {
      if (!isWithin(this.limit, service.spec)) return false;
      const { secrets, configs } = readWorkload(service.spec?.task).settings;
      return secrets.some(({ secretId }) => secretId === id) || configs.some(({ configId }) => configId === id);
    });
  }

  /** Checks that the certificate is for a whole stack. @throws StatusError */
  checkStack(stack: string): void {
    if (this.limit.kind !== "stack" || !this.limit.names.includes(stack)) throw this.refusal();
  }

  /** @throws StatusError */
  checkShown(serviceId: string | undefined): void {
    if (!this.shows(serviceId)) throw this.refusal();
  }

  /**
   * Checks that a specification differs from the stored one only in its images. The leader writes it only if the service is still at the version that
   * the client has seen, so this manager's copy decides, whichever release leads.
   * @throws StatusError
   */
  checkChange(serviceId: string, spec: ServiceSpec | undefined, seen?: Version): void {
    const service = this.read.get("service", serviceId);
    if (!service || !this.#isOwn(service))
      throw this.refusal(`service ${spec?.annotations?.name ?? serviceId} is not covered`);
    const name = serviceName(service);
    if ((seen?.index ?? 0) > (service.meta?.version?.index ?? 0))
      throw unavailable(`this manager has not received the latest version of service ${name} yet: try again`);
    const access = serviceHostAccess(service.spec!, (id) => this.read.get("network", id));
    if (access !== undefined)
      throw permissionDenied(
        `service ${name} has access to its host by ${access}, so a limited certificate cannot change the service; use a client certificate that is not limited`,
      );
    const others = spec ? otherChanges(service.spec!, spec) : [];
    if (others.length > 0) throw this.refusal(`cannot change ${settingsText(others)} of service ${name}`);
    if (spec) this.#checkImages(service, spec);
  }

  /** Refuses an image's name that another service would get with its next deployment. @throws StatusError */
  checkImageName(name: string): void {
    const facts = this.#imageFacts();
    const repository = repositoryOf(name);
    const other = affectedByPush(name, facts);
    if (other)
      throw this.refusal(
        `cannot push ${repository}, because that image belongs to service ${serviceName(other)}`,
        OTHER_IMAGE,
      );
    for (const service of facts.own.filter((one) => usesRepository(one, repository))) {
      const access = serviceHostAccess(service.spec!, (id) => this.read.get("network", id));
      if (access === undefined) continue;
      throw permissionDenied(
        `a limited certificate cannot push ${repository}; that is an image of service ${serviceName(service)}, which has access to its host by ${access}; use a client certificate that is not limited`,
      );
    }
  }

  /** Refuses the images that a change adds if they belong to a service that is not covered. */
  #checkImages(service: Service, spec: ServiceSpec): void {
    // The leader reads the labels with the records of images, so both forms count.
    const bothForms = (one: ServiceSpec | undefined) => (one ? [one, asWritten(one)].flatMap(imagesOf) : []);
    const known = [service.spec, service.previousSpec].flatMap(bothForms);
    const added = bothForms(spec).filter((image) => !known.includes(image));
    if (added.length === 0) return;
    const facts = this.#imageFacts();
    for (const image of added) {
      const change = `service ${serviceName(service)} would run ${shortReference(image)}`;
      if (IMAGE_ID.test(image))
        throw this.refusal(`${change}, which looks like an image ID and could be any image (give a name with a tag)`);
      const owner = imageOwner(image, facts);
      if (owner)
        throw this.refusal(
          `service ${serviceName(service)} cannot use ${shortReference(image)}, because that image belongs to service ${serviceName(owner)}`,
          OTHER_IMAGE,
        );
    }
  }

  #imageFacts(): ImageFacts {
    const services = this.read.all("service");
    // The job of a pre-start step has no image that its service lacks.
    const named = services.filter(({ spec }) => spec?.annotations?.labels[PRE_START_OF_LABEL] === undefined);
    return {
      own: named.filter((service) => this.#isOwn(service)),
      others: named.filter((service) => !this.#isOwn(service)),
      nodes: this.read.all("node"),
      names: this.features.flatMap((feature) => feature.imageNames?.(this.read) ?? []),
      revisions: (service) => this.features.flatMap((feature) => feature.earlierSpecs?.(this.read, service) ?? []),
    };
  }

  #isOwn({ spec }: Service): boolean {
    return isWithin(this.limit, spec) && spec?.annotations?.labels[PRE_START_OF_LABEL] === undefined;
  }
}

function settingsText(fields: readonly string[]): string {
  if (fields.includes(UNNAMED_SETTINGS)) return "the settings";
  return `the ${fields.length === 1 ? "setting" : "settings"} ${fields.map((field) => `"${field}"`).join(", ")}`;
}
