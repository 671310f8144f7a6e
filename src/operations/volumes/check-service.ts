/** Finds what users should know about volumes, and about Docker's nodes, before a service is created or changed. */

import { posix } from "node:path";
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  type CheckServiceResponse,
  type PlannedPins,
  VolumePinsService,
} from "../../api/generated/tswarm/v1/volume_pins.js";
import { keepsPath, replicaOf } from "../../model/volumes/replica-volumes.js";
import { serverMounts } from "../../model/volumes/server-mounts.js";
import { unpinnedBinds } from "../../model/volumes/unpinned-data.js";
import { PIN_LABEL } from "../../model/volumes/volume-directories.js";
import { AT_MOST_ONE_LABEL, VOLUME_SCOPE_LABEL } from "../../model/volumes/volume-use.js";
import { dependsOnNetworks } from "../../model/without-effect.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import { type Connection, RpcError, unlessStatus } from "../connection.js";
import { listNetworks } from "../objects.js";
import { Status } from "../rpc-status.js";
import { dockerWarnings } from "../warnings/docker-warnings.js";
import { newGuardedSetting } from "../warnings/guarded-settings.js";

/** A service that is about to be created or changed. */
export interface ServiceChange {
  /** The service as it is; undefined for a new one. */
  readonly current: { readonly id: string; readonly spec: ServiceSpec | undefined } | undefined;
  readonly spec: ServiceSpec;
  readonly isRollback?: boolean;
  /** The services that are stopped before this one starts. */
  readonly stopped?: { readonly serviceIds: readonly string[] };
}

export interface CheckOptions {
  /** The time limit of the leader's check, which may wait some seconds for a silent node. */
  readonly timeoutMs?: number;
  readonly pins?: PlannedPins | undefined;
  /** Returns the paths that an image declares with VOLUME. */
  declaredVolumes(image: string): Promise<readonly string[]>;
}

const LABELS = [VOLUME_SCOPE_LABEL, AT_MOST_ONE_LABEL, PIN_LABEL];

/**
 * Returns the warnings about a change, which include the guesses. The leader is asked only about volumes, about changed bind mounts, and about new settings that Docker would ignore.
 * @throws RpcError when the change would be refused
 */
export async function checkChange(
  connection: Connection,
  change: ServiceChange,
  options: CheckOptions,
): Promise<CheckServiceResponse> {
  const [ofLeader, ofImage, ofDocker] = await Promise.all([
    askLeader(connection, change, options),
    imageWarnings(change, options),
    dockerWarnings(connection, change.spec, change.current?.spec),
  ]);
  return { ...ofLeader, warnings: [...ofLeader.warnings, ...(ofLeader.guesses?.all ?? []), ...ofImage, ...ofDocker] };
}

/** Returns the cluster's networks if warnings about the specification depend on them, and none otherwise. @throws RpcError */
export async function networksToCheck(connection: Connection, spec: ServiceSpec): Promise<readonly Network[]> {
  return dependsOnNetworks(spec) ? listNetworks(connection) : [];
}

async function askLeader(
  connection: Connection,
  { current, spec, isRollback, stopped }: ServiceChange,
  { timeoutMs, pins }: CheckOptions,
): Promise<CheckServiceResponse> {
  const guarded = newGuardedSetting(spec, current?.spec);
  const concernsData = concernsVolumes(spec) || concernsVolumes(current?.spec) || dropsBind(current?.spec, spec);
  if (guarded === undefined && !concernsData) return { warnings: [] };
  const call = connection.call(
    VolumePinsService.checkService,
    { serviceId: current?.id ?? "", spec, stopped, pins },
    timeoutMs,
  );
  try {
    const answer = await unlessStatus(Status.UNIMPLEMENTED, call);
    if (answer || guarded === undefined) return answer ?? { warnings: [] };
    throw new RpcError(
      `${guarded} is not possible through one of Docker's managers; connect to a manager that runs tswarm`,
      Status.FAILED_PRECONDITION,
    );
  } catch (error) {
    // The leader checks the specification as that of an update; whether it may be rolled back to is decided with the rollback.
    if (isRollback && error instanceof RpcError) return { warnings: [error.message] };
    throw error;
  }
}

function concernsVolumes(spec: ServiceSpec | undefined): boolean {
  const labels = spec?.annotations?.labels ?? {};
  return (
    LABELS.some((label) => Object.hasOwn(labels, label)) ||
    serverMounts(spec?.task, spec?.annotations).length > 0 ||
    readWorkload(spec?.task).settings.mounts.some(({ type }) => type === MountType.VOLUME)
  );
}

function dropsBind(before: ServiceSpec | undefined, after: ServiceSpec): boolean {
  const { mounts } = readWorkload(after.task).settings;
  return unpinnedBinds(before).some(({ source }) => !mounts.some((mount) => mount.source === source));
}

/** Warns of the image's volumes that no mount covers, when the image is new or a mount is taken away. */
async function imageWarnings({ current, spec }: ServiceChange, options: CheckOptions): Promise<readonly string[]> {
  const image = containerOf(spec.task)?.image;
  if (!image) return [];
  const targets = targetsOf(spec);
  const isSameImage = image === containerOf(current?.spec?.task)?.image;
  const dropped = targetsOf(current?.spec).filter((target) => !targets.includes(target));
  if (isSameImage && dropped.length === 0) return [];
  // An engine gives each of these paths a volume of its own, unless a mount has exactly that path.
  const uncovered = (await options.declaredVolumes(image))
    .map(plainPath)
    .filter((path) => !targets.includes(path) && (!isSameImage || dropped.includes(path)))
    .filter((path) => !keepsPath(replicaOf(spec), path));
  return uncovered.map((path) => {
    const above = targets.find((target) => path.startsWith(`${target}/`));
    const why = above === undefined ? "no mount covers" : `the mount at ${above} does not cover`;
    return `image ${image.replace(/@.*$/, "")} declares VOLUME ${path}, which ${why}; data written there is deleted with the task; to keep the data, mount a named volume at ${path}`;
  });
}

function targetsOf(spec: ServiceSpec | undefined): readonly string[] {
  return readWorkload(spec?.task).settings.mounts.map(({ target }) => plainPath(target));
}

function plainPath(path: string): string {
  return posix.resolve("/", path);
}
