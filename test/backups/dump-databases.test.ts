/** Restores dumps of the real PostgreSQL and MariaDB in containers, with the commands that the documents recommend. */

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { baseImageOf } from "../cluster/replication/bed.js";
import { running, STEADY_LEADER, withCluster } from "../cluster/with-cluster.js";
import { PROJECT } from "../sources.js";
import { dumpRecipe } from "./recipes.js";

const ROWS = 20_000;
const PASSWORD = 'MYSQL_PWD="$MARIADB_ROOT_PASSWORD"';
const ofGuide = (key: string) => dumpRecipe("docs/backup.md")[`tswarm.backup.${key}`]!.replace("miniflux", "postgres");

const DATABASES = [
  {
    name: "postgres",
    base: "postgres-ha",
    script: "test/backups/databases/postgres.sh",
    changes: ["EXPOSE 5432", "ENV PATH=/usr/lib/postgresql/15/bin:/usr/bin"],
    // It passes with the temporary server too.
    check: "pg_isready -U postgres",
    dump: ofGuide("dump"),
    load: ofGuide("load"),
    // What the image does not create, and rows that look like the lines which the recipe changes.
    more: [
      "CREATE DATABASE second",
      `CREATE ROLE "Analyst" LOGIN PASSWORD 'secret' IN ROLE clerk; GRANT SELECT ON customers TO "Analyst"`,
      "CREATE TABLE notes (line text); INSERT INTO notes VALUES ('DROP ROLE a;'), ('CREATE ROLE a;')",
    ],
    whole: "pg_dumpall -U postgres",
    client: 'psql -h 127.0.0.1 -U postgres -XAtq -v ON_ERROR_STOP=1 shop -c "$0"',
    numbers: `generate_series(1, ${ROWS}) seq`,
    // pg_dump's random key for the restricted mode of psql.
    varying: /^\\(un)?restrict .*$/gm,
  },
  {
    name: "mariadb",
    base: "galera",
    script: "test/backups/databases/mariadb.sh",
    changes: ["EXPOSE 3306", "ENV PATH=/usr/sbin:/usr/bin"],
    check: "mariadb-admin ping",
    dump: `${PASSWORD} mariadb-dump --single-transaction --routines --events --databases shop`,
    load: `${PASSWORD} mariadb`,
    more: [],
    whole: undefined,
    client: `${PASSWORD} mariadb -h 127.0.0.1 -N shop -e "$0"`,
    numbers: `seq_1_to_${ROWS}`,
    varying: /^-- Dump completed on .*$/gm,
  },
] as const;

for (const {
  name,
  base,
  script,
  changes,
  check,
  dump,
  load,
  more: statements,
  whole: showAll,
  client,
  numbers,
  varying,
} of DATABASES) {
  test.serial(`${name}: a dump comes back row for row, and a load that fails changes nothing`, async (t) => {
    await withCluster(
      t,
      "dd",
      { hosts: ["host1"], engines: {}, ownMounts: true, daemonArguments: STEADY_LEADER },
      async (cluster) => {
        const tsctl = (line: string, ...more: string[]) => cluster.controlMeanwhile([...line.split(" "), ...more]);
        const restore = (...flags: string[]) => cluster.outcomeMeanwhile(["backup", "restore", "data", ...flags]);
        const sql = (text: string) => tsctl("exec db.1 -- sh -c", client, text);
        const label = (key: string, text: string) =>
          tsctl("service update db --label-add", `tswarm.backup.${key}=${text}`);
        /** The schema and all rows. */
        const content = async () =>
          (await tsctl("exec db.1 -- sh -c", showAll ?? dump)).replace(varying, "").split("\n");
        const answers = () =>
          cluster.until("the database answers", () => sql("SELECT 1").then(Boolean, () => false), 120_000);
        const file = (path: string, text: string) => {
          writeFileSync(join(cluster.directory, path), text);
          return join(cluster.directory, path);
        };

        const settings = changes.flatMap((change) => ["--change", change]);
        const env = cluster.engines.clientEnvironment("host1");
        await promisify(execFile)("docker", ["import", ...settings, baseImageOf(base), `${name}:1`], { env });
        mkdirSync(join(cluster.directory, "nas"));
        await tsctl("secret create key", file("key", randomBytes(32).toString("hex")));
        await tsctl("secret create password", file("password", randomBytes(16).toString("hex")));
        await tsctl(
          "backup-target create nas --no-nightly --password-secret key --repository",
          join(cluster.directory, "nas"),
        );
        await tsctl("config create start", file("start", readFileSync(join(PROJECT, script), "utf8")));
        await tsctl(
          "service create --name db --mount source=data,target=/data --config start --health-interval 500ms --health-start-period 2m",
          ...["--secret", "password", "--secret-env", "MARIADB_ROOT_PASSWORD=password", "--health-cmd", check],
          ...["--label", `tswarm.backup.dump=${dump}`, "--label", `tswarm.backup.load=${load}`],
          ...["--image", `${name}:1`, "--", "sh", "/start"],
        );
        await answers();
        await sql(`CREATE TABLE customers (id int PRIMARY KEY, name varchar(40)); CREATE INDEX by_name ON customers (name);
        INSERT INTO customers SELECT seq, md5(concat(seq)) FROM ${numbers}`);
        for (const statement of statements) await sql(statement);
        const dumped = await content();
        const whole = (await tsctl("backup create data")).trim();

        await sql(`CREATE TABLE orders (id int PRIMARY KEY, customer int, FOREIGN KEY (customer) REFERENCES customers (id));
        INSERT INTO orders VALUES (1, 1); DELETE FROM customers WHERE id > 10000; UPDATE customers SET name = 'changed' WHERE id < 9`);
        const live = await content();
        const [task] = running(cluster, "db");

        await label("dump", `${dump} | awk 'NR == 10000 { print "nonsense;" } { print }'`);
        await tsctl("backup create data");
        const failed = await restore("--force");
        t.is(failed.status, 1, failed.stderr);
        t.regex(
          oneLine(failed.stderr),
          /was not restored: .*the load command exited with status \d+; its output ends with: .*ERROR/,
        );
        t.deepEqual(await content(), live);
        t.deepEqual(
          running(cluster, "db").map(({ id }) => id),
          [task!.id],
        );
        t.regex(await tsctl("backup ls"), /^data +nas +unloadable /m);
        t.notRegex(await tsctl("volume ls"), /incoming|before-restore/);

        const restored = await restore("--force", "--backup", whole);
        t.is(restored.status, 0, restored.stderr);
        t.log(restored.stderr, failed.stderr);
        await answers();
        t.deepEqual(await content(), dumped);
        t.is((await sql("SELECT count(*) FROM customers")).trim(), String(ROWS));
        t.is((await sql("SELECT count(*) FROM seeds")).trim(), "1");
        t.notRegex(await tsctl("service logs db"), /not properly shut down|crash recovery/i);

        const kept = /keeps the previous data as (\S+)/.exec(restored.stderr)![1];
        await tsctl("service update db --mount-add", `source=${kept},target=/data`);
        await answers();
        t.deepEqual(await content(), live);
      },
    );
  });
}
