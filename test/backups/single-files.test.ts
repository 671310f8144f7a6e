/** Tests SQLite databases that are mounted as single files, on real nodes with engines and the real restic. */

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, realpathSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { runFolder } from "../../src/daemon/state/run-folder.js";
import { oneLine } from "../../src/model/text/message-parts.js";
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
    return (stdout + oneLine(stderr)).replace(/\s+/g, " ").trim();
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

async function hasSchedule(cluster: Cluster, volume: string): Promise<boolean> {
  const { stdout } = await cluster.outcomeMeanwhile(["volume", "inspect", volume]);
  return stdout.includes("0 3 * * *");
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
    await cluster.until("the file has the nightly schedule", () => hasSchedule(cluster, name));

    shell("host2", ": >'app/my app.db-journal'");
    t.notRegex(await tsctl("backup create", name), /side file/);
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
    await cluster.until("host2 is down", () => /host2 +Down/.test(cluster.control(["node", "ls"])));
    shell("host1", "mkdir -p 'app/my app.db'; echo stale >'app/my app.db-wal'");
    await tsctl(`backup restore ${name} --force`);
    await cluster.until("db runs on host1", () => running(cluster, "db").some(({ node }) => node === "host1"));
    t.is(await sql("db", ROWS), "1");
    t.is(shell("host1", "stat -c %u:%g:%a 'app/my app.db'; [ ! -e 'app/my app.db-wal' ]"), "7:8:640");
  });
});

/** The application keeps its database open, and never closes it. */
const PROJECT = `
services:
  app:
    image: ${IMAGE}
    command: sh -c "(echo 'SELECT count(*) FROM rows;'; sleep 1000000) | sqlite3 /app.db"
    stop_signal: SIGKILL
    restart: always
    volumes: ["./app.db:/app.db"]
`;

test.serial("a project's database is backed up on a schedule with its log, and follows a restore", async (t) => {
  await withCluster(t, "sp", SETTING, async (cluster) => {
    const { tsctl, pathOf, disk, shell, sql } = await prepare(t, cluster);
    const name = directoryVolumeName(join(disk, "shop/app.db"));
    const taskOf = () => running(cluster, "shop_app")[0];
    // The checkout is on host1, where tsctl sees it as the node does.
    mkdirSync(pathOf("disk-host1/shop"));
    writeFileSync(pathOf("disk-host1/shop/compose.yaml"), PROJECT);
    execFileSync("sqlite3", [pathOf("disk-host1/shop/app.db"), "PRAGMA journal_mode=WAL; CREATE TABLE rows (n)"]);
    const up = () =>
      cluster.run("host1", [
        ...["sh", "-c", 'cd "$0" && "$@" 2>&1', join(disk, "shop")],
        ...[process.execPath, join(BUILD, "src/cli/main.js"), "-s", cluster.socket, "up"],
      ]);

    t.log(up());
    const first = taskOf();
    t.notRegex(await tsctl("service inspect shop_app"), /node\.id/);
    t.regex(up(), /nothing to change/);
    await cluster.until("the file has the nightly schedule", () => hasSchedule(cluster, name));

    await sql("shop_app", "INSERT INTO rows VALUES (1)");
    await tsctl("backup create", name);
    await sql("shop_app", "INSERT INTO rows VALUES (2)");
    t.is(shell("host1", "sqlite3 'file:shop/app.db?immutable=1' 'SELECT count(*) FROM rows'"), "0");
    await tsctl("service update shop_app --label-add", "tswarm.backup.schedule=* * * * *");
    const backups = async () =>
      (await cluster.outcomeMeanwhile(["backup", "ls", "-q", name])).stdout.trim().split("\n");
    await cluster.until("the schedule has made a backup", async () => (await backups()).length > 1);
    await tsctl("service update shop_app --label-rm tswarm.backup.schedule");
    t.is(taskOf()?.id, first!.id);

    // The container ends, and the node cannot write its log into the database.
    shell("host1", "mount --bind -o ro shop/app.db shop/app.db");
    await cluster.outcomeMeanwhile(["exec", "shop_app", "killall", "-9", "sqlite3", "sleep"]);
    const isUnapplied = (text: string) => /app\.db-wal was not applied/.test(oneLine(text));
    await cluster.until("the task has not ended", () =>
      isUnapplied(cluster.control(["service", "ps", "--no-trunc", "shop_app"])),
    );
    await cluster.until("a backup fails for that reason", async () => {
      const { status, stderr } = await cluster.outcomeMeanwhile(["backup", "create", name]);
      t.not(status, 0);
      return isUnapplied(stderr);
    });
    shell("host1", "umount -l shop/app.db");
    await cluster.until("a new task runs", () => ![undefined, first!.id].includes(taskOf()?.id));

    await cluster.until("the volume is free for a restore", async () => {
      const { status } = await cluster.outcomeMeanwhile(["backup", "restore", name, "--to", "host2", "--force"]);
      return status === 0;
    });
    await cluster.until("it runs on host2", () => taskOf()?.node === "host2");
    t.is(await sql("shop_app", `${ROWS}; PRAGMA integrity_check`), "1,2 ok");
    const moved = taskOf();
    t.regex(up(), /nothing to change/);
    t.is(taskOf()?.id, moved!.id);
    await tsctl("down -p shop");
    t.log(up());
    t.is(await sql("shop_app", ROWS), "1,2");
  });
});

test.serial("a database that is taken over, or sent to a volume, is backed up with its log", async (t) => {
  await withCluster(t, "st", SETTING, async (cluster) => {
    const { tsctl, pathOf, sql } = await prepare(t, cluster);
    const composeFile = (folder: string) => pathOf(`${folder}/compose.yaml`);
    for (const folder of ["server", "laptop"]) {
      mkdirSync(pathOf(folder));
      writeFileSync(composeFile(folder), `name: shop${PROJECT.replace('.db"]', '.db", up:/up]')}volumes: { up: {} }`);
      execFileSync("sqlite3", [pathOf(`${folder}/app.db`), "PRAGMA journal_mode=WAL; CREATE TABLE rows (n)"]);
    }
    const env = { DOCKER_HOST: `unix://${cluster.engines.of("host2").socket}`, COMPOSE_FILE: composeFile("server") };
    const compose = (...words: string[]) =>
      execFileSync(join(BUILD, "compose/docker-compose"), words, { env, encoding: "utf8", stdio: "pipe" });
    compose("up", "-d");
    await cluster.until("the database is open", () => /app\.db-shm/.test(compose("exec", "-T", "app", "ls", "/")));
    compose("exec", "-T", "app", "sqlite3", "/app.db", "INSERT INTO rows VALUES (0)");
    await tsctl("up --take-over -f", composeFile("laptop"));
    t.is(await sql("shop_app", `${ROWS}; DELETE FROM rows`), "0");
    await tsctl("up -p sent --copy-once app.db -f", composeFile("laptop"));
    t.is(running(cluster, "shop_app")[0]?.node, "host2");
    const sent = /sent_\S+db\S*/.exec(await tsctl("volume ls -q"))![0];
    for (const [service, name] of [
      ["shop_app", directoryVolumeName(pathOf("server/app.db"))],
      ["sent_app", sent],
    ] as const) {
      await sql(service, "INSERT INTO rows VALUES (1)");
      await tsctl("backup create", name);
      await sql(service, "INSERT INTO rows VALUES (2)");
      t.is(await sql(service, ROWS), "1,2");
      await tsctl(`backup restore ${name} --force`);
      await cluster.until(`${service} runs`, () => running(cluster, service).length === 1);
      t.is(await sql(service, ROWS), "1");
    }
    await sql("shop_app", "INSERT INTO rows VALUES (3)");
    t.notRegex(await tsctl("backup create shop_up"), /side file/);
    t.is(await sql("shop_app", ROWS), "1,3");
  });
});

test.serial(
  "a single file is loaded from its dump, holds its service on a tmpfs, and stays a file if lost",
  async (t) => {
    await withCluster(t, "sd", SETTING, async (cluster) => {
      const { tsctl, pathOf, disk, shell, sql } = await prepare(t, cluster);
      const name = directoryVolumeName(join(disk, "app.db"));
      shell("host2", ": >app.db; chown 7:8 app.db");
      const labels = ["volume.pin=/app.db", "backup.dump=sqlite3 /app.db .dump", "backup.load=sqlite3 /app.db"];
      await tsctl(
        `service create --name db --image ${IMAGE} --stop-signal SIGKILL --mount type=bind,source=${disk}/app.db,target=/app.db`,
        ...labels.flatMap((label) => ["--label", `tswarm.${label}`]),
        ...["--", "sleep", "1000000"],
      );
      await sql("db", "CREATE TABLE rows (n); INSERT INTO rows VALUES (1)");
      await tsctl("backup create", name);
      await tsctl(`backup restore ${name} --to host1 --force`);
      await cluster.until("db runs on host1", () => running(cluster, "db")[0]?.node === "host1");
      t.is(await sql("db", ROWS), "1");
      await cluster.until("only the file is left", () => shell("host1", "stat -c %n:%u:%g *") === "app.db:7:8");

      // Both hosts have a tmpfs, and only host2 has anything in it.
      shell("host1", "mkdir ram; mount -t tmpfs ram ram");
      shell("host2", "mkdir ram; mount -t tmpfs ram ram; mkdir ram/d; echo a >ram/d/a; echo b >ram/b");
      shell("host2", "mkdir d e; echo old | tee d/s.json >e/s.json");
      const idle = { image: IMAGE, command: "sleep 1000000", stop_signal: "SIGKILL", restart: "always" };
      const up = (project: string, mounts: Record<string, string>) => {
        const services = Object.entries(mounts).map(([key, mount]) => [
          key,
          { ...idle, volumes: [`${disk}/${mount}`] },
        ]);
        writeFileSync(
          pathOf("compose.yaml"),
          JSON.stringify({ name: project, services: Object.fromEntries(services) }),
        );
        return tsctl("up --verify 0s -f", pathOf("compose.yaml"));
      };
      t.is((await up("ram", { folder: "ram/d:/d", file: "ram/b:/b" })).match(/own, only on node host2/g)?.length, 2);
      t.deepEqual([await tsctl("exec ram_folder cat /d/a"), await tsctl("exec ram_file cat /b")], ["a", "b"]);
      await tsctl("down -p ram");

      await up("shop", { app: "d/s.json:/s.json", other: "e/s.json:/s.json" });
      shell("host1", "mkdir -p e/s.json");
      await cluster.powerOff("host2");
      await cluster.until("host2 is down", () => /host2 +Down/.test(cluster.control(["node", "ls"])));
      await tsctl("service scale --detach shop_other=0");
      const losses = ["d", "e"].flatMap((folder) => ["--accept-loss", `${disk}/${folder}/s.json`]);
      const retire = (...more: string[]) => ["node", "retire", "--restore", "host2", ...losses, ...more];
      await cluster.until(
        "host2 is silent",
        async () => (await cluster.outcomeMeanwhile(retire("--dry-run"))).status === 0,
      );
      t.regex(await tsctl(retire("--yes").join(" ")), /it starts empty/);
      t.is(await tsctl("exec shop_app stat -c %F:%a /s.json"), "regular empty file:644");
      await tsctl("service scale --detach shop_other=1");
      await cluster.until("the task says why it cannot start", () =>
        /s\.json is a directory on this node/.test(cluster.control(["service", "ps", "--no-trunc", "shop_other"])),
      );
      shell("host1", "rmdir e/s.json");
      await cluster.until("it runs", () => running(cluster, "shop_other").some(({ node }) => node === "host1"));
      t.is(await tsctl("exec shop_other stat -c %F /s.json"), "regular empty file");
    });
  },
);

test.serial("the commits in a container's log survive an update, a crash and a power cut", async (t) => {
  await withCluster(t, "sl", SETTING, async (cluster) => {
    const { tsctl, disk, shell, sql } = await prepare(t, cluster);
    const create = (file: string, rows = "") =>
      shell("host2", `sqlite3 ${file} 'PRAGMA journal_mode=WAL; CREATE TABLE rows (n); ${rows}'; chmod 666 ${file}`);
    create("app.db");
    await tsctl(
      `service create --name db --image ${IMAGE} --stop-signal SIGKILL --restart-delay 0s --constraint node.hostname==host2 --mount type=bind,source=${disk}/app.db,target=/app.db`,
      ...["--", "sh", "-c", "(echo 'SELECT count(*) FROM rows;'; sleep 1000000) | sqlite3 /app.db"],
    );
    const rows: number[] = [];
    const survives = async (what: string, event: () => Promise<unknown>, expected?: string): Promise<void> => {
      const before = running(cluster, "db")[0]!.id;
      await cluster.until("the database is open", async () => /app\.db-shm/.test(await tsctl("exec db ls /")));
      rows.push(rows.length + 1);
      await sql("db", `INSERT INTO rows VALUES (${rows.length})`);
      t.not(await tsctl("exec db stat -c %s /app.db-wal"), "0");
      await event();
      await cluster.until(`db runs after ${what}`, () => running(cluster, "db").some(({ id }) => id !== before));
      t.is(await sql("db", `${ROWS}; PRAGMA integrity_check`), `${expected ?? rows.join()} ok`, what);
    };
    const update = () => tsctl("service update --force --update-monitor 0s db");
    await survives("an update", update);
    await survives("a crash", () => cluster.outcomeMeanwhile(["exec", "db", "killall", "-9", "sqlite3", "sleep"]));
    await survives("a power cut", async () => {
      await cluster.powerOff("host2");
      cluster.run("host2", ["rm", "-r", join(runFolder(cluster.nodeId("host2")), "containers")]);
      cluster.heal("host2");
      await cluster.engines.of("host2").restart();
      await cluster.startDaemon("host2");
    });
    await survives("its log could not be applied at first", async () => {
      const { id } = running(cluster, "db")[0]!;
      shell("host2", "mount --bind -o ro app.db app.db");
      await cluster.outcomeMeanwhile(["exec", "db", "killall", "-9", "sqlite3", "sleep"]);
      const tasks = () => cluster.control(["service", "ps", "--no-trunc", "db"]).split("\n");
      await cluster.until("the task says why it has not ended", () =>
        tasks().some((line) => line.includes(id) && /app\.db-wal was not applied/.test(line)),
      );
      shell("host2", "umount -l app.db");
    });
    create("other.db", "INSERT INTO rows VALUES (99)");
    const replace = async () => {
      shell("host2", "mv other.db app.db");
      await update();
    };
    await survives("another file has taken its place", replace, "99");
  });
});

test.serial("a sent database keeps its log's commits through restart and down, and a restore gets none", async (t) => {
  await withCluster(t, "sr", SETTING, async (cluster) => {
    const { tsctl, pathOf, sql } = await prepare(t, cluster);
    mkdirSync(pathOf("shop"));
    writeFileSync(pathOf("shop/compose.yaml"), PROJECT);
    execFileSync("sqlite3", [pathOf("shop/app.db"), "PRAGMA journal_mode=WAL; CREATE TABLE rows (n)"]);
    const project = (line: string) => tsctl(`${line} -f`, pathOf("shop/compose.yaml"));
    const rowsAfter = async (row: number, event: () => Promise<unknown>): Promise<string> => {
      await sql("shop_app", `INSERT INTO rows VALUES (${row})`);
      t.not(await tsctl("exec shop_app stat -c %s /app.db-wal"), "0");
      await event();
      await cluster.until("it runs", () => running(cluster, "shop_app").length === 1);
      return sql("shop_app", `${ROWS}; PRAGMA integrity_check`);
    };
    const up = () => project("up --verify 0s --copy-once app.db");
    await up();
    t.is(await rowsAfter(1, () => project("restart")), "1 ok");
    await cluster.until("the database is open", async () => /app\.db-shm/.test(await tsctl("exec shop_app ls /")));
    await t.throwsAsync(
      tsctl("-f", pathOf("shop/compose.yaml"), "run", "app", "sqlite3", "/app.db", "DELETE FROM rows"),
      {
        message: /has\s+the\s+SQLite\s+database\s+\/app\.db\s+open/,
      },
    );
    t.is(await rowsAfter(2, () => project("down").then(up)), "1,2 ok");
    const name = /shop_\S+db\S*/.exec(await tsctl("volume ls -q"))![0];
    await tsctl("backup create", name);
    await cluster.until("it runs", () => running(cluster, "shop_app").length === 1);
    t.is(await rowsAfter(3, () => tsctl(`backup restore ${name} --force`)), "1,2 ok");
  });
});
