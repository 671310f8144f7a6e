/** What a limited certificate may see and change, in one state of the cluster. */
import type { Config, Secret, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Version } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { otherChanges, serviceHostAccess } from "../../../model/image-change.js";
import { normalizedName, parseImage } from "../../../model/image-reference.js";
import { type ClientLimit, isWithin, limitText } from "../../../model/labels/client-labels.js";
import { STACK_LABEL } from "../../../model/labels/stack-labels.js";
import { PRE_START_OF_LABEL, stepsOf } from "../../../model/pre-start.js";
import { taskImages } from "../../../model/service-images.js";
import { readWorkload } from "../../../model/workload.js";
import { permissionDenied, type StatusError, unavailable } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { serviceName } from "../../names.js";

export class Scope {
  constructor(
    private readonly limit: ClientLimit,
    readonly read: StoreReader,
  ) {}

  /** @param cause what was asked for beyond the limit */
  refusal(cause?: string): StatusError {
    const rule = `this certificate may only push images, and change the images of ${limitText(this.limit)}`;
    return permissionDenied(cause ? `${cause}: ${rule}` : rule);
  }

  /** Whether a service is within the limit, or is the job of such a service's pre-start step. */
  shows(serviceId: string | undefined): boolean {
    const service = this.read.get("service", serviceId ?? "");
    const owner = service?.spec?.annotations?.labels[PRE_START_OF_LABEL];
    return isWithin(this.limit, (owner === undefined ? service : this.read.get("service", owner))?.spec);
  }

  /** Whether a secret or a config belongs to the stack, or to a service that is shown. */
  showsPayload({ id, spec }: Secret | Config): boolean {
    const { kind, names } = this.limit;
    if (kind === "stack" && names.includes(spec?.annotations?.labels[STACK_LABEL] ?? "")) return true;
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
      throw unavailable(`this manager does not have that version of service ${name} yet: try again`);
    const access = serviceHostAccess(service.spec!, (id) => this.read.get("network", id));
    if (access !== undefined)
      throw permissionDenied(
        `service ${name} has access to its host by ${access}, so a limited certificate cannot change it`,
      );
    const others = spec ? otherChanges(service.spec!, spec) : [];
    if (others.length > 0) throw this.refusal(`service ${name} would also change in ${others.join(", ")}`);
  }

  /** Refuses an image's name that another service would get with its next deployment. @throws StatusError */
  checkImageName(name: string): void {
    const isSame = (image: string | undefined) => repositoryOf(image) === repositoryOf(name);
    const uses = (spec: ServiceSpec | undefined) =>
      taskImages(spec?.task).some(isSame) || stepsOf(spec).some(({ image }) => isSame(image));
    const users = this.read.all("service").filter(({ spec, previousSpec }) => uses(spec) || uses(previousSpec));
    const mayChange = ({ id, spec }: Service) =>
      this.shows(id) && serviceHostAccess(spec!, (networkId) => this.read.get("network", networkId)) === undefined;
    if (!users.every(mayChange))
      throw this.refusal(
        `${repositoryOf(name)} is the image of a service that is not covered, or has access to its host`,
      );
  }

  #isOwn({ spec }: Service): boolean {
    return isWithin(this.limit, spec) && spec?.annotations?.labels[PRE_START_OF_LABEL] === undefined;
  }
}

function repositoryOf(image = ""): string {
  const parsed = parseImage(image);
  return parsed ? normalizedName(parsed) : image;
}
