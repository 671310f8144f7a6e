/**
 * Prunes at a real engine's own socket during backups and after `down`, and restores a state that a change has saved.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { until } from "../../scripts/fabric/poll.js";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { pruneAll, pruneVolumesInLoop } from "../agent/volumes/prune.js";
import { running, STEADY_LEADER, withCluster } from "../cluster/with-cluster.js";

const KEY = "0123456789abcdef".repeat(4);
const WAIT = { limitMs: 180_000, intervalMs: 500 };
/** Once asked to stop, it ends when the test lets it. */
const PROGRAM = "trap 'touch /data/stopping; until rm /data/go; do sleep 0.1; done; exit 0' TERM; sleep 1000000 & wait";

test("no prune deletes the volumes of a task that a backup has stopped, and up misses a pruned volume", async (t) => {
  const setting = { hosts: ["host1"], engines: {}, timeoutMs: 180_000, daemonArguments: [...STEADY_LEADER] };
  await withCluster(t, "pr", setting, async (cluster) => {
    const tsctl = (line: string) => cluster.control(line.split(" "));
    const dockerAt = (socket: string) => (line: string) =>
      execFileSync("docker", ["--host", `unix://${socket}`, ...line.split(" ")], { encoding: "utf8" }).trim();
    const docker = dockerAt(cluster.engines.of("host1").socket);
    const guarded = dockerAt(localSockets(cluster.socketOf("host1")).docker);
    const prune = (at = docker) => pruneAll((...args) => at(args.join(" ")));
    const path = (name: string) => join(cluster.directory, name);
    await cluster.engines.load(
      makeImage({ tags: ["db:1"], config: { Cmd: ["sh", "-c", PROGRAM], Volumes: { "/cache": {} } } }),
    );
    writeFileSync(path("key"), KEY);
    mkdirSync(path("nas"));
    tsctl(`secret create key ${path("key")}`);
    tsctl(
      `backup-target create nas --no-nightly --password-secret key --cluster-schedule @yearly --repository ${path("nas")}`,
    );

    t.throws(() => guarded("volume create --label tswarm.backup.schedule=@daily data"), {
      message: /tswarm\.backup\.schedule has no effect on a volume; set it on the service/,
    });
    t.is(guarded("volume create --label tswarm.volume.scope=per-node --label tier=web cache"), "cache");
    t.is(guarded("volume ls -q"), "cache");
    guarded("volume rm cache");

    const mounts = "--mount source=data,target=/data --mount source=logs,target=/logs --label tswarm.backup.stop=true";
    tsctl(`service create --name db ${mounts} --stop-grace-period 3m --no-resolve-image --pull never --image db:1`);
    const files = ["/data/rows", "/logs/rows", "/cache/rows"];
    cluster.control(["exec", "db", "sh", "-c", `echo row | tee ${files.join(" ")}`]);
    const data = docker("volume inspect --format {{.Mountpoint}} data");
    const [first] = running(cluster, "db");
    const backup = cluster.outcomeMeanwhile(["backup", "create", "data"]);
    await until("the task is asked to stop", () => existsSync(join(data, "stopping")), WAIT);
    // Without the agent, the task stays stopped for as long as the test needs.
    await cluster.stopDaemon("host1", "SIGKILL");
    writeFileSync(join(data, "go"), "");
    const ofTask = `--filter label=com.docker.swarm.task.id=${first!.id}`;
    await until("the task has stopped", () => docker(`ps -q ${ofTask}`) === "", WAIT);
    t.notRegex(`${prune()}\n${docker("system prune --volumes -f")}`, /Deleted Volumes/);
    t.is(docker(`ps -aq ${ofTask}`), "", "the task's container was pruned");
    t.is(readFileSync(join(data, "rows"), "utf8"), "row\n");
    await cluster.startDaemon("host1");
    await backup;
    await cluster.untilLeader();
    await until("it runs again", () => running(cluster, "db").some(({ id }) => id !== first!.id), WAIT);
    t.is(tsctl(`exec db cat ${files.join(" ")}`), "row\n".repeat(3));
    const guardsEnd = () =>
      until("the guards are gone", () => docker("ps -aq --filter name=tswarm-guard") === "", WAIT);
    await guardsEnd();

    writeFileSync(join(data, "go"), "");
    tsctl("backup create data");
    await until("it runs again", () => running(cluster, "db").length === 1, WAIT);
    cluster.control(["exec", "db", "sh", "-c", "echo later >/data/rows; touch /data/go"]);
    const stopPruning = pruneVolumesInLoop(cluster.engines.of("host1").socket);
    try {
      const restored = await cluster.outcomeMeanwhile(["backup", "restore", "data", "--force"]);
      t.is(restored.status, 0, restored.stderr);
      await until("it runs again", () => running(cluster, "db").length === 1, WAIT);
    } finally {
      await stopPruning();
    }
    t.is(tsctl("exec db cat /data/rows"), "row\n");
    await guardsEnd();
    tsctl("backup restore data --as copy");
    await until("the copy has no guard", () => docker("ps -aq --filter volume=copy") === "", {
      ...WAIT,
      limitMs: 30_000,
    });
    writeFileSync(join(data, "go"), "");
    tsctl("service rm db");

    const app = { "x-tswarm-process": true, command: ["sleep", "1000000"], volumes: ["rows:/mnt"] };
    writeFileSync(path("compose.yaml"), JSON.stringify({ name: "shop", services: { app }, volumes: { rows: {} } }));
    const project = (line: string, wanted = 0) => {
      const { status, stderr } = cluster.outcome([...line.split(" "), "-f", path("compose.yaml")]);
      t.is(status, wanted, stderr);
      return oneLine(stderr).replace(/\s+/g, " ");
    };
    t.notRegex(project("up"), /starts empty|empty volume/);
    project("down");
    await until("nothing uses the volume", () => docker("volume ls -qf dangling=true").includes("shop_rows"), WAIT);
    // The project's releases outlive `down`, and they need the volume.
    t.notRegex(prune(guarded), /shop_rows/);
    t.regex(prune(), /shop_rows/);
    t.regex(project("up", 1), /volume shop_rows has had data, but is gone .* --allow-empty-volumes/);
    t.regex(
      project("up --allow-empty-volumes"),
      /warning: .*volume shop_rows was .* node host1; the service will start with a new, empty volume/,
    );

    // No time of the schedule has come, and nobody has asked for a backup of the state.
    const sinceMs = Date.now();
    const listed = () => JSON.parse(tsctl("backup-target backups --format json")) as { time: string }[];
    await until("the state is backed up", () => listed().some(({ time }) => Date.parse(time) > sinceMs), WAIT);
    await cluster.stopDaemon("host1");
    cluster.leave("host1");
    const restore = [
      DAEMON,
      "restore",
      "--repository",
      path("nas"),
      "--key-file",
      path("key"),
      "-d",
      cluster.stateDir("host1"),
    ];
    const [program, ...args] = cluster.engines.command(cluster.host("host1"), restore);
    t.like(spawnSync(program!, args, { encoding: "utf8", timeout: 120_000 }), { status: 0 });
    await cluster.startDaemon("host1");
    await cluster.untilLeader();
    t.is(tsctl("service ls --format {{.Name}}"), "shop_app\n");
  });
});
