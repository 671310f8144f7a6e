/** Tests what the leader refuses or warns of: labels of backups, targets, and uses of their secrets. */

import test from "ava";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  BackupRun,
  type BackupTarget,
  BackupRun_Phase as Phase,
} from "../../../src/api/generated/tswarm/v1/backups.js";
import { verifyWrite } from "../../../src/manager/control/admission.js";
import { refuseWhileUsed } from "../../../src/manager/control/payloads.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { runEvent } from "../../../src/manager/features/storage/backups/backup-events.js";
import { volumePolicies } from "../../../src/manager/features/storage/backups/policies.js";
import { FEATURES } from "../../../src/manager/features.js";
import { serviceWrite } from "../service-write.js";
import { type SpecDraft, specOf } from "../volumes/volume-world.js";
import { BackupWorld, HOUR_MS, KEY, labelled, MINUTE_MS, mount } from "./backup-world.js";

const NIGHTLY = labelled({ schedule: "0 3 * * *" });
const NFS = { source: "far", volumeOptions: { driverConfig: { options: { type: "nfs" } } } };

const check = (world: BackupWorld, draft: SpecDraft, name = "new") =>
  world.volumes.check(world.volumes.idOf(name), specOf(name, draft));

test("labels that would not take effect are refused", async (t) => {
  const world = await BackupWorld.of(t, null);
  const cases: readonly (readonly [SpecDraft, RegExp])[] = [
    [{ labels: labelled({ schedule: "0 3 * *" }) }, /^label tswarm.backup.schedule: .* is not a cron expression/],
    [{ labels: labelled({ "time-zone": "Berlin" }) }, /^label tswarm.backup.time-zone: "Berlin" is not a time zone/],
    [{ volumes: [mount("data", { keep: "7" })] }, /^the mount at \/0: label tswarm.backup.keep: "7" is not/],
    [{ labels: NIGHTLY, volumes: [] }, /^label tswarm.backup.schedule: the service has no volume of its own/],
    [{ labels: NIGHTLY, volumes: [{ type: 0, source: "/srv" }] }, /has no volume of its own/],
    [{ labels: NIGHTLY, volumes: [NFS] }, /^volume far is remote/],
    [{ labels: NIGHTLY, replicas: 2 }, /^volume data has a copy on each node/],
    [{ labels: NIGHTLY, mode: { $case: "global", value: {} } }, /^volume data has a copy on each node/],
    [{ volumes: [mount("", { live: "true" })] }, /^a volume with backup labels is anonymous, or has a different name/],
    [{ volumes: [mount("x{{.Node.ID}}", { live: "true" })] }, /on each node or task/],
    [{ volumes: [mount("data", { keep: "all" }), mount("data", { keep: "last=1" })] }, /has different values/],
    [
      { labels: labelled({ dump: "x" }), volumes: ["data", "files"] },
      /one dump cannot back up the volumes data and files/,
    ],
  ];
  for (const [draft, message] of cases) await t.throwsAsync(check(world, draft), { message });
  const fine: readonly SpecDraft[] = [
    { labels: NIGHTLY, replicas: 2, volumes: ["data{{.Task.Slot}}"] },
    { labels: labelled({ dump: "x", load: "y" }), volumes: ["data", mount("files", { live: "true" })] },
  ];
  for (const draft of fine) t.deepEqual(await check(world, draft), []);
  t.deepEqual(await check(world, { labels: { ...NIGHTLY, "tswarm.at-most-one": "true" }, volumes: ["data", NFS] }), [
    "the backups do not cover the writable mount at /1 (volume far)",
  ]);
  await world.deploy("db", { labels: labelled({ dump: "x" }) });
  const more = { labels: labelled({ dump: "x" }), volumes: ["data", "files"] };
  await t.throwsAsync(check(world, more, "db"), { message: /one dump cannot back up/ });
});

test("stored labels are not checked again, and what keeps a volume from its backups is warned of", async (t) => {
  const wrong = labelled({ schedul: "@daily" });
  const world = await BackupWorld.of(t, { labels: wrong });
  t.regex(
    (await check(world, { labels: wrong, image: "two" }, "db")).join(),
    /will not be backed up; label .* is unknown/,
  );
  await world.deploy("db", { labels: NIGHTLY });
  world.volumes.put("b", "made", { rows: [], labels: NIGHTLY });
  const cases: readonly (readonly [SpecDraft, string, RegExp])[] = [
    [{ labels: NIGHTLY, replicas: 2 }, "db", /volume data will not be backed up; .* has a copy on each node/],
    [{}, "db", /^volume data will no longer be backed up$/],
    [{ labels: labelled({ target: "far" }) }, "db", /backup target far does not exist/],
    [{ labels: labelled({ schedule: "@hourly" }) }, "new", /has different values in db and new/],
    [{ volumes: ["made"] }, "new", /^the label tswarm.backup.schedule of the existing volume made has no effect/],
  ];
  for (const [draft, name, warning] of cases) t.regex((await check(world, draft, name)).join(), warning);
});

test("the labels of a mount override those of the service, and a dump runs where the volume is written", async (t) => {
  const own = mount("data", { keep: "all", dump: "x" });
  const world = await BackupWorld.of(t, {
    labels: labelled({ schedule: "@daily", keep: "last=1", live: "true" }),
    volumes: [own],
  });
  await world.deploy("archive", { volumes: [{ ...own, readonly: true }] });
  t.like(
    world.volumes.store.view((read) => volumePolicies(read).get("data")),
    {
      policy: { schedule: "@daily", retention: undefined, dump: ["sh", "-c", "x"], isLive: false },
      dumpServiceId: world.volumes.idOf("db"),
    },
  );
});

test("a target is stored only when its settings are fit, and have opened the repository", async (t) => {
  const world = await BackupWorld.of(t, null);
  await world.addSecret("short", "hunter2");
  await world.addSecret("env", "TOKEN");
  const far = { name: "far", repository: "b2:far" };
  const cases: readonly (readonly [Partial<BackupTarget>, RegExp])[] = [
    [{}, /^backup target nas already exists$/],
    [{ name: "a/b" }, /^invalid name "a\/b"/],
    [{ name: "far", repository: "s3:host/bucket/" }, /^backup target nas already has this repository$/],
    [{ ...far, repository: "rest:http://me:pw@host/" }, /must not contain a password/],
    [{ ...far, passwordSecret: "none" }, /^secret none not found/],
    [{ ...far, passwordSecret: "short" }, /at least 32/],
    [{ ...far, environmentSecret: "env" }, /^line 1 of the environment is not NAME=value$/],
    [{ ...far, fileSecrets: { "ca-cert": "KEY" } }, /^secret key cannot be both/],
    [{ ...far, clusterSchedule: "daily" }, /is not a cron expression/],
    [{ ...far, clusterKeep: "daily" }, /^the retention of the cluster's state/],
  ];
  for (const [settings, message] of cases) await t.throwsAsync(world.putTarget(settings), { message });
  await t.throwsAsync(world.putTarget(far, true), { message: "no such backup target: far" });
  t.deepEqual(world.done, []);
  world.fail("open");
  await t.throwsAsync(world.putTarget(far), { message: "node a: the repository is full" });
  t.deepEqual(
    world.backups.getBackups().targets.map(({ name }) => name),
    ["nas"],
  );
});

test("no service gets a target's secret, a target gets no service's, and neither is removed", async (t) => {
  const world = await BackupWorld.of(t, null);
  const { store } = world.volumes;
  await world.addSecret("mounted", KEY);
  const draft = (name: string): SpecDraft => ({
    task: { resourceReferences: [{ resourceId: `${name}-id`, resourceType: 1 }] },
  });
  const message = /^secret key belongs to backup target nas, and only managers may have it/;
  t.throws(() => store.view((read) => verifyWrite(serviceWrite(store, specOf("thief", draft("key"))), read)), {
    message,
  });
  t.throws(() => store.view((read) => refuseWhileUsed("secret", "key-id", "key", read, FEATURES)), {
    message: /in use by backup target nas$/,
  });
  await world.deploy("app", draft("mounted"));
  await t.throwsAsync(world.putTarget({ passwordSecret: "mounted" }, true), {
    message: /has been given to service app/,
  });
  await world.backups.removeTarget({ name: "nas", force: false });
  t.notThrows(() => store.view((read) => refuseWhileUsed("secret", "key-id", "key", read, FEATURES)));
});

test("one of Docker's nodes makes no backup, and backups and such a manager exclude each other", async (t) => {
  const world = await BackupWorld.of(t);
  const { store } = world.volumes;
  const engine = { engineVersion: "29.7.2", plugins: [], labels: {} };
  await world.volumes.changeNode("b", (node) => ({ ...node, description: { ...node.description!, engine } }));
  const problem = 'node b runs Docker; run "tsctl migrate host" there first';
  await t.throwsAsync(world.start(), { message: problem });
  t.deepEqual(await check(world, { labels: NIGHTLY }, "db"), [`volume data will not be backed up; ${problem}`]);
  const fresh = { labels: NIGHTLY, volumes: ["fresh"] };
  t.regex(
    (await check(world, fresh)).join(),
    /,volume fresh may be created on a node that cannot back it up.*; node b runs/,
  );
  const elsewhere = await check(world, { ...fresh, task: { placement: { constraints: ["node.id!=b"] } } });
  t.regex(elsewhere.join("\n"), /^tswarm cannot check whether volume fresh exists on b, .*$/);
  t.throws(() => store.view((read) => checkPromotion(read, read.get("node", "b")!, FEATURES)), {
    message: /cannot be a manager while backup target nas exists/,
  });
  await world.volumes.changeNode("b", (node) => ({ ...node, role: NodeRole.MANAGER }));
  const message = /needs tswarm on all managers, .* on b first$/;
  await t.throwsAsync(world.putTarget({}, true), { message });
  await t.throwsAsync(check(world, { labels: NIGHTLY }, "db"), { message });
});

test("a schedule says at once that its node makes no backups, and catches up when it does", async (t) => {
  const world = await BackupWorld.of(t, { labels: labelled({ schedule: "@hourly", live: "true" }) });
  const { description } = world.volumes.store.view((read) => read.get("node", "b")!);
  const engine = { engineVersion: "29.7.2", plugins: [], labels: {} };
  await world.volumes.changeNode("b", (node) => ({ ...node, description: { ...description!, engine } }));
  t.like(world.status(), { problem: 'node b runs Docker; run "tsctl migrate host" there first', next: undefined });
  await world.pass(HOUR_MS);
  t.is(world.count("live copy"), 0);
  await world.volumes.changeNode("b", (node) => ({ ...node, description }));
  await world.pass(MINUTE_MS);
  t.is(world.count("live copy"), 1);
});

test("the history tells how each run ends", (t) => {
  const run = BackupRun.fromPartial({ volume: "data", target: "nas", attempt: 1 });
  const told = (change: Partial<BackupRun>, before?: BackupRun) => {
    const event = runEvent(before, { ...run, ...change }, "");
    return event && `${event.warning ? "!" : ""}${event.type}: ${event.message}`;
  };
  t.deepEqual(
    [
      told({}),
      told({ attempt: 0 }),
      told({ phase: Phase.PRUNING }, run),
      told({ phase: Phase.DONE, volume: "" }, run),
      told({ phase: Phase.DONE, error: "locked" }, run),
      told({ phase: Phase.FAILED, error: "node b is down" }),
      told({ phase: Phase.DONE, isClosed: true }, { ...run, phase: Phase.DONE }),
    ],
    [
      undefined,
      "volume: volume data is being backed up to nas",
      undefined,
      "backup-target: the cluster's state was backed up to nas",
      "!volume: volume data was backed up to nas, but old backups were not removed: locked",
      "!volume: volume data was not backed up to nas: node b is down",
      undefined,
    ],
  );
});
