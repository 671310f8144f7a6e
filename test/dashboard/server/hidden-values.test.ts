/** Tests what a viewer gets of the texts that nodes and the history write about backups, jobs, steps and log drivers. */
import test from "ava";
import { ResticError, resticFailure } from "../../../src/agent/backups/restic-errors.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { BackupTarget, BackupRun_Phase as Phase } from "../../../src/api/generated/tswarm/v1/backups.js";
import { HistoryEvent, Revision } from "../../../src/api/generated/tswarm/v1/history.js";
import { Repository } from "../../../src/api/generated/tswarm/v1/restic.js";
import { ScheduleStatus } from "../../../src/api/generated/tswarm/v1/schedules.js";
import { viewerEvent, viewerSnapshot } from "../../../src/dashboard/server/hidden-values.js";
import { serviceUpdate } from "../../../src/manager/events/service-events.js";
import { runEvent, targetEvent } from "../../../src/manager/features/storage/backups/backup-events.js";
import { specChanges } from "../../../src/model/history/spec-changes.js";
import { viewerRevision, viewerService, viewerTask } from "../../../src/model/secrets/viewer-forms.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import type { NewEvent } from "../../../src/store/cause.js";
import type { StoreReader } from "../../../src/store/tables.js";
import { overview, run, status } from "../../diagnosis/sample-backups.js";
import { service, task } from "../../diagnosis/sample-cluster.js";

const shownEvent = (event: NewEvent | undefined) =>
  viewerEvent(HistoryEvent.fromPartial(event as Partial<HistoryEvent>));
const labelled = (labels: Record<string, string>) =>
  service("db", {}, { spec: { annotations: { name: "db", labels } } });
const failure = (location: string, line: string) =>
  resticFailure(Repository.fromPartial({ location }), [line], new ResticError("")).message;

const BACKUP_ERRORS: readonly (readonly [error: string, shown: RegExp])[] = [
  [failure("s3:https://s3.test/private/volume-data", "no space left"), /^repository \(hidden\) is full; .*free space/],
  [
    failure("rest:https://private:password@nas.test/volume-data/", "unexpected response (401)"),
    /^cannot access repository \(hidden\): unexpected response \(401\); check/,
  ],
  [
    failure("/mnt/private/volume-data", "Fatal: open /mnt/private/volume-data/config: permission denied"),
    /^cannot access repository \(hidden\): open \(hidden\): permission denied; check/,
  ],
  [
    'the dump command exited with status 1: invalid option "-pprivate"',
    /^the dump command exited with status 1: \(hidden\)$/,
  ],
];

for (const [error, shown] of BACKUP_ERRORS) {
  test(`a viewer learns why a backup has failed, and nothing private: ${error}`, (t) => {
    const failed = run(Phase.FAILED, { error });
    const { backups } = viewerSnapshot(snapshotOf({ backups: overview(status({ run: failed })) }));
    t.regex(backups!.statuses[0]!.run!.error, shown);
    const event = shownEvent(runEvent(run(Phase.COPYING), failed, ""));
    t.regex(event.message.replace("volume data was not backed up to s3: ", ""), shown);
    t.notRegex(JSON.stringify([backups, event]), /private/);
  });
}

test("a viewer sees that the location of a target has changed, and not to what", (t) => {
  const target = (repository: string) => BackupTarget.fromPartial({ name: "main", repository });
  const event = shownEvent(targetEvent(target("/private/1"), target("/private/2")));
  t.like(event.changes, [{ field: "repository", before: "(hidden)", after: "(hidden)" }]);
  t.notRegex(JSON.stringify(event), /private/);
});

test("a viewer sees that a service has a dump command, and not which", (t) => {
  const { spec } = labelled({ "tswarm.backup.dump": "mysqldump -pprivate" });
  const revision = viewerRevision({
    ...Revision.fromPartial({}),
    spec,
    changes: specChanges(service("db").spec, spec!),
  });
  t.like(revision.changes, [{ field: "label tswarm.backup.dump" }]);
  t.notRegex(JSON.stringify(revision), /private/);
});

test("neither a viewer nor the history gets a value that the error of a pre-start step quotes", (t) => {
  const before = labelled({ "tswarm.pre-start": '[{"command": "migrate", "environment": {"KEY": "private"}}]' });
  const message = "update paused because pre-start step 1 failed: private is wrong";
  const paused = {
    ...before,
    updateStatus: { state: UpdateState.PAUSED, message, startedAt: undefined, completedAt: undefined },
  };
  t.regex(viewerService(paused).updateStatus!.message, /failed: \(hidden\) is wrong$/);
  // The message names no task, and the service has no secret, so the store is not read.
  const event = serviceUpdate(before, paused, { changes: [], isRequested: false }, {} as StoreReader);
  t.regex(event!.message, /failed: \(hidden\) is wrong$/);
});

test("a viewer gets no option that the error of a log driver quotes, be it the service's or the cluster's", (t) => {
  const logDriver = { name: "loki", options: { "loki-url": "https://private@logs.test" } };
  const err = "failed to initialize logging driver: https://private@logs.test is invalid";
  for (const one of [task(service("web", { logDriver }), { err }), { ...task(service("web"), { err }), logDriver }]) {
    t.is(viewerTask(one).status?.err, "failed to initialize logging driver: (hidden) is invalid");
  }
});

test("a viewer gets no error of a task by way of its run", (t) => {
  const schedules = [ScheduleStatus.fromPartial({ serviceId: "job", active: [{ number: 3, reason: "private" }] })];
  t.like(viewerSnapshot(snapshotOf({ schedules })).schedules.get("job")?.active, [{ number: 3, reason: "" }]);
});
