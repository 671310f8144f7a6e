/** The feature of backups: restic saves volumes and the cluster's state to targets, and restores volumes from there. */

import { isDeepStrictEqual } from "node:util";
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { BackupFilesService } from "../../../../api/generated/tswarm/v1/backup_files.js";
import type { BackupOverview } from "../../../../api/generated/tswarm/v1/backups.js";
import { BackupsService } from "../../../../api/generated/tswarm/v1/backups.js";
import { RestoresService } from "../../../../api/generated/tswarm/v1/restores.js";
import { BACKUP_LABEL, BACKUP_LABELS, usesBackupLabel, usesBackupLabels } from "../../../../model/backups/labels.js";
import { harmful } from "../../../../model/docker/docker-limits.js";
import { DATA_DEFAULTS_LEVEL } from "../../../../model/nodes/levels.js";
import { unary } from "../../../../rpc/server-call.js";
import type { Store } from "../../../../store/store.js";
import { CHOSEN, WITH_ROLLBACK } from "../../../control/hooks.js";
import type { Feature, LeaderPart } from "../../../feature.js";
import { PINS } from "../volumes/records.js";
import { damageEvent, runEvent, targetEvent } from "./backup-events.js";
import { addBackups } from "./backup-series.js";
import { backupFilesService } from "./files-service.js";
import { checkBackupLabels, labelsOf } from "./label-checks.js";
import { LeaderBackups } from "./leader-backups.js";
import { inheritBackups } from "./maker-identity.js";
import { backupOverview } from "./overview.js";
import { beginRehearsal, checkSchedules } from "./read-only-targets.js";
import { BACKUPS as RECORDS, RESTORES, RUNS, TARGETS } from "./records.js";
import { restoreEvents } from "./restore-events.js";
import { LeaderRestores } from "./restore-service.js";
import { checkNoTargetSecret, checkSecretRemoval } from "./target-secrets.js";
import { VolumeCatalog } from "./volume-catalog.js";

const LABELLED = harmful("node", "a label of backups", "Docker makes no backups");
const LOADS = harmful("manager", `the label ${BACKUP_LABEL.load}`, "Docker restores no backups");
const OFFLINE = harmful("manager", `the label ${BACKUP_LABEL.loadOffline}`, "Docker restores no backups");
const HAS_TARGET =
  "Docker's managers make no backups, and would let any service mount the secret with the target's recovery key";
const IS_SCHEDULED =
  "its backups are scheduled, and Docker's nodes make no backups; move the volume to another host, or remove the schedule";
const IS_NIGHTLY = "its nightly backups end, because Docker's nodes make no backups";

interface Leader extends LeaderPart {
  readonly backups: LeaderBackups;
  readonly restores: LeaderRestores;
  readonly catalog: VolumeCatalog;
  readonly files: UntypedServiceImplementation;
}

export const BACKUPS: Feature<Leader> = {
  labels: BACKUP_LABELS,
  use: {
    byService: ({ spec }) => [
      usesBackupLabels(spec) && LABELLED,
      usesBackupLabel(spec, BACKUP_LABEL.load) && LOADS,
      usesBackupLabel(spec, BACKUP_LABEL.loadOffline) && OFFLINE,
    ],
    isChanged: ({ spec, before, isRollback }) => !isRollback && !isDeepStrictEqual(labelsOf(spec), labelsOf(before)),
    byCluster: (read) =>
      TARGETS.all(read).map(({ name }) => `backup target ${name} exists: a Docker leader makes no backups`),
    *onReturn({ worker, backups, pinOf }) {
      for (const { name } of worker ? [] : (backups?.targets ?? [])) {
        yield {
          subject: `backup target ${name}`,
          text: `${HAS_TARGET}: run "tsctl backup-target rm ${name}" first`,
          isRefusal: true,
        };
      }
      for (const { volume, schedule, isNightly, isTooLarge } of worker ? (backups?.statuses ?? []) : []) {
        if (schedule !== "" && !isTooLarge && pinOf(volume)?.nodeId === worker?.id)
          yield { subject: `volume ${volume}`, text: isNightly ? IS_NIGHTLY : IS_SCHEDULED, isRefusal: !isNightly };
      }
    },
  },
  newSettings: [
    {
      level: DATA_DEFAULTS_LEVEL,
      what: `the label ${BACKUP_LABEL.stop}`,
      isUsedBy: (spec) => usesBackupLabel(spec, BACKUP_LABEL.stop),
    },
  ],
  admission: [
    { paths: [...CHOSEN, "advice"], check: checkBackupLabels },
    { paths: WITH_ROLLBACK, verify: ({ spec }, read) => checkNoTargetSecret(read, spec) },
    { paths: [...CHOSEN, "advice"], check: checkSchedules },
  ],
  secretUsers: checkSecretRemoval,
  afterRestore(tx, restore) {
    inheritBackups(tx, restore);
    if (restore.isRehearsal) beginRehearsal(tx, restore.timeMs);
  },
  leader(context) {
    const catalog = new VolumeCatalog(context);
    const backups = new LeaderBackups({ ...context, catalog });
    const restores = new LeaderRestores(context);
    const parts = [backups, restores, catalog];
    const start = (): void => {
      for (const part of parts) part.start();
    };
    const stop = async () => void (await Promise.all(parts.map((part) => part.stop())));
    return { backups, restores, catalog, files: backupFilesService(context), start, stop };
  },
  rpcs: [
    {
      definition: BackupsService,
      callers: "users",
      reads: ["getBackups", "getBackupRun", "listSnapshots"],
      purpose: "managing backups",
      onLeader: ({ backups }) => backups.service(),
      underDocker: ({ store, log }) => ({ getBackups: unary(() => overviewOf(store), log) }),
    },
    {
      definition: RestoresService,
      callers: "users",
      reads: ["listVolumes"],
      purpose: "restoring a volume",
      onLeader: ({ restores, catalog }) => restores.service(catalog),
    },
    {
      definition: BackupFilesService,
      callers: "users",
      purpose: "reading files from a backup",
      onLeader: ({ files }) => files,
    },
  ],
  events({ action, object, previous }, tx) {
    if (object.kind === TARGETS.kind) {
      const target = TARGETS.of(object);
      return action === "remove"
        ? targetEvent(target, undefined)
        : targetEvent(previous && TARGETS.of(previous), target);
    }
    if (action === "remove") return undefined;
    if (object.kind === RESTORES.kind) return restoreEvents(previous && RESTORES.of(previous), RESTORES.of(object));
    if (object.kind === RECORDS.kind) return damageEvent(previous && RECORDS.of(previous), RECORDS.of(object));
    if (object.kind !== RUNS.kind) return undefined;
    const run = RUNS.of(object);
    return runEvent(previous && RUNS.of(previous), run, PINS.get(tx, run.volume)?.serviceIds[0] ?? "");
  },
  metrics: (page, store) => addBackups(page, overviewOf(store)),
};

function overviewOf(store: Store): BackupOverview {
  return store.view((read) => backupOverview(read, { hostMs: Date.now(), clusterMs: store.clock.now() }));
}
