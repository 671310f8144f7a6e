/** Creates and updates services, and learns what the leader has found out about their images. */

import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { Version } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  type ImageReport,
  ResolveImages,
  ServiceImagesService,
  type ServiceWrite,
  Writer,
} from "../../api/generated/tswarm/v1/service_images.js";
import { namedImages } from "../../model/images/service-images.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { lostProtections } from "../../model/updates/protections.js";
import { hasPortRestriction } from "../../model/updates/set-by-hand.js";
import { containerOf } from "../../model/workload.js";
import { type Connection, hasStatus } from "../connection.js";
import { Status } from "../rpc-status.js";

export type ImageOptions = Partial<
  Pick<
    ServiceWrite,
    "resolve" | "restoredSpecVersion" | "takesOverRoutes" | "writer" | "whenHeld" | "isRestart" | "isFromFile"
  >
>;

export interface Written {
  readonly service: Service | undefined;
  /** Undefined when there was no tag to resolve, or when the leader is Docker's. */
  readonly report?: ImageReport | undefined;
}

/** Returns whether a specification names an image without a digest. */
export function hasTags(spec: ServiceSpec): boolean {
  const container = containerOf(spec.task);
  return container !== undefined && namedImages(container).some((image) => !image.includes("@"));
}

/** Returns the options which tell the leader that the loss of a protection is meant; none for other changes. */
export function asOwnClient(before: ServiceSpec | undefined, spec: ServiceSpec): ImageOptions {
  return lostProtections(before, spec).length > 0 ? { writer: Writer.OWN_CLIENT } : {};
}

/** @throws RpcError */
export async function writeNewService(
  connection: Connection,
  spec: ServiceSpec,
  options: ImageOptions = {},
): Promise<Written> {
  const write = { serviceId: "", serviceVersion: undefined, spec, resolve: ResolveImages.WHEN_NEW, ...options };
  const written =
    needsOptions(spec, options) && (await connection.call(ServiceImagesService.create, write).catch(ifUnsupported));
  return written || connection.call(ControlService.createService, { spec });
}

/** @throws RpcError */
export async function writeService(
  connection: Connection,
  change: { readonly serviceId: string; readonly serviceVersion: Version | undefined; readonly spec: ServiceSpec },
  options: ImageOptions = {},
): Promise<Written> {
  const write = { ...change, resolve: ResolveImages.WHEN_NEW, ...options };
  const written =
    needsOptions(change.spec, options) &&
    (await connection.call(ServiceImagesService.update, write).catch(ifUnsupported));
  return written || connection.call(ControlService.updateService, { ...change, rollback: Rollback.NONE });
}

/**
 * Asks what writes would find out about their images.
 * @returns undefined when the leader is Docker's, or the client may only read
 * @throws RpcError
 */
export async function previewImages(
  connection: Connection,
  writes: readonly ServiceWrite[],
  timeoutMs?: number,
): Promise<readonly ImageReport[] | undefined> {
  try {
    return (await connection.call(ServiceImagesService.preview, { writes }, timeoutMs)).reports;
  } catch (error) {
    return hasStatus(error, Status.PERMISSION_DENIED) ? undefined : ifUnsupported(error);
  }
}

/** Returns whether a write needs more than the Control API has. */
function needsOptions(spec: ServiceSpec, options: ImageOptions): boolean {
  const { takesOverRoutes, restoredSpecVersion, writer, whenHeld, isRestart, isFromFile } = options;
  if (isRestart || isFromFile || restoredSpecVersion !== undefined || writer !== undefined || whenHeld !== undefined)
    return true;
  // The leader must know that a deployment's restrictions were not set by hand.
  return (
    hasTags(spec) || (takesOverRoutes === true && (serviceRouting(spec) !== undefined || hasPortRestriction(spec)))
  );
}

/**
 * Docker's leader has only the Control API. A change that no manager supports, such as a new name, is refused with the
 * same code, and Control then refuses it again.
 */
function ifUnsupported(error: unknown): undefined {
  if (hasStatus(error, Status.UNIMPLEMENTED)) return undefined;
  throw error;
}
