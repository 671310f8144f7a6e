/** Keeps the replicas that are added to a service on the node that has the service's files. */
import type { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_PublishMode as PublishMode } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { counted } from "../../../../model/text/format.js";
import { serverVolumes } from "../../../../model/volumes/database-servers.js";
import { IMAGE_VOLUME_LABEL } from "../../../../model/volumes/image-volumes.js";
import { ownVolumesOf } from "../../../../model/volumes/replica-volumes.js";
import { AT_MOST_ONE_LABEL, replicates, serverMounts } from "../../../../model/volumes/server-mounts.js";
import { directoryOf } from "../../../../model/volumes/volume-directories.js";
import { isPerNode } from "../../../../model/volumes/volume-scope.js";
import {
  PER_NODE,
  slotUser,
  tasksAtOnce,
  VOLUME_SCOPE_LABEL,
  type VolumeUser,
  volumeBinding,
  volumeUses,
} from "../../../../model/volumes/volume-use.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { mayBeginDefault } from "../../../derived-defaults.js";
import type { RecordWriter } from "../../../resource-records.js";
import { writtenBy } from "./directory-ties.js";
import type { Survey, Surveyor } from "./node-survey.js";
import { replicaUser } from "./own-volumes.js";
import { including, PINS } from "./records.js";
import { isTiedTo } from "./volume-users.js";

type Change = Pick<ServiceWrite, "spec" | "stored">;

/** Asks the nodes which of the service's volumes have files. @throws StatusError */
export async function admitScaleUp(
  write: ServiceWrite,
  surveyor: Pick<Surveyor, "survey">,
): Promise<Partial<ServiceWrite>> {
  const { store } = write.context;
  const names = store.view((read) => sharedVolumes(write, read));
  const survey = await surveyor.survey(names, false, "look", true);
  return store.view((read) => {
    if (write.path !== "rollback" && write.path !== "rollback-to") checkScaleUp(write, survey, read);
    return { followedVolumes: followedVolumes(write, survey, read) };
  });
}

/** Refuses replicas that could not all run beside the service's files. @throws StatusError */
export function checkScaleUp(change: Change, survey: Survey, read: StoreReader): void {
  refuseEmptyServers(change, read);
  const { spec, stored } = change;
  const obstacle = obstacleOf(spec);
  if (!stored || obstacle === undefined || obstacleOf(stored.spec) !== undefined) return;
  const [place] = [
    ...filledVolumes(change, survey, read).map((name) => ({
      what: directoryOf(name) ?? `volume ${name}`,
      nodeId: PINS.get(read, name)!.nodeId,
    })),
    ...writtenBy(read, { ...stored, spec })
      .filter(({ state }) => state === "tied" || (state === "untied" && mayBeginDefault(read)))
      .map(({ path, nodeId }) => ({ what: path, nodeId })),
  ];
  if (!place) return;
  throw failedPrecondition(
    `service ${serviceName(stored)} cannot have ${tasksAtOnce(spec)} replicas, because ${obstacle}; ` +
      `${place.what} has files on node ${nodeNameOf(read, place.nodeId)}, and replicas on other nodes would not see them; ` +
      `to give each node its own copy, add the label ${VOLUME_SCOPE_LABEL}=${PER_NODE}`,
  );
}

/** A database whose replicas each get a volume unasked would answer under one name with different data. @throws StatusError */
function refuseEmptyServers({ spec, stored }: Change, read: StoreReader): void {
  const replicas = tasksAtOnce(spec) ?? 0;
  if (
    !stored ||
    replicas <= 1 ||
    (tasksAtOnce(stored.spec) ?? 0) > 1 ||
    replicates(spec) ||
    isPerNode(spec.annotations?.labels)
  )
    return;
  const [first, second] = [1, 2].map((slot) => replicaUser(read, { id: stored.id, spec }, slot)) as [
    VolumeUser,
    VolumeUser,
  ];
  const served = serverVolumes(first).find(({ name, target, database }) => {
    const isDerived = Object.hasOwn(ownVolumesOf(first), target) || Object.hasOwn(ownVolumesOf(second), target);
    return (
      database && isDerived && PINS.get(read, name)?.hasData && !PINS.get(read, ownVolumesOf(second)[target] ?? "")
    );
  });
  if (!served) return;
  throw failedPrecondition(
    `service ${serviceName(stored)} cannot have ${replicas} replicas, because the added ones would start with empty databases; ` +
      `only the first replica has the data in ${served.target}; ` +
      `if the replicas copy their data between each other, add the label ${AT_MOST_ONE_LABEL}=false`,
  );
}

/** Lists the volumes that all replicas stay with. @param survey must say which copies hold files */
export function followedVolumes(change: Change, survey: Survey, read: StoreReader): readonly string[] {
  return obstacleOf(change.spec) === undefined ? filledVolumes(change, survey, read) : [];
}

/** Records in the pins that the service's replicas follow them, as those of a service that was created for an existing volume do. */
export function followVolumes(tx: RecordWriter, service: Service, names: readonly string[]): void {
  for (const pin of names.flatMap((name) => PINS.get(tx, name) ?? [])) {
    const spreadServices = pin.spreadServices.filter((name) => name !== serviceName(service));
    PINS.put(tx, { ...pin, spreadServices, serviceIds: including(pin.serviceIds, service.id) });
  }
}

/** Lists the volumes that the stored service stays with, and that several replicas are about to name. */
function sharedVolumes({ spec, stored }: Change, read: StoreReader): readonly string[] {
  if (!stored || (tasksAtOnce(spec) ?? 0) <= 1) return [];
  // Replicas that all follow already need no answer, unless they would no longer fit on one node.
  if ((tasksAtOnce(stored.spec) ?? 0) > 1 && obstacleOf(spec) === undefined) return [];
  const before = volumeUses(slotUser(stored.id, stored.spec, 1)).filter((use) => isTiedTo(use, stored, read));
  // Servers share a name only if they replicate their data themselves.
  const served = serverMounts(spec.task, spec.annotations).map(({ mount }) => mount.target);
  const names = volumeUses(slotUser(stored.id, spec, 1))
    .filter((use) => volumeBinding(use, spec) === "shared" && before.some(({ name }) => name === use.name))
    .filter(({ target, labels }) => !served.includes(target) && labels[IMAGE_VOLUME_LABEL] === undefined)
    .flatMap(({ name }) => (PINS.get(read, name)?.nodeId ? name : []));
  return names.length > 0 && mayBeginDefault(read) ? names : [];
}

function filledVolumes(change: Change, survey: Survey, read: StoreReader): readonly string[] {
  return sharedVolumes(change, read).filter((name) => {
    const { nodeId, hasData } = PINS.get(read, name)!;
    const { found } = survey(name);
    // A stopped service whose replicas had a copy on each node returns to those.
    const wasSpread =
      tasksAtOnce(change.stored?.spec) === 0 && [...found].some(([id, copy]) => id !== nodeId && copy.hasFiles);
    return !wasSpread && (found.get(nodeId)?.hasFiles ?? hasData);
  });
}

/** Says why one node cannot run all replicas of a service. */
function obstacleOf(spec: ServiceSpec | undefined): string | undefined {
  const replicas = tasksAtOnce(spec) ?? 0;
  const limit = spec?.task?.placement?.maxReplicas ?? 0;
  if (limit > 0 && replicas > limit) return `its placement allows only ${counted(limit, "replica")} on a node`;
  const port = spec?.endpoint?.ports.find((one) => one.publishMode === PublishMode.HOST && one.publishedPort > 0);
  return port && replicas > 1 ? `only one replica on a node can publish port ${port.publishedPort}` : undefined;
}
