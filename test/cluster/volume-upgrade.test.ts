/** A cluster of the previous release is upgraded, downgraded and upgraded again, while its database takes commits. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { CommitRecord, DATABASE_CLIENT } from "../../scripts/database/commit-record.js";
import { Postgres } from "../../scripts/database/postgres.js";
import { witnessImage } from "../../scripts/database/witness.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { releasedBuild } from "./released-build.js";

const HOSTS = ["host1", "host2", "host3"];
const LIMIT_MS = 900_000;

let release: string;
let cluster: Cluster;
let database: Postgres;
let record: CommitRecord;

/** Runs the release's own tsctl. */
function releasedTsctl(...args: readonly string[]): string {
  const command = [join(release, "src/cli/tsctl.cjs"), "-s", cluster.socket, ...args];
  const env = cluster.engines.clientEnvironment(HOSTS[0]!);
  return execFileSync(process.execPath, command, { env, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

/** Installs a version on hosts, one after the other. */
async function install(hosts: readonly string[], build?: string): Promise<void> {
  for (const host of hosts) {
    await cluster.install(host, build);
    await cluster.untilLeader();
    await cluster.untilReady();
  }
}

/** Returns the state of each copy of a volume, by its node. */
function copiesOf(volume: string): Record<string, string> {
  const rows = JSON.parse(cluster.control(["volume", "ls", "--format", "json"])) as Record<string, string>[];
  return Object.fromEntries(rows.filter(({ name }) => name === volume).map(({ node, state }) => [node, state]));
}

function snapshotsOf(host: string): readonly string[] {
  const files = readdirSync(join(cluster.stateDir(host), "manager"), { recursive: true, encoding: "utf8" });
  return files.filter((file) => file.endsWith(".snap"));
}

test.before("a cluster of the release, with a database", async (t) => {
  t.timeout(2 * LIMIT_MS);
  release = releasedBuild();
  cluster = await Cluster.start({
    tag: `g${process.pid % 10000}`,
    hosts: HOSTS,
    managers: HOSTS,
    clients: [DATABASE_CLIENT],
    engines: {},
    build: release,
    timeoutMs: 120_000,
  });
  await cluster.engines.load(witnessImage());
  database = new Postgres(cluster.directory, { name: "db", runtime: "container", port: 5432 });
  record = new CommitRecord(cluster, database.port);
  releasedTsctl(...database.createArguments(1));
  await record.untilCommits();
  await cluster.until("the volume is pinned", () => copiesOf("db")[database.host] === "pinned");
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster?.logs());
});

test.after.always("stop the cluster", async (t) => {
  t.timeout(LIMIT_MS);
  await record?.stop();
  await cluster?.remove();
});

test.serial("the upgrade restarts no task, and keeps the pin", async (t) => {
  t.timeout(LIMIT_MS);
  await install(HOSTS);
  await cluster.until("the volume is listed as pinned", () => copiesOf("db")[database.host] === "pinned");
  await record.untilCommits();
  t.is(database.witness.starts.length, 1);
});

test.serial("the pin survives leaders of the release, and its snapshots", async (t) => {
  t.timeout(LIMIT_MS);
  await install(HOSTS, release);
  const before = HOSTS.map(snapshotsOf);
  releasedTsctl("cluster", "update", "--snapshot-interval", "5", "--log-entries-for-slow-followers", "1");
  let writes = 0;
  await cluster.until("every manager has written a snapshot", () => {
    releasedTsctl("node", "update", "--label-add", `writes=${++writes}`, "host1");
    return HOSTS.every((host, at) => snapshotsOf(host).some((file) => !before[at]!.includes(file)));
  });
  await install(HOSTS);
  const { host } = database;
  cluster.control(["service", "update", "--env-add", "RELEASE=2", "db"]);
  await record.untilCommits();
  t.deepEqual(database.witness.starts.slice(1), [{ node: host, release: 2, overlaps: false, isEmpty: false }]);
});

test.serial("afterwards the database moves, and has every commit", async (t) => {
  t.timeout(LIMIT_MS);
  const target = HOSTS.find((host) => host !== database.host)!;
  cluster.control(["volume", "move", "db", "--to", target]);
  await record.untilCommits();
  t.like(database.witness.starts.slice(2), [{ node: target, overlaps: false, isEmpty: false }]);
  t.deepEqual(await record.lost(), []);
});
