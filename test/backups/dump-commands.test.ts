/** Runs and interrupts pg_dump beside a PostgreSQL that is process 1 of its container, and so adopts every orphan. */

import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test from "ava";
import { Postgres } from "../../scripts/database/postgres.js";
import { witnessImage } from "../../scripts/database/witness.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { procText } from "../../scripts/fabric/host-processes.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { STEADY_LEADER } from "../cluster/with-cluster.js";

const HOST = "host1";
const CLIENTS = "/usr/lib/postgresql/15/bin";
/** It is on the command line of each program of a dump, and of no other process of the machine. */
const MARK = `dump${randomBytes(4).toString("hex")}`;
const DUMP = `${CLIENTS}/pg_dump -h 127.0.0.1 -U postgres -d application_name=${MARK}`;
const DUMP_ALL = `${CLIENTS}/pg_dumpall -h 127.0.0.1 -U postgres -d application_name=${MARK}`;

let cluster: Cluster;
/** Runs one statement, always in the same session. It returns undefined once the session is lost. */
let ask: (sql: string) => Promise<string | undefined>;

const tsctl = (line: string, ...more: readonly string[]) => cluster.control([...line.split(" "), ...more]);
const setDump = (line: string) => tsctl("service update db --detach --label-add", `tswarm.backup.dump=${line}`);
const backUp = () => cluster.outcomeMeanwhile(["volume", "backup", "db"]);
const isReady = async () =>
  (await cluster.outcomeMeanwhile(["exec", "db.1", `${CLIENTS}/pg_isready`, "-h127.0.0.1", "-Upostgres"])).status === 0;
const isDumping = () =>
  readdirSync("/proc").some((pid) => /^\d+$/.test(pid) && procText(Number(pid), "cmdline").includes(`=${MARK}`));

test.before(async (t) => {
  t.timeout(600_000);
  const setting = { hosts: [HOST], engines: {}, daemonArguments: STEADY_LEADER };
  cluster = await Cluster.start({ ...setting, tag: `bd${process.pid % 10000}` });
  await cluster.engines.load(witnessImage());
  const key = join(cluster.directory, "recovery.key");
  const folder = join(cluster.directory, "nas");
  writeFileSync(key, randomBytes(32).toString("hex"));
  mkdirSync(folder);
  tsctl("secret create key", key);
  tsctl("backup-target create nas --no-nightly --password-secret key --repository", folder);
  const database = new Postgres(cluster.directory, { name: "db", runtime: "container", port: 5432 });
  cluster.control(database.createArguments(1, "--label", "tswarm.backup.schedule=@yearly"));
  const address = ["-h", cluster.host(HOST).address, "-U", "postgres"];
  const inHost = ["netns", "exec", cluster.host(HOST).namespace];
  await cluster.until("the database answers", isReady);
  const psql = spawn("ip", [...inHost, `${CLIENTS}/psql`, "-XAtq", ...address], { stdio: ["pipe", "pipe", "inherit"] });
  psql.stdin.on("error", () => {});
  const lines = createInterface(psql.stdout)[Symbol.asyncIterator]();
  ask = async (sql) => {
    psql.stdin.write(`${sql};\n`);
    return (await lines.next()).value;
  };
  await ask("CREATE TABLE filler AS SELECT md5(n::text) FROM generate_series(1, 100000) n; SELECT 1");
});

test.after.always(async () => {
  await ask?.("\\q\n");
  await cluster?.remove();
});

/** Starts a dump that waits for a lock, interrupts it, and returns whether the session that holds the lock has survived. */
async function survives(start: () => Promise<unknown>, interrupt: () => unknown): Promise<boolean> {
  await ask("BEGIN; LOCK filler; SELECT 1");
  const ended = start();
  await cluster.until(
    "pg_dump waits",
    async () => (await ask("SELECT count(*) FROM pg_locks WHERE NOT granted")) !== "0",
  );
  await interrupt();
  await ended;
  await cluster.until("no process of the dump is left", () => !isDumping());
  await ask("COMMIT; SELECT 1");
  // The server reaps its children before it accepts a connection, and accepts none while it handles a crash.
  return (await isReady()) && (await ask("SELECT 'alive'")) === "alive";
}

const cancel = () => cluster.controlMeanwhile(["volume", "backup", "db", "--cancel"]);
const inShell = (shell: string, line: string) => JSON.stringify([shell, "-c", line]);

for (const [title, command] of [
  ["a pipeline", `${DUMP} | gzip`],
  ["a tree of processes", `(${DUMP_ALL} | cat; echo end) | gzip`],
  ["a job in the background", `${DUMP} & wait`],
  ["a loop", `while :; do ${DUMP}; done`],
  ...["sh", "/usr/bin/dash", "/usr/bin/bash"].map((shell) => [
    `a line of ${shell}, before its next command`,
    inShell(shell, `${DUMP}; : >/tmp/next`),
  ]),
] as const) {
  test.serial(`sessions survive the cancellation of ${title}`, async (t) => {
    setDump(command);
    t.true(await survives(backUp, cancel));
    t.notRegex(tsctl("exec db.1 ls /tmp"), /next/);
  });
}

for (const signal of ["SIGTERM", "SIGKILL"] as const) {
  test.serial(`sessions survive when tswarmd gets ${signal} during a dump`, async (t) => {
    setDump(`${DUMP} | gzip`);
    const restart = async () => {
      await cluster.stopDaemon(HOST, signal);
      await cluster.startDaemon(HOST);
      await cluster.untilReady();
      // The new agent is asked to dump again.
      await cancel();
    };
    t.true(await survives(backUp, restart));
  });
}

test.serial("sessions survive when the client of an exec goes away", async (t) => {
  const client = new AbortController();
  const exec = ["exec", "db.1", "/usr/bin/dash", "-c", `${DUMP} | gzip; : >/tmp/next`];
  const start = () => cluster.controlMeanwhile(exec, HOST, client.signal).catch(() => undefined);
  t.true(await survives(start, () => client.abort()));
  t.notRegex(tsctl("exec db.1 ls /tmp"), /next/);
});

test.serial("sessions survive Ctrl-C in an exec", async (t) => {
  let client: ChildProcess;
  const command = [join(BUILD, "src/cli/main.js"), "-s", cluster.socket, "exec", "db.1"];
  const start = () => {
    client = spawn(process.execPath, [...command, "/usr/bin/dash", "-c", `${DUMP} & ${DUMP} & wait`], {
      stdio: "ignore",
    });
    return once(client, "exit");
  };
  t.true(await survives(start, () => client.kill("SIGINT")));
});

test.serial("a failure at the start of a pipeline fails the dump, and all of its error is shown", async (t) => {
  const line = `${CLIENTS}/pg_dump -h 127.0.0.1 -U wronguser postgres | gzip`;
  setDump(`/usr/bin/seq -f "a line of noise, number %g" 100 >&2; echo first line >&2; ${line}`);
  const { status, stderr } = await backUp();
  const output = '…; a line .{200,}; first line; pg_dump: error: .* role "wronguser" does not exist';
  const error = new RegExp(`exited with status 1: ${output}`);
  t.is(status, 1);
  // PostgreSQL puts two spaces after "FATAL:", and oneLine would take the rest for a command.
  t.regex(oneLine(stderr.replace("FATAL:  ", "FATAL: ")), error);
  t.regex(tsctl("why").replace(/\s+/g, " "), new RegExp(`exited with status 1\\. .*Output: ${output}`));
  t.regex(tsctl("events --since 1h --until 0s --filter event=backup"), error);
  setDump(`${DUMP} | gzip`);
  t.is((await backUp()).status, 0);
});

test.serial("a failure in a pipeline fails the dump of a process", async (t) => {
  const labels = ["--label", "tswarm.backup.dump=(exit 3) | gzip", "--label", "tswarm.backup.schedule=@yearly"];
  tsctl("service create --name files --mount source=files,target=/mnt", ...labels, "--", "sleep", "1000000");
  t.regex((await cluster.outcomeMeanwhile(["volume", "backup", "files"])).stderr, /exited with status 3/);
});

test.serial("in another container, all processes of an exec are killed at once", async (t) => {
  tsctl("service create --name other --image witness:1 --no-resolve-image --pull never -- sleep 1000000");
  const client = new AbortController();
  const line = `(sh -c 'touch /tmp/begun; sleep 1000; :' name=${MARK}; touch /tmp/next) | cat`;
  const ended = cluster.controlMeanwhile(["exec", "other.1", "sh", "-c", line], HOST, client.signal).catch(() => {});
  await cluster.until("the command runs", () => tsctl("exec other.1 ls /tmp") !== "");
  client.abort();
  await ended;
  await cluster.until("no process of the command is left", () => !isDumping());
  t.is(tsctl("exec other.1 ls /tmp"), "begun\n");
});
