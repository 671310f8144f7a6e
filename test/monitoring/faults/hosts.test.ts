/** Faults of a host's disks and of its engine. The worker's engine has a small file system of its own. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PGBENCH, Postgres } from "../../../scripts/database/postgres.js";
import { witnessImage } from "../../../scripts/database/witness.js";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { diskUsage, MEGABYTE, useSmallDisk } from "../../deployments/small-disk.js";
import { type Fault, runSuggested, testFaults } from "./fault.js";

const WORKER = "host2";
const ON_WORKER = ["--constraint", `node.hostname==${WORKER}`];
const SLEEP = ["--", "sleep", "1000000"];
const METRICS = "127.0.0.1:9323";
let engineDisk: string;

function doctor(cluster: Cluster): string {
  const { output } = runSuggested(cluster, `ssh ${cluster.host(WORKER).address} tsctl doctor`);
  return output.replace(/\s+/g, " ");
}

/** Creates a service of two processes. @returns the nodes on which they run */
function placed(cluster: Cluster, name: string, ...flags: readonly string[]): readonly string[] {
  cluster.control(["service", "create", "--name", name, "--replicas", "2", ...flags, ...SLEEP]);
  const rows = JSON.parse(cluster.control(["service", "ps", name, "--format", "json"])) as { node: string }[];
  return rows.map(({ node }) => node);
}

function history(cluster: Cluster): string {
  return cluster.control(["events", "--since", "1h", "--until", "0s", "--filter", "type=node"]);
}

/** Gives the service `name` a pinned directory on a new file system. @returns the mount point, and what unmounts it */
function pinnedDisk(cluster: Cluster, name: string): readonly [string, () => void] {
  const point = join(cluster.directory, name);
  mkdirSync(point);
  cluster.run(WORKER, ["mkfs.ext4", "-q", "-N", "256", `${point}.img`, "16M"]);
  cluster.run(WORKER, ["mount", "-o", "loop", `${point}.img`, point]);
  cluster.run(WORKER, ["mkdir", "-p", `${point}/data/sessions`]);
  const mount = ["--mount", `type=bind,source=${point}/data,target=/mnt`, "--label", "tswarm.volume.pin=/mnt"];
  cluster.control(["service", "create", "--name", name, ...ON_WORKER, ...mount, ...SLEEP]);
  return [point, () => cluster.run(WORKER, ["umount", "--lazy", point])];
}

const FAULTS: readonly Fault[] = [
  {
    name: "an engine's disk that is nearly full",
    async cause(cluster) {
      const file = join(engineDisk, "forgotten.tar");
      const bytes = diskUsage(cluster, WORKER, engineDisk).freeBytes - 10 * MEGABYTE;
      cluster.run(WORKER, ["fallocate", "--length", String(bytes), file]);
      return () => cluster.run(WORKER, ["rm", file]);
    },
    problem:
      /^node host2: the disk at \S+ is nearly full: the disk holds containers, images, volumes; .* used by \S+forgotten/,
    command: /^ssh \S+ du /,
    async helps(command, cluster, t) {
      t.regex(runSuggested(cluster, command).output, /M\s+\S+forgotten\.tar$/m);
      t.regex(doctor(cluster), /disk: the disk at \S+ is nearly full/);
      await cluster.install(WORKER);
      await cluster.untilReady();
      t.deepEqual(placed(cluster, "bound", ...ON_WORKER), [WORKER, WORKER]);
      t.deepEqual(placed(cluster, "free"), ["host1", "host1"]);
      t.regex(history(cluster), /host2 reports that the disk at \S+ is nearly full/);
      t.notRegex(history(cluster), /recovered/, "a restart of the agent does not end the fault");
    },
  },
  {
    name: "an engine's disk that PostgreSQL has filled",
    async cause(cluster) {
      const database = new Postgres(cluster.directory, { name: "db", runtime: "container", port: 5432 });
      cluster.control(database.createArguments(1, ...ON_WORKER, "--restart-delay", "3s"));
      const script = join(cluster.directory, "insert.sql");
      writeFileSync(script, "INSERT INTO commits SELECT random() * 1e18 FROM generate_series(1, 20000)");
      const insert = `${PGBENCH} -n -t 1000 -f ${script} -h ${cluster.host("host1").address} -U postgres postgres`;
      await cluster.until(
        "the disk is full",
        () => /No space left/.test(runSuggested(cluster, insert).output),
        240_000,
      );
      return () => cluster.run(WORKER, ["rm", "-rf", join(engineDisk, "volumes/db/_data/cluster/base")]);
    },
    problem: /^node host2: the disk at \S+ is full: .* used by volume db \(/,
    command: /^ssh \S+ du .*volumes\/db\/_data /,
    async helps(command, cluster, t) {
      t.regex(runSuggested(cluster, command).output, /M\s+\S+cluster\/base$/m);
      t.regex(cluster.control(["why", "db"]).replace(/\s+/g, " "), /the disk at \S+ is full/);
      t.deepEqual(placed(cluster, "bound", ...ON_WORKER), [WORKER, WORKER]);
      t.deepEqual(placed(cluster, "free"), ["host1", "host1"]);
    },
  },
  {
    name: "a pinned directory's disk without inodes",
    async cause(cluster) {
      const [point, unmount] = pinnedDisk(cluster, "shop");
      cluster.run(WORKER, ["sh", "-c", 'cd "$0/data/sessions" && ! touch $(seq 300)', point]);
      return unmount;
    },
    problem:
      /^node host2: the disk at \S+shop is out of inodes: .* 0 of 256 inodes free; the inodes are used by directory \S+data/,
    command: /^ssh \S+ du .*--inodes/,
    async helps(command, cluster, t) {
      t.regex(runSuggested(cluster, command).output, /^2\d\d\s+\S+sessions$/m);
      const page = cluster.run(WORKER, ["curl", "-s", "--noproxy", "*", `http://${METRICS}/metrics`]);
      t.regex(page, /^tswarm_disk_inodes_available\{directory="\S+shop"\} 0$/m);
      t.true(placed(cluster, "free").includes(WORKER), "other tasks do not need this disk");
    },
  },
  {
    name: "an engine that hangs",
    async cause(cluster) {
      const image = ["--image", "witness:1", "--no-resolve-image", "--pull", "never"];
      cluster.control(["service", "create", "--name", "web", ...ON_WORKER, ...image, ...SLEEP]);
      const { pid } = cluster.engines.of(WORKER);
      process.kill(pid, "SIGSTOP");
      return () => process.kill(pid, "SIGCONT");
    },
    problem: /^node host2: its Docker Engine hangs.*has not responded for/,
    command: /^ssh \S+ tsctl doctor$/,
    helps: /does\s+not\s+respond.*systemctl\s+restart\s+docker/s,
  },
];

const SETTING = { hosts: ["host1", WORKER], engines: {}, daemonArguments: ["--metrics-addr", METRICS] };

testFaults("fh", SETTING, FAULTS, async (cluster) => {
  engineDisk = await useSmallDisk(cluster, WORKER, 160);
  await cluster.engines.load(witnessImage());
});
