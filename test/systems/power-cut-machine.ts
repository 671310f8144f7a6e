/**
 * The program that runs in the machine of power-cut.test.ts. At the first boot it moves a database and cuts the power, at the second it looks at what
 * is left. Each of the two nodes has its state folder on a disk of its own.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Commit, CommitRecord, DATABASE_CLIENT } from "../../scripts/database/commit-record.js";
import { Postgres } from "../../scripts/database/postgres.js";
import type { Start } from "../../scripts/database/witness.js";
import { Cluster } from "../../scripts/fabric/cluster.js";

export interface AfterPowerCut {
  readonly starts: readonly Start[];
  readonly acknowledged: number;
  readonly lost: readonly Commit[];
}

const DIRECTORY = "/run/cluster";
const DISKS = { source: "/dev/vda", target: "/dev/vdb" };
/** These files are on the real host. */
const COMMITS = "/run/share/commits.json";
const RESULT = "/run/share/result.json";
/** By its own clock, the machine has one slow processor. */
const LIMIT_MS = 900_000;
const PAUSE_MS = 1000;

/** Mounts the disks so that nothing reaches them but what a program syncs, however long the machine takes. */
function mountDisks(): void {
  execFileSync("modprobe", ["--all", "virtio_blk", "crc32c_generic", "ext4"]);
  execFileSync("sysctl", [
    "-qw",
    "vm.dirty_writeback_centisecs=0",
    "vm.dirty_background_ratio=50",
    "vm.dirty_ratio=80",
  ]);
  for (const [host, disk] of Object.entries(DISKS)) {
    mkdirSync(join(DIRECTORY, host), { recursive: true });
    execFileSync("mount", ["-t", "ext4", "-o", "commit=3600,noauto_da_alloc", disk, join(DIRECTORY, host)]);
  }
}

mountDisks();
const cluster = Cluster.prepare({
  tag: "cut",
  hosts: Object.keys(DISKS),
  clients: [DATABASE_CLIENT],
  directory: DIRECTORY,
  timeoutMs: LIMIT_MS,
  daemonArguments: ["--heartbeat-period", "30"],
});
const database = new Postgres(DIRECTORY, { name: "db", runtime: "process", port: 5432 });

async function tsctl(...args: readonly string[]): Promise<void> {
  console.log(await cluster.controlMeanwhile(["--timeout", "15m", ...args]));
}

async function writeRows(): Promise<CommitRecord> {
  const record = new CommitRecord(cluster, database.port, { pauseMs: PAUSE_MS, slowness: 15 });
  await record.untilCommits();
  return record;
}

async function moveAndCut(): Promise<void> {
  await cluster.startDaemon("source", "--init");
  // The database is created while there is no other node.
  await tsctl(...database.createArguments(1, "--stop-grace-period", "2m"));
  await cluster.startDaemon("target", ...(await cluster.joinFlags("source", "worker")));
  await cluster.untilReady();
  const record = await writeRows();
  await tsctl("volume", "move", "db", "--to", "target");
  await record.untilCommits();
  writeFileSync(COMMITS, JSON.stringify(record.commits));
  // Resets the machine at once, without writing the page cache.
  writeFileSync("/proc/sysrq-trigger", "b");
}

async function lookAfterCut(): Promise<void> {
  await cluster.begin();
  const record = await writeRows();
  const acknowledged = JSON.parse(readFileSync(COMMITS, "utf8")) as readonly Commit[];
  const lost = await record.lost(acknowledged);
  const result: AfterPowerCut = { starts: database.witness.starts, acknowledged: acknowledged.length, lost };
  writeFileSync(RESULT, JSON.stringify(result));
}

try {
  await (existsSync(COMMITS) ? lookAfterCut() : moveAndCut());
  process.exit(0);
} catch (error) {
  console.log(error, cluster.logs());
  for (const command of ["ps", "logs"]) console.log(cluster.outcome(["service", command, "db"]));
  process.exit(1);
}
