/** Finds what users should know about volumes, and about Docker's nodes, before a service is created or changed. */

import { posix } from "node:path";
import type { Network } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type as MountType, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  type CheckServiceResponse,
  type PlannedPins,
  VolumePinsService,
} from "../../api/generated/tswarm/v1/volume_pins.js";
import { type Feature, isTswarmAgent, lacksFeature } from "../../model/labels/node-labels.js";
import { allowLabelOf, hasNameOrGateway, NAMES_SETTING } from "../../model/network/allow-list-labels.js";
import { askedEgress } from "../../model/network/ipv6-egress.js";
import { serverMounts } from "../../model/volumes/server-mounts.js";
import { PIN_LABEL } from "../../model/volumes/volume-directories.js";
import { AT_MOST_ONE_LABEL, VOLUME_SCOPE_LABEL } from "../../model/volumes/volume-use.js";
import { dependsOnNetworks } from "../../model/without-effect.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import { type Connection, RpcError } from "../connection.js";
import { listNetworks, listNodes } from "../objects.js";
import { dockerWarnings } from "../warnings/docker-warnings.js";
import { unknownToOlderLeader } from "../warnings/older-leader.js";
import { olderNodeWarnings } from "../warnings/older-nodes.js";
import { bindWarnings } from "./left-data-warnings.js";
import { outdatedError, unlessOutdated } from "./pins.js";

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
 * Returns the warnings about a change. The leader is asked only about services with volumes, or with new settings that it may not know.
 * @throws RpcError when the change would be refused, or needs what the leader does not have
 */
export async function checkChange(
  connection: Connection,
  change: ServiceChange,
  options: CheckOptions,
): Promise<CheckServiceResponse> {
  const [ofLeader, ofImage, ofBinds, ofDocker, ofOlder] = await Promise.all([
    askLeader(connection, change, options),
    imageWarnings(change, options),
    bindWarnings(connection, change.spec, change.current?.spec),
    dockerWarnings(connection, change.spec, change.current?.spec),
    olderNodeWarnings(connection, change.spec, change.current?.spec),
  ]);
  return { ...ofLeader, warnings: [...ofLeader.warnings, ...ofImage, ...ofBinds, ...ofDocker, ...ofOlder] };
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
  const unknown = unknownToOlderLeader(spec, current?.spec);
  if (unknown === undefined && !concernsVolumes(spec) && !concernsVolumes(current?.spec)) return { warnings: [] };
  // A leader of 0.6.0 would answer that a name is a mistake, and not that an upgrade helps.
  const isNewName = hasNameOrGateway(spec.annotations) && !hasNameOrGateway(current?.spec?.annotations);
  if (isNewName && (await leaderLacks(connection, "allow-list-names"))) return refuseUnknown(NAMES_SETTING, isRollback);
  const call = connection.call(
    VolumePinsService.checkService,
    { serviceId: current?.id ?? "", spec, stopped, pins },
    timeoutMs,
  );
  const answer = await unlessOutdated(call).catch((error: unknown) => {
    // The leader checks the specification as that of an update; whether it may be rolled back to is decided with the rollback.
    if (isRollback && error instanceof RpcError) return { warnings: [error.message] };
    throw error;
  });
  // COMPAT(0.5.0): leaders of 0.3.0 and later answer, although they may not know these labels.
  const isNewEgress = askedEgress(spec.task) && !askedEgress(current?.spec?.task);
  const isNewList = allowLabelOf(spec.annotations) && !allowLabelOf(current?.spec?.annotations);
  const needed = isNewList ? "allow-list-labels" : isNewEgress && "ipv6-egress";
  if (answer && !(needed && (await managerLacks(connection, needed)))) return answer;
  return unknown === undefined ? { warnings: [] } : refuseUnknown(unknown, isRollback);
}

/** Only warns of a rollback, which is decided later. @throws RpcError */
function refuseUnknown(setting: string, isRollback: boolean | undefined): CheckServiceResponse {
  if (isRollback) return { warnings: [outdatedError(setting).message] };
  throw outdatedError(setting);
}

async function leaderLacks(connection: Connection, feature: Feature): Promise<boolean> {
  const managers = await listNodes(connection, { roles: [NodeRole.MANAGER] });
  const description = managers.find(({ managerStatus }) => managerStatus?.leader)?.description;
  return isTswarmAgent(description) && lacksFeature(description, feature);
}

async function managerLacks(connection: Connection, feature: Feature): Promise<boolean> {
  const managers = (await listNodes(connection)).filter(({ role }) => role === NodeRole.MANAGER);
  return managers.some(({ description }) => lacksFeature(description, feature));
}

function concernsVolumes(spec: ServiceSpec | undefined): boolean {
  const labels = spec?.annotations?.labels ?? {};
  return (
    LABELS.some((label) => Object.hasOwn(labels, label)) ||
    serverMounts(spec?.task, spec?.annotations).length > 0 ||
    readWorkload(spec?.task).settings.mounts.some(({ type }) => type === MountType.VOLUME)
  );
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
    .filter((path) => !targets.includes(path) && (!isSameImage || dropped.includes(path)));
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
