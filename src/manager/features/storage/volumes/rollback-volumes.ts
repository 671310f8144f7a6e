/** Keeps the volumes that rollbacks need, and refuses a rollback that would start on an empty one unasked. */
import { Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { Release } from "../../../../api/generated/tswarm/v1/releases.js";
import type { VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { EMPTY_VOLUMES_FLAG } from "../../../../model/stacks/releases.js";
import { firstFew } from "../../../../model/text/format.js";
import { PER_NODE, tasksAtOnce, VOLUME_SCOPE_LABEL, volumeBinding } from "../../../../model/volumes/volume-use.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { NewEvent } from "../../../../store/cause.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import type { RecordWriter } from "../../../resource-records.js";
import { releasedSpecs, withReleaseNames } from "../../monitoring/history/release-needs.js";
import { allKeptReleases, RELEASES } from "../../monitoring/history/release-records.js";
import { restorable } from "../backups/restorable.js";
import type { Surveyor } from "./node-survey.js";
import { forgetCopy } from "./pin-changes.js";
import { including, PINS } from "./records.js";
import { usesOf, volumeNamesOf } from "./volume-users.js";

type RollbackSpecs = Pick<ServiceWrite, "spec" | "stored">;

interface ReturningVolume {
  readonly name: string;
  readonly service: string | undefined;
  readonly isPinned: boolean;
}

const NO_SERVICE = Service.fromPartial({});
/** The limit on volumes that a refusal names, which keeps it on one line. */
const MAX_NAMED = 5;

function volumesOf(read: StoreReader, release: Release): readonly string[] {
  return releasedSpecs(read, release).flatMap((one) => volumeNamesOf({ ...NO_SERVICE, ...one }, read));
}

/** Lists the volumes of the kept releases, and of the revisions to which unfinished updates may return. */
export function keptVolumes(read: StoreReader): ReadonlySet<string> {
  const ofUpdates = read
    .all("service")
    .filter(
      ({ updateStatus: status }) => status?.state === UpdateState.UPDATING || status?.state === UpdateState.PAUSED,
    )
    .flatMap(({ id, previousSpec }) => volumeNamesOf({ ...NO_SERVICE, id, spec: previousSpec }, read));
  return new Set([...ofUpdates, ...allKeptReleases(read).flatMap((release) => volumesOf(read, release))]);
}

/** Marks the releases that need a volume whose data is gone. @returns the event that names them */
export function recordLoss(tx: RecordWriter, before?: VolumePin, pin?: VolumePin): NewEvent | undefined {
  if (!before?.hasData || pin?.hasData || pin?.copies.length) return undefined;
  const { name, nodeId } = before;
  const ended = allKeptReleases(tx).filter((release) => volumesOf(tx, release).includes(name));
  if (ended.length === 0) return undefined;
  for (const release of ended) RELEASES.put(tx, { ...release, lostVolumes: including(release.lostVolumes, name) });
  const message = `the data of volume ${name} is gone`;
  return withReleaseNames({ type: "volume", id: name, action: "update", attributes: { name }, message, nodeId }, ended);
}

/** Names a removed volume that an automatic rollback needs. If a pin is left, its node refuses the task instead. */
export function removedVolume(read: StoreReader, stored: Service): string | undefined {
  const volumes = returningVolumes(read, { spec: stored.previousSpec!, stored });
  return volumes.find(({ name, isPinned }) => isPinned && !PINS.get(read, name))?.name;
}

/** The step of admission. Nodes are asked only when a rollback brings a volume back. @throws StatusError */
export async function admitRollback(write: ServiceWrite, surveyor: Pick<Surveyor, "survey">): Promise<undefined> {
  const { store, cause } = write.context;
  if (write.emptyVolumes === "allowed") {
    // Forget copies that were removed by hand, or their nodes would refuse to start the tasks empty.
    const lost = await lostVolumes(store, [write], surveyor);
    const held = store.view((read) => lost.flatMap(({ name }) => PINS.get(read, name) ?? []));
    await store.batch(held, (tx, { name, nodeId }) => forgetCopy(tx, name, nodeId), cause);
  } else if (write.emptyVolumes === "refused" || write.restoredSpecVersion) await refuseEmpty(store, [write], surveyor);
}

/** @throws StatusError (FAILED_PRECONDITION) */
export async function refuseEmpty(
  store: Store,
  returns: readonly RollbackSpecs[],
  surveyor: Pick<Surveyor, "survey">,
): Promise<void> {
  const lost = await lostVolumes(store, returns, surveyor);
  if (lost.length === 0) return;
  const named = lost.map(({ name, service }) => `volume ${name} of service ${service}`);
  const backup = store.view((read) => restorable(read, lost[0]!.name));
  throw failedPrecondition(
    `the rollback would start on an empty volume, because no node has ${firstFew(named, MAX_NAMED)}; ` +
      `restore the data${backup ? ` with "${backup.command}"` : ""}, and then roll back again; to start on an empty volume instead, repeat the rollback with the tsctl flag ${EMPTY_VOLUMES_FLAG}`,
  );
}

async function lostVolumes(
  store: Store,
  returns: readonly RollbackSpecs[],
  surveyor: Pick<Surveyor, "survey">,
): Promise<readonly ReturningVolume[]> {
  const volumes = store.view((read) => returns.flatMap((one) => returningVolumes(read, one)));
  const survey = await surveyor.survey([...new Set(volumes.map(({ name }) => name))]);
  return volumes.filter(({ name, isPinned }) => {
    const { found, silent } = survey(name);
    const pin = store.view((read) => PINS.get(read, name));
    // By unpinning the volume, the operator has asked for an empty one.
    if (found.size > 0 || pin?.isReleased) return false;
    // Tasks wait for a holder that does not answer. The copies of other volumes may be on any node.
    const holders = pin ? [pin, ...pin.copies] : [];
    return isPinned ? !holders.some(({ nodeId }) => silent.has(nodeId)) : silent.size === 0;
  });
}

function returningVolumes(read: StoreReader, { spec, stored }: RollbackSpecs): readonly ReturningVolume[] {
  if (tasksAtOnce(spec) === 0 || spec.annotations?.labels[VOLUME_SCOPE_LABEL] === PER_NODE) return [];
  const mounted = new Set(stored && tasksAtOnce(stored.spec) !== 0 ? volumeNamesOf(stored, read) : []);
  return usesOf({ ...NO_SERVICE, id: stored?.id ?? "removed service", spec }, read)
    .filter(({ name, kind }) => kind === "local" && !mounted.has(name))
    .map((use) => ({
      name: use.name,
      service: spec.annotations?.name,
      isPinned: volumeBinding(use, spec) === "pinned",
    }));
}
