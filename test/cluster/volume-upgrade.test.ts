/** A cluster of the last release without volume pins is upgraded, downgraded and upgraded again, while its database takes commits. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { CommitRecord, DATABASE_CLIENT } from "../../scripts/database/commit-record.js";
import { Postgres } from "../../scripts/database/postgres.js";
import { Witness, witnessImage } from "../../scripts/database/witness.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { releasedBuild } from "./released-build.js";
import { tasks } from "./with-cluster.js";

const HOSTS = ["host1", "host2", "host3"];
const LIMIT_MS = 900_000;
const SLEEP = ["sleep", "1000000"];

let release: string;
let cluster: Cluster;
let database: Postgres;
let record: CommitRecord;
/** A service that was stored with start-first. */
let uploads: Witness;
/** A service without a task, whose volume has a copy on host1 and another on host2. */
let split: Witness;

/** Runs the release's own tsctl. */
function releasedTsctl(...args: readonly string[]): string {
  const command = [join(release, "src/cli/tsctl.cjs"), "-s", cluster.socket, ...args];
  const env = cluster.engines.clientEnvironment(HOSTS[0]!);
  return execFileSync(process.execPath, command, { env, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

function createWithVolume(name: string, ...flags: readonly string[]): Witness {
  const witness = new Witness(join(cluster.directory, name));
  releasedTsctl(
    ...["service", "create", "--name", name, "--mount", `source=${name},target=${witness.dataFolder}`],
    ...["--update-monitor", "500ms", ...flags],
    ...witness.serviceArguments("process", 1, [
      "sh",
      "-c",
      `date >>${witness.dataFolder}/log; exec ${SLEEP.join(" ")}`,
    ]),
  );
  return witness;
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

test.before("a cluster of the release, with three services that have volumes", async (t) => {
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
  for (const host of HOSTS) releasedTsctl("volume", "create", "--node", host, "db");
  uploads = createWithVolume("uploads", "--update-order", "start-first");
  split = createWithVolume("split", "--constraint", "node.hostname==host1");
  const constraints = ["--constraint-rm", "node.hostname==host1", "--constraint-add", "node.hostname==host2"];
  releasedTsctl("service", "update", ...constraints, "split");
  releasedTsctl("service", "update", "--replicas", "0", "--constraint-rm", "node.hostname==host2", "split");
  t.like(split.starts, [
    { node: "host1", isEmpty: true },
    { node: "host2", isEmpty: true },
  ]);
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster?.logs());
});

test.after.always("stop the cluster", async (t) => {
  t.timeout(LIMIT_MS);
  await record?.stop();
  await cluster?.remove();
});

/** Commands whose effect a leader of the release would ignore. */
function unsafeCommands(): readonly (readonly string[])[] {
  const label = "tswarm.at-most-one=true";
  return [
    ["volume", "move", "db", "--to", HOSTS.find((host) => host !== database.host)!],
    ["service", "create", "--detach", "--name", "single", "--label", label, "--", ...SLEEP],
    ["service", "update", "--detach", "--label-add", label, "db"],
    ["service", "update", "--detach", "--label-add", "tswarm.backup.schedule=@daily", "db"],
    ["service", "create", "--detach", "--publish", "127.0.0.1:6000:80", "--", ...SLEEP],
    ["service", "create", "--detach", "--http-host", "shop.example.test", "--http-port", "80", "--", ...SLEEP],
    ["service", "create", "--detach", "--mode", "replicated-job", "--schedule", "@daily", "--", "true"],
  ];
}

/** Makes the leader one of some hosts, by stopping other leaders for a moment. */
async function leadBy(...hosts: readonly string[]): Promise<void> {
  await cluster.until(`${hosts.join(" or ")} leads`, async () => {
    const leader = await cluster.untilLeader();
    if (hosts.includes(leader)) return true;
    await cluster.stopDaemon(leader);
    await cluster.until("another manager leads", async () => ((await cluster.leaderName()) ?? leader) !== leader);
    await cluster.startDaemon(leader);
    await cluster.untilLeader();
    await cluster.untilReady();
    return false;
  });
}

test.serial("what the release would ignore is refused while it leads", async (t) => {
  t.timeout(LIMIT_MS);
  await install(["host1"]);
  await leadBy("host2", "host3");
  for (const command of unsafeCommands()) {
    const { status, stderr } = cluster.outcome(command);
    t.not(status, 0, command.join(" "));
    t.regex(stderr, /upgrade/);
  }
});

test.serial("what the release would ignore is refused while one of its managers could become the leader", async (t) => {
  t.timeout(LIMIT_MS);
  await install(["host2"]);
  await leadBy("host1", "host2");
  // A node stays ready while its agent restarts, and has the release's description until the new one registers.
  await cluster.until("host2 has registered", () =>
    cluster.control(["node", "inspect", "--format", "json", "host2"]).includes("volume-pins"),
  );
  for (const command of unsafeCommands()) {
    const { status, stderr } = cluster.outcome(command);
    t.not(status, 0, command.join(" "));
    t.regex(stderr, /upgrade host3/);
  }
});

test.serial("the upgrade restarts no task, and adopts the copy that the database runs on", async (t) => {
  t.timeout(LIMIT_MS);
  await install(["host3"]);
  const { host } = database;
  await cluster.until("the volume is pinned", () => copiesOf("db")[host] === "pinned");
  t.deepEqual(copiesOf("db"), Object.fromEntries(HOSTS.map((one) => [one, one === host ? "pinned" : "stray"])));
  await record.untilCommits();
  t.deepEqual([database.witness.starts.length, uploads.starts.length], [1, 1]);

  cluster.control(["service", "update", "--env-add", "RELEASE=2", "db"]);
  await record.untilCommits();
  t.deepEqual(database.witness.starts.slice(1), [{ node: host, release: 2, overlaps: false, isEmpty: false }]);
});

test.serial("a service that was stored with start-first keeps it, on the node of its volume", async (t) => {
  t.timeout(LIMIT_MS);
  cluster.control(["service", "update", "--env-add", "RELEASE=2", "uploads"]);
  const { node } = uploads.starts[0]!;
  t.deepEqual(uploads.starts.slice(1), [{ node, release: 2, overlaps: true, isEmpty: false }]);
});

test.serial("several copies without a running task are listed, and the operator chooses", async (t) => {
  t.timeout(LIMIT_MS);
  cluster.control(["service", "update", "--detach", "--replicas", "1", "split"]);
  const reason = () => tasks(cluster, "split").find(({ desiredState }) => desiredState === "running")?.error ?? "";
  await cluster.until("the task says why it waits", () => reason().includes("several copies"));
  for (const host of ["host1", "host2"]) t.regex(reason(), new RegExp(`${host} \\(\\d.*?B, last changed `));
  t.deepEqual(copiesOf("split"), { host1: "undecided", host2: "undecided" });
  t.is(split.starts.length, 2);

  // The older copy, which no rule would choose.
  cluster.control(["volume", "pin", "split", "--node", "host1"]);
  await cluster.until("the task starts", () => split.starts.length > 2);
  t.like(split.starts[2], { node: "host1", isEmpty: false });
  cluster.control(["service", "scale", "split=0"]);
});

test.serial("pins survive leaders of the release, and its snapshots", async (t) => {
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
  // No task runs on this volume, so its pin cannot have been made anew.
  await cluster.until("both nodes list the volume", () => Object.keys(copiesOf("split")).length === 2);
  t.deepEqual(copiesOf("split"), { host1: "pinned", host2: "stray" });
  t.is(database.witness.starts.length, 2);
});

test.serial("once all managers are upgraded the database moves, and has every commit", async (t) => {
  t.timeout(LIMIT_MS);
  const target = HOSTS.find((host) => host !== database.host)!;
  cluster.control(["volume", "rm", "--force", "--node", target, "db"]);
  for (const command of unsafeCommands()) cluster.control(command);
  await record.untilCommits();
  t.like(database.witness.starts.slice(2), [{ node: target, overlaps: false, isEmpty: false }]);
  t.deepEqual(await record.lost(), []);
});
