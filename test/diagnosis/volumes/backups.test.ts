/** Tests what each state of backups looks like in `why`, `doctor`, lists, the dashboard and the metrics. */
import test from "ava";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  BackupChecks,
  type BackupStatus,
  BackupRun_Phase as Phase,
} from "../../../src/api/generated/tswarm/v1/backups.js";
import { Consistency } from "../../../src/api/generated/tswarm/v1/restic.js";
import { ListPinsResponse } from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { backupCell } from "../../../src/cli/backup-target/status-text.js";
import { assessBackups, checkBackups } from "../../../src/cli/doctor/backups.js";
import { findingJson, STATES } from "../../../src/cli/doctor/json.js";
import type { Invocation } from "../../../src/cli/invocation.js";
import { viewerSnapshot } from "../../../src/dashboard/server/hidden-values.js";
import { backupRow } from "../../../src/dashboard/views/backups.js";
import { overviewData } from "../../../src/dashboard/views/overview.js";
import { assessmentOf } from "../../../src/dashboard/views/problems.js";
import { serviceRow } from "../../../src/dashboard/views/service-rows.js";
import { volumesData } from "../../../src/dashboard/views/volumes.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { addBackups } from "../../../src/manager/features/storage/backups/backup-series.js";
import { strandedReason } from "../../../src/manager/features/storage/volumes/wait-reasons.js";
import { Exposition } from "../../../src/model/metrics/exposition.js";
import { writeHold } from "../../../src/model/status/refusal.js";
import { ClientError } from "../../../src/operations/failure.js";
import { type ClusterSnapshot, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { FAILED, overview, run, SNAPSHOT, status } from "../sample-backups.js";
import { ago, DOWN, NOW_MS, node, pending, problemLine, restarting, service, task } from "../sample-cluster.js";

const H1 = node("h1");
const DB = service("db");
const PINS = ListPinsResponse.fromPartial({ pins: [{ name: "data", nodeId: H1.id, nodeName: "h1" }] });
const LAST = "the last backup is from 2027-01-15T05:00:00Z";

function cluster(statuses: readonly BackupStatus[], one = task(DB), nodes: readonly Node[] = [H1]): ClusterSnapshot {
  return snapshotOf({ nodes, services: [DB], tasks: [one], pins: PINS, backups: overview(...statuses) });
}

function lines(snapshot: ClusterSnapshot): readonly string[] {
  return findProblems(snapshot, NOW_MS).map(problemLine);
}

const assess = (snapshot: ClusterSnapshot) => assessmentOf(snapshot, findProblems(snapshot, NOW_MS));

const DUMP = { ...SNAPSHOT, consistency: Consistency.CONSISTENCY_DUMP };

const damaged = (id: string) => ({
  checks: BackupChecks.fromPartial({ damage: { cause: "a file is missing", snapshotIds: [id] } }),
});

type Case = readonly [fields: Partial<BackupStatus>, cell: string, failedAndOverdue: string, problem?: string];

const CASES: Readonly<Record<string, Case>> = {
  "a recent backup": [{}, "3 hours ago", "0 0"],
  "a schedule whose first time has not come": [{ last: undefined }, "none", "0 0"],
  "a run": [{ run: run(Phase.COPYING) }, "running", "0 0"],
  "a cancelled run": [{ run: run(Phase.FAILED, { isCanceled: true }) }, "3 hours ago", "0 0"],
  "a failure": [
    FAILED,
    "failed",
    "1 0",
    `its backup has failed | the repository is full; ${LAST} | tsctl backup create data`,
  ],
  "failures from the start": [
    { ...FAILED, last: undefined, isOverdue: true },
    "failed",
    "1 1",
    "its backup has failed | the repository is full; there is no backup yet | tsctl backup create data",
  ],
  "a run that is overdue": [
    { run: run(Phase.COPYING), isOverdue: true },
    "overdue",
    "0 1",
    `its backup is overdue | its schedule is "0 5 * * *", and ${LAST}; a run began at 2027-01-15T07:59:40Z | tsctl backup create data`,
  ],
  "an old backup without a schedule": [
    { schedule: "", next: undefined, isOld: true, isOverdue: true },
    "overdue",
    "0 1",
    `its backup is overdue | ${LAST}, and there is no schedule; set the label tswarm.backup.schedule to a cron expression, or to "off" if the data needs no backup | tsctl backup create data --target s3`,
  ],
  "labels that cannot be followed": [
    { problem: "there is no target nas" },
    "invalid",
    "1 0",
    "it is not backed up | there is no target nas | tsctl volume inspect data",
  ],
  "a dump that has shrunk": [
    { last: { ...DUMP, bytes: 20 }, shrinkage: { before: { ...DUMP, id: "0a0b0c0d", time: ago(27 * 3600) } } },
    "shrunk",
    "1 0",
    'its backup has shrunk to less than a tenth of its earlier size | the last backup has 20 bytes, while backup 0a0b0c0d of 2027-01-14T05:00:00Z has 3 MiB; check the dump command; if the size is right, run "tsctl backup create data --accept-size" | tsctl backup ls data',
  ],
  "an empty backup": [
    { last: { ...SNAPSHOT, bytes: 0 }, shrinkage: { before: undefined } },
    "empty",
    "1 0",
    'its backup is empty | the last backup is empty; check where the service writes; if the size is right, run "tsctl backup create data --accept-size" | tsctl backup ls data',
  ],
  "damage to the last backup": [
    damaged(SNAPSHOT.id),
    "damaged",
    "1 0",
    "its backups are damaged | a file is missing; backup 1a2b3c4d cannot be restored; a new backup is needed | tsctl backup create data",
  ],
  "damage to an earlier backup": [
    damaged("0a0b0c0d"),
    "damaged",
    "1 0",
    "its backups are damaged | a file is missing; backup 0a0b0c0d cannot be restored; the newest backup is intact; to remove the damaged backups, add --remove-damaged | tsctl backup verify data",
  ],
  "a retention that fails": [
    { run: run(Phase.DONE, { error: "the repository is locked" }) },
    "3 hours ago",
    "0 0",
    "its old backups were not removed | the repository is locked | tsctl backup create data",
  ],
};

for (const [title, [fields, cell, failedAndOverdue, problem]] of Object.entries(CASES)) {
  test(`all views agree on ${title}`, (t) => {
    const one = status(fields);
    const snapshot = viewerSnapshot(cluster([one]));
    const count = problem === undefined ? 0 : 1;
    t.is(backupCell(one, NOW_MS), cell);
    t.deepEqual(lines(snapshot), problem === undefined ? [] : [`warning data | ${problem}`]);
    t.is(describe(snapshot, { kind: "service", id: DB.id }, NOW_MS).problems.length, count);
    t.is(assessBackups(overview(one), "/usr/bin/restic").filter(({ level }) => level === "warning").length, count);
    t.is(volumesData(snapshot, undefined, { view: "volumes" }).page.rows[0]?.backup?.problem !== "", count > 0);
    t.is(serviceRow(assess(snapshot), DB).status.text, "Running");
    const page = new Exposition();
    addBackups(page, overview(one));
    const values = page.text.matchAll(/^tswarm_backup_(?:failed|overdue)\{volume="data",target="s3"\} (\d)$/gm);
    t.is([...values].map(([, value]) => value).join(" "), failedAndOverdue);
    t.is(/^tswarm_backup_last_success_timestamp_seconds.* 1799989200$/m.test(page.text), one.last !== undefined);
  });
}

test("the cluster's state has a problem of its own, and many volumes on one target share one", (t) => {
  const snapshot = cluster(["", "a", "b", "c", "d"].map((volume) => status({ ...FAILED, volume })).concat(status()));
  t.deepEqual(lines(snapshot), [
    `warning cluster | the backup of the cluster's state has failed (target s3) | the repository is full; ${LAST} | tsctl backup create --cluster --target s3`,
    `warning cluster | 4 volumes have problems with their backups: a, b, c and 1 more | a: its backup has failed; the repository is full; ${LAST} | tsctl backup create a`,
  ]);
  t.deepEqual(overviewData(assess(snapshot), { view: "overview" }).backups, { good: 1, all: 6 });
});

test("backups that keep failing are errors, apart from the warnings, and leave the service running", (t) => {
  const lasting = { ...FAILED, isOverdue: true, keepsFailing: true };
  const others = ["a", "b", "c"].map((volume) => status({ ...FAILED, volume }));
  const snapshot = viewerSnapshot(cluster([...others, status(lasting), status({ ...lasting, volume: "" })]));
  t.deepEqual(
    lines(snapshot).filter((line) => line.startsWith("error")),
    [
      `error cluster | backups of the cluster's state keep failing (target s3) | the repository is full; ${LAST} | tsctl backup create --cluster --target s3`,
      `error data | its backups keep failing | the repository is full; ${LAST} | tsctl backup create data`,
    ],
  );
  t.is(serviceRow(assess(snapshot), DB).status.text, "Running");
  t.deepEqual(backupRow(status(lasting)).status, { tone: "error", text: "Failed" });
  const page = new Exposition();
  addBackups(page, overview(status(lasting)));
  t.regex(page.text, /^tswarm_backup_keeps_failing\{volume="data",target="s3"\} 1$/m);
});

test("the dashboard calls no old backup current", (t) => {
  const old = status({ schedule: "", isOld: true });
  const snapshot = cluster([status({ volume: "a" }), { ...old, volume: "", isOverdue: true }, old]);
  t.deepEqual(overviewData(assess(snapshot), { view: "overview" }).backups, { good: 1, all: 2 });
  t.deepEqual(backupRow(old).status, { tone: "idle", text: "Old" });
  t.regex(lines(snapshot).join("\n"), /^warning cluster .* --cluster-schedule '0 4 \* \* \*' s3" \| [^\n]+$/);
});

test("pinned volumes without any backup are one warning, with the label that gives them a schedule", (t) => {
  const pins = ListPinsResponse.fromPartial({
    ...PINS,
    uses: [{ volume: "data", serviceId: DB.id, serviceName: "db" }],
  });
  const snapshot = { ...cluster([]), pins, backups: { ...overview(), volumesWithoutBackups: ["data", "files"] } };
  t.deepEqual(lines(viewerSnapshot(snapshot)), [
    "warning cluster | 2 pinned volumes have no backup: data, files | no schedule is set; for data that needs no backup, set tswarm.backup.schedule=off | tsctl service update --label-add 'tswarm.backup.schedule=0 3 * * *' db",
  ]);
  const { findings } = describe(snapshot, { kind: "service", id: DB.id }, NOW_MS);
  t.is(findings.find(({ source }) => source === "backups")?.text, "data has no backup, and no schedule");
});

test("of a volume's targets, that with a problem is shown, and commands name one that is not its schedule's", (t) => {
  const snapshot = cluster([status({ ...FAILED, target: "nas", schedule: "", last: undefined }), status()]);
  t.regex(lines(snapshot).join("\n"), /^warning data .* \| tsctl backup create data --target nas$/);
  t.is(volumesData(snapshot, undefined, { view: "volumes" }).page.rows[0]?.backup?.target, "nas");
});

test("a service that is stopped for the final pass has no problem, until that takes minutes", (t) => {
  const waiting = pending(DB, "volume data is being backed up: the task starts when the last changes are copied");
  const stopped = (seconds: number) =>
    cluster([status({ run: run(Phase.FINISHING, { serviceIds: [DB.id], since: ago(seconds) }) })], waiting);
  const { summary, problems, findings } = describe(stopped(30), { kind: "service", id: DB.id }, NOW_MS);
  t.deepEqual([summary, problems], ["0 of 1 replicas run, while volume data is backed up", []]);
  t.regex(
    findings.find(({ source }) => source === "backups")!.text,
    /3 hours ago; its tasks are stopped while a backup reads the last changes/,
  );
  t.is(serviceRow(assess(stopped(30)), DB).status.text, "Backing up");
  t.regex(lines(stopped(300)).join("\n"), /^error data \| its backup keeps its services stopped .* data --cancel$/);
});

test("a backup that blames its node is a part of that node's outage, whatever its error says", (t) => {
  const failed = status({ run: run(Phase.FAILED, { error: "xq zv", nodeId: H1.id, blamesNode: true }) });
  const snapshot = snapshotOf({ nodes: [node("h1", DOWN)], backups: overview(failed) });
  t.regex(lines(snapshot).join("\n"), /^error h1 \| the node is down.*$/);
});

test("a volume on a lost node is restored, if it has a backup", (t) => {
  const down = node("h2", DOWN);
  const lost = (holder: Node | undefined, fields: Partial<BackupStatus> = {}) => {
    const waiting = pending(DB, writeHold(strandedReason("data", "h2", holder, undefined)));
    return lines({ ...cluster([status(fields)], waiting, holder ? [H1, holder] : [H1]), pins: undefined }).join("\n");
  };
  t.regex(
    lost(down),
    /its backup of 2027-01-15T05:00:00Z can be restored; .*lost for good, "tsctl node retire --restore h2" .* \| ssh /,
  );
  t.regex(lost(undefined), /was on node h2, which was removed; .* \| tsctl backup restore data --to NODE$/);
  const dump = { last: { ...SNAPSHOT, consistency: Consistency.CONSISTENCY_DUMP } };
  t.regex(lost(undefined, dump), /its dump of .* \| tsctl backup restore data --as data-dump --to NODE$/);
  t.regex(lost(undefined, { last: undefined }), /\| tsctl volume inspect data$/);
});

test("the next step for a silent host with data is its retirement", (t) => {
  const down = node("h2", DOWN);
  const silent = Node.fromPartial({ ...down, status: { ...down.status, report: { isSilent: true } } });
  const pins = ListPinsResponse.fromPartial({ pins: [{ name: "data", nodeId: down.id }] });
  const waiting = pending(DB, writeHold(strandedReason("data", "h2", silent, undefined)));
  const text = lines({ ...cluster([status()], waiting, [H1, silent]), pins }).join("\n");
  t.regex(text, /^error h2 .* \| tsctl node retire --restore h2$/);
  t.is(text.match(/lost for good/g)?.length, 1);
  t.notRegex(lines(snapshotOf({ nodes: [H1, silent] })).join("\n"), /retire/);
});

test("a volume that its node no longer has is restored", (t) => {
  const tasks = restarting(DB, "volume data is missing on this node: restore it", TaskState.REJECTED);
  const snapshot = snapshotOf({ nodes: [H1], services: [DB], tasks, backups: overview(status()) });
  t.regex(lines(snapshot).join("\n"), /can be restored \| tsctl backup restore data --to NODE$/);
});

test("doctor misses restic only where backups may need it, and notes a state without a schedule", (t) => {
  const found = (...args: Parameters<typeof assessBackups>) =>
    assessBackups(...args).map(({ level, subject }) => `${STATES[level]} ${subject}`);
  t.deepEqual(found({ ...overview(), targets: [] }, undefined), []);
  t.deepEqual(found(undefined, undefined), ["note restic"]);
  t.deepEqual(found(overview(), undefined), ["warn restic", "pass backups"]);
  const targets = overview().targets.map((target) => ({ ...target, clusterSchedule: "" }));
  t.deepEqual(found({ ...overview(), targets }, "/usr/bin/restic"), ["pass restic", "pass backups", "note backups"]);
});

test("doctor names a restic that is too old, or that lacks the back end of a target", (t) => {
  const targets = overview().targets.map((target) => ({ ...target, repository: "azure:container:/path" }));
  const reason = (version: string, options: string) =>
    findingJson(assessBackups({ ...overview(), targets }, "restic", { version, options })[0]!).reason;
  t.is(reason("restic 0.14.0 compiled", "  azure.connections  set a limit"), "restic");
  t.regex(reason("restic 0.12.1 compiled", "  azure.connections  set a limit"), /^restic is 0.12, and cannot open/);
  t.regex(reason("restic 0.18.0 compiled", "  b2.connections  set a limit"), /^restic has no azure back end/);
  t.is(reason("", ""), "restic does not run");
});

test("doctor does not pass backups of which the leader has said nothing", async (t) => {
  const connection = { call: () => Promise.reject(new ClientError("no answer")) };
  const invocation = { connect: async () => connection } as unknown as Invocation;
  t.like(await checkBackups(invocation, true), [{ subject: "backups", level: "unknown", message: "no answer" }]);
});
