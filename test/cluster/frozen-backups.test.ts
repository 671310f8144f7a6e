/** Backs up PostgreSQL in a container and SQLite in a process while a client commits, and opens each backup. */
import { type ChildProcess, execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { DatabaseSync } from "node:sqlite";
import { promisify } from "node:util";
import test from "ava";
import { PGBENCH, Postgres } from "../../scripts/database/postgres.js";
import { witnessImage } from "../../scripts/database/witness.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { until } from "../../scripts/fabric/poll.js";
import { freezerOf, isAtRest } from "../../src/agent/backups/cgroup-freezer.js";
import { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { repositoryPassword } from "../../src/model/backups/repository.js";
import { IS_SOAK, rounds } from "../soak.js";
import { PROJECT } from "../sources.js";
import { running, withCluster } from "./with-cluster.js";

const run = promisify(execFile);
const KEY = "0123456789abcdef".repeat(4);
const PROGRAMS = join(PROJECT, "test/cluster/frozen-backups");
/** A single failure would replace the task, and several checks fall into each freeze. */
const STRICT_HEALTH = ["--health-cmd", "true", "--health-interval", "500ms", "--health-retries", "1"];

/** A client with a single connection. */
class Writer {
  lastId = 0;
  readonly process: ChildProcess;

  constructor(cluster: Cluster, kind: string, port: number) {
    const args = [join(PROGRAMS, "writer.mjs"), kind, cluster.host("host1").address, String(port)];
    this.process = cluster.spawn("client", [process.execPath, ...args]);
    createInterface({ input: this.process.stdout! }).on("line", (line) => (this.lastId = Number(line)));
  }

  async untilCommit(cluster: Cluster): Promise<void> {
    const before = this.lastId;
    await cluster.until("the client commits", () => {
      if (this.process.exitCode !== null) throw new Error("a commit or the connection has failed");
      return this.lastId > before + 1;
    });
  }
}

/** Each runs the database's own check. @returns how many rows it has up to an id @throws Error */
const OPENERS: Readonly<Record<string, (volume: string, lastId: number) => Promise<number>>> = {
  async postgres(volume, lastId) {
    const queries = [
      "CREATE EXTENSION amcheck",
      "SELECT bt_index_parent_check('commits_pkey', true)",
      `SELECT 'rows=' || count(*) FROM commits WHERE id <= ${lastId} AND NOT EXISTS (SELECT FROM verify_heapam('commits'))`,
    ];
    // The user of the database may have no access to the project's folder.
    const script = `mount --bind "$1" /mnt; data=$2/cluster; bin=/mnt/lib/postgresql/15/bin
      rm "$data/postmaster.pid"
      echo "$3" | setpriv --reuid 65534 --regid 65534 --clear-groups $bin/postgres --single -D "$data" -c exit_on_error=on -c jit=off postgres
      $bin/pg_checksums --check "$data"`;
    const args = [join(dirname(PGBENCH), "../../../.."), volume, queries.join("\n")];
    const { stdout } = await run("unshare", ["--mount", "--ipc", "sh", "-ec", script, "sh", ...args], { cwd: "/" });
    return Number(/rows=(\d+)/.exec(stdout)?.[1]);
  },
  async sqlite(volume, lastId) {
    using database = new DatabaseSync(join(volume, "app.db"));
    const verdict = database.prepare("PRAGMA integrity_check").get()?.integrity_check;
    if (verdict !== "ok") throw new Error(String(verdict));
    return Number(database.prepare("SELECT count(*) AS n FROM commits WHERE id <= ?").get(lastId)?.n);
  },
};

test("backups end no connection and have all earlier commits, and a killed or hung daemon leaves no task frozen", async (t) => {
  const setting = { hosts: ["host1"], clients: ["client"], engines: {}, timeoutMs: 180_000 };
  await withCluster(t, "fz", setting, async (cluster) => {
    const tsctl = (...args: string[]) => cluster.controlMeanwhile(args);
    const [share, key] = [join(cluster.directory, "share"), join(cluster.directory, "key")];
    mkdirSync(share);
    writeFileSync(key, KEY);
    await cluster.engines.load(witnessImage());
    const postgres = new Postgres(cluster.directory, { name: "postgres", runtime: "container", port: 5432 });
    await tsctl("secret", "create", "key", key);
    await Promise.all([
      tsctl("backup-target", "create", "main", "--no-nightly", "--repository", share, "--password-secret", "key"),
      tsctl(...postgres.createArguments(1, ...STRICT_HEALTH)),
      tsctl(
        ...["service", "create", "--name", "sqlite", "--publish", "7000:7000", "--mount", "source=sqlite,target=/mnt"],
        ...[...STRICT_HEALTH, "--update-monitor", "500ms", "--", process.execPath, join(PROGRAMS, "sqlite-server.mjs")],
      ),
    ]);
    const taskIds = () => Object.keys(OPENERS).flatMap((name) => running(cluster, name).map(({ id }) => id));
    const before = taskIds();
    const connected = async (kind: string, port: number): Promise<Writer> => {
      let writer = new Writer(cluster, kind, port);
      t.teardown(() => writer.process.kill("SIGKILL"));
      await cluster.until(`${kind} takes commits`, () => {
        if (writer.process.exitCode !== null) writer = new Writer(cluster, kind, port);
        return writer.lastId > 0;
      });
      return writer;
    };
    const writers = { postgres: await connected("postgres", 5432), sqlite: await connected("sqlite", 7000) };

    const restored = mkdtempSync(join(tmpdir(), "tswarm-frozen-"));
    t.teardown(() => rmSync(restored, { recursive: true, force: true }));
    await run("chmod", ["755", restored]);
    const backUp = async ([name, writer]: readonly [string, Writer]): Promise<void> => {
      const env = { PATH: process.env.PATH, RESTIC_PASSWORD: repositoryPassword(KEY, name) };
      for (let round = 0; round < rounds(1, 20); round++) {
        const { lastId } = writer;
        const [{ id, consistency }] = JSON.parse(await tsctl("backup", "create", "--format", "json", name));
        t.is(consistency, "frozen");
        await writer.untilCommit(cluster);
        const target = join(restored, name);
        const repository = join(share, `volume-${name}`);
        await run("restic", ["--no-cache", "--no-lock", "--repo", repository, "restore", id, "--target", target], {
          env,
        });
        await run("chmod", ["755", target]);
        t.is(await OPENERS[name]!(join(target, "volume"), lastId), lastId);
        rmSync(target, { recursive: true });
      }
    };
    await Promise.all(Object.entries(writers).map(backUp));

    const [pid] = postgres.servers;
    const containerId = /[0-9a-f]{64}/.exec(readFileSync(`/proc/${pid}/cgroup`, "utf8"))![0];
    const status = { runtimeStatus: { $case: "container", value: { pid: pid!, containerId } } } as const;
    const freezer = freezerOf(Task.fromPartial({ status }))!;
    const freeze = async (): Promise<void> => {
      await tsctl("backup", "create", "--detach", "postgres");
      await until("the database is frozen", () => isAtRest(freezer), { limitMs: 180_000, intervalMs: 10 });
    };
    await freeze();
    await cluster.stopDaemon("host1", "SIGKILL");
    await writers.postgres.untilCommit(cluster);
    await cluster.startDaemon("host1");
    await cluster.untilReady();
    await cluster.until("the backup was repeated", async () => {
      const [{ backup }] = JSON.parse(await tsctl("volume", "inspect", "--format", "json", "postgres"));
      return backup.state === "ok";
    });
    for (const writer of Object.values(writers)) await writer.untilCommit(cluster);
    t.deepEqual(taskIds(), before);

    // The tasks of a daemon that hangs thaw only after the limit of the pass, which is more than a minute.
    if (!IS_SOAK) return;
    t.timeout(900_000);
    const backups = () => tsctl("backup", "ls", "--quiet", "postgres");
    const saved = await backups();
    await freeze();
    process.kill(cluster.pid("host1"), "SIGSTOP");
    try {
      t.true(isAtRest(freezer));
      await until("the database thaws", () => !isAtRest(freezer), { limitMs: 660_000, intervalMs: 500 });
      await writers.postgres.untilCommit(cluster);
    } finally {
      process.kill(cluster.pid("host1"), "SIGCONT");
    }
    await cluster.untilReady();
    await cluster.until("the backup has failed", async () => {
      const [{ backup }] = JSON.parse(await tsctl("volume", "inspect", "--format", "json", "postgres"));
      return backup.state === "failed";
    });
    t.is(await backups(), saved);
    for (const writer of Object.values(writers)) await writer.untilCommit(cluster);
    t.deepEqual(taskIds(), before);
  });
});
