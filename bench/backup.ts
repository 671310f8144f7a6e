/**
 * Measures backups of a container's volume to a local folder, while 1 % of its files keep changing: the outage that a client sees, and the time beside
 * restic by hand on the same files. Arguments: the size in MB (default: 2000), and the number of later backups (default: 3).
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { Cluster } from "../scripts/fabric/cluster.js";
import { BACKUP_LABEL } from "../src/model/backups/labels.js";
import { createBackupTarget, keyFileOf } from "./backup-target.js";
import { whileRunning } from "./remove-on-signal.js";
import { type Figure, median, printFigures, spread } from "./table.js";
import { dataOn, longestOutageMs, serveChangingVolume } from "./volume-move/changing-volume.js";

const MEGABYTES = Number(process.argv[2] ?? 2000);
const LATER_BACKUPS = Number(process.argv[3] ?? 3);
if (![MEGABYTES, LATER_BACKUPS].every((count) => Number.isInteger(count) && count > 0)) {
  console.error("usage: backup.js [MEGABYTES [BACKUPS]]");
  process.exit(2);
}

const cluster = Cluster.prepare({
  tag: `b${process.pid % 10000}`,
  hosts: ["host1"],
  clients: ["client"],
  engines: {},
  timeoutMs: 180_000,
});
await whileRunning(cluster, async () => printFigures(await measure()));

interface Round {
  readonly seconds: number;
  readonly downSeconds: number;
  readonly handSeconds: number;
}

async function measure(): Promise<readonly Figure[]> {
  await serveChangingVolume(cluster, MEGABYTES);
  createBackupTarget(cluster);
  const first = await round(true);
  const later: Round[] = [];
  const stopping: Round[] = [];
  for (let count = 0; count < LATER_BACKUPS; count++) {
    later.push(await round(false));
    cluster.control(["service", "update", "--label-add", `${BACKUP_LABEL.stop}=true`, "db"]);
    stopping.push(await round(false));
    cluster.control(["service", "update", "--label-rm", BACKUP_LABEL.stop, "db"]);
  }
  const of = (rounds: readonly Round[], part: keyof Round) => rounds.map((one) => one[part]);
  const figures = (what: string, rounds: readonly Round[]): readonly Figure[] => [
    { what: `${what}: downtime`, value: `${spread(of(rounds, "downSeconds"))} s`, beside: "target ≤ 5 s" },
    { what: "… the whole command", value: `${spread(of(rounds, "seconds"))} s` },
    {
      what: "… relative to restic by hand",
      value: `${(median(of(rounds, "seconds")) / median(of(rounds, "handSeconds"))).toFixed(2)} ×`,
      beside: `${spread(of(rounds, "handSeconds"))} s; target ≤ 1.2 ×`,
    },
  ];
  return [
    ...figures(`first backup of ${MEGABYTES} MB while 1 % of the files change`, [first]),
    ...figures("a later backup", later),
    {
      what: "… its freeze, relative to a stop",
      value: `${(median(of(later, "downSeconds")) / median(of(stopping, "downSeconds"))).toFixed(2)} ×`,
      beside: `${spread(of(stopping, "downSeconds"))} s; target ≤ 1 ×`,
    },
  ];
}

/** By hand there is one pass over the live files, followed by the same retention. Both sides create their repository in the first round. */
async function round(isFirst: boolean): Promise<Round> {
  const data = dataOn(cluster, "host1");
  const handSeconds = await secondsOf(async () => {
    if (isFirst) await restic("init");
    await restic("backup", data);
    await restic("forget", "--prune", "--keep-last=10", "--keep-daily=7", "--keep-weekly=4", "--keep-monthly=12");
  });
  const over = new AbortController();
  const outage = longestOutageMs(cluster, over.signal);
  const seconds = await secondsOf(() => cluster.controlMeanwhile(["volume", "backup", "data"])).finally(() =>
    over.abort(),
  );
  return { seconds, handSeconds, downSeconds: (await outage) / 1000 };
}

async function restic(...args: readonly string[]): Promise<void> {
  const { directory } = cluster;
  const settings = ["--repo", join(directory, "by-hand"), "--cache-dir", join(directory, "cache"), "--quiet"];
  const env = { PATH: process.env.PATH, RESTIC_PASSWORD_FILE: keyFileOf(cluster), TMPDIR: directory };
  await promisify(execFile)("restic", [...settings, ...args], { env });
}

/** Times a piece of work, after writing out what the one before has left in the page cache. */
async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  await promisify(execFile)("sync", ["-f", cluster.directory]);
  const began = performance.now();
  await work();
  return (performance.now() - began) / 1000;
}
