/** Starts the restore of a volume, as `tsctl backup restore --detach` does. */
import { BackupsService } from "../../api/generated/tswarm/v1/backups.js";
import type { Snapshot } from "../../api/generated/tswarm/v1/restic.js";
import {
  type BackupChoice_Candidate as Candidate,
  RestoresService,
  StartRestoreRequest,
  type VolumeRestore,
} from "../../api/generated/tswarm/v1/restores.js";
import { timestampMs, utcText } from "../../api/time.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { shortSnapshotId } from "../../operations/backups/wording.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { nameList } from "../../operations/name-list.js";
import { listServices, serviceName } from "../../operations/objects.js";
import type { Action, PlanChoice } from "../protocol.js";
import { type ActionContext, basisOf, type PreparedAction } from "./prepared-action.js";

/** The leader reads the repository for each call. A request makes two, and the page waits a minute for it. */
const TIMEOUT_MS = 28_000;
const MAX_LISTED_BACKUPS = 100;

export async function prepareRestore(
  { connection }: ActionContext,
  action: Extract<Action, { readonly kind: "restore" }>,
): Promise<PreparedAction> {
  const { volume, target = "", backup: snapshotId = "" } = action;
  const request = StartRestoreRequest.fromPartial({ volume, target, snapshotId, loadsDump: true, canChoose: true });
  const planning = connection.call(RestoresService.planRestore, request, TIMEOUT_MS);
  const { restore, risks, warnings, choice } = await planning;
  const id = restore?.snapshot?.id ?? "";
  const flags = [...(target ? ["--target", target] : []), ...(id ? ["--backup", id] : [])];
  return {
    basis: basisOf(action, id, restore?.target, restore?.nodeId, restore?.serviceIds, risks, warnings),
    confirmation: volume,
    async plan() {
      const { snapshots } = await connection.call(BackupsService.listSnapshots, { volume, target }, TIMEOUT_MS);
      return {
        title: `Start the restore of ${volume}`,
        changes: [],
        choice: backupChoice(snapshots, choice?.candidates ?? [], id),
        effects: restore ? await effectsOf(connection, restore) : [],
        warnings: choice ? [choice.reason] : [...risks, ...warnings],
        command: tsctl("backup restore", volume, ...flags),
      };
    },
    async apply() {
      if (!restore) throw new ClientError("nothing was changed; choose a backup");
      const agreed = { ...request, snapshotId: id, nodeId: restore.nodeId, isConfirmed: true };
      const started = await connection.call(RestoresService.startRestore, agreed, TIMEOUT_MS);
      return started.risks.filter((risk) => !risks.includes(risk));
    },
  };
}

/** @param snapshots the oldest first @param candidates those about which the leader has something to say */
function backupChoice(snapshots: readonly Snapshot[], candidates: readonly Candidate[], chosen: string): PlanChoice {
  const notes = new Map(candidates.map(({ snapshot, note }) => [snapshot?.id, note]));
  const options = snapshots
    .toReversed()
    .filter(({ id }, at) => at < MAX_LISTED_BACKUPS || id === chosen || notes.has(id))
    .map((one) => ({
      value: one.id,
      text: [utcText(timestampMs(one.time)), shortSnapshotId(one), notes.get(one.id)].filter(Boolean).join(" · "),
    }));
  return { label: "Backup", options, chosen };
}

async function effectsOf(connection: Connection, restore: VolumeRestore): Promise<readonly string[]> {
  const { volume, snapshot, nodeName, serviceIds, loader } = restore;
  const services = serviceIds.length > 0 ? await listServices(connection, { idPrefixes: serviceIds }) : [];
  const names = nameList(services.map(serviceName).sort());
  return [
    `volume ${volume} on ${nodeName} goes back to ${utcText(timestampMs(snapshot?.time))}; the data written since then is not in the restored volume`,
    ...(loader
      ? [`first, a temporary second instance of ${loader.serviceName} loads the database dump from the backup`]
      : []),
    ...(services.length > 0 ? [`the tasks of ${names} stop, and start again on the restored data`] : []),
  ];
}
