/** Tests the commands of backups, with a leader whose answers are scripted. */

import { status as Code } from "@grpc/grpc-js";
import type { ExecutionContext } from "ava";
import {
  type BackupRun,
  type BackupStatus,
  BackupRun_Phase as Phase,
} from "../../src/api/generated/tswarm/v1/backups.js";
import { Consistency } from "../../src/api/generated/tswarm/v1/restic.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { FAILED, overview, run, SNAPSHOT, status } from "../diagnosis/sample-backups.js";
import { taskOf } from "./fixtures.js";
import { output } from "./output.js";
import { Refusal } from "./peer.js";
import { DB } from "./pinned-shop.js";
import { interrupted, start, tsctl } from "./run.js";
import { type Context, json, test } from "./shop.js";

type T = ExecutionContext<Context>;

const setBackups = (t: T, ...statuses: readonly BackupStatus[]) =>
  t.context.peer.overrides.set("getBackups", () => overview(...statuses));

/** Lets a run take these steps, one at each request, and stay at the last. */
function script(t: T, ...steps: readonly (BackupRun | Refusal)[]): void {
  const { peer } = t.context;
  let at = 0;
  peer.services = [DB];
  peer.tasks = () => [taskOf(DB, 1)];
  peer.overrides.set("startBackup", ({ volume }: BackupRun) => run(Phase.CHECKING, { volume, nodeName: "h1" }));
  peer.overrides.set("getBackupRun", () => {
    const step = steps[Math.min(at++, steps.length - 1)]!;
    if (step instanceof Refusal) throw step;
    return { run: step, progress: { bytes: 1 << 20, totalBytes: 3 << 20 } };
  });
}

const backUp = (t: T, ...args: string[]) => tsctl(t.context.peer, "volume", "backup", "data", ...args);

test("a backup is followed through an election, and says what it has stopped", async (t) => {
  const stopped = { serviceIds: [DB.id], hasStoppedTasks: true };
  script(
    t,
    run(Phase.COPYING),
    new Refusal(Code.UNAVAILABLE, "the swarm does not have a leader"),
    run(Phase.STOPPING, stopped),
    run(Phase.PRUNING, { ...stopped, snapshot: SNAPSHOT }),
    run(Phase.DONE, { ...stopped, snapshot: SNAPSHOT, error: "the repository is locked" }),
  );
  const { stderr, ...rest } = await backUp(t);
  t.deepEqual(rest, { status: 0, stdout: "1a2b3c4d\n" });
  t.is(
    stderr.replace(/after [\d.]+ s/, "after N s"),
    `backing up volume data on h1 to s3
  copying the files: 1MiB of 3MiB
  stopping db for the final pass
  db runs again, after N s
tsctl: warning: the new backup is complete, but old backups were not removed: the repository is locked
  The next backup tries to remove them again.
volume data is backed up to s3 (3MiB)
`,
  );
});

for (const [what, earlier, id] of [
  ["is in its final pass", run(Phase.FINISHING), "1a2b3c4d"],
  ["is pruning", run(Phase.PRUNING, { snapshot: SNAPSHOT }), "5e6f7a8b"],
  ["is a live copy", run(Phase.COPYING, { consistency: Consistency.CONSISTENCY_LIVE }), "5e6f7a8b"],
] as const) {
  test(`the backup has all that was written before the command, while an earlier one ${what}`, async (t) => {
    const { overrides } = t.context.peer;
    let hasEnded = false;
    overrides.set("startBackup", () => (hasEnded ? run(Phase.CHECKING, { id: "r2" }) : earlier));
    overrides.set("getBackupRun", (asked: BackupRun) => {
      hasEnded = true;
      return { run: run(Phase.DONE, { snapshot: asked.id === "r2" ? { ...SNAPSHOT, id: "5e6f7a8b" } : SNAPSHOT }) };
    });
    t.is((await backUp(t, "--detach")).status, id === SNAPSHOT.id ? 0 : 1);
    t.like(await backUp(t), { status: 0, stdout: `${id}\n` });
  });
}

const NO_BACKUP: Readonly<Record<string, readonly [BackupRun | Refusal, RegExp]>> = {
  fails: [FAILED.run, /^tsctl: the backup of volume data failed: the repository is full\n$/],
  "is damaged": [
    run(Phase.FAILED, { snapshot: SNAPSHOT, isUnchecked: true, error: "it cannot be restored" }),
    /^tsctl: the backup of volume data failed: it cannot be restored\n$/,
  ],
  "is cancelled": [run(Phase.FAILED, { isCanceled: true }), /^tsctl: the backup of volume data was cancelled\n$/],
  "is forgotten": [
    new Refusal(Code.NOT_FOUND, "no such run"),
    /^tsctl: the result of the operation is unknown, .*\(no such run\); the manager's last report was that the backup /,
  ],
};

for (const [title, [step, error]] of Object.entries(NO_BACKUP)) {
  test(`the status is 1 when the run ${title}`, async (t) => {
    script(t, step);
    const { stderr, ...rest } = await backUp(t, "-q");
    t.deepEqual(rest, { status: 1, stdout: "" });
    t.regex(oneLine(stderr), error);
  });
}

test("a backup is not reported as good while its check is open", async (t) => {
  script(t, run(Phase.PRUNING, { snapshot: SNAPSHOT, isUnchecked: true }), new Refusal(Code.NOT_FOUND, "no such run"));
  t.like(await backUp(t, "-q"), { status: 1, stdout: "" });
});

test("Ctrl-C ends the waiting, and says how to cancel the backup", async (t) => {
  script(t, run(Phase.COPYING, { volume: "" }));
  const running = start(["backup", "--target", "s3"], { SWARM_SOCKET: t.context.peer.socket });
  const { status, stderr } = await interrupted(running, "copying");
  t.is(status, 130);
  t.regex(
    oneLine(stderr),
    /the backup of the cluster's state continues; .*"tsctl backup create --cluster --target s3 --cancel"\n$/,
  );
});

test("--cancel succeeds only when it has prevented a backup", async (t) => {
  setBackups(t, status());
  t.is(
    (await backUp(t, "--cancel")).stderr,
    "tsctl: there is nothing to cancel, because no backup of volume data is in progress\n",
  );
  setBackups(t, status({ run: run(Phase.COPYING) }));
  t.context.peer.overrides.set("cancelBackupRun", () => run(Phase.FAILED, { isCanceled: true }));
  t.is((await backUp(t, "--cancel")).status, 0);
  t.context.peer.overrides.set("cancelBackupRun", () => run(Phase.DONE, { snapshot: SNAPSHOT }));
  t.like(await backUp(t, "--cancel"), {
    status: 1,
    stderr: "tsctl: the backup of volume data was not cancelled, because it has already finished\n",
  });
});

test("backups are listed with the newest first", async (t) => {
  const snapshots = [SNAPSHOT, { ...SNAPSHOT, id: "5e6f7a8b" }];
  t.context.peer.overrides.set("listSnapshots", () => ({ target: "s3", snapshots }));
  t.is(await output(t, "backup-target", "backups", "-q"), "5e6f7a8b\n1a2b3c4d\n");
  t.regex(
    await output(t, "volume", "backups", "data"),
    /^ID +TIME +AGE +SIZE +CONSISTENCY +NODE\n5e6f7a8b +2027-01-15T05:00:00Z .* 3MiB +stopped +h1\n/,
  );
  const [newest] = await json(t, "volume", "backups", "data", "--format", "json");
  t.deepEqual(Object.keys(newest), ["id", "volume", "target", "time", "consistency", "sizeBytes", "node"]);
});

test("volume ls and inspect show a failed backup, and work when the leader cannot say", async (t) => {
  const { peer } = t.context;
  setBackups(t, status(FAILED));
  const { stdout, stderr } = await tsctl(peer, "volume", "ls");
  t.regex(stdout, /STATE +BACKUP\nlocal +data .* failed\n$/);
  t.regex(stderr, /^volume data: its backup has failed: the repository is full; the last backup is from 2027/);
  t.regex(await output(t, "volume", "inspect", "data"), /^Backup:\n +Target: +s3\n(.*\n)+ +Problem: .* is full/m);
  t.like((await json(t, "volume", "ls", "--format", "json"))[0].backup, { state: "failed", target: "s3" });
  peer.overrides.set("getBackups", () => {
    throw new Refusal(Code.INTERNAL, "broken");
  });
  const unknown = await tsctl(peer, "volume", "ls");
  t.regex(unknown.stdout, /STATE\nlocal +data /);
  t.regex(
    unknown.stderr,
    /^tsctl: warning: this output leaves out the state of backups, .*\n {2}The error was ".*broken"\.\n$/,
  );
});

test("create reminds of the key, and update keeps what it is not told to change", async (t) => {
  const { peer } = t.context;
  setBackups(t);
  peer.overrides.set("putTarget", () => ({ warnings: [], nightlyVolumes: [] }));
  const flags = ["--repository", "/mnt/nas", "--password-secret", "key"];
  const { stdout, stderr } = await tsctl(peer, "backup-target", "create", "nas", ...flags);
  t.is(stdout, "nas\n");
  t.regex(
    stderr,
    /^keep .*recovery key \(secret key\) outside the cluster.*\n.*state is not backed up.*\n.*only if it has the label/,
  );
  await output(t, "backup-target", "update", "s3", "--cluster-schedule", "", "-o", "s3.region=a=b");
  const target = { ...overview().targets[0], clusterSchedule: "", options: { "s3.region": "a=b" } };
  t.deepEqual(peer.requests("putTarget")[1], { target, isUpdate: true });
});

test("create says what the nightly backups cover, and how large that is", async (t) => {
  const { peer } = t.context;
  const target = { ...overview().targets[0]!, isNightly: true, clusterSchedule: "30 3 * * *", timeZone: "" };
  peer.overrides.set("getBackups", () => ({ ...overview(), targets: [target] }));
  const nightlyVolumes = [
    { name: "data", sizeBytes: 3 << 20, isTooLarge: false },
    { name: "films", sizeBytes: 2 ** 34, isTooLarge: true },
    { name: "mail", isTooLarge: false },
  ];
  peer.overrides.set("putTarget", () => ({ warnings: [], nightlyVolumes }));
  const create = ["backup-target", "create", target.name, "--repository", "/mnt/nas", "--password-secret", "key"];
  t.deepEqual((await tsctl(peer, ...create)).stderr.split("\n").slice(1, -2), [
    `the cluster's state is backed up at "30 3 * * *" (UTC), and after each change`,
    'pinned volumes without a schedule of their own are backed up at "0 3 * * *" (UTC): 2 volumes with at least 3 MiB',
    "  data: 3 MiB",
    "  films: 16 GiB; left out, because a volume above 10 GB needs the label tswarm.backup.schedule",
    "  mail: not measured",
  ]);
  await tsctl(peer, ...create, "--no-nightly", "--cluster-schedule", "");
  t.like(peer.requests("putTarget"), [
    { target: { isNightly: undefined, clusterSchedule: "" } },
    { target: { isNightly: false, clusterSchedule: "off" } },
  ]);
});

test("--read-only and --take-over are sent to the leader, but not together", async (t) => {
  const { peer } = t.context;
  setBackups(t);
  peer.overrides.set("putTarget", () => ({ warnings: [], nightlyVolumes: [] }));
  const update = (...flags: string[]) => tsctl(peer, "backup-target", "update", ...flags, "s3");
  t.is((await update("--read-only", "--take-over")).status, 2);
  for (const flag of ["--read-only", "--read-only=false", "--take-over"]) await update(flag);
  t.like(peer.requests("putTarget"), [
    { target: { isReadOnly: true } },
    { target: { isReadOnly: false } },
    { target: { isReadOnly: undefined, takesOver: true } },
  ]);
});

test("bad input is refused by name", async (t) => {
  const refusals: Readonly<Record<string, RegExp>> = {
    "backup-target create s3 --password-secret key": /^2 --repository is required/,
    "backup-target create s3 --repository /mnt": /^2 --password-secret is required/,
    "backup-target update s3 --file-secret ca": /^2 --file-secret: "ca" does not have the form PURPOSE=SECRET/,
    "backup-target update s3 -o a=1 -o a=2": /^2 --option: a is specified twice/,
    backup: /^2 specify what to back up/,
    "backup --target s3 file": /^2 FILE cannot be combined with --target/,
    "backup --target s3 --key-file key": /^2 --key-file cannot be combined with --target/,
    "backup --detach file": /^2 --detach requires --target/,
    "backup verify": /^2 specify either VOLUME or --cluster/,
    "backup create data --cluster": /^2 specify either VOLUME or --cluster/,
    "backup create --cluster --accept-size": /^2 --accept-size applies only to the backup of a volume/,
    "backup --target s3 ls": /^2 --target: put this flag after the subcommand "ls"/,
  };
  for (const [line, wanted] of Object.entries(refusals)) {
    const { status, stderr } = await tsctl(t.context.peer, ...line.split(" "));
    t.regex(`${status} ${oneLine(stderr).replace("tsctl: ", "")}`, wanted, line);
  }
});
