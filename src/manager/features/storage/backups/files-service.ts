/** Serves `tsctl backup files` and `fetch`: chooses a backup as a restore does, and relays what a node reads of it. */
import { status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type BackupPart,
  type ReadBackupRequest,
  ResticFilesService,
} from "../../../../api/generated/tswarm/v1/backup_files.js";
import { FETCH_STALL_MS, pathInVolume } from "../../../../model/backups/files.js";
import { serverStream } from "../../../../rpc/server-call.js";
import { failedPrecondition, invalidArgument, StatusError } from "../../../../rpc/status-error.js";
import { sendAll } from "../../../access/send-all.js";
import { nodeNameOf } from "../../../calls/names.js";
import type { LeaderContext } from "../../../feature.js";
import { nodeError } from "../volumes/operation-driver.js";
import { checkVolumeName } from "../volumes/volume-pins-service.js";
import { makerAt, makerWarnings } from "./maker-identity.js";
import { listSnapshots, readyVolumeNode } from "./node-steps.js";
import { recordOf } from "./records.js";
import { repositoryOf, targetFor } from "./repositories.js";
import { chooseBackup, isDamaged } from "./restore-choice.js";

/** Longer than the node's own limit, because the node's error says more. */
const NODE_STALL_MS = FETCH_STALL_MS + 60_000;

export function backupFilesService(context: LeaderContext): UntypedServiceImplementation {
  const limit = { clock: context.store.clock, stallMs: FETCH_STALL_MS };
  const stalled = `the download was stopped, because the output was not read for ${FETCH_STALL_MS / 60_000} minutes; fetch to a file instead`;
  return {
    read: serverStream<ReadBackupRequest, BackupPart>(
      (request, stream) => sendAll(readBackup(context, request), stream, { ...limit, stalled }),
      context.log,
    ),
  };
}

async function* readBackup(context: LeaderContext, request: ReadBackupRequest): AsyncGenerator<BackupPart> {
  const { store, caller, clock } = context;
  const { volume, lists } = request;
  // The empty name would open the repository of the cluster's state.
  checkVolumeName(volume);
  const path = pathInVolume(request.path);
  if (path === undefined) throw invalidArgument('the path must not contain ".."');
  const target = store.view((read) => targetFor(read, volume, request.target));
  const nodeId = store.view((read) => readyVolumeNode(read, volume)) ?? context.nodeId;
  const snapshots = await listSnapshots(context, target, volume, nodeId);
  const record = store.view((read) => recordOf(read, { volume, target: target.name }));
  const maker = store.view((read) => makerAt(read, target));
  // As with a restore into a new volume, a dump is as good as files.
  const snapshot = chooseBackup({ ...request, newName: volume }, target.name, snapshots, record, clock.now(), maker);
  if ("candidates" in snapshot) return yield { part: { $case: "choice", value: snapshot } };
  const warnings = store.view((read) => makerWarnings(read, target.name, snapshot));
  if (isDamaged(snapshot, record)) warnings.push(`the last check found backup ${snapshot.id} damaged`);
  yield { part: { $case: "source", value: { target: target.name, snapshot, warnings } } };
  const repository = store.view((read) => repositoryOf(read, target, volume));
  const order = { nodeId, volume, repository, snapshotId: snapshot.id, path, lists };
  try {
    yield* caller.stream(ResticFilesService.read, [order], NODE_STALL_MS);
  } catch (error) {
    if (!(error instanceof StatusError) || error.code === status.NOT_FOUND) throw error;
    const nodeName = store.view((read) => nodeNameOf(read, nodeId));
    throw failedPrecondition(nodeError(nodeName, error));
  }
}
