/**
 * Plans the volumes that a replica has without a name in the file: those for the VOLUMEs of its image, and those that
 * `up -V` has renewed. Only the mounts of a service record them. The module is pure.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount, Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import { isJob } from "../../model/service-spec.js";
import { ownerName } from "../../model/sidecars.js";
import { projectMounts } from "../../model/stacks/project-files.js";
import {
  IMAGE_VOLUME_LABEL,
  isDisposable,
  isOfImage,
  namesAnonymous,
  RENEWAL,
} from "../../model/volumes/image-volumes.js";
import { cleanPath } from "../../model/volumes/volume-directories.js";
import { isSpread } from "../../model/volumes/volume-use.js";
import { containerOf, mountsOf } from "../../model/workload.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { ServicePlan } from "../../rollout/plan/plan.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { withContainer } from "../compose/meaning/changes.js";
import { replicaVolume } from "./anonymous-volumes.js";
import { isPerNode } from "./mount-edits.js";

export interface ReplicaFacts {
  readonly stack: Stack;
  /** The lasting mounts of the services as they run, or as they last ran, by their full names. */
  readonly earlier: ReadonlyMap<string, readonly Mount[]>;
  /** The names in the file of the services that get new volumes. */
  readonly renewed: readonly string[];
  readonly nowMs: number;
}

/** Gives a service, whose mounts are final otherwise, the volumes that it has had, or new ones in their place. */
export function withEarlierVolumes(service: StackService, facts: ReplicaFacts): StackService {
  const isUnnamed = (mount: Mount): boolean =>
    mount.type === MountType.VOLUME &&
    !facts.stack.externalVolumes?.includes(mount.source) &&
    (namesAnonymous(mount.source) || mount.source === replicaVolume(mount, service, facts.stack).source);
  const ofFile = mountsOf(service.spec).map((mount) => (isUnnamed(mount) ? continued(mount, service, facts) : mount));
  const ofImage = (facts.earlier.get(nameOf(service)) ?? [])
    .filter((mount) => isOfImage(mount) && !isCovered(cleanPath(mount.target), service.spec))
    .map(({ target }) => imageMount(target, service, facts));
  return withContainer(service, { mounts: [...ofFile, ...ofImage] });
}

/**
 * Whether a service gets named volumes for the VOLUMEs of its image. They would hide the files of a running replica, which
 * keeps its anonymous volumes instead. The files of a job are meant to end with it.
 */
export function takesImageVolumes({ wanted, live }: ServicePlan, { stack, renewed }: ReplicaFacts): boolean {
  const owner = stack.services.find((one) => nameOf(one) === ownerName(wanted.spec.task));
  const both = [wanted, owner ?? wanted];
  if (!containerOf(wanted.spec.task) || isJob(wanted.spec) || both.some(isPerNode)) return false;
  return renewed.includes(wanted.name) || (!live && !both.some(({ spec }) => isSpread(spec)));
}

/**
 * Gives a service a volume for each VOLUME of its image, and takes away those that the image no longer has.
 * @param declared the paths as the image spells them
 */
export function withImageVolumes(
  service: StackService,
  declared: readonly string[],
  facts: ReplicaFacts,
): { readonly service: StackService; readonly added: readonly Mount[] } {
  const paths = [...new Set(declared.map((path) => cleanPath(`/${path}`)))].sort();
  const ofFile = facts.stack.services.find(({ name }) => name === service.name)!.spec;
  const isWanted = (path: string): boolean => paths.includes(path) || isCovered(path, ofFile);
  const staying = mountsOf(service.spec).filter((mount) => !isOfImage(mount) || isWanted(cleanPath(mount.target)));
  const added = paths
    // A mount's target is a template.
    .filter((path) => path !== "/" && !path.includes("{{") && !isDisposable(path) && !isCovered(path, service.spec))
    .map((path) => imageMount(path, service, facts));
  return { service: withContainer(service, { mounts: [...staying, ...added] }), added };
}

/** An engine gives a VOLUME a volume of its own unless a mount has exactly its path. One above it is not enough. */
function isCovered(path: string, spec: ServiceSpec): boolean {
  const mounts = [...mountsOf(spec), ...projectMounts(containerOf(spec.task))];
  return mounts.some(({ target }) => cleanPath(target) === path);
}

function imageMount(target: string, service: StackService, facts: ReplicaFacts): Mount {
  const mount = replicaVolume(Mount.fromPartial({ type: MountType.VOLUME, target }), service, facts.stack);
  const { source } = continued(mount, service, facts);
  // A volume that was brought back stays as `tsctl service update` has mounted it, or its task would be replaced.
  const earlier = facts.earlier.get(nameOf(service))?.find((one) => one.source === source && isOfImage(one));
  return earlier ?? markedAsOfImage({ ...mount, source });
}

/** A renewed volume has a new name, so the former one keeps its files, and a rollback returns to them. */
function continued(mount: Mount, service: StackService, { stack, earlier, renewed, nowMs }: ReplicaFacts): Mount {
  const owner = stack.services.find(({ name }) => name === service.mountOwners?.[mount.target]) ?? service;
  const before = earlier.get(nameOf(owner))?.find(({ target }) => cleanPath(target) === cleanPath(mount.target));
  const suffix = renewed.includes(owner.name)
    ? `.renewed-${new Date(nowMs).toISOString().replace(/\D/g, "").slice(0, 14)}`
    : RENEWAL.exec(before?.source ?? "")?.[0];
  if (suffix === undefined)
    return before && namesAnonymous(before.source) ? markedAsOfImage({ ...mount, source: before.source }) : mount;
  const own = replicaVolume(mount, service, stack);
  return { ...own, source: own.source + suffix };
}

function markedAsOfImage(mount: Mount): Mount {
  const labels = { ...mount.volumeOptions?.labels, [IMAGE_VOLUME_LABEL]: "" };
  return Mount.fromPartial({ ...mount, volumeOptions: { ...mount.volumeOptions, labels } });
}
