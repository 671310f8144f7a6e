/** Restores a backup from before three kinds of migrations on a real engine, and runs the command that is named. */

import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { RestoresService } from "../../src/api/generated/tswarm/v1/restores.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { listPins } from "../../src/operations/volumes/pins.js";
import { running, STEADY_LEADER, tasks, withCluster } from "../cluster/with-cluster.js";
import { connect } from "../dashboard/server/client.js";

const IMAGE = makeImage({ tags: ["app:1"], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } });

function project(version: number): object {
  const app = { image: "app:1", pull_policy: "never", volumes: ["data:/data"] };
  const migrate = (name: string, first = "") => ["sh", "-c", `${first}touch /data/${name}${version}`];
  const held = "while [ -e /data/hold ]; do sleep 0.2; done; ";
  return {
    name: "shop",
    services: {
      db: { ...app, restart: "always" },
      job: { ...app, command: migrate("job", held), deploy: { mode: "replicated-job" } },
      seed: { ...app, command: migrate("seed") },
      web: { ...app, restart: "always", pre_start: [{ command: migrate("step") }] },
    },
    volumes: { data: {} },
  };
}

test("a restore and a deployment name the command that migrates again, and a restore waits for a job", async (t) => {
  await withCluster(t, "rm", { hosts: ["host1"], engines: {}, daemonArguments: STEADY_LEADER }, async (cluster) => {
    const tsctl = (line: string) => {
      const outcome = cluster.outcome(line.split(" "));
      t.is(outcome.status, 0, `${line}: ${outcome.stderr}`);
      return outcome;
    };
    const [key, repository, file] = ["key", "backups", "compose.yaml"].map((name) => join(cluster.directory, name));
    const up = (version: number, flags = "") => {
      writeFileSync(file!, JSON.stringify(project(version)));
      return tsctl(`up --resolve-image never -f ${file}${flags}`).stderr;
    };
    const untilFiles = (names: string) =>
      cluster.until(`the volume has ${names}`, () => {
        const { stdout } = cluster.outcome("exec shop_db.1 ls /data".split(" "));
        return stdout.trim().split(/\s+/).join(" ") === names;
      });
    await cluster.engines.load(IMAGE);
    writeFileSync(key!, randomBytes(32).toString("hex"));
    mkdirSync(repository!);
    tsctl(`secret create key ${key}`);
    tsctl(`backup-target create nas --no-nightly --password-secret key --repository ${repository}`);
    up(1);
    await untilFiles("job1 seed1 step1");
    tsctl("backup create shop_data");
    up(2);
    await untilFiles("job1 job2 seed1 seed2 step1 step2");

    const command = /to migrate again: (.*)/.exec(tsctl("backup restore --force shop_data").stderr)![1]!;
    const commands = command.split(" && ");
    t.deepEqual(
      commands.toSorted(),
      ["job", "seed", "web"].map((name) => `tsctl service update --force shop_${name}`),
    );
    await untilFiles("job1 seed1 step1");
    for (const said of [up(2), up(2, " --dry-run")]) {
      t.true(oneLine(said).includes(`to migrate again, run "${command}"`), said);
      t.notRegex(said, /up to date/);
    }
    for (const one of commands) tsctl(one.replace("tsctl ", ""));
    await untilFiles("job1 job2 seed1 seed2 step1 step2");
    t.regex(up(2), /the stack shop is up to date/);

    tsctl("exec shop_db.1 touch /data/hold");
    tsctl("service update --detach --force shop_job");
    await cluster.until("the job runs", () => tasks(cluster, "shop_job").some((one) => one.currentState === "running"));
    const [db] = running(cluster, "shop_db");
    const restoring = cluster.outcomeMeanwhile("backup restore --force shop_data".split(" "));
    const connection = connect(t, cluster.socket);
    await cluster.until("the restore waits", async () => {
      const { pins } = await listPins(connection);
      const id = pins.find(({ name }) => name === "shop_data")?.moveId;
      return !!id && (await connection.call(RestoresService.getRestore, { id })).awaitedMigration === "shop_job";
    });
    t.is(running(cluster, "shop_db")[0]?.id, db!.id);
    tsctl("exec shop_db.1 rm /data/hold");
    t.regex(oneLine((await restoring).stderr), /to migrate again: .*shop_job/);
    await untilFiles("job1 seed1 step1");
  });
});
