/** Finds the settings that a service would lose by a `tsctl up` of 0.6.0 or earlier. The module is pure. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../../../async/attempt.js";
import { isNodeConstraint } from "../../../../model/constraint.js";
import { SERVICE_LABEL } from "../../../../model/stacks/compose-labels.js";
import { mountAt, projectMounts } from "../../../../model/stacks/project-files.js";
import { REPLICA_VOLUMES_LABEL } from "../../../../model/stacks/project-volumes.js";
import { isOfImage, RENEWAL } from "../../../../model/volumes/image-volumes.js";
import { cleanPath } from "../../../../model/volumes/volume-directories.js";
import { containerOf, mountsOf } from "../../../../model/workload.js";
import type { Labels } from "../../../control/hooks.js";
import { storedPaths } from "./record.js";

/** A part of the name that `tsctl up` gives to a volume which has none in the file. */
const UNNAMED = /\.(?:1|\{\{\.Task\.Slot\}\})--/;

/**
 * @param before undefined for a service that does not exist, as after `tsctl down`
 * @param record the labels of the project's record
 * @returns the reason to refuse the write; undefined if nothing is lost
 */
export function lostSettings(spec: ServiceSpec, before: ServiceSpec | undefined, record: Labels): string | undefined {
  const targets = lostVolumes(spec, before ? mountsOf(before) : recordedMounts(spec, record));
  if (targets.length > 0) return refusal(`start the service without its data in ${targets.join(", ")}`, "0.7.0");
  if (!lacksComposeLabels(spec) || (before && lacksComposeLabels(before))) return undefined;
  const { owners, kept, paths = [] } = storedPaths(record) ?? {};
  const losses = [
    Object.keys(owners ?? {}).length > 0 && "the owners of the project's files",
    Array.isArray(kept) && kept.length > 0 && "the project's paths of --keep",
    paths.some(({ isOfNode }) => isOfNode) && "the paths that the project uses on its node",
    isTied(before) && !isTied(spec) && "the constraint that keeps the project on one node",
  ].filter(Boolean);
  return losses.length > 0 ? refusal(`lose ${losses.join(" and ")}`, "0.6.0") : undefined;
}

function refusal(effect: string, version: string): string {
  return `this tsctl is too old, and would ${effect}; use tsctl ${version} or later`;
}

/** COMPAT(0.5.0): no client names its release, but every later `up` gives its containers the labels of Compose. */
function lacksComposeLabels(spec: ServiceSpec): boolean {
  const container = containerOf(spec.task);
  return container !== undefined && container.labels[SERVICE_LABEL] === undefined;
}

function isTied(spec: ServiceSpec | undefined): boolean {
  return spec?.task?.placement?.constraints.some(isNodeConstraint) ?? false;
}

/** COMPAT(0.6.0): it knows neither the volumes of images nor renewed ones. A file may mount something else there. */
function lostVolumes(spec: ServiceSpec, earlier: readonly Mount[]): readonly string[] {
  const ofFiles = projectMounts(containerOf(spec.task)).map(({ target }) => cleanPath(target));
  const isLost = (mount: Mount): boolean => {
    const next = mountAt(mountsOf(spec), mount.target);
    if (next) return next.source !== mount.source && UNNAMED.test(next.source);
    return isOfImage(mount) && !ofFiles.includes(cleanPath(mount.target));
  };
  return earlier.filter((one) => (isOfImage(one) || RENEWAL.test(one.source)) && isLost(one)).map((one) => one.target);
}

function recordedMounts({ annotations }: ServiceSpec, record: Labels): readonly Mount[] {
  const read = (): readonly Mount[] | undefined =>
    new Map<string | undefined, readonly Mount[]>(JSON.parse(record[REPLICA_VOLUMES_LABEL] ?? "[]"))
      .get(annotations?.name)
      ?.map((one) => Mount.fromPartial(one));
  return attempt(read) ?? [];
}
