/**
 * PostgreSQL's downtime when its volume moves or is backed up: the longest time between two commits, with a database that pgbench keeps changing.
 * Arguments: the number of moves (default: 3), of backups (default: 2), and pgbench's scale (default: 130, which is 2 GB).
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { CommitRecord, DATABASE_CLIENT } from "../scripts/database/commit-record.js";
import { PGBENCH, Postgres } from "../scripts/database/postgres.js";
import { witnessImage } from "../scripts/database/witness.js";
import { Cluster } from "../scripts/fabric/cluster.js";
import { inNamespaceCommand } from "../scripts/fabric/host-fabric.js";
import { BACKUP_LABEL } from "../src/model/backups/labels.js";
import { createBackupTarget } from "./backup-target.js";
import { type Figure, median, printFigures, spread } from "./table.js";

const HOSTS = ["host1", "host2"];
const TRANSACTIONS_PER_SECOND = 200;
const COMMIT_PAUSE_MS = 20;
const [MOVES = 3, BACKUPS = 2, SCALE = 130] = process.argv.slice(2).map(Number);
if (![MOVES, BACKUPS, SCALE - 1].every((count) => Number.isInteger(count) && count >= 0)) {
  console.error("usage: database-move.js [MOVES [BACKUPS [SCALE]]]");
  process.exit(2);
}

const cluster = await Cluster.start({
  tag: `m${process.pid % 10000}`,
  hosts: HOSTS,
  clients: [DATABASE_CLIENT],
  engines: {},
});
const database = new Postgres(cluster.directory, { name: "db", runtime: "container", port: 5432, isLarge: true });
const record = new CommitRecord(cluster, database.port, { pauseMs: COMMIT_PAUSE_MS });

function pgbench(...args: readonly string[]): ChildProcess {
  const command = [
    PGBENCH,
    "--host",
    cluster.host(database.host).address,
    "--username",
    "postgres",
    ...args,
    "postgres",
  ];
  const [program, ...rest] = inNamespaceCommand(cluster.host(DATABASE_CLIENT).namespace, command);
  return spawn(program!, rest, { stdio: ["ignore", "ignore", "pipe"] });
}

async function fill(): Promise<void> {
  const filling = pgbench("--initialize", "--init-steps=dtGvp", `--scale=${SCALE}`);
  let said = "";
  filling.stderr!.on("data", (text: Buffer) => {
    said += text.toString();
  });
  const [status] = await once(filling, "close");
  if (status !== 0) throw new Error(`pgbench did not fill the database: ${said}`);
}

interface Round {
  readonly gapMs: number;
  readonly tookMs: number;
}

/** Runs tsctl. pgbench writes to random rows until the command ends or the database stops. */
async function underLoad(...args: readonly string[]): Promise<Round> {
  const load = pgbench("--no-vacuum", "--client=4", `--rate=${TRANSACTIONS_PER_SECOND}`, "--time=3600", "--progress=5");
  try {
    const [first] = await once(load.stderr!, "data");
    if (!String(first).startsWith("progress:")) throw new Error(`pgbench does not write: ${first}`);
    const begunMs = Date.now();
    await cluster.controlMeanwhile(args);
    const tookMs = Date.now() - begunMs;
    await record.untilCommits();
    return { gapMs: record.longestGapMs(begunMs), tookMs };
  } finally {
    load.kill("SIGKILL");
  }
}

function figuresOf(what: string, rounds: readonly Round[], target = ""): readonly Figure[] {
  if (rounds.length === 0) return [];
  const seconds = (part: keyof Round) => `${spread(rounds.map((round) => round[part] / 1000))} s`;
  return [
    { what: `${what}: longest time without a commit`, value: seconds("gapMs"), beside: target },
    { what: "… the whole command", value: seconds("tookMs") },
  ];
}

try {
  await cluster.engines.load(witnessImage());
  await cluster.controlMeanwhile(database.createArguments(1));
  await record.untilCommits();
  await fill();
  const [volume] = JSON.parse(cluster.control(["volume", "ls", "--format", "json"])) as { readonly size: number }[];
  const moves: Round[] = [];
  while (moves.length < MOVES) {
    moves.push(await underLoad("volume", "move", "db", "--to", HOSTS.find((name) => name !== database.host)!));
  }
  createBackupTarget(cluster);
  const backups: Round[] = [];
  const stopping: Round[] = [];
  while (backups.length < BACKUPS) {
    backups.push(await underLoad("volume", "backup", "db"));
    if (backups.length === 1) continue;
    cluster.control(["service", "update", "--label-add", `${BACKUP_LABEL.stop}=true`, "db"]);
    stopping.push(await underLoad("volume", "backup", "db"));
    cluster.control(["service", "update", "--label-rm", BACKUP_LABEL.stop, "db"]);
  }
  const gapOf = (rounds: readonly Round[]): number => median(rounds.map(({ gapMs }) => gapMs));
  const ratio = (): string => `${(gapOf(backups.slice(1)) / gapOf(stopping)).toFixed(2)} ×`;
  const lost = await record.lost();
  printFigures([
    {
      what: "the volume, with PostgreSQL's log",
      value: `${(volume!.size / 2 ** 30).toFixed(1)} GiB`,
      beside: `${TRANSACTIONS_PER_SECOND} transactions/s`,
    },
    ...figuresOf("a move", moves, "target ≤ 8 s"),
    ...figuresOf("the first backup", backups.slice(0, 1)),
    ...figuresOf("a later backup", backups.slice(1)),
    ...figuresOf("one that stops the database", stopping),
    ...(stopping.length > 0
      ? [{ what: "the freeze, relative to the stop", value: ratio(), beside: "target ≤ 1 ×" }]
      : []),
    { what: "acknowledged commits lost", value: `${lost.length} of ${record.commits.length}`, beside: "target: 0" },
  ]);
  if (lost.length > 0) process.exitCode = 1;
} finally {
  await record.stop();
  await cluster.remove();
}
