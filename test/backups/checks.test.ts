/** Damages the backups of a PostgreSQL database in their store, and shrinks its dump. No command may report a bad backup as good. Needs root. */

import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Postgres } from "../../scripts/database/postgres.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { withCluster } from "../cluster/with-cluster.js";

const ROWS = 20_000;

test("a backup that is reported as good can be restored", async (t) => {
  await withCluster(t, "ck", { hosts: ["host1"], timeoutMs: 120_000 }, async (cluster) => {
    const { directory } = cluster;
    const tsctl = (line: string, ...more: string[]) => cluster.control([...line.split(" "), ...more]);
    const outcome = (line: string, ...more: string[]) => cluster.outcome([...line.split(" "), ...more]);
    const fails = (line: string, error: RegExp) => {
      const { status, stderr } = outcome(line);
      t.is(status, 1, stderr);
      t.regex(oneLine(stderr), error);
    };
    const state = () => JSON.parse(tsctl("backup ls --format json"))[0].state as string;
    const key = join(directory, "key");
    const share = join(directory, "share");
    const largestPack = () =>
      (readdirSync(join(share, "volume-db/data"), { recursive: true }) as string[])
        .map((name) => join(share, "volume-db/data", name))
        .sort((a, b) => statSync(b).size - statSync(a).size)[0]!;

    const sql = (text: string) => outcome("exec db", "psql", "-h", "127.0.0.1", "-U", "postgres", "-Atc", text);
    const untilRows = (count: number) =>
      cluster.until(`db has ${count} rows`, () => sql("SELECT count(*) FROM commits").stdout === `${count}\n`);

    writeFileSync(key, "0123456789abcdef".repeat(4));
    mkdirSync(share);
    tsctl("secret create key", key);
    tsctl("backup-target create main --no-nightly --password-secret key --repository", share);
    cluster.control(new Postgres(directory, { name: "db", runtime: "process", port: 5432 }).createArguments(1));
    await untilRows(0);
    t.is(sql(`INSERT INTO commits SELECT generate_series(1, ${ROWS})`).status, 0);
    t.regex(tsctl("why"), /a pinned volume has no backup: db/);
    tsctl("backup create db");
    t.regex(tsctl("backup ls"), /^VOLUME +TARGET +STATE +LAST +SIZE +VERIFIED\ndb +main +ok .* never\n$/);
    t.notRegex(tsctl("why"), /backup/);

    // A file of the store is lost. The next backup relies on it, and the one after that stores the data again.
    rmSync(largestPack());
    fails(
      "backup create db",
      /failed: the new backup was written, but is damaged and cannot be restored.* [Tt]he damage will not affect the next backup/s,
    );
    t.regex(tsctl("why"), /its backup has failed/);
    const whole = tsctl("backup create db").trim();
    tsctl("backup verify db --remove-damaged");
    t.is(state(), "ok");
    t.regex(tsctl("backup ls"), / ago\n$/);
    await untilRows(ROWS);
    t.is(sql("TRUNCATE commits").status, 0);
    tsctl(`backup restore db --force --backup ${whole}`);
    await untilRows(ROWS);

    // A bit flips, which only reading the data shows.
    const pack = largestPack();
    const content = readFileSync(largestPack());
    writeFileSync(pack, Buffer.from(content).fill(content[1000]! ^ 1, 1000, 1001));
    fails("backup verify db", /are damaged: .* is corrupt; backups? \w{8}.* cannot be restored/);
    t.is(state(), "damaged");
    t.regex(tsctl("events --since 1h --until 0s --filter event=backup"), /state.new=damaged/);
    writeFileSync(pack, content);
    tsctl("backup verify db");
    t.is(state(), "ok");

    // The dump has almost nothing after the table is emptied.
    tsctl("service update db --label-add", `tswarm.backup.dump=pg_dump -h 127.0.0.1 -U postgres`);
    tsctl("backup create db");
    t.is(sql("TRUNCATE commits").status, 0);
    t.regex(outcome("backup create db").stderr, /warning: the last backup has .*, while backup \w{8} of /);
    t.regex(tsctl("volume ls"), /^local +db .* shrunk$/m);
    t.regex(tsctl("why"), /its backup has shrunk to less than a tenth/);
    tsctl("backup create db --accept-size");
    t.is(state(), "ok");

    // A volume that was removed has no problems, and its backups can still be verified.
    tsctl("service update db --label-add", "tswarm.backup.dump=pg_dump -h 127.0.0.1 -U wronguser app | gzip");
    fails("backup create db", /exited with status 1: .*wronguser/);
    tsctl("service rm db");
    await cluster.until("the volume is removed", () => outcome("volume rm db").status === 0);
    t.notRegex(tsctl("why"), /backup/);
    tsctl("backup verify db");
  });
});
