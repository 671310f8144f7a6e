/** Restores the real Redis in containers: from a dump that is a file, and as members that replicate. */

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { baseImageOf } from "../cluster/replication/bed.js";
import { STEADY_LEADER } from "../cluster/with-cluster.js";
import { dumpRecipe } from "./recipes.js";

const KEYS = 20_000;
const SERVER = "exec redis-server --dir /data --protected-mode no --repl-diskless-sync-delay 0";
const RECIPE = Object.entries(dumpRecipe("docs/reference/backups.md")).map(([key, text]) => `${key}=${text}`);

let cluster: Cluster;

const tsctl = (line: string, ...more: string[]) => cluster.controlMeanwhile([...line.split(" "), ...more]);
const outcome = (line: string) => cluster.outcomeMeanwhile(line.split(" "));
const label = (service: string, ...labels: string[]) =>
  tsctl(`service update ${service}`, ...labels.flatMap((one) => ["--label-add", one]));
const untilKeys = (task: string, count: number) =>
  cluster.until(
    `${task} has ${count} keys`,
    async () => (await outcome(`exec ${task} -- redis-cli dbsize`)).stdout === `${count}\n`,
    120_000,
  );

async function createFilled(service: string, flags: string, script: string): Promise<void> {
  await tsctl(`service create --name ${service} ${flags} --image redis:1 -- sh -c`, script);
  await untilKeys(`${service}.1`, 0);
  await tsctl(`exec ${service}.1 -- redis-cli eval`, `for n = 1, ${KEYS} do redis.call('set', n, n) end`, "0");
}

test.before(async (t) => {
  t.timeout(600_000);
  const tag = `rr${process.pid % 10000}`;
  cluster = await Cluster.start({
    hosts: ["host1"],
    tag,
    engines: {},
    ownMounts: true,
    daemonArguments: STEADY_LEADER,
  });
  const env = cluster.engines.clientEnvironment("host1");
  await promisify(execFile)("docker", ["import", baseImageOf("redis"), "redis:1"], { env });
  mkdirSync(join(cluster.directory, "nas"));
  writeFileSync(join(cluster.directory, "key"), randomBytes(32).toString("hex"));
  await tsctl("secret create key", join(cluster.directory, "key"));
  await tsctl(
    "backup-target create nas --no-nightly --password-secret key --repository",
    join(cluster.directory, "nas"),
  );
});

test.after.always(() => cluster?.remove());

test.serial("a file that the server has overwritten is not switched to, and an offline load keeps it", async (t) => {
  t.timeout(600_000);
  await createFilled("one", "--mount source=data,target=/data", SERVER);
  await label("one", "tswarm.backup.dump=redis-cli --rdb -", "tswarm.backup.load=cat >/data/dump.rdb");
  await tsctl("backup create data");
  const failed = await outcome("backup restore data --force");
  t.is(failed.status, 1);
  t.regex(oneLine(failed.stderr), /the volume has only .* after loading a dump .*load-offline=true/);
  await untilKeys("one.1", KEYS);
  await tsctl("backup create data");
  t.regex(await tsctl("backup ls"), /^data +nas +unloadable /m);
  const why = (await outcome("why")).stdout;
  t.regex(why, /its dump could not be loaded/);
  await tsctl("backup restore data --as small --accept-size");

  await tsctl("exec one.1 -- redis-cli flushall");
  await label("one", ...RECIPE);
  const restored = await outcome("backup restore data --force");
  t.is(restored.status, 0, restored.stderr);
  t.log(failed.stderr, why, restored.stderr);
  await untilKeys("one.1", KEYS);
  t.regex(await tsctl("backup ls"), /^data +nas +ok /m);
});

test.serial("the commands of the refusal bring back the keys of three members with append-only files", async (t) => {
  t.timeout(600_000);
  const untilAll = async (count: number) => {
    for (const slot of [1, 2, 3]) await untilKeys(`db.${slot}`, count);
  };
  await tsctl("network create members");
  await createFilled(
    "db",
    "--replicas 3 --network members --hostname db{{.Task.Slot}} --mount source=db{{.Task.Slot}},target=/data",
    `${SERVER} --appendonly yes $([ $(hostname) = db1 ] || echo --replicaof db1 6379)`,
  );
  await label("db", ...RECIPE, "tswarm.max-unavailable=1");
  await untilAll(KEYS);
  // The primary has no backup of its own.
  for (const volume of ["db2", "db3"]) await tsctl("backup create", volume);
  await tsctl("exec db.1 -- redis-cli flushall");
  await untilAll(0);
  const refused = await outcome("backup restore db2 --force");
  t.is(refused.status, 1);
  t.log(refused.stderr);
  for (const command of /"tsctl (.*)"/.exec(oneLine(refused.stderr))![1]!.split(" && tsctl ")) await tsctl(command);
  await untilAll(KEYS);
});
