/** Serves the calls that start, follow and cancel the restore of a volume, and drives restores on the leader. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type BackupChoice,
  type CancelRestoreRequest,
  type GetRestoreRequest,
  type GetRestoreResponse,
  VolumeRestore_Phase as Phase,
  RestoresService,
  type StartRestoreRequest,
  type StartRestoreResponse,
  type VolumeRestore,
} from "../../../../api/generated/tswarm/v1/restores.js";
import { timestampMs } from "../../../../api/time.js";
import { isDump } from "../../../../model/backups/health.js";
import { failedPrecondition, invalidArgument, notFound, StatusError } from "../../../../rpc/status-error.js";
import type { Cause } from "../../../../store/cause.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import { unaryService } from "../../../calls/unary-service.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import { Surveyor } from "../volumes/node-survey.js";
import { nodeError, OperationDriver } from "../volumes/operation-driver.js";
import { isReachable } from "../volumes/pin-changes.js";
import { PINS } from "../volumes/records.js";
import { checkVolumeName } from "../volumes/volume-pins-service.js";
import { loaderOf } from "./dump-loader.js";
import type { LeaderBackupsOptions } from "./leader-backups.js";
import { makerAt } from "./maker-identity.js";
import { listSnapshots } from "./node-steps.js";
import { RESTORES, recordOf } from "./records.js";
import { targetFor } from "./repositories.js";
import { activePeers, MAX_NAMED_PEERS, membersRefusal, nearestBackup } from "./restore-budget-members.js";
import { choiceText, chooseBackup, isUpTo } from "./restore-choice.js";
import { planRestore, type RestoreOrder, type RestorePlan } from "./restore-plan.js";
import { askRestoreStep, RestoreRun } from "./restore-run.js";
import { lostMigrations } from "./restore-schema-migrations.js";
import { beginRestore, writeRestore } from "./restore-writes.js";
import type { VolumeCatalog } from "./volume-catalog.js";

/** How often a node is asked whether a restore can begin. Each call waits a second for its engine. */
const BEGIN_ATTEMPTS = 15;
/** A node that has not switched the copies by then is stuck, and the operator may give it up. */
const SWITCH_MS = 60_000;

export class LeaderRestores extends OperationDriver<VolumeRestore, RestoreRun> {
  readonly #options: LeaderBackupsOptions;

  constructor(options: LeaderBackupsOptions) {
    super(options, RESTORES, "volume restore", (id) => new RestoreRun(id, options));
    this.#options = options;
  }

  service(catalog: VolumeCatalog): UntypedServiceImplementation {
    return unaryService(RestoresService, this.#options, {
      startRestore: (request, cause) => this.startRestore(request, cause),
      planRestore: (request) => this.planRestore(request),
      getRestore: (request) => this.getRestore(request),
      cancelRestore: (request, cause) => this.cancelRestore(request, cause),
      listVolumes: (request) => catalog.listVolumes(request),
    });
  }

  async startRestore(request: StartRestoreRequest, cause?: Cause): Promise<StartRestoreResponse> {
    const { store, random } = this.#options;
    const order = await this.#orderOf(request);
    if ("candidates" in order) return askForChoice(order, request);
    const running = store.view((read) => restoreOf(read, order.volume));
    const isSame = running?.snapshot?.id === order.snapshot.id && ["", running.nodeId].includes(order.nodeId);
    if (isSame && !running.loader === !order.loader) return { restore: running, risks: [], warnings: [] };
    const plan = await this.#planOf(order, request);
    if (plan.risks.length > 0 && !request.isConfirmed) return plan;
    const restore = { ...plan.restore, id: newObjectId(random) };
    await this.#beginOnNode(restore);
    await store.update((tx) => {
      const now = planRestore({ ...order, nodeId: restore.nodeId }, tx);
      if (now.restore.fromNodeId !== restore.fromNodeId || now.risks.join() !== plan.risks.join()) {
        throw failedPrecondition(
          `the restore was not started, because volume ${order.volume} or its node has just changed: try again`,
        );
      }
      beginRestore(tx, restore);
    }, cause);
    return { ...plan, restore };
  }

  async planRestore(request: StartRestoreRequest): Promise<StartRestoreResponse> {
    const order = await this.#orderOf(request);
    return "candidates" in order ? askForChoice(order, request) : this.#planOf(order, request);
  }

  getRestore({ id }: GetRestoreRequest): GetRestoreResponse {
    const restore = this.#options.store.view((read) => RESTORES.get(read, id));
    if (!restore) throw notFound(`restore ${id} not found`);
    const { progress, activity, awaited } = this.get(id) ?? {};
    const isSwitched = restore.phase === Phase.SWITCHED || restore.phase === Phase.DONE;
    return {
      restore,
      progress,
      activity,
      awaitedMigration: restore.phase === Phase.FILLING ? awaited?.service : undefined,
      lostMigrations: isSwitched ? this.#options.store.view((read) => lostMigrations(read, restore.volume)) : [],
    };
  }

  cancelRestore({ volume }: CancelRestoreRequest, cause?: Cause): Promise<VolumeRestore> {
    const { store, random } = this.#options;
    return store.update((tx) => {
      const restore = restoreOf(tx, volume);
      if (!restore) throw failedPrecondition(`volume ${volume} is not being restored`);
      const isRenaming =
        restore.phase === Phase.SWITCHING && store.clock.now() < timestampMs(restore.since) + SWITCH_MS;
      if (isRenaming && isReachable(tx, restore.nodeId)) {
        throw failedPrecondition(
          `it is too late to cancel; node ${restore.nodeName} is already switching to the restored volume ${volume}`,
        );
      }
      const moment = { random, nowMs: store.clock.now() };
      writeRestore(tx, restore, { phase: Phase.FAILED, error: "the restore was canceled" }, moment);
      return RESTORES.get(tx, restore.id)!;
    }, cause);
  }

  /** Chooses the backup from the repository itself, because after a disaster the store lacks the newest ones. */
  async #orderOf(request: StartRestoreRequest): Promise<RestoreOrder | BackupChoice> {
    const { store, caller } = this.#options;
    const { volume: source, newName, nodeId, replaces } = request;
    const volume = newName || source;
    for (const name of [source, volume]) checkVolumeName(name);
    if (newName === source) throw invalidArgument(`--as needs another name than ${source}`);
    const target = store.view((read) => {
      checkManagers(read, this.#options.nodeId, "restoring a volume");
      return targetFor(read, source, request.target);
    });
    // A repository in a folder is not on every node.
    const readerId = store.view((read) => (isReachable(read, nodeId) ? nodeId : undefined));
    const record = store.view((read) => recordOf(read, { volume: source, target: target.name }));
    const maker = store.view((read) => makerAt(read, target));
    const snapshots = await listSnapshots(this.#options, target, source, readerId);
    const found = request.loadsDump ? store.view((read) => loaderOf(read, source)) : undefined;
    const snapshot = chooseBackup(
      // The file of a dump must not take the place of a database.
      { ...request, newName: replaces ? "" : newName, loadsDump: found !== undefined },
      target.name,
      snapshots,
      record,
      this.#options.clock.now(),
      maker,
    );
    if ("candidates" in snapshot) return snapshot;
    const loader = isDump(snapshot) ? found : undefined;
    if (loader) store.view((read) => checkManagers(read, this.#options.nodeId, "loading a dump"));
    const survey = (await new Surveyor(store, caller).survey([volume]))(volume);
    return {
      source,
      volume,
      target: target.name,
      snapshot,
      loader,
      replaces,
      acceptsSize: request.acceptsSize,
      isAlone: request.isAlone,
      retiredNodeId: request.retiredNodeId,
      nodeId,
      survey,
      nowMs: store.clock.now(),
      features: this.#options.features,
    };
  }

  async #planOf(order: RestoreOrder, request: StartRestoreRequest): Promise<RestorePlan> {
    const plan = this.#options.store.view((read) => planRestore(order, read));
    if (plan.restore.needsStoppedMembers) await this.#checkMembers(plan.restore, request);
    return plan;
  }

  /** @throws StatusError while other members run */
  async #checkMembers(restore: VolumeRestore, request: StartRestoreRequest): Promise<void> {
    const { store } = this.#options;
    const peers = store.view((read) => activePeers(read, restore.volume));
    if (peers.length === 0) return;
    const target = store.view((read) => targetFor(read, restore.source, restore.target));
    // With --as, the other budget members' own backups would not match the restored data.
    const named = restore.source === restore.volume ? peers.slice(0, MAX_NAMED_PEERS) : [];
    const found = named.map(async ({ volume }) => {
      const snapshots = (await listSnapshots(this.#options, target, volume)).filter((one) => isUpTo(one, request));
      return [volume, nearestBackup(restore.snapshot!, snapshots)] as const;
    });
    const backups = new Map(await Promise.all(found));
    throw failedPrecondition(store.view((read) => membersRefusal(read, restore, backups)));
  }

  async #beginOnNode(restore: VolumeRestore): Promise<void> {
    try {
      for (let attempt = 0; attempt < BEGIN_ATTEMPTS; attempt++) {
        if ((await askRestoreStep(this.#options.caller, restore, { $case: "begin", value: {} })).isDone) return;
      }
    } catch (error) {
      throw error instanceof StatusError ? failedPrecondition(nodeError(restore.nodeName, error)) : error;
    }
    throw failedPrecondition(
      `the restore cannot begin, because node ${restore.nodeName} does not report its volumes; check that the Docker Engine is running on that node, then try again`,
    );
  }
}

/** @throws StatusError for a client that cannot show the candidates */
function askForChoice(choice: BackupChoice, { canChoose }: StartRestoreRequest): StartRestoreResponse {
  if (!canChoose) throw failedPrecondition(choiceText(choice));
  return { restore: undefined, risks: [], warnings: [], choice };
}

/** Returns the restore that has locked a volume. */
function restoreOf(read: StoreReader, volume: string): VolumeRestore | undefined {
  return RESTORES.get(read, PINS.get(read, volume)?.moveId ?? "");
}
