/** Backs up an SQLite database that is mounted as a single file, and whose rollback journal is in the container. */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { running, withCluster } from "../cluster/with-cluster.js";

/** With so small a cache, a transaction changes the file long before its commit. */
const ROWS = "PRAGMA cache_size=1; BEGIN; INSERT INTO rows SELECT randomblob(500) FROM generate_series(1, 1000);";
const PROGRAM = `trap exit TERM; /usr/bin/sqlite3 /app.db 'CREATE TABLE IF NOT EXISTS rows (n)'
  until [ -e /hold ]; do /usr/bin/sqlite3 /app.db '${ROWS} COMMIT'; touch /busy; sleep 0.1; done
  /usr/bin/sqlite3 /app.db '${ROWS}' '.shell rm /hold; touch /holding; sleep 1000' & wait`;

test("the writer is frozen between two transactions, and stopped if one does not end", async (t) => {
  await withCluster(t, "ff", { hosts: ["host1"], engines: {}, timeoutMs: 180_000 }, async (cluster) => {
    const tsctl = (line: string, ...more: string[]) => cluster.controlMeanwhile([...line.split(" "), ...more]);
    const path = (name: string) => join(cluster.directory, name);
    const untilFile = (file: string) =>
      cluster.until(`${file} exists`, () => cluster.outcome(["exec", "db", "test", "-e", file]).status === 0);
    mkdirSync(path("nas"));
    writeFileSync(path("key"), "0123456789abcdef".repeat(4));
    writeFileSync(path("app.db"), "");
    await cluster.engines.load(makeImage({ tags: ["db:1"] }));
    await tsctl("secret create key", path("key"));
    await tsctl("backup-target create nas --no-nightly --password-secret key --repository", path("nas"));
    await tsctl(
      "service create --name db --no-resolve-image --pull never --image db:1 --label tswarm.volume.pin=/app.db",
      ...["--mount", "type=bind,source=/usr,target=/usr,readonly"],
      ...["--mount", `type=bind,source=${path("app.db")},target=/app.db`, "--", "sh", "-c", PROGRAM],
    );
    const volume = directoryVolumeName(path("app.db"));
    const backUp = async (): Promise<readonly string[]> => {
      const [{ id, consistency }] = JSON.parse(await tsctl("backup create --format json", volume));
      await tsctl("backup fetch", volume, "app.db", path(id));
      const check = "PRAGMA integrity_check; SELECT count(*) > 0, count(*) % 1000 FROM rows";
      return [consistency, execFileSync("sqlite3", [path(id), check], { encoding: "utf8" })];
    };
    await untilFile("/busy");
    const before = running(cluster, "db")[0]!.id;
    for (let round = 0; round < 3; round++) t.deepEqual(await backUp(), ["frozen", "ok\n1|0\n"]);
    t.is(running(cluster, "db")[0]!.id, before);

    await tsctl("exec db touch /hold");
    await untilFile("/holding");
    t.deepEqual(await backUp(), ["stopped", "ok\n1|0\n"]);
  });
});
