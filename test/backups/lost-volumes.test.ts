/** Loses the host of a PostgreSQL database, and lets the schedule dump the empty one that follows. Needs root. */

import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Postgres } from "../../scripts/database/postgres.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { heartbeatSeconds, running, withCluster } from "../cluster/with-cluster.js";

const KEY = "0123456789abcdef".repeat(4);
const ROWS = 20_000;

test("after a loss, the backups of the data are found and offered, and those of the empty database are not taken", async (t) => {
  await withCluster(t, "lv", { hosts: ["host1", "host2"], timeoutMs: 60_000 }, async (cluster) => {
    const { directory } = cluster;
    const tsctl = (line: string, ...more: string[]) => cluster.control([...line.split(" "), ...more]);
    const outcome = (line: string, ...more: string[]) => cluster.outcome([...line.split(" "), ...more]);
    const folder = (name: string) => join(cluster.stateDir("host1"), "volumes", name, "_data");
    const backupIds = () => tsctl("volume backups --quiet db").split("\n").slice(0, -1);
    const key = join(directory, "key");
    const share = join(directory, "share");
    writeFileSync(key, KEY);
    mkdirSync(share);
    const createTarget = () => {
      tsctl("secret create key", key);
      return outcome("backup-target create main --no-nightly --password-secret key --repository", share);
    };
    const database = new Postgres(directory, { name: "db", runtime: "process", port: 5432 });
    const dump = "tswarm.backup.dump=pg_dump --host 127.0.0.1 --username postgres";
    const deploy = (...flags: string[]) => cluster.outcome(database.createArguments(1, "--label", dump, ...flags));
    const sql = (text: string) => outcome("exec db", "psql", "-h", "127.0.0.1", "-U", "postgres", "-Atc", text);
    const untilRows = (count: number) =>
      cluster.until(`db has ${count} rows`, () => {
        const { stdout, stderr } = sql("SELECT count(*) FROM commits");
        if (stderr !== "" && !/connection to server/.test(stderr)) throw new Error(stderr);
        return stdout === `${count}\n`;
      });
    const asksForChoice = (good: string) => {
      const { status, stderr } = outcome("volume restore db --as unasked --force");
      t.is(status, 2, stderr);
      t.regex(
        oneLine(stderr),
        new RegExp(`dump +the newest\\n${good} .* the last before.*\\n.*\\n.*choose a backup with --backup`),
      );
    };
    const restoresRows = (name: string, flags: string) => {
      tsctl(`volume restore db --as ${name} --to host1${flags}`);
      t.regex(readFileSync(join(folder(name), "dump"), "utf8"), new RegExp(`^${ROWS}$`, "m"));
    };

    // The only backup of the state is older than both volumes.
    tsctl(`update --dispatcher-heartbeat ${heartbeatSeconds()}s`);
    createTarget();
    tsctl("backup --target main");
    t.notRegex(deploy("--constraint", "node.hostname==host2").stderr, /empty/);
    await untilRows(0);
    t.is(sql(`INSERT INTO commits SELECT generate_series(1, ${ROWS})`).status, 0);
    const good = tsctl("volume backup db").trim();
    tsctl("volume create --node host1 --label owner=shop uploads");
    writeFileSync(join(folder("uploads"), "picture"), "saved");
    tsctl("volume backup uploads");
    restoresRows("rehearsal", "");
    t.notRegex(outcome("why").stdout, /started empty/);

    // The database's host is lost, and the operator lets it start empty.
    await cluster.powerOff("host2");
    await cluster.until("host2 is down", () => /host2 +Down/i.test(tsctl("node ls")));
    const advice = /"tsctl backup restore db --as db-dump"/;
    t.regex(oneLine(outcome("node rm --force host2").stderr), advice);
    t.regex(oneLine(outcome("volume release db").stderr), advice);
    t.regex(outcome("service update db --constraint-rm node.hostname==host2").stderr, /volume db starts empty, but/);
    await untilRows(0);
    tsctl("service update db --label-add", "tswarm.backup.schedule=@every 2s");
    await cluster.until("the schedule has dumped the empty database twice", () => backupIds().length >= 3);
    tsctl("service update db --label-rm tswarm.backup.schedule");
    t.regex(outcome("why db").stdout, /it has started empty.*tsctl backup restore db --as db-dump/s);
    asksForChoice(good);
    restoresRows("chosen", ` --backup ${good}`);
    t.notRegex(outcome("why db").stdout, /started empty/);

    // The last host is lost too, and a restored state knows neither volume.
    const stateDir = cluster.stateDir("host1");
    const restoreState = (into: string, ...flags: string[]) => {
      const command = [DAEMON, "restore", "-d", into, "--repository", share, "--key-file", key, ...flags];
      const [program, ...args] = cluster.engines.command(cluster.host("host1"), command);
      return spawnSync(program!, args, { encoding: "utf8" });
    };
    const untilReady = () => cluster.until("host1 is ready", () => /host1 +Ready/i.test(outcome("node ls").stdout));
    const loseHost = async () => {
      await cluster.stopDaemon("host1");
      cluster.leave("host1");
      rmSync(stateDir, { recursive: true });
    };
    await loseHost();
    t.like(restoreState(stateDir), { status: 0, stderr: "" });
    await cluster.startDaemon("host1");
    await untilReady();
    tsctl("node rm --force host2");
    t.regex(tsctl("backup ls"), /\bdb\b.*\buploads\b/s);
    tsctl("volume restore uploads");
    t.is(readFileSync(join(folder("uploads"), "picture"), "utf8"), "saved");
    t.regex(tsctl("volume inspect uploads"), /owner.*shop/);
    t.regex(oneLine(deploy().stderr), /volume db starts empty, but target main has earlier backups .* --as db-dump"/);
    t.is(running(cluster, "db").length, 1);
    t.regex(outcome("why").stdout, /it has started empty/);
    asksForChoice(good);

    // A new cluster takes the target over. An empty volume that was made by hand is no data either.
    await loseHost();
    await cluster.startDaemon("host1");
    await untilReady();
    t.regex(
      oneLine(createTarget().stderr),
      /^tsctl: warning: the location has backups of cluster .* the target is read-only/,
    );
    t.regex(tsctl("backup-target ls"), /main .*\(read-only\)/);
    t.regex(tsctl("backup ls uploads"), /NODE +MAKER\n.* host1 +\w{12}\n/);
    t.regex(outcome("backup create --cluster").stderr, /backup target main is read-only/);
    const scheduled =
      "service create --name s --mount source=s,target=/s --label tswarm.backup.schedule=@daily -- true";
    t.like(outcome(scheduled), { status: 1, stdout: "" });
    t.regex(
      oneLine(outcome("backup restore --as copy uploads").stderr),
      /backup \w+ was not made by this cluster; it was made by/,
    );
    tsctl("backup-target update --take-over main");
    t.notRegex(tsctl("backup ls uploads"), /MAKER/);
    tsctl("volume create uploads");
    const created = outcome("service create --name web --mount source=uploads,target=/mnt -- sleep 1000000");
    t.regex(oneLine(created.stderr), /volume uploads starts empty, .*"tsctl backup restore uploads"/);
    t.regex(outcome("why web").stdout, /it has started empty/);
    tsctl("volume restore uploads --force");
    t.notRegex(outcome("why web").stdout, /started empty/);
    tsctl("backup --target main");
    const spare = join(directory, "spare");
    const { status, stderr } = restoreState(spare);
    t.is(status, 1);
    const earlier = /may be of another cluster.* or --at (\S+) /.exec(stderr)?.[1];
    t.like(restoreState(spare, "--at", earlier ?? stderr), { status: 0, stderr: "" });

    renameSync(share, `${share}-away`);
    t.regex(outcome("backup ls").stderr, /the list of the volumes on target main may be incomplete/);
  });
});
