/** PostgreSQL's downtime when its volume moves: the longest time between two commits, with a database of 2 GB that pgbench keeps changing. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { CommitRecord, DATABASE_CLIENT } from "../scripts/database/commit-record.js";
import { PGBENCH, Postgres } from "../scripts/database/postgres.js";
import { witnessImage } from "../scripts/database/witness.js";
import { Cluster } from "../scripts/fabric/cluster.js";
import { inNamespaceCommand } from "../scripts/fabric/host-fabric.js";
import { printFigures, spread } from "./table.js";

const HOSTS = ["host1", "host2"];
/** pgbench's tables take 15 MiB for each unit of its scale. */
const SCALE = 130;
const TRANSACTIONS_PER_SECOND = 200;
/** An argument of this program sets another number. */
const MOVES = Number(process.argv[2] ?? 3);
const COMMIT_PAUSE_MS = 20;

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

/** Moves the volume to the other host. pgbench writes to random rows until the database stops, and then ends. */
async function move(): Promise<{ readonly gapMs: number; readonly tookMs: number }> {
  const load = pgbench("--no-vacuum", "--client=4", `--rate=${TRANSACTIONS_PER_SECOND}`, "--time=3600", "--progress=5");
  try {
    const [first] = await once(load.stderr!, "data");
    if (!String(first).startsWith("progress:")) throw new Error(`pgbench does not write: ${first}`);
    const begunMs = Date.now();
    await cluster.controlMeanwhile(["volume", "move", "db", "--to", HOSTS.find((name) => name !== database.host)!]);
    const tookMs = Date.now() - begunMs;
    await record.untilCommits();
    return { gapMs: record.longestGapMs(begunMs), tookMs };
  } finally {
    load.kill("SIGKILL");
  }
}

try {
  await cluster.engines.load(witnessImage());
  await cluster.controlMeanwhile(database.createArguments(1));
  await record.untilCommits();
  await fill();
  const [volume] = JSON.parse(cluster.control(["volume", "ls", "--format", "json"])) as { readonly size: number }[];
  const moves: Awaited<ReturnType<typeof move>>[] = [];
  while (moves.length < MOVES) moves.push(await move());
  const lost = await record.lost();
  printFigures([
    {
      what: `longest time without a commit, at ${TRANSACTIONS_PER_SECOND} transactions/s`,
      value: `${spread(moves.map(({ gapMs }) => gapMs / 1000))} s`,
    },
    {
      what: "tsctl volume move",
      value: `${spread(moves.map(({ tookMs }) => tookMs / 1000))} s`,
      beside: `${(volume!.size / 2 ** 30).toFixed(1)} GiB with PostgreSQL's log`,
    },
    { what: "acknowledged commits lost", value: `${lost.length} of ${record.commits.length}`, beside: "target: 0" },
  ]);
  if (lost.length > 0) process.exitCode = 1;
} finally {
  await record.stop();
  await cluster.remove();
}
