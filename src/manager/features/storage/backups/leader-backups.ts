/** Runs the schedules and the runs of backups during one term of the leader, and serves their calls. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type BackupOverview,
  type BackupRun,
  type BackupRunRequest,
  type BackupRunStatus,
  BackupsService,
  type ListSnapshotsRequest,
  type ListSnapshotsResponse,
  type PutTargetRequest,
  type PutTargetResponse,
  type RemoveTargetRequest,
  type StartBackupRequest,
  type VerifyBackupsRequest,
  type VerifyBackupsResponse,
} from "../../../../api/generated/tswarm/v1/backups.js";
import { notFound } from "../../../../rpc/status-error.js";
import type { Cause } from "../../../../store/cause.js";
import { steadyClock } from "../../../../store/forward-clocks.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Dependencies } from "../../../dependencies.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import { ControlLoop } from "../../../loop/control-loop.js";
import type { NodeNeeds } from "../../../scheduler/plugins.js";
import { Surveyor } from "../volumes/node-survey.js";
import { OperationDriver } from "../volumes/operation-driver.js";
import { planPin } from "../volumes/pin-plan.js";
import { PINS } from "../volumes/records.js";
import { checkVolumeName } from "../volumes/volume-pins-service.js";
import { BackupRunner } from "./backup-runner.js";
import { BackupScheduler } from "./backup-scheduler.js";
import { ChangeBackups } from "./change-backups.js";
import { makerAt, ownMakerId } from "./maker-identity.js";
import { measureVolumes } from "./nightly-sizes.js";
import { listSnapshots, type StepDependencies } from "./node-steps.js";
import { backupOverview, shownRun } from "./overview.js";
import { nightlyTarget } from "./policies.js";
import { checkWritable } from "./read-only-targets.js";
import { isRunning, RUNS } from "./records.js";
import { targetFor, targetForBackup } from "./repositories.js";
import { failedRun } from "./run-plan.js";
import { startRequestedRun } from "./run-start.js";
import { writeRun } from "./run-writes.js";
import type { Clocks } from "./schedule-plan.js";
import { wantedSubjects } from "./scheduled-subjects.js";
import { putTarget, removeTarget } from "./targets.js";
import { verifyBackups } from "./verification.js";
import type { VolumeCatalog } from "./volume-catalog.js";

export interface LeaderBackupsOptions extends StepDependencies, Dependencies<"causeOf"> {
  readonly catalog?: VolumeCatalog;
  readonly features: NodeNeeds;
}

export class LeaderBackups {
  readonly #options: LeaderBackupsOptions & Dependencies<"clock">;
  readonly #loop: ControlLoop;
  readonly #runs: OperationDriver<BackupRun, BackupRunner>;

  constructor(options: LeaderBackupsOptions & Dependencies<"clock">) {
    const { store, log } = options;
    const termMs = store.clock.now();
    this.#options = options;
    const steady = steadyClock(options.clock);
    const reconcilers = [new BackupScheduler(options, steady), new ChangeBackups(options, steady)];
    this.#loop = new ControlLoop(store, steady, reconcilers, log);
    this.#runs = new OperationDriver(options, RUNS, "backup", (id) => new BackupRunner(id, options, termMs));
  }

  start(): void {
    this.#runs.start();
    this.#loop.start();
  }

  /** The calls to nodes must have been ended before. */
  async stop(): Promise<void> {
    await Promise.all([this.#loop.stop(), this.#runs.stop()]);
  }

  /** Resolves when no schedule has anything to do until something changes or time passes. */
  idle(): Promise<void> {
    return this.#loop.idle();
  }

  /** Creates the handlers of tswarm.v1.Backups. */
  service(): UntypedServiceImplementation {
    return unaryService(BackupsService, this.#options, {
      putTarget: (request, cause) => this.putTarget(request, cause),
      removeTarget: (request, cause) => this.removeTarget(request, cause),
      getBackups: () => this.getBackups(),
      listSnapshots: (request) => this.listSnapshots(request),
      startBackup: (request, cause) => this.startBackup(request, cause),
      getBackupRun: (request) => this.getBackupRun(request),
      cancelBackupRun: (request, cause) => this.cancelBackupRun(request, cause),
      verifyBackups: (request, cause) => this.verifyBackups(request, cause),
    });
  }

  async putTarget(request: PutTargetRequest, cause?: Cause): Promise<PutTargetResponse> {
    const { store } = this.#options;
    const before = store.view(nightlyTarget)?.name;
    const warnings = await putTarget(this.#options, request, cause);
    const nightly = store.view((read) =>
      nightlyTarget(read)?.name === before ? [] : wantedSubjects(read).filter(({ isNightly }) => isNightly),
    );
    // A deployment that follows at once is warned of volumes that have backups there.
    const listed = await this.#options.catalog?.listVolumes({ target: request.target!.name });
    return {
      warnings: listed?.problem ? [...warnings, listed.problem] : warnings,
      nightlyVolumes: await measureVolumes(this.#options, nightly),
    };
  }

  async removeTarget(request: RemoveTargetRequest, cause?: Cause): Promise<object> {
    const { store } = this.#options;
    await store.update((tx) => removeTarget(tx, request, store.clock.now()), cause);
    return {};
  }

  getBackups(): BackupOverview {
    return this.#options.store.view((read) => ({ ...backupOverview(read, this.#now()), makerId: ownMakerId(read) }));
  }

  async listSnapshots({ volume, target: asked }: ListSnapshotsRequest): Promise<ListSnapshotsResponse> {
    if (volume !== "") checkVolumeName(volume);
    const target = this.#options.store.view((read) => targetFor(read, volume, asked));
    const maker = this.#options.store.view((read) => makerAt(read, target));
    return { target: target.name, maker, snapshots: await listSnapshots(this.#options, target, volume) };
  }

  async startBackup({ volume, target: asked, ...options }: StartBackupRequest, cause?: Cause): Promise<BackupRun> {
    const { store, caller, random, nodeId: selfId } = this.#options;
    if (volume !== "") checkVolumeName(volume);
    const before = store.view((read) => PINS.get(read, volume));
    // A volume that no service has used yet, or that has one copy left, gets its holder now.
    const isUnheld = volume !== "" && !before?.nodeId && !before?.moveId;
    const survey = isUnheld ? (await new Surveyor(store, caller).survey([volume]))(volume) : undefined;
    const id = newObjectId(random);
    return store.update((tx) => {
      const chosen = targetForBackup(tx, volume, asked);
      const target = chosen.name;
      checkWritable(tx, chosen, "no backup can be made there");
      checkManagers(tx, selfId, "a backup");
      if (survey && PINS.get(tx, volume) === before) {
        PINS.put(tx, planPin({ name: volume, pin: before, requesters: [], survey, isPatient: false }, tx));
      }
      return shownRun(
        startRequestedRun(tx, { id, groupId: id, attempt: 0, volume, target, selfId, now: this.#now(), ...options }),
      );
    }, cause);
  }

  verifyBackups(request: VerifyBackupsRequest, cause?: Cause): Promise<VerifyBackupsResponse> {
    return verifyBackups(this.#options, request, cause);
  }

  getBackupRun({ id }: BackupRunRequest): BackupRunStatus {
    const run = this.#options.store.view((read) => findRun(read, id));
    return { run: shownRun(run), progress: this.#runs.get(id)?.progress(run) };
  }

  /** A run that has ended stays as it is. */
  cancelBackupRun({ id }: BackupRunRequest, cause?: Cause): Promise<BackupRun> {
    const { store } = this.#options;
    return store.update((tx) => {
      const run = findRun(tx, id);
      if (isRunning(run)) writeRun(tx, { ...failedRun(run, "it was canceled", store.clock.now()), isCanceled: true });
      return shownRun(findRun(tx, id));
    }, cause);
  }

  #now(): Clocks {
    return { hostMs: this.#options.clock.now(), clusterMs: this.#options.store.clock.now() };
  }
}

function findRun(read: StoreReader, id: string): BackupRun {
  const run = RUNS.get(read, id);
  if (!run) throw notFound(`backup run ${id} not found`);
  return run;
}
