/** Tests SQLite databases that are mounted as single files, on real nodes with engines and the real restic. */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { running, STEADY_LEADER, withCluster } from "../cluster/with-cluster.js";

const HOSTS = ["host1", "host2"];
const IMAGE = "127.0.0.1:1/sqlite:1";

function sqliteImage(): Buffer {
  const program = realpathSync("/usr/bin/sqlite3");
  const libraries = execFileSync("ldd", [program], { encoding: "utf8" }).match(/\/\S+/g)!;
  const files = Object.fromEntries(libraries.map((path) => [path, readFileSync(path)]));
  return makeImage({ tags: [IMAGE], files: { ...files, "/bin/sqlite3": readFileSync(program) } });
}

/** Gives each host a disk of its own at the same path, and the cluster a target. */
async function prepare(t: ExecutionContext, cluster: Cluster) {
  const tsctl = async (line: string, ...more: string[]) => {
    const { status, stdout, stderr } = await cluster.outcomeMeanwhile([...line.split(" "), ...more]);
    t.log(`${line}\n${stdout}${stderr}`);
    if (status !== 0) throw new Error(`tsctl ${line}: ${stdout}${stderr}`);
    return (stdout + stderr).replace(/\s+/g, " ").trim();
  };
  const pathOf = (name: string) => join(cluster.directory, name);
  const disk = pathOf("srv");
  for (const name of ["srv", "backups", ...HOSTS.map((host) => `disk-${host}`)]) mkdirSync(pathOf(name));
  for (const host of HOSTS) cluster.run(host, ["mount", "--bind", pathOf(`disk-${host}`), disk]);
  writeFileSync(pathOf("key"), randomBytes(32).toString("hex"));
  await tsctl("secret create key", pathOf("key"));
  await tsctl("backup-target create nas --password-secret key --repository", pathOf("backups"));
  await cluster.engines.load(sqliteImage());
  const shell = (host: string, text: string) => cluster.run(host, ["sh", "-ec", `cd ${disk}; ${text}`]).trim();
  const sql = (service: string, ...lines: string[]) => tsctl(`exec ${service} sqlite3 /app.db`, ...lines);
  return { tsctl, pathOf, disk, shell, sql };
}

const SETTING = { hosts: HOSTS, engines: {}, daemonArguments: STEADY_LEADER, timeoutMs: 120_000 };
const ROWS = "SELECT group_concat(n) FROM rows";

test.serial("a file that a label pins is backed up, fetched and restored, also when its node is lost", async (t) => {
  await withCluster(t, "sf", SETTING, async (cluster) => {
    const { tsctl, pathOf, disk, shell, sql } = await prepare(t, cluster);
    const name = directoryVolumeName(join(disk, "app/my app.db"));
    shell("host2", "mkdir app; cd app; echo other >neighbour; : >'my app.db'; chown 7:8 my*; chmod 640 my*");
    await tsctl(
      `service create --name db --image ${IMAGE} --stop-signal SIGKILL --label tswarm.volume.pin=/app.db --mount`,
      `type=bind,source=${disk}/app/my app.db,target=/app.db`,
      ...["--", "sleep", "1000000"],
    );
    t.is(running(cluster, "db")[0]?.node, "host2");
    await sql("db", "CREATE TABLE rows (n); INSERT INTO rows VALUES (1)");
    const { stdout: problems } = await cluster.outcomeMeanwhile(["why"]);
    t.regex(problems, new RegExp(`has\\s+no\\s+backup:\\s+${name}`));

    shell("host2", ": >'app/my app.db-journal'");
    await tsctl("backup create", name);
    t.regex(await tsctl("backup files", name), /my app\.db .*my app\.db-journal /);
    t.notRegex(await tsctl("backup files", name), /neighbour/);
    await tsctl("backup fetch", name, "my app.db", pathOf("fetched"));
    t.is(execFileSync("sqlite3", [pathOf("fetched"), ROWS], { encoding: "utf8" }), "1\n");

    await cluster.until("db runs", () => running(cluster, "db").length === 1);
    await sql("db", "INSERT INTO rows VALUES (2)");
    shell("host2", "echo newer >'app/my app.db-wal'");
    await tsctl(`backup restore ${name} --force`);
    await cluster.until("db runs", () => running(cluster, "db").length === 1);
    t.is(await sql("db", ROWS), "1");
    t.deepEqual(shell("host2", "LC_ALL=C ls app").replace(/\d+/g, "N").split("\n"), [
      ...["my app.db", "my app.db-journal"],
      ...["", "-journal", "-wal"].map((suffix) => `my app.db.before-restore-N${suffix}`),
      "neighbour",
    ]);

    await cluster.powerOff("host2");
    await cluster.until("host2 is down", async () => /host2 Down/i.test(await tsctl("node ls")));
    shell("host1", "mkdir -p 'app/my app.db'; echo stale >'app/my app.db-wal'");
    await tsctl(`backup restore ${name} --force`);
    await cluster.until("db runs on host1", () => running(cluster, "db").some(({ node }) => node === "host1"));
    t.is(await sql("db", ROWS), "1");
    t.is(shell("host1", "stat -c %u:%g:%a 'app/my app.db'; [ ! -e 'app/my app.db-wal' ]"), "7:8:640");
  });
});
