/** Tests that the members of a replicated application are restored together. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { Consistency, Snapshot } from "../../../src/api/generated/tswarm/v1/restic.js";
import { VolumeRestore_Phase as Phase } from "../../../src/api/generated/tswarm/v1/restores.js";
import { nearestBackup } from "../../../src/manager/features/storage/backups/restore-budget-members.js";
import type { SpecDraft } from "../volumes/volume-world.js";
import { Restores } from "./restore-world.js";

const MEMBERS: SpecDraft = { replicas: 3, volumes: ["data{{.Task.Slot}}", "logs{{.Task.Slot}}"] };
const restoring = (volume: string) => `tsctl backup restore -f ${volume} --backup 0a1b2c3d`;
const commandsIn = ({ message }: Error) => /"(.*)"$/.exec(message)?.[1]?.split(" && ");

test("a member is restored only while all are stopped", async (t) => {
  const restores = await Restores.of(t, MEMBERS);
  t.deepEqual(commandsIn(await t.throwsAsync(restores.start({ volume: "data2" }))), [
    "tsctl service scale db=0",
    ...["data2", "data1", "data3"].map(restoring),
    "tsctl service scale db=3",
  ]);
  t.deepEqual(restores.steps, []);
  await restores.world.deploy("db", { ...MEMBERS, replicas: 0 });
  const warnings = { data2: /also restore data1, data3 before/, data1: /also restore data3 before/, data3: /^$/ };
  for (const [volume, warning] of Object.entries(warnings)) {
    t.regex((await restores.ask({ volume })).warnings.join(), warning);
    t.is((await restores.start({ volume }))().phase, Phase.DONE);
  }
});

test("the services of a group are members", async (t) => {
  const labels = { "tswarm.group": "pair" };
  const restores = await Restores.of(t, { labels });
  await restores.world.deploy("standby", { labels, volumes: ["copy"] });
  await restores.world.deploy("other", { volumes: ["files"] });
  t.deepEqual(commandsIn(await t.throwsAsync(restores.start())), [
    "tsctl service scale db=0 standby=0",
    ...["data", "copy"].map(restoring),
    "tsctl service scale db=1 standby=1",
  ]);
});

test("another volume's backup replaces all members too", async (t) => {
  const restores = await Restores.of(t, MEMBERS);
  const error = await t.throwsAsync(restores.start({ newName: "data1", replaces: true }));
  t.is(commandsIn(error)![3], `${restoring("data")} --as data3 --replace`);
});

test("a shard, a copy and a lost member are restored while the others run", async (t) => {
  const restores = await Restores.of(t, MEMBERS);
  t.is((await restores.start({ volume: "data2", isAlone: true }))().phase, Phase.DONE);
  t.is((await restores.start({ volume: "data2", newName: "copy" }))().phase, Phase.DONE);
  for (const disk of restores.world.disks.values()) disk.delete("data1");
  t.regex(
    (await restores.ask({ volume: "data1" })).warnings.join(),
    /^the other members of the service or group keep their current data/,
  );
});

test("a restore fails if the members start before its switch", async (t) => {
  const restores = await Restores.of(t, MEMBERS);
  await restores.world.deploy("db", { ...MEMBERS, replicas: 0 });
  restores.failing.set("fill", status.UNAVAILABLE);
  const record = await restores.start({ volume: "data1" });
  await restores.world.deploy("db", MEMBERS);
  restores.failing.clear();
  await restores.world.pass(1000);
  t.regex(record().error, /^other members of the service or group were started/);
});

test("another member's backup is the nearest of the same kind and cluster", (t) => {
  const at = (seconds: number, more = {}) => Snapshot.fromPartial({ time: { seconds }, ...more });
  const unlike = [at(100, { maker: { id: "staging" } }), at(100, { consistency: Consistency.CONSISTENCY_DUMP })];
  t.deepEqual(nearestBackup(at(100), [at(5), ...unlike, at(105), at(205)]), at(105));
  t.is(nearestBackup(at(100), unlike), undefined);
});
