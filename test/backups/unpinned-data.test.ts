/** Tests data that does not follow its task, with real nodes, engines, restic and PostgreSQL: anonymous volumes, and bind mounts without a pin. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Postgres } from "../../scripts/database/postgres.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { until } from "../../scripts/fabric/poll.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { running, STEADY_LEADER, tasks, withCluster } from "../cluster/with-cluster.js";

const WAIT = { limitMs: 120_000, intervalMs: 500 };
const STOP = "tswarm.backup.stop=true";
const IMAGE = ["--no-resolve-image", "--pull", "never", "--stop-signal", "SIGKILL", "--image", "cache:1"];
const PGDATA = "/var/lib/postgresql/data";

interface ListedVolume {
  readonly name: string;
  readonly state: string;
  readonly services: readonly string[];
}

test("files in anonymous volumes and bind mounts are kept or named", async (t) => {
  const setting = { hosts: ["host1", "host2"], managers: ["host1"], engines: {}, daemonArguments: [...STEADY_LEADER] };
  await withCluster(t, "ud", setting, async (cluster) => {
    // The image's own file in its volume is no data.
    const cache = { files: { "/cache/default": "text" }, config: { Volumes: { "/cache": {} } } };
    await cluster.engines.load(makeImage({ tags: ["cache:1"], ...cache }));
    const key = join(cluster.directory, "key");
    const folder = join(cluster.directory, "nas");
    writeFileSync(key, "0123456789abcdef0123456789abcdef");
    mkdirSync(folder);
    await tsctl(cluster, "secret create key", key);
    await tsctl(cluster, "backup-target create nas --no-nightly --password-secret key --repository", folder);
    await tsctl(cluster, "cluster update --task-history-limit 1");
    await database(t, cluster);
    await processTask(t, cluster);
    await rebalancing(t, cluster);
    await ownVolumes(t, cluster);
    await bindMounts(t, cluster);
  });
});

/** The image declares a volume at the data folder, and the named volume is at another path. */
async function database(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const postgres = new Postgres(cluster.directory, { name: "db", runtime: "container", port: 5432 });
  const { witness } = postgres;
  await cluster.engines.load(makeImage({ tags: ["witness:1"], config: { Volumes: { [witness.dataFolder]: {} } } }));
  await tsctl(cluster, "volume create --node host2 db");
  const misplaced = (word: string) => (word.startsWith("source=db,") ? "source=db,target=/old-path" : word);
  await cluster.controlMeanwhile(postgres.createArguments(1, "--label", STOP).map(misplaced));
  const succeeds = async (query: string) => {
    const pgbench = join(cluster.directory, "db/package/lib/postgresql/15/bin/pgbench");
    const script = 'echo "$1" | "$0" -h 127.0.0.1 -U postgres -n -t 1 -f - postgres';
    return (await cluster.outcomeMeanwhile(["exec", "db.1", "sh", "-c", script, pgbench, query])).status === 0;
  };
  const hasRow = async () => {
    await until("the database answers", () => succeeds("SELECT 1"), WAIT);
    return succeeds("SELECT 1 / count(*) FROM commits");
  };
  t.false(await hasRow());
  t.true(await succeeds("INSERT INTO commits VALUES (42)"));

  const named = /task db\.1 has files in an anonymous volume at \S+\/db\/data; no backup covers/;
  await until("why names the service", async () => named.test(await tsctl(cluster, "why --format json")), WAIT);
  t.regex(await tsctl(cluster, "why db --format json"), named);
  t.regex(await tsctl(cluster, "volume backup db"), /db\.1 has files .* the backup does not cover/);
  t.true(await hasRow());
  await until("the first task is removed", () => tasks(cluster, "db").length === 1, WAIT);

  // The second backup passes on an inherited volume, although the agent and the leader restart while the task is stopped.
  const [second] = running(cluster, "db");
  const backup = cluster.outcomeMeanwhile(["volume", "backup", "db"]);
  await until("the database stops", () => postgres.servers.length === 0, { ...WAIT, intervalMs: 20 });
  cluster.killManager("host1");
  await cluster.stopDaemon("host2", "SIGKILL");
  await cluster.startDaemon("host2");
  await backup;
  await cluster.untilLeader();
  await until("it runs again", () => running(cluster, "db").some(({ id }) => id !== second!.id), WAIT);
  t.true(await hasRow());

  // A restore removes the containers that mount its volume.
  const restore = () => cluster.outcomeMeanwhile(["volume", "restore", "--force", "db"]);
  await until("the backup is over, and a restore succeeds", async () => (await restore()).status === 0, WAIT);
  t.true(await hasRow());
  t.deepEqual(
    witness.starts.map(({ isEmpty }) => isEmpty),
    [true, false, false, false],
  );

  await until("why names the new task", async () => named.test(await tsctl(cluster, "why db --format json")), WAIT);
  const move = await tsctl(cluster, "volume move db --to host1");
  t.regex(move, /warning: task db\.1 has files .* its replacement starts without them/);
  t.regex(move, /warning: service db keeps data in \S+\/record on node host2/);
  await tsctl(cluster, "service rm db");
  t.regex(await volumeNames(cluster), /[0-9a-f]{64}/, "the nodes keep the files for a week");
}

async function processTask(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const mounts = "--mount source=own,target=/mnt --mount target=/srv";
  await tsctl(cluster, `service create --name own ${mounts} --label ${STOP} -- sleep 1000`);
  await tsctl(cluster, "exec own.1 sh -c", "echo row >/srv/rows");
  const { status, stderr } = await cluster.outcomeMeanwhile(["volume", "backup", "own"]);
  t.not(status, 0);
  t.regex(stderr, /own\.1 has files in an anonymous volume at \/srv, which would be deleted when the backup stops/);
  t.is(await tsctl(cluster, "exec own.1 cat /srv/rows"), "row\n");
  await tsctl(cluster, "service rm own");
}

async function rebalancing(t: ExecutionContext, cluster: Cluster): Promise<void> {
  await tsctl(cluster, "node update --availability pause host2");
  await tsctl(cluster, "service create --name web --replicas 2", ...IMAGE, "sleep", "1000");
  await tsctl(cluster, "node update --availability active host2");
  const plan = () => tsctl(cluster, "service rebalance --dry-run web");
  t.regex(await plan(), /web\.2 +host1 +host2/);
  await tsctl(cluster, "exec web.2 sh -c", "echo row >/cache/rows");
  await until("the other task would move", async () => /web\.1 +host1 +host2/.test(await plan()), WAIT);
  await tsctl(cluster, "exec web.1 sh -c", "echo row >/cache/rows");
  await until("no task moves", async () => /nothing to move: .* anonymous volumes/.test(await plan()), WAIT);
  await tsctl(cluster, "service update --label-add tswarm.volume.scope=per-node web");
  t.regex(await plan(), /web\.2 +host1 +host2/);
  t.notRegex(await tsctl(cluster, "why web"), /anonymous/);
  await tsctl(cluster, "service rm web");
}

/** No specification of these services names their volumes, except that of the project's first replica. */
async function ownVolumes(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const Cmd = ["sh", "-c", "trap exit TERM; sleep 100000 & wait"];
  await cluster.engines.load(makeImage({ tags: ["postgres:1"], config: { Cmd, Volumes: { [PGDATA]: {} } } }));
  await cluster.engines.load(makeImage({ tags: ["mysql:1"], config: { Cmd } }));
  await cluster.engines.load(makeImage({ tags: ["app:1"], config: { Cmd, Volumes: { "/data": {} } } }));
  const create = "service create --update-monitor 1s --no-resolve-image --pull never --name";
  const file = join(cluster.directory, "compose.yaml");
  writeFileSync(file, JSON.stringify({ name: "shop", services: { app: { image: "app:1", pull_policy: "never" } } }));
  await Promise.all([
    tsctl(cluster, `${create} ledger --image postgres:1`),
    tsctl(cluster, `${create} orders --image mysql:1`),
    tsctl(cluster, "up --verify 0s -f", file),
  ]);

  const backUpAndRestore = async (service: string, folder: string): Promise<string> => {
    const write = (text: string) => tsctl(cluster, `exec ${service} sh -c`, `echo ${text} >${folder}/rows`);
    const read = async () => {
      await until(`${service} runs`, () => running(cluster, service).length === 1, WAIT);
      return tsctl(cluster, `exec ${service} cat ${folder}/rows`);
    };
    await write("saved");
    let name = "";
    const isPinned = async () => {
      const volumes: ListedVolume[] = JSON.parse(await cluster.controlMeanwhile(["volume", "ls", "--format", "json"]));
      name = volumes.find(({ services, state }) => services.includes(service) && state === "pinned")?.name ?? "";
      return name !== "";
    };
    await until(`${service} has a pinned volume`, isPinned, WAIT);
    const [before] = running(cluster, service);
    t.notRegex(await tsctl(cluster, "backup create", name), /does not cover/);
    t.is(running(cluster, service)[0]?.id, before!.id, "the task was frozen, and not stopped");

    await write("unsaved");
    await tsctl(cluster, "backup restore --force", name);
    t.is(await read(), "saved\n", service);
    await write("unsaved");
    const other = before!.node === "host1" ? "host2" : "host1";
    await tsctl(cluster, `backup restore --force --to ${other}`, name);
    t.deepEqual([await read(), running(cluster, service)[0]!.node], ["saved\n", other], service);
    await write("later");
    await tsctl(cluster, "service update --force", service);
    t.is(await read(), "later\n", service);
    return name;
  };
  const names = await Promise.all([
    backUpAndRestore("ledger", PGDATA),
    backUpAndRestore("orders", "/var/lib/mysql"),
    backUpAndRestore("shop_app", "/data"),
  ]);

  await tsctl(cluster, "service update --label-add tswarm.backup.schedule=off orders");
  const coverage = await tsctl(cluster, "backup-target update --nightly nas");
  t.deepEqual(
    names.map((name) => coverage.includes(name)),
    [true, false, true],
  );
  await tsctl(cluster, "backup-target update --no-nightly --cluster-schedule off nas");
  await tsctl(cluster, "service rm ledger orders shop_app");
}

async function bindMounts(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const data = join(cluster.directory, "files");
  mkdirSync(data);
  const create = (name: string, source: string, ...flags: readonly string[]) => {
    const mount = ["--mount", `type=bind,source=${source},target=/data`];
    return tsctl(cluster, "service create --name", name, ...mount, ...flags, ...IMAGE, "sleep", "1000");
  };
  await create("loose", data);

  // The other node has fewer tasks, and would get the replacement of a task without data.
  const { node } = running(cluster, "loose")[0]!;
  await tsctl(cluster, `service create --name load --replicas 2 --constraint node.hostname==${node} -- sleep 1000`);
  await tsctl(cluster, "service update --force loose");
  t.is(running(cluster, "loose")[0]!.node, node);
  t.regex(
    await tsctl(cluster, "node update --availability drain", node),
    new RegExp(`service loose keeps data in ${data} on node ${node}.* tswarm.volume.pin=/data`),
  );
}

/** Runs a command that must succeed. @returns its output and its warnings */
async function tsctl(cluster: Cluster, line: string, ...more: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile([...line.split(" "), ...more]);
  if (status !== 0) throw new Error(`tsctl ${line}: ${stderr}`);
  return stdout + oneLine(stderr);
}

function volumeNames(cluster: Cluster): Promise<string> {
  return tsctl(cluster, "volume ls --format json");
}
