/** Lets the health check of Debian's PostgreSQL time out, and counts the server's crashes. */
import { spawnSync } from "node:child_process";
import test from "ava";
import { Postgres } from "../../scripts/database/postgres.js";
import { witnessImage } from "../../scripts/database/witness.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { STEADY_LEADER } from "../cluster/with-cluster.js";

const HOST = "host1";
const CRASH = /server process .* (exited with exit code|was terminated)/;
const READY = "/usr/lib/postgresql/15/bin/pg_isready -h 127.0.0.1 -U postgres";
const TIMES = ["--health-interval", "200ms", "--health-timeout", "1s", "--health-retries", "1000"];

let cluster: Cluster;
let port = 5432;
const tsctl = (line: string, ...more: readonly string[]) => cluster.control([...line.split(" "), ...more]);
const logOf = async (name: string) => {
  const { stdout, stderr } = await cluster.outcomeMeanwhile(["service", "logs", "--raw", name]);
  return stdout + stderr;
};

test.before(async (t) => {
  t.timeout(600_000);
  cluster = await Cluster.start({
    hosts: [HOST],
    engines: {},
    daemonArguments: STEADY_LEADER,
    tag: `pc${process.pid % 10000}`,
  });
  await cluster.engines.load(witnessImage());
});
test.after.always(() => cluster?.remove());

/** Starts a database, and stops its server until a check has outlived its time limit and has given up. @returns the server's log */
async function logAfterTimeout(
  name: string,
  runtime: "container" | "process",
  ...flags: readonly string[]
): Promise<string> {
  const database = new Postgres(cluster.directory, { name, runtime, port: port++ });
  cluster.control(database.createArguments(1, ...flags));
  const [server] = database.servers;
  process.kill(server!, "SIGSTOP");
  try {
    const seen = new Set<string>();
    // The first of these has given up, after pg_isready's own 3 s, when the fifth begins.
    await cluster.until("several checks have timed out", () => {
      const { stdout } = spawnSync("pgrep", ["--ns", String(server), "--nslist", "pid", "-x", "pg_isready"]);
      for (const pid of String(stdout).match(/\d+/g) ?? []) seen.add(pid);
      return seen.size >= 5;
    });
  } finally {
    process.kill(server!, "SIGCONT");
  }
  // The server reaps its children before it accepts a connection.
  await cluster.until(
    "it answers",
    async () => (await cluster.outcomeMeanwhile(["exec", `${name}.1`, ...READY.split(" ")])).status === 0,
  );
  const log = await logOf(name);
  tsctl("service rm", name);
  return log;
}

for (const runtime of ["container", "process"] as const) {
  test.serial(`a check that times out does not crash PostgreSQL in a ${runtime}`, async (t) => {
    const log = await logAfterTimeout(runtime, runtime, "--health-cmd", `${READY} || exit 1`, ...TIMES);
    t.regex(log, /ready to accept connections/);
    t.notRegex(log, CRASH);
  });

  test.serial(`a primary check that times out does not crash PostgreSQL in a ${runtime}`, async (t) => {
    const flag = runtime === "container" ? "--container-label" : "--env";
    const labels = [`=${READY} || exit 1`, ".timeout=1s", ".interval=200ms"];
    const flags = labels.flatMap((label) => [flag, `com.tswarm.primary-check${label}`]);
    const log = await logAfterTimeout(`primary-${runtime}`, runtime, ...flags);
    t.regex(log, /ready to accept connections/);
    t.notRegex(log, CRASH);
  });
}
